package org.raftbroker.engine.subscription;

import java.util.concurrent.Executor;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.StoredMessage;

/**
 * The transport to one subscriber. All methods except {@link #executor()} and {@link #client()} are
 * called on that executor only.
 */
public interface Outbound {
  /** Returns the only thread that may use the transport. It runs tasks in order. */
  Executor executor();

  /** Returns the client's address in human-readable form. Thread-safe. */
  String client();

  /** Returns whether the transport can accept more data without exceeding its small send buffer. */
  boolean isReady();

  /**
   * Returns whether the node has enough memory to send this message now. If true, the caller must
   * send this message next. If false, the transport stays not ready until enough memory is
   * available.
   */
  boolean hasRoomFor(StoredMessage message);

  /** Sends one stored message. Its frame is shared and must not be changed. */
  void send(StoredMessage message);

  /**
   * Sends an encoded {@code MessageResponse} with ID 0: an ephemeral message, or a pattern
   * subscription's progress frame. Returns false if it was dropped for lack of memory.
   */
  boolean sendBroadcast(byte[] frame);

  /**
   * Sends a progress frame: everything up to {@code headId} has been sent.
   *
   * @param isCaughtUp see {@code Progress.caught_up}
   */
  void sendProgress(long headId, boolean isCaughtUp);

  /**
   * Sends an encoded progress frame that must not be dropped. A transport that may drop broadcasts
   * must override this.
   */
  default void sendNotice(byte[] frame) {
    sendBroadcast(frame);
  }

  /**
   * Flushes the data that was buffered to fill a larger frame. Called after a batch of messages.
   */
  void flush();

  /** Ends the stream of a read that has caught up. Nothing is sent afterwards. */
  void complete();

  /** Ends the stream with an error. Nothing is sent afterwards. */
  void end(BrokerException reason);
}
