package org.raftbroker.cli.framework;

import java.util.Iterator;
import java.util.List;
import java.util.Locale;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.TypeConversionException;

/**
 * The lowercase values of an enum option, used for parsing, error messages and shell completion.
 */
public abstract class Choice<E extends Enum<E>> implements ITypeConverter<E>, Iterable<String> {
  private final List<E> values;

  public Choice(List<E> values) {
    this.values = values;
  }

  @Override
  public E convert(String text) {
    return values.stream()
        .filter(value -> value.name().equalsIgnoreCase(text))
        .findFirst()
        .orElseThrow(() ->
            new TypeConversionException("'" + text + "' is not " + String.join(" or ", this)));
  }

  @Override
  public Iterator<String> iterator() {
    return values.stream().map(value -> value.name().toLowerCase(Locale.ROOT)).iterator();
  }
}
