package org.raftbroker.cli.framework;

import java.time.Duration;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.TypeConversionException;

/** Parses a duration into a whole number of seconds that fits in a 32-bit field. */
public final class SecondsConverter implements ITypeConverter<Integer> {

  @Override
  public Integer convert(String value) {
    Duration duration = DurationConverter.parse(value);
    long seconds = duration.toSeconds();
    if (!duration.equals(Duration.ofSeconds(seconds))) {
      throw new TypeConversionException(
          "'%s' is not a whole number of seconds; use %ss"
              .formatted(value, seconds + 1)); // never suggest 0, which means unlimited
    }
    if (seconds > Integer.MAX_VALUE) {
      throw new TypeConversionException(
          "'%s' exceeds the maximum of %sd; use a shorter duration, or 0 for no limit"
              .formatted(value, Duration.ofSeconds(Integer.MAX_VALUE).toDays()));
    }
    return (int) seconds;
  }
}
