package org.raftbroker.message;

import java.util.List;

/**
 * A caller's quota in a cluster-wide table, such as the groups or the retention policies. The quota
 * is a quarter of the capacity not used by other callers. This prevents any single caller from
 * filling the table, regardless of the number of callers.
 *
 * @param patterns the subject patterns whose table entries count against the quota; empty for no
 *     limit
 */
public record Share(List<SubjectPattern> patterns) {
  public static final Share UNLIMITED = new Share(List.of());

  private static final int FREE_SLOTS_PER_USED_SLOT = 3;

  public Share {
    patterns = List.copyOf(patterns);
  }

  public boolean contains(SubjectPattern pattern) {
    return patterns.stream().anyMatch(own -> own.covers(pattern));
  }

  /**
   * Returns whether a caller that occupies {@code used} slots has reached its quota, given the
   * number of free slots.
   */
  public static boolean isExhausted(long used, long free) {
    return FREE_SLOTS_PER_USED_SLOT * used >= free;
  }
}
