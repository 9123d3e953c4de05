package org.raftbroker.cli.framework;

import java.time.Duration;
import org.raftbroker.config.Units;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.TypeConversionException;

/** Parses a duration in the same syntax as the node configuration. */
public final class DurationConverter implements ITypeConverter<Duration> {
  /**
   * The maximum duration. In nanoseconds it still fits in a {@code long}, with headroom for
   * additions.
   */
  private static final Duration LONGEST = Duration.ofDays(36_500);

  @Override
  public Duration convert(String value) {
    Duration duration = parse(value);
    if (duration.compareTo(LONGEST) > 0) {
      throw new TypeConversionException(
          "'%s' exceeds the maximum of %sd; use a shorter duration"
              .formatted(value, LONGEST.toDays()));
    }
    return duration;
  }

  static Duration parse(String value) {
    return Units.duration(value)
        .orElseThrow(() ->
            new TypeConversionException(
                "'" + value + "' is not a duration such as 500ms, 30s, 5m, 12h or 7d"));
  }
}
