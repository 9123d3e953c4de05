package org.raftbroker.cli;

import java.time.Duration;
import org.raftbroker.config.Units;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.TypeConversionException;

/** Parses a duration, like the configuration of nodes. */
final class DurationConverter implements ITypeConverter<Duration> {
  @Override
  public Duration convert(String value) {
    return Units.duration(value)
        .orElseThrow(
            () ->
                new TypeConversionException(
                    "'" + value + "' is not a duration such as 500ms, 30s, 5m, 12h or 7d"));
  }
}
