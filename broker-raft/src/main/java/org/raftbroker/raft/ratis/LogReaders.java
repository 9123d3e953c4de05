package org.raftbroker.raft.ratis;

import java.util.concurrent.TimeUnit;

/**
 * How far back backups have recently read a replica's log. A reader that is a few seconds behind
 * would otherwise lose its place at each snapshot. Any thread.
 */
final class LogReaders {
  private static final long PERIOD_NANOS = TimeUnit.SECONDS.toNanos(15);

  // The lowest indexes of this period and of the one before. All guarded by "this".
  private long current = Long.MAX_VALUE;
  private long previous = Long.MAX_VALUE;
  private long sinceNanos = System.nanoTime();

  synchronized void need(long index) {
    advance();
    current = Math.min(current, index);
  }

  /** Returns the first entry that a reader may still want; the highest number if there is none. */
  synchronized long firstNeeded() {
    advance();
    return Math.min(current, previous);
  }

  private void advance() {
    long periods = (System.nanoTime() - sinceNanos) / PERIOD_NANOS;
    if (periods > 0) {
      previous = periods == 1 ? current : Long.MAX_VALUE;
      current = Long.MAX_VALUE;
      sinceNanos += periods * PERIOD_NANOS;
    }
  }
}
