package org.raftbroker.time;

import java.time.Duration;
import java.util.concurrent.TimeUnit;

/**
 * Decides how long to delay a batch so that more requests can join it. Each batch is sent in one
 * round, which is a log entry or a read barrier. A round costs about the same regardless of its
 * size, and synchronous callers send their next request as soon as they get a response. The next
 * round therefore waits for those callers, but never longer than the previous round took.
 *
 * <p>Lingering does not help asynchronous traffic. Such requests keep arriving during a round,
 * whereas synchronous callers are blocked. A batch therefore lingers only if few requests arrived
 * during the previous round. By contrast, Kafka's {@code linger.ms} and PostgreSQL's {@code
 * commit_delay} are fixed delays.
 *
 * <p>Guarded by its owner's lock.
 */
public final class Linger {
  /**
   * The batch size at which lingering stops, because the per-entry overhead is already negligible.
   */
  private static final int ENOUGH_BYTES = 16 << 10;

  /**
   * Minimum batch size that triggers lingering. Smaller batches can form by chance, so they do not
   * indicate synchronous callers.
   */
  private static final int MIN_MESSAGES = 4;

  /**
   * The threshold for detecting synchronous callers. It applies to the ratio of the messages in a
   * batch to the messages that arrived while the batch was in flight. A higher ratio indicates
   * synchronous callers.
   */
  private static final int FEW_ARRIVALS_RATIO = 3;

  /**
   * The number of rounds after which lingering is tried even though traffic looks asynchronous. Two
   * alternating groups of synchronous callers look like steady traffic, and a single delay merges
   * them into one batch.
   */
  private static final int ROUNDS_BETWEEN_TRIALS = 16;

  private static final long MAX_NANOS = TimeUnit.MILLISECONDS.toNanos(5);

  private final Scheduler timer;
  private final Runnable sendWaiting;
  private int expectedMessages;
  private long endNanos;
  private int roundsUntilTrial = ROUNDS_BETWEEN_TRIALS;
  private volatile boolean scheduled;

  /**
   * @param sendWaiting called by the timer, without the owner's lock, when the linger time expires
   */
  public Linger(Scheduler timer, Runnable sendWaiting) {
    this.endNanos = timer.nanoTime();
    this.timer = timer;
    this.sendWaiting = sendWaiting;
  }

  /**
   * Records the completion of a round that was sent at {@code sentNanos}, and the number of queued
   * messages.
   */
  public void responded(int messages, int waitingMessages, long sentNanos) {
    long now = timer.nanoTime();
    expectedMessages =
        mayBeSynchronousPublishers(messages, waitingMessages) ? messages + waitingMessages : 0;
    endNanos = now + Math.min(now - sentNanos, MAX_NANOS);
  }

  private boolean mayBeSynchronousPublishers(int messages, int arrivals) {
    if (messages < MIN_MESSAGES) {
      return false;
    }
    if (messages <= FEW_ARRIVALS_RATIO * arrivals && --roundsUntilTrial > 0) {
      return false;
    }
    roundsUntilTrial = ROUNDS_BETWEEN_TRIALS;
    return true;
  }

  /** Returns whether the queued messages should keep lingering. */
  public boolean shouldLinger(int waitingMessages, long waitingBytes) {
    long left = endNanos - timer.nanoTime();
    if (waitingMessages >= expectedMessages || waitingBytes >= ENOUGH_BYTES || left <= 0) {
      return false;
    }
    if (!scheduled) {
      scheduled = true;
      timer.schedule(
          Duration.ofNanos(left),
          () -> {
            scheduled = false;
            sendWaiting.run();
          });
    }
    return true;
  }
}
