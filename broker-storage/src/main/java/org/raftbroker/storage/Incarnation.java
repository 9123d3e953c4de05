package org.raftbroker.storage;

/**
 * One generation of a shard's log. Log indexes of different incarnations cannot be compared, and
 * only the newest incarnation may write to the {@link Catalog}.
 *
 * @param number 0 before initialization, 1 for the first incarnation, and after a recovery the
 *     recovery time in milliseconds since the Unix epoch. Release 1.1 instead numbered recoveries
 *     sequentially, starting at 2
 * @param logId the log's random ID. If two clusters begin the same incarnation at the same time,
 *     this ID distinguishes them, and only one of them succeeds
 */
public record Incarnation(long number, long logId) {
  public static final Incarnation NONE = new Incarnation(0, 0);

  private static final long MAX_COUNTED = 1_000_000;

  /** Returns the incarnation for a recovery at the given time. */
  public static Incarnation ofRecovery(long timeMillis) {
    return new Incarnation(timeMillis, timeMillis);
  }

  /** Returns whether a recovery by release 1.2 or later started this incarnation. */
  public boolean isOfRecovery() {
    return number > MAX_COUNTED;
  }
}
