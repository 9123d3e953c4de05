package org.raftbroker.server.config;

/** Formats values for error messages, shortened to a single line. */
final class ValueFormat {
  private static final int MAX_CHARS = 60;

  private ValueFormat() {}

  static String quoted(String value) {
    StringBuilder shown = new StringBuilder("\"");
    value
        .codePoints()
        .limit(MAX_CHARS)
        .forEach(c -> {
          if (Character.isISOControl(c)) {
            shown.append(String.format("\\u%04x", c));
          } else {
            shown.appendCodePoint(c);
          }
        });
    boolean isCut = value.codePointCount(0, value.length()) > MAX_CHARS;
    return shown.append(isCut ? "…\"" : "\"").toString();
  }
}
