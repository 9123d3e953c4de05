package org.raftbroker.systemtests.runner;

import java.util.ArrayList;
import java.util.List;
import java.util.Random;

/**
 * Deals every variant of a fault once, in a random order, before it repeats any. Not thread-safe.
 */
final class Deck<T> {
  private final List<T> variants;
  private final List<T> remaining = new ArrayList<>();

  Deck(List<T> variants) {
    this.variants = List.copyOf(variants);
  }

  T draw(Random random) {
    if (remaining.isEmpty()) {
      remaining.addAll(variants);
    }
    return remaining.remove(random.nextInt(remaining.size()));
  }
}
