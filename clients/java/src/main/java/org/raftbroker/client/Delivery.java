package org.raftbroker.client;

import java.time.Duration;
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
  private static final Duration LONGEST = Duration.ofDays(366);

  /** Nodes keep no more, and a longer reason could exceed the size of a frame. */
  private static final int MAX_REASON_CHARS = 256;

  private final LeasedMessage leased;
  private final Worker worker;
  private volatile @Nullable Settlement chosen;

  Delivery(LeasedMessage leased, Worker worker) {
    this.leased = leased;
    this.worker = worker;
  }

  /** Returns the message, with its subject, id, body and headers. */
  public MessageResponse message() {
    return leased.getMessage();
  }

  /** Returns the lease, as {@link WorkerListener#settled} will see it in the settlement. */
  public Lease lease() {
    return leased.getLease();
  }

  /** Returns 1 in the first attempt. Each retry and each expired lease adds 1. */
  public int attempt() {
    return lease().getAttempt();
  }

  /** Returns why the previous attempt failed; empty in the first attempt. */
  public String lastFailure() {
    return leased.getLastFailure();
  }

  /** Returns whether the lease is known to be over, so that another worker may get the message. */
  public boolean isLost() {
    return !worker.holds(lease());
  }

  /**
   * Counts the attempt as failed. After its last attempt, the message becomes a dead letter.
   *
   * @param delay when the message returns; zero: after the group's backoff
   */
  public void retry(Duration delay, String reason) {
    chosen = settlement(Action.RETRY, delay, reason);
  }

  /** Returns the message to the group after a delay, without counting an attempt. */
  public void release(Duration delay) {
    chosen = settlement(Action.RELEASE, delay, "");
  }

  /** Makes the message a dead letter, without further attempts. */
  public void deadLetter(String reason) {
    chosen = settlement(Action.DEAD_LETTER, Duration.ZERO, reason);
  }

  /**
   * Begins the lease again, without waiting for an answer. The worker never does this by itself,
   * because the lease is the timeout for a handler that hangs.
   *
   * @param lease how long from now; zero: the group's lease
   */
  public void extend(Duration lease) {
    worker.extend(settlement(Action.EXTEND, lease, ""));
  }

  /** Returns the settlement after the handler has returned, or has thrown {@code failure}. */
  Settlement outcome(@Nullable Throwable failure) {
    Settlement choice = chosen;
    if (choice != null) {
      return choice;
    }
    return failure == null
        ? Settlement.newBuilder().setLease(lease()).setAction(Action.ACK).build()
        : settlement(Action.RETRY, Duration.ZERO, failure.toString());
  }

  private Settlement settlement(Action action, Duration time, String reason) {
    long millis = time.isNegative() ? 0 : (time.compareTo(LONGEST) < 0 ? time : LONGEST).toMillis();
    return Settlement.newBuilder()
        .setLease(lease())
        .setAction(action)
        .setDelayMillis(action == Action.EXTEND ? 0 : millis)
        .setLeaseMillis(action == Action.EXTEND ? millis : 0)
        .setReason(reason.substring(0, Math.min(reason.length(), MAX_REASON_CHARS)))
        .build();
  }

  @Override
  public String toString() {
    return "subject=" + lease().getSubject() + " id=" + lease().getId() + " attempt=" + attempt();
  }
}
