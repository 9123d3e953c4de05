package org.raftbroker.engine.subscription;

import java.util.List;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;

/**
 * Follows subjects at replicas on other nodes, for a node that has subscriptions but no serving
 * replica of the shard. Any thread; nothing blocks.
 */
public interface Feeds {
  /**
   * Delivers every message of a subject from {@code fromId} on to {@code follower}, once and in id
   * order, until it is stopped. It never gives up: if a replica fails, it resumes at another one
   * from the next id.
   */
  Feed follow(int shard, Subject subject, long fromId, Receiver follower);

  /** A subject that is being followed. */
  interface Feed {
    /** Stops the delivery. Another thread may still finish delivering a frame. */
    void stop();
  }

  /** Receives the messages. Called on event loops, by one thread at a time; must not block. */
  interface Receiver {
    /** Receives new messages, at least one, in rising order of ids. */
    void onMessages(List<StoredMessage> messages);

    /** Everything up to this id has been delivered. */
    void onHead(long head);
  }
}
