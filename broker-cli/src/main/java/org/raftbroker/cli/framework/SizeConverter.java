package org.raftbroker.cli.framework;

import org.raftbroker.config.Units;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.TypeConversionException;

/** Parses a size in the same syntax as the node configuration. */
public final class SizeConverter implements ITypeConverter<Long> {
  @Override
  public Long convert(String value) {
    return Units.bytes(value)
        .orElseThrow(() ->
            new TypeConversionException(
                "'%s' is not a size such as 65536, 64KiB or 10MiB; units are %s"
                    .formatted(value, String.join(", ", Quantity.SIZE_UNITS))));
  }
}
