package org.raftbroker.message;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A set of subjects, written like a subject. The token {@code *} stands for any one token; {@code
 * >} as the last token stands for one or more. Valid by construction.
 */
public final class SubjectPattern {
  public static final SubjectPattern ALL = accepted(">");

  private final String text;

  private SubjectPattern(String text) {
    this.text = text;
  }

  /**
   * Validates a client-supplied pattern. Throws the same kind of {@link BrokerException} as subject
   * validation.
   */
  public static SubjectPattern of(String text) {
    String example = text.replaceAll("(?<![^.])(\\*(?![^.])|>\\z)", "_");
    if (example.contains("*") || example.contains(">")) {
      throw new BrokerException(
          Reason.SUBJECT_INVALID,
          "pattern "
              + Subject.shown(text)
              + " has a misplaced wildcard; * must be a whole token, and > must be the whole last token, as in \"orders.*.eu.>\"");
    }
    var _ = new Subject(example);
    return new SubjectPattern(text);
  }

  /** Returns a pattern that has already been validated; see {@link Subject#accepted}. */
  public static SubjectPattern accepted(String text) {
    return new SubjectPattern(text);
  }

  /** Returns the pattern for exactly one subject. */
  public static SubjectPattern only(Subject subject) {
    return new SubjectPattern(subject.name());
  }

  /**
   * Returns whether this pattern matches every subject that {@code other} matches. Does not
   * allocate.
   */
  public boolean covers(SubjectPattern other) {
    String name = other.text;
    int at = 0;
    for (int i = 0; i < text.length(); i++) {
      if (at == name.length()) {
        return false;
      }
      char wanted = text.charAt(i);
      if (wanted == '>') {
        return true;
      }
      if (wanted == '*' && name.charAt(at) != '>') {
        int dot = name.indexOf('.', at);
        at = dot < 0 ? name.length() : dot;
      } else if (wanted != name.charAt(at++)) {
        return false;
      }
    }
    return at == name.length();
  }

  /** Returns whether some subject matches both patterns. */
  public boolean overlaps(SubjectPattern other) {
    String[] own = text.split("\\.", -1);
    String[] others = other.text.split("\\.", -1);
    for (int i = 0; i < Math.min(own.length, others.length); i++) {
      if (own[i].equals(">") || others[i].equals(">")) {
        return true;
      }
      if (!own[i].equals(others[i]) && !own[i].equals("*") && !others[i].equals("*")) {
        return false;
      }
    }
    return own.length == others.length;
  }

  public boolean matches(Subject subject) {
    return covers(only(subject));
  }

  /**
   * Narrows this pattern to the subjects that start with a prefix.
   *
   * @param prefix an empty string, or whole tokens with a trailing dot. This pattern must match at
   *     least one subject that starts with the prefix
   */
  public SubjectPattern within(String prefix) {
    int at = 0;
    for (int i = 0; i < prefix.length() && text.charAt(at) != '>'; i++) {
      if (prefix.charAt(i) == '.') {
        at = text.indexOf('.', at) + 1;
      }
    }
    return new SubjectPattern(prefix + text.substring(at));
  }

  /** Returns whether a string contains a wildcard, and therefore cannot be a subject. */
  public static boolean hasWildcard(String text) {
    return text.indexOf('*') >= 0 || text.indexOf('>') >= 0;
  }

  /** Returns the minimal set of prefixes that covers all given prefixes, sorted by UTF-8 bytes. */
  public static List<String> separate(Stream<String> prefixes) {
    List<String> separate = new ArrayList<>();
    prefixes
        .sorted(Comparator.comparing(prefix -> prefix.getBytes(UTF_8), Arrays::compareUnsigned))
        .forEachOrdered(prefix -> {
          if (separate.isEmpty() || !prefix.startsWith(separate.getLast())) {
            separate.add(prefix);
          }
        });
    return separate;
  }

  /** Returns the literal prefix before the first wildcard, which all matching subjects share. */
  public String prefix() {
    int star = text.indexOf('*');
    int end = star >= 0 ? star : text.indexOf('>');
    return end < 0 ? text : text.substring(0, end);
  }

  @Override
  public boolean equals(@Nullable Object other) {
    return other instanceof SubjectPattern that && text.equals(that.text);
  }

  @Override
  public int hashCode() {
    return text.hashCode();
  }

  @Override
  public String toString() {
    return text;
  }
}
