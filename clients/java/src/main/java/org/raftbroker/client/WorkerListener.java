package org.raftbroker.client;

import java.lang.System.Logger.Level;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.GroupStatus;
import org.raftbroker.proto.Settlement;

/**
 * Receives {@link Worker} events in order, on a dedicated thread. The exception is {@link #failed},
 * which runs on the handler's thread.
 */
public interface WorkerListener {
  /** Called at least every 2 s with the group's backlog and the reason why the worker is idle. */
  default void status(GroupStatus status) {}

  /**
   * Called with the result of each settlement that ends an attempt.
   *
   * @param rejection the error, or null if the settlement took effect
   * @param repeated whether the settlement was sent more than once; if so, {@code LEASE_LOST} may
   *     also mean that an earlier copy took effect
   */
  default void settled(
      Settlement settlement, @Nullable BrokerClientException rejection, boolean repeated) {}

  /**
   * Called when the worker has to abandon a message, at most ten times per 10 s. The warning
   * contains the subject, the ID and a suggested fix. Also called if the worker fails before {@link
   * Worker#await} is called. Logs the warning by default.
   */
  default void warned(String warning) {
    System.getLogger(Worker.class.getName()).log(Level.WARNING, warning);
  }

  /**
   * Called when a handler throws an exception, unless the handler was asked to stop. Logs a warning
   * by default.
   */
  default void failed(Delivery delivery, Throwable failure) {
    System.getLogger(Worker.class.getName())
        .log(Level.WARNING, "the handler failed: " + delivery, failure);
  }
}
