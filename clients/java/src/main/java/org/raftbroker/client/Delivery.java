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
 * One attempt to process a message of a group. {@link #retry}, {@link #release} and {@link
 * #deadLetter} choose the outcome. The last choice is sent when the handler ends, even if it
 * throws. A duration below zero counts as zero, and one above 366 days as 366 days. Thread-safe.
 */
public final class Delivery {
  private final LeasedMessage leased;
  private final BooleanSupplier lost;
  private volatile @Nullable Settlement chosen;

  Delivery(LeasedMessage leased, BooleanSupplier lost) {
    this.leased = leased;
    this.lost = lost;
  }

  /** Returns the message, with its subject, id, body and headers. */
  public MessageResponse message() {
    return leased.getMessage();
  }

  /** Returns the lease, as {@link WorkerListener#settled} will see it in the settlement. */
  public Lease lease() {
    return leased.getLease();
  }

  /** Returns 1 in the first attempt. Each failed attempt adds 1. */
  public int attempt() {
    return lease().getAttempt();
  }

  /** Returns why the previous attempt failed; empty in the first attempt. */
  public String lastFailure() {
    return leased.getLastFailure();
  }

  /**
   * Returns whether the handler must stop, because another worker may get the message: the lease is
   * lost, no node has confirmed it in time, or the handler has reached its timeout. The worker also
   * interrupts the handler's thread. Stop with an exception, because returning may acknowledge.
   */
  public boolean isLost() {
    return lost.getAsBoolean();
  }

  /**
   * Counts the attempt as failed. After its last attempt, the message becomes a dead letter.
   *
   * @param delay when the message returns; zero: after the group's backoff
   */
  public void retry(Duration delay, String reason) {
    chosen = Settlements.of(lease(), Action.RETRY, delay, reason);
  }

  /** Returns the message to the group after a delay, without counting an attempt. */
  public void release(Duration delay) {
    chosen = Settlements.of(lease(), Action.RELEASE, delay, "");
  }

  /** Makes the message a dead letter, without further attempts. */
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
