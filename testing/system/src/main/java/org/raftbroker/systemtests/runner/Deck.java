package org.raftbroker.systemtests.runner;

import java.util.ArrayList;
import java.util.List;
import java.util.Random;

/** Returns fault variants in random order, using each once before repeating. Not thread-safe. */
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
