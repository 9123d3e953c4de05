package org.raftbroker.bench;

import java.time.Duration;
import java.util.List;

/**
 * How long a load runs before the measurement. A JVM that has just started is several times slower.
 * On two cores, three nodes and the load generator need a minute or more for JIT compilation.
 *
 * @param atLeast minimum duration
 * @param atMost maximum duration, which applies if the rate keeps rising
 */
public record WarmUp(Duration atLeast, Duration atMost) {
  /** Warms up until the rate stops rising. */
  public static final WarmUp UNTIL_STEADY =
      new WarmUp(Duration.ofSeconds(40), Duration.ofMinutes(3));

  /**
   * The window over which rates are compared. It is long enough to distinguish a rising rate from
   * noise on a shared machine.
   */
  private static final int WINDOW_SECONDS = 20;

  private static final double RISING = 1.05;

  public WarmUp {
    if (atLeast.isNegative() || atMost.compareTo(atLeast) < 0) {
      throw new BenchException("the warm-up duration must not be negative (--warm-up)");
    }
  }

  /** Returns a warm-up with a fixed duration. */
  public static WarmUp of(Duration length) {
    return new WarmUp(length, length);
  }

  /**
   * Returns whether the measurement can start, given the number of messages completed in each
   * second.
   */
  boolean isEnough(List<Long> doneEachSecond) {
    int seconds = doneEachSecond.size();
    if (seconds < Math.max(atLeast.toSeconds(), 2 * WINDOW_SECONDS)) {
      return false;
    }
    long before = sum(doneEachSecond, seconds - 2 * WINDOW_SECONDS);
    long now = sum(doneEachSecond, seconds - WINDOW_SECONDS);
    return now <= RISING * before;
  }

  private static long sum(List<Long> doneEachSecond, int from) {
    return doneEachSecond.subList(from, from + WINDOW_SECONDS).stream()
        .mapToLong(Long::longValue)
        .sum();
  }
}
