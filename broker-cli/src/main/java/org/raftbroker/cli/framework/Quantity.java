package org.raftbroker.cli.framework;

import java.time.Duration;
import java.util.List;
import java.util.Locale;

/** Formats amounts for display. */
public final class Quantity {
  /** Binary size units, in ascending order. */
  static final List<String> SIZE_UNITS = List.of("B", "KiB", "MiB", "GiB", "TiB");

  private Quantity() {}

  public static String count(long number, String noun) {
    return number + " " + noun + (number == 1 ? "" : "s");
  }

  public static String entries(long number) {
    return number + (number == 1 ? " entry" : " entries");
  }

  /** Returns the two largest units of a duration, such as {@code 3h20m}. */
  public static String duration(Duration time) {
    if (time.toDays() > 0) {
      return time.toDays() + "d" + time.toHoursPart() + "h";
    }
    if (time.toHours() > 0) {
      return time.toHours() + "h" + time.toMinutesPart() + "m";
    }
    return time.toMinutes() > 0
        ? time.toMinutes() + "m" + time.toSecondsPart() + "s"
        : time.toSeconds() + "s";
  }

  /** Returns a rounded size, such as {@code 5.6 MiB}. */
  public static String size(long bytes) {
    double size = bytes;
    int unit = 0;
    while (size >= 1024 && unit < SIZE_UNITS.size() - 1) {
      size /= 1024;
      unit++;
    }
    return String.format(
        Locale.ROOT, unit == 0 ? "%.0f %s" : "%.1f %s", size, SIZE_UNITS.get(unit));
  }
}
