package org.raftbroker.time;

import java.time.Duration;
import java.util.concurrent.TimeoutException;
import java.util.function.LongSupplier;

/**
 * Fails a {@link BackgroundTask} whose steps return normally while its work does not advance. Only
 * a new high-water mark counts as progress, so work that keeps starting over is detected as well.
 * Not thread-safe.
 */
public final class ProgressDeadline {
  private static final Duration LIMIT = Duration.ofMinutes(1);
  private static final long IDLE = Long.MIN_VALUE;

  private final LongSupplier nanoClock;
  private long highest = IDLE;
  private long advancedNanos;

  public ProgressDeadline(LongSupplier nanoClock) {
    this.nanoClock = nanoClock;
  }

  /** Records that no work is pending. */
  public void reset() {
    highest = IDLE;
  }

  /**
   * Records that work is pending.
   *
   * @param progress a number that grows as the work advances
   * @throws TimeoutException with the given message, if the work has not advanced for a minute
   */
  public void check(long progress, String message) throws TimeoutException {
    if (progress > highest) {
      highest = progress;
      advancedNanos = nanoClock.getAsLong();
    } else if (nanoClock.getAsLong() - advancedNanos >= LIMIT.toNanos()) {
      throw new TimeoutException(message);
    }
  }
}
