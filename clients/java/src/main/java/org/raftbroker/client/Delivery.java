package org.raftbroker.client;

import java.time.Duration;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.Lease;
import org.raftbroker.proto.LeasedMessage;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.Settlement.Action;

/**
 * One attempt to process a message from a consumer group. {@link #retry}, {@link #release} and
 * {@link #deadLetter} set the outcome. The last outcome set is sent when the handler finishes, even
 * if it throws. Durations are clamped to between zero and 366 days. Thread-safe.
 */
public final class Delivery {
  private final LeasedMessage leased;
  private final BooleanSupplier lost;
  private volatile @Nullable Settlement chosen;

  Delivery(LeasedMessage leased, BooleanSupplier lost) {
    this.leased = leased;
    this.lost = lost;
  }

  /** Returns the message, with its subject, ID, body and headers. */
  public MessageResponse message() {
    return leased.getMessage();
  }

  /**
   * Returns the lease, which identifies this delivery in the settlement passed to {@link
   * WorkerListener#settled}.
   */
  public Lease lease() {
    return leased.getLease();
  }

  /** Returns the attempt number, which starts at 1 and increases with each failed attempt. */
  public int attempt() {
    return lease().getAttempt();
  }

  /**
   * Returns the reason why the previous attempt failed, or an empty string on the first attempt.
   */
  public String lastFailure() {
    return leased.getLastFailure();
  }

  /**
   * Returns whether the handler must stop because the message may be redelivered to another worker.
   * This happens if the lease is lost, no node confirms the lease in time, or the handler times
   * out. The worker also interrupts the handler's thread. Stop by throwing an exception, because
   * returning normally may acknowledge the message.
   */
  public boolean isLost() {
    return lost.getAsBoolean();
  }

  /**
   * Marks the attempt as failed. If no attempts remain, the message becomes a dead letter.
   *
   * @param delay the redelivery delay, or zero to use the group's backoff
   */
  public void retry(Duration delay, String reason) {
    chosen = Settlements.of(lease(), Action.RETRY, delay, reason);
  }

  /** Returns the message to the group after a delay, without counting an attempt. */
  public void release(Duration delay) {
    chosen = Settlements.of(lease(), Action.RELEASE, delay, "");
  }

  /** Dead-letters the message without further attempts. */
  public void deadLetter(String reason) {
    chosen = Settlements.of(lease(), Action.DEAD_LETTER, Duration.ZERO, reason);
  }

  /** Returns the settlement after the handler has returned, or has thrown {@code failure}. */
  Settlement outcome(@Nullable Throwable failure) {
    Settlement choice = chosen;
    if (choice != null) {
      return choice;
    }
    return failure == null
        ? Settlements.of(lease(), Action.ACK)
        : Settlements.of(lease(), Action.RETRY, Duration.ZERO, failure.toString());
  }

  @Override
  public String toString() {
    return "subject=" + lease().getSubject() + " id=" + lease().getId() + " attempt=" + attempt();
  }
}
