package org.raftbroker.raft.backup;

import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * Tracks the lowest log index that backups have recently read, so that log compaction retains those
 * entries. A backup that is a few seconds behind would otherwise lose its position at each
 * snapshot. Thread-safe.
 */
public final class LogReaders {
  private static final long PERIOD_NANOS = TimeUnit.SECONDS.toNanos(15);

  private final LongSupplier nanoClock;

  // The lowest indexes read in the current and previous periods. All guarded by "this".
  private long current = Long.MAX_VALUE;
  private long previous = Long.MAX_VALUE;
  private long sinceNanos;

  public LogReaders(LongSupplier nanoClock) {
    this.nanoClock = nanoClock;
    this.sinceNanos = nanoClock.getAsLong();
  }

  synchronized void need(long index) {
    advance();
    current = Math.min(current, index);
  }

  /**
   * Returns the first entry that a reader may still need, or {@code Long.MAX_VALUE} if there is
   * none.
   */
  public synchronized long firstNeeded() {
    advance();
    return Math.min(current, previous);
  }

  private void advance() {
    long periods = (nanoClock.getAsLong() - sinceNanos) / PERIOD_NANOS;
    if (periods > 0) {
      previous = periods == 1 ? current : Long.MAX_VALUE;
      current = Long.MAX_VALUE;
      sinceNanos += periods * PERIOD_NANOS;
    }
  }
}
