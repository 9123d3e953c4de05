package org.raftbroker.client;

import java.lang.System.Logger.Level;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.GroupStatus;
import org.raftbroker.proto.Settlement;

/**
 * Receives the events of a {@link Worker}, in order and on a thread of its own. Only {@link
 * #failed} runs on the thread of the handler.
 */
public interface WorkerListener {
  /** Receives the group's backlog, and why the worker is idle, at least every 2 s. */
  default void status(GroupStatus status) {}

  /**
   * Receives the result of each settlement that ends an attempt.
   *
   * @param refusal null if the settlement took effect
   * @param repeated whether it was sent more than once; if so, {@code LEASE_LOST} may also mean
   *     that an earlier copy took effect
   */
  default void settled(
      Settlement settlement, @Nullable BrokerClientException refusal, boolean repeated) {}

  /**
   * Receives a line about a message that the worker had to give up, with its subject, its id and
   * the fix; at most ten in 10 s. By default, logs it as a warning.
   */
  default void warned(String warning) {
    System.getLogger(Worker.class.getName()).log(Level.WARNING, warning);
  }

  /** Receives what a handler has thrown, unless it had to stop. By default, logs a warning. */
  default void failed(Delivery delivery, Throwable failure) {
    System.getLogger(Worker.class.getName())
        .log(Level.WARNING, "the handler failed: " + delivery, failure);
  }
}
