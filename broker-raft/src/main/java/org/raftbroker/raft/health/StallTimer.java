package org.raftbroker.raft.health;

/**
 * Measures how long work has made no progress. It counts observations instead of reading a clock. A
 * process-wide pause therefore counts as a single observation, and is not mistaken for a long
 * stall. Not thread-safe.
 */
public final class StallTimer {
  private final long periodMillis;
  private boolean wasPending;
  private long position;
  private long millis;

  /**
   * @param periodMillis the time between two observations
   */
  public StallTimer(long periodMillis) {
    this.periodMillis = periodMillis;
  }

  /** Records whether work is pending; {@code position} changes whenever the work makes progress. */
  public void observe(boolean isPending, long position) {
    millis = wasPending && isPending && position == this.position ? millis + periodMillis : 0;
    this.wasPending = isPending;
    this.position = position;
  }

  public long millis() {
    return millis;
  }
}
