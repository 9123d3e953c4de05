package org.raftbroker.server.logging;

import ch.qos.logback.classic.pattern.ClassicConverter;
import ch.qos.logback.classic.spi.ILoggingEvent;
import java.util.List;
import java.util.regex.Pattern;
import org.slf4j.event.KeyValuePair;

/**
 * Formats the key-value pairs of a log event as {@code key=value key=value}, with a space before
 * each pair. Values are quoted only if a person or a program that splits on spaces would otherwise
 * misread them. An event always stays on one line.
 *
 * <p>Public because logback instantiates it by class name.
 */
public final class KeyValues extends ClassicConverter {
  private static final Pattern MISREAD =
      Pattern.compile("[\"=\\\\\\p{javaWhitespace}\\p{javaISOControl}]");

  @Override
  public String convert(ILoggingEvent event) {
    List<KeyValuePair> pairs = event.getKeyValuePairs();
    if (pairs == null || pairs.isEmpty()) {
      return "";
    }
    StringBuilder line = new StringBuilder();
    for (KeyValuePair pair : pairs) {
      line.append(' ').append(pair.key).append('=');
      append(line, String.valueOf(pair.value));
    }
    return line.toString();
  }

  private static void append(StringBuilder line, String value) {
    if (!value.isEmpty() && !MISREAD.matcher(value).find()) {
      line.append(value);
      return;
    }
    line.append('"');
    for (int i = 0; i < value.length(); i++) {
      char c = value.charAt(i);
      switch (c) {
        case '"', '\\' -> line.append('\\').append(c);
        case '\n' -> line.append("\\n");
        case '\r' -> line.append("\\r");
        case '\t' -> line.append("\\t");
        default ->
            line.append(
                Character.isISOControl(c) ? String.format("\\u%04x", (int) c) : String.valueOf(c));
      }
    }
    line.append('"');
  }
}
