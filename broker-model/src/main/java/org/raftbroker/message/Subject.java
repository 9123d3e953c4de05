package org.raftbroker.message;

import java.nio.charset.StandardCharsets;
import org.jspecify.annotations.Nullable;

/**
 * The name of a sequence of messages: 1 to {@value #MAX_BYTES} bytes of UTF-8, tokens joined by
 * {@code '.'}. Valid by construction.
 */
public final class Subject implements Comparable<Subject> {
  public static final int MAX_BYTES = 255;

  private final String name;

  /**
   * Validates a client-supplied name.
   *
   * @throws BrokerException {@link Reason#SUBJECT_INVALID}, {@link Reason#WILDCARD_NOT_ALLOWED} or
   *     {@link Reason#SUBJECT_RESERVED}, describing the problem and its position
   */
  public Subject(String name) {
    this(name, true);
  }

  private Subject(String name, boolean validated) {
    if (validated && !isPlain(name)) {
      validate(name);
    }
    this.name = name;
  }

  /**
   * Returns a subject for an already validated name from the log, a store or a peer. The name is
   * not validated again, because the allowed characters depend on the JVM's Unicode version, and
   * every node must accept a name that any node has accepted.
   */
  public static Subject accepted(String name) {
    return new Subject(name, false);
  }

  public String name() {
    return name;
  }

  public byte[] utf8() {
    return name.getBytes(StandardCharsets.UTF_8);
  }

  @Override
  public int compareTo(Subject other) {
    return name.compareTo(other.name);
  }

  @Override
  public boolean equals(@Nullable Object other) {
    return other instanceof Subject that && name.equals(that.name);
  }

  @Override
  public int hashCode() {
    return name.hashCode();
  }

  @Override
  public String toString() {
    return name;
  }

  /** Returns whether the name is valid plain ASCII. This fast path covers most names. */
  private static boolean isPlain(String name) {
    int length = name.length();
    if (length > MAX_BYTES) {
      return false;
    }
    char before = '.';
    for (int i = 0; i < length; i++) {
      char c = name.charAt(i);
      if (c <= ' ' || c >= 0x7f || c == '*' || c == '>' || (c == '.' && before == '.')) {
        return false;
      }
      before = c;
    }
    return before != '.' && name.charAt(0) != '$';
  }

  private static void validate(String name) {
    if (name.isEmpty()) {
      throw invalid("subject is empty; specify a subject, such as \"orders.created\"");
    }
    if (name.getBytes(StandardCharsets.UTF_8).length > MAX_BYTES) {
      throw invalid("subject exceeds " + MAX_BYTES + " bytes of UTF-8; shorten it: " + shown(name));
    }
    if (name.charAt(0) == '$') {
      throw new BrokerException(
          Reason.SUBJECT_RESERVED,
          String.format(
              "subject %s starts with '$', which is reserved for system subjects; choose"
                  + " another name",
              shown(name)));
    }
    int tokenStart = 0;
    for (int i = 0; i < name.length(); ) {
      int codePoint = name.codePointAt(i);
      if (codePoint == '.') {
        if (i == tokenStart) {
          throw emptyToken(name, i);
        }
        tokenStart = i + 1;
      } else if (codePoint == '*' || codePoint == '>') {
        throw new BrokerException(
            Reason.WILDCARD_NOT_ALLOWED,
            String.format(
                "subject %s contains the wildcard '%c' at character %s; specify a single subject",
                shown(name), codePoint, i + 1));
      } else if (!isAllowed(codePoint)) {
        throw invalid(
            String.format(
                "subject %s contains U+%04X at character %s; whitespace, control and"
                    + " invisible characters are not allowed",
                shown(name), codePoint, i + 1));
      }
      i += Character.charCount(codePoint);
    }
    if (tokenStart == name.length()) {
      throw emptyToken(name, name.length());
    }
  }

  private static boolean isAllowed(int codePoint) {
    if (codePoint > ' ' && codePoint < 0x7f) {
      return true;
    }
    return switch (Character.getType(codePoint)) {
      case Character.CONTROL,
          Character.FORMAT, // zero-width and bidi controls allow look-alike subjects
          Character.SURROGATE, // an unpaired surrogate is not valid UTF-8
          Character.UNASSIGNED,
          Character.LINE_SEPARATOR,
          Character.PARAGRAPH_SEPARATOR,
          Character.SPACE_SEPARATOR ->
          false;
      default -> true;
    };
  }

  private static BrokerException emptyToken(String name, int at) {
    return invalid(
        String.format(
            "subject %s has an empty token at character %s; separate tokens with single dots",
            shown(name), at + 1));
  }

  private static BrokerException invalid(String message) {
    return new BrokerException(Reason.SUBJECT_INVALID, message);
  }

  /** Returns the name, shortened and without characters that could garble a terminal or a log. */
  public static String shown(String name) {
    StringBuilder shown = new StringBuilder("\"");
    name.codePoints()
        .limit(64)
        .forEach(c -> {
          if (isAllowed(c) || c == ' ') {
            shown.appendCodePoint(c);
          } else {
            shown.append(String.format("\\u%04x", c));
          }
        });
    return shown.append(name.length() > 64 ? "…\"" : "\"").toString();
  }
}
