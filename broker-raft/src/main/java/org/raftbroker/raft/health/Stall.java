package org.raftbroker.raft.health;

/**
 * How long some work has made no progress. It counts observations and reads no clock, so a pause of
 * the whole process, after which everything looks late, counts as a single one. One thread.
 */
public final class Stall {
  private final long periodMillis;
  private boolean wasPending;
  private long position;
  private long millis;

  /**
   * @param periodMillis the time between two observations
   */
  public Stall(long periodMillis) {
    this.periodMillis = periodMillis;
  }

  /** Records whether work is pending; {@code position} changes whenever some is done. */
  public void observe(boolean isPending, long position) {
    millis = wasPending && isPending && position == this.position ? millis + periodMillis : 0;
    this.wasPending = isPending;
    this.position = position;
  }

  public long millis() {
    return millis;
  }
}
