package org.raftbroker.systemtests.history;

import java.util.ArrayList;
import java.util.EnumMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * Collects the findings of all checks. Each finding appears once, even if several nodes show it,
 * and the number shown per kind is limited.
 */
final class Findings {
  static final int SHOWN_PER_KIND = 20;

  /** The statuses that are expected when a node is killed, partitioned or slow. */
  private static final Set<String> STATUSES_OF_FAULTS = Set.of("UNAVAILABLE", "DEADLINE_EXCEEDED");

  private final List<Finding> shown = new ArrayList<>();
  private final Set<String> seen = new HashSet<>();
  private final Map<Finding.Kind, Integer> countByKind = new EnumMap<>(Finding.Kind.class);

  /**
   * Adds a finding, unless it is a duplicate.
   *
   * @param about distinguishes this finding from others of its kind and subject, such as the ID
   */
  void add(Finding.Kind kind, String subject, Object about, String what) {
    if (!seen.add(kind + "\0" + subject + "\0" + about)) {
      return;
    }
    if (countByKind.merge(kind, 1, Integer::sum) <= SHOWN_PER_KIND) {
      shown.add(new Finding(kind, subject, what));
    }
  }

  /** Adds a finding if a failed call has a status that no fault explains. */
  void checkStatus(String subject, String call, String status) {
    if (!STATUSES_OF_FAULTS.contains(status)) {
      add(Finding.Kind.WRONG_STATUS, subject, call + status, call + " ended with " + status);
    }
  }

  List<Finding> shown() {
    return List.copyOf(shown);
  }

  Map<Finding.Kind, Integer> countByKind() {
    return new EnumMap<>(countByKind);
  }
}
