package org.raftbroker.engine.subscription;

import java.util.List;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;

/**
 * Streams subjects from remote replicas, for a node that has subscriptions but no serving replica
 * of the shard. Thread-safe and non-blocking.
 */
public interface Feeds {
  /**
   * Delivers every message of a subject from {@code fromId} on to {@code follower}, once and in ID
   * order, until it is stopped. The feed retries indefinitely: if a replica fails, it resumes on
   * another replica from the next ID.
   */
  Feed follow(int shard, Subject subject, long fromId, Receiver follower);

  /** A subject that is being followed. */
  interface Feed {
    /** Stops the delivery. Another thread may still finish delivering a frame. */
    void stop();
  }

  /** Receives the messages. Called on event loops, by one thread at a time; must not block. */
  interface Receiver {
    /** Receives a non-empty list of new messages in ascending ID order. */
    void onMessages(List<StoredMessage> messages);

    /** Reports that everything up to this ID has been delivered. */
    void onHead(long head);
  }
}
