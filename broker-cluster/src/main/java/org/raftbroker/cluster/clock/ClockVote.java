package org.raftbroker.cluster.clock;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;

/**
 * Determines the correct time from several clocks, by choosing the clock that most others agree
 * with. Has no side effects.
 *
 * <p>In a tie, the earlier time wins, because a time in the future would expire messages
 * prematurely. The later time wins only if the log has entries from long after the earlier time,
 * which shows that the earlier clock was reset.
 */
public final class ClockVote {
  /**
   * Clocks that differ by no more than this are considered to agree. Synchronised clocks differ by
   * milliseconds.
   */
  public static final long MAX_SKEW_MILLIS = 10_000;

  private ClockVote() {}

  /**
   * Returns the correction to apply to this node's clock.
   *
   * @param others the offset of each other clock from this node's clock, in milliseconds; positive
   *     if ahead
   * @param logMillis the offset of the newest log entry's timestamp from this node's clock; usually
   *     negative, because the entry may be old
   * @return the milliseconds to add to this node's clock; 0 if the clock is correct
   */
  public static long correction(List<Long> others, long logMillis) {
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

  public static boolean agree(long one, long other) {
    return Math.abs(one - other) <= MAX_SKEW_MILLIS;
  }
}
