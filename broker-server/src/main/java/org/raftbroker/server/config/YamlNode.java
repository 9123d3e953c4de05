package org.raftbroker.server.config;

/**
 * The content of a YAML file at one path.
 *
 * @param text a scalar exactly as written, so that a number keeps its leading and trailing zeros;
 *     empty for other kinds
 * @param line the line number, for error messages
 */
record YamlNode(Kind kind, String text, int line) {
  enum Kind {
    SECTION("a section"),
    LIST("a list"),
    VALUE("a value"),
    /** A key without a value; treated like a missing key. */
    NOTHING("empty");

    private final String text;

    Kind(String text) {
      this.text = text;
    }

    /** Returns the name of this kind as it appears after "is" in error messages. */
    @Override
    public String toString() {
      return text;
    }
  }
}
