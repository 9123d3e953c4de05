package org.raftbroker.server.config;

import java.util.Collection;
import java.util.Comparator;
import java.util.Locale;
import java.util.Optional;
import org.raftbroker.config.EditDistance;

/** Suggests the most likely correction for a misspelled name. */
final class Suggestions {
  private Suggestions() {}

  /** Returns the closest candidate; empty if more than a third of the letters differ. */
  static Optional<String> to(String typed, Collection<String> candidates) {
    String from = letters(typed);
    return candidates.stream()
        .filter(candidate ->
            EditDistance.between(from, letters(candidate)) <= letters(candidate).length() / 3)
        .min(
            Comparator.comparingInt(
                    (String candidate) -> EditDistance.between(from, letters(candidate)))
                .thenComparing(Comparator.naturalOrder()));
  }

  /** Returns whether the two names differ only in case and word separators. */
  static boolean isSame(String typed, String candidate) {
    return letters(typed).equals(letters(candidate));
  }

  private static String letters(String name) {
    return name.replaceAll("[-_. ]", "").toLowerCase(Locale.ROOT);
  }
}
