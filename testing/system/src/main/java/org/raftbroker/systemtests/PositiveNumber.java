package org.raftbroker.systemtests;

import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.TypeConversionException;

public final class PositiveNumber implements ITypeConverter<Integer> {
  @Override
  public Integer convert(String value) {
    try {
      int number = Integer.parseInt(value);
      if (number > 0) {
        return number;
      }
    } catch (NumberFormatException e) {
      // fall through to the error below
    }
    throw new TypeConversionException(
        "'" + value + "' is not a whole number from 1 to " + Integer.MAX_VALUE);
  }
}
