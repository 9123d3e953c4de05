package org.raftbroker.raft;

import java.time.Duration;
import java.util.concurrent.TimeUnit;
import org.raftbroker.time.Scheduler;

/**
 * How long requests wait for others that could share their round: a log entry, or a read barrier. A
 * round costs about the same whatever it holds, and callers that wait for an answer send again as
 * soon as they have it. So the next round waits until they are back, but never longer than the last
 * one took.
 *
 * <p>Requests that arrive at their own pace would wait in vain. They keep arriving during a round,
 * while waiting callers cannot, so only a round with few arrivals is followed by a wait. Kafka's
 * {@code linger.ms} and PostgreSQL's {@code commit_delay} are fixed times instead.
 *
 * <p>Guarded by its owner's lock.
 */
final class Linger {
  /** With so many bytes, the cost of the entry itself hardly counts. */
  private static final int ENOUGH_BYTES = 16 << 10;

  /** Fewer messages in a round are no sign of waiting callers: they also meet by chance. */
  private static final int MIN_MESSAGES = 4;

  /** Arrivals are few if the round held more than this many times as many messages. */
  private static final int FEW_ARRIVALS_RATIO = 3;

  /**
   * Two groups of callers that take turns look like steady arrivals. One wait unites them, so it is
   * tried after this many rounds.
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
   * @param sendWaiting called by the timer, without the owner's lock, when the time is over
   */
  Linger(Scheduler timer, Runnable sendWaiting) {
    this.endNanos = timer.nanoTime();
    this.timer = timer;
    this.sendWaiting = sendWaiting;
  }

  /** Messages that were sent at {@code sentNanos} are answered, while others wait. */
  void answered(int messages, int waitingMessages, long sentNanos) {
    long now = timer.nanoTime();
    expectedMessages =
        mayBeWaitingCallers(messages, waitingMessages) ? messages + waitingMessages : 0;
    endNanos = now + Math.min(now - sentNanos, MAX_NANOS);
  }

  private boolean mayBeWaitingCallers(int messages, int arrivals) {
    if (messages < MIN_MESSAGES) {
      return false;
    }
    if (messages <= FEW_ARRIVALS_RATIO * arrivals && --roundsUntilTrial > 0) {
      return false;
    }
    roundsUntilTrial = ROUNDS_BETWEEN_TRIALS;
    return true;
  }

  /** Returns whether the waiting messages should wait for more. */
  boolean goesOn(int waitingMessages, long waitingBytes) {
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
