package org.raftbroker.server.cluster;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;

/**
 * Decides which of several clocks is right: the one that most others agree with. Pure.
 *
 * <p>If two times have the same number of clocks, the earlier one wins: a time that is too late
 * would make messages expire too soon. The later one only wins if the log has entries from long
 * after the earlier one, because the earlier clock must then have been reset.
 */
final class ClockVote {
  /** Clocks that differ by no more than this agree. Synchronised clocks differ by milliseconds. */
  static final long MAX_SKEW_MILLIS = 10_000;

  private ClockVote() {}

  /**
   * Returns how wrong this node's clock is.
   *
   * @param others by how many milliseconds each other clock is ahead of this node's
   * @param logMillis by how many milliseconds the newest log entry's time is ahead of this node's
   *     clock; usually negative, as the entry may be old
   * @return by how many milliseconds the right time is ahead of this node's clock; 0 if this clock
   *     is right
   */
  static long correction(List<Long> others, long logMillis) {
    List<Long> all = new ArrayList<>(others);
    all.add(0L);
    long right =
        all.stream()
            .min(
                Comparator.comparingLong((Long clock) -> -agreeing(all, clock))
                    .thenComparing(clock -> clock < logMillis - MAX_SKEW_MILLIS)
                    .thenComparing(Comparator.naturalOrder()))
            .orElseThrow();
    return agree(right, 0) ? 0 : right;
  }

  private static long agreeing(List<Long> all, long clock) {
    return all.stream().filter(other -> agree(other, clock)).count();
  }

  static boolean agree(long one, long other) {
    return Math.abs(one - other) <= MAX_SKEW_MILLIS;
  }
}
