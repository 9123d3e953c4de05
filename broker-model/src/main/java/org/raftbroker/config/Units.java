package org.raftbroker.config;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Parses and formats the sizes and durations used by the node configuration and brokerctl. A value
 * is an integer followed by a unit.
 */
public final class Units {
  private record Unit(String name, long factor) {}

  private static final Pattern SIZE = Pattern.compile("([0-9]{1,18}) ?([A-Za-z]*)");

  /**
   * The duration syntax. The number is limited to nine digits, so that adding a duration to a
   * millisecond timestamp cannot overflow.
   */
  private static final Pattern DURATION = Pattern.compile("([0-9]{1,9}) ?([a-z]+)");

  // The size units, from largest to smallest.
  private static final List<Unit> BYTES =
      List.of(
          new Unit("TiB", 1L << 40),
          new Unit("GiB", 1L << 30),
          new Unit("MiB", 1L << 20),
          new Unit("KiB", 1L << 10),
          new Unit("", 1),
          new Unit("B", 1));
  private static final List<Unit> MILLIS =
      List.of(
          new Unit("d", 86_400_000),
          new Unit("h", 3_600_000),
          new Unit("m", 60_000),
          new Unit("s", 1_000),
          new Unit("ms", 1));

  private Units() {}

  /**
   * Parses {@code 65536}, {@code 64KiB} or {@code 10MiB}.
   *
   * @return empty if the text is not a size, or too large for a {@code long}
   */
  public static Optional<Long> bytes(String text) {
    return parse(SIZE.matcher(text), BYTES);
  }

  /**
   * Parses {@code 500ms}, {@code 30s}, {@code 5m}, {@code 12h} or {@code 7d}. The unit may be
   * omitted only for 0.
   *
   * @return empty if the text is not a duration
   */
  public static Optional<Duration> duration(String text) {
    return text.equals("0")
        ? Optional.of(Duration.ZERO)
        : parse(DURATION.matcher(text), MILLIS).map(Duration::ofMillis);
  }

  /** Formats a size in the largest unit that represents it exactly. */
  public static String format(long bytes) {
    return format(bytes, BYTES);
  }

  /**
   * Formats a duration, at millisecond precision, in the largest unit that represents it exactly.
   */
  public static String format(Duration duration) {
    return format(duration.toMillis(), MILLIS);
  }

  private static String format(long amount, List<Unit> units) {
    for (Unit unit : units) {
      if (unit.factor == 1 || (amount >= unit.factor && amount % unit.factor == 0)) {
        return amount / unit.factor + unit.name;
      }
    }
    throw new IllegalStateException("the unit table has no base unit");
  }

  private static Optional<Long> parse(Matcher text, List<Unit> units) {
    if (!text.matches()) {
      return Optional.empty();
    }
    long number = Long.parseLong(text.group(1));
    return units.stream()
        .filter(unit -> unit.name.equals(text.group(2)) && number <= Long.MAX_VALUE / unit.factor)
        .findFirst()
        .map(unit -> number * unit.factor);
  }
}
