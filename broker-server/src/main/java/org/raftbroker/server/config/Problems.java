package org.raftbroker.server.config;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/** Collects configuration problems, one line each. Confined to the reading thread. */
final class Problems {
  private final List<String> lines = new ArrayList<>();
  private final Set<KeyPath> faulty = new HashSet<>();

  /** Adds a problem that does not belong to a key. */
  void add(String line) {
    lines.add(line);
  }

  /**
   * Adds a problem for a key. Further problems for the same key are ignored, because they are
   * consequences of the first.
   */
  void add(KeyPath path, String line) {
    if (faulty.add(path)) {
      lines.add(line);
    }
  }

  /** Returns whether a problem was already reported for a section that encloses {@code path}. */
  boolean isAbove(KeyPath path) {
    for (KeyPath above = path.parent(); above != null; above = above.parent()) {
      if (faulty.contains(above)) {
        return true;
      }
    }
    return false;
  }

  List<String> lines() {
    return List.copyOf(lines);
  }
}
