package org.raftbroker.message;

import java.util.BitSet;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;

/**
 * Finds the values whose pattern matches a subject, with one lookup per subject token. Patterns are
 * indexed by the literal prefix before their first wildcard, so only patterns that share a prefix
 * are scanned linearly. Not thread-safe.
 */
public final class PatternIndex<T> {
  private final Map<String, Set<Item<T>>> itemsByPrefix = new HashMap<>();

  // The lengths that prefixes have had. Looking up any other part of a name would only copy it.
  private final BitSet prefixLengths = new BitSet();

  // An index entry. Its pattern is compared by identity.
  private record Item<T>(SubjectPattern pattern, T value) {}

  public void add(SubjectPattern pattern, T value) {
    prefixLengths.set(pattern.prefix().length());
    itemsByPrefix
        .computeIfAbsent(pattern.prefix(), prefix -> new LinkedHashSet<>())
        .add(new Item<>(pattern, value));
  }

  /**
   * Removes a value, if present. The pattern must be the same instance that the value was added
   * with.
   */
  public void remove(SubjectPattern pattern, T value) {
    itemsByPrefix.computeIfPresent(
        pattern.prefix(),
        (prefix, items) -> {
          items.remove(new Item<>(pattern, value));
          return items.isEmpty() ? null : items;
        });
  }

  /** Returns a copy of all values. */
  public List<T> values() {
    return itemsByPrefix.values().stream().flatMap(Set::stream).map(Item::value).toList();
  }

  public boolean isEmpty() {
    return itemsByPrefix.isEmpty();
  }

  /**
   * For each pattern that matches the subject, invokes the action on the associated value. The
   * action must not change the index.
   *
   * @return the number of patterns that were compared
   */
  public int forEachMatch(Subject subject, Consumer<T> action) {
    int compared = 0;
    String name = subject.name();
    int end = 0;
    do {
      compared += forEachMatch(end, subject, action);
      end = name.indexOf('.', end) + 1;
    } while (end > 0);
    return compared + forEachMatch(name.length(), subject, action);
  }

  private int forEachMatch(int prefixLength, Subject subject, Consumer<T> action) {
    if (!prefixLengths.get(prefixLength)) {
      return 0;
    }
    String prefix = subject.name().substring(0, prefixLength);
    Set<Item<T>> candidates = itemsByPrefix.getOrDefault(prefix, Set.of());
    for (Item<T> item : candidates) {
      if (item.pattern.matches(subject)) {
        action.accept(item.value);
      }
    }
    return candidates.size();
  }
}
