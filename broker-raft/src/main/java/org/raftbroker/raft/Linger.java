package org.raftbroker.raft;

import java.time.Duration;
import java.util.concurrent.TimeUnit;
import org.raftbroker.time.Scheduler;

/**
 * How long messages wait for others that could share their log entry. An entry costs about the same
 * whatever it holds, and callers that wait for an answer send again as soon as they have it. So the
 * next entry waits for as many messages as were just answered, but never longer than the last one
 * took. A lone caller never waits, in contrast to Kafka's {@code linger.ms} and PostgreSQL's {@code
 * commit_delay}, which are fixed times.
 *
 * <p>Guarded by its owner's lock.
 */
final class Linger {
  /** With so many bytes, the cost of the entry itself hardly counts. */
  private static final int ENOUGH_BYTES = 16 << 10;

  private static final long MAX_NANOS = TimeUnit.MILLISECONDS.toNanos(5);

  private final Scheduler timer;
  private final Runnable sendWaiting;
  private int expectedMessages;
  private long endNanos;
  private volatile boolean scheduled;

  /**
   * @param nanoTime {@link System#nanoTime}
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
    expectedMessages = messages + waitingMessages;
    endNanos = now + Math.min(now - sentNanos, MAX_NANOS);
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
