package org.raftbroker.cluster.leadership;

import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Tracks which voters of a shard hold a usable copy, from the reports that its leader receives. */
public final class ServingVoters {
  /** How long a report may be overdue, so that an election or a slow write raises no alarm. */
  private static final long GRACE_MILLIS = 3_000;

  private final Map<String, Long> missingMillisById = new HashMap<>();
  private volatile List<String> ids = List.of();

  /**
   * Records the latest reports. One thread must call this method once per {@link
   * LeadershipController#PERIOD_MILLIS}.
   *
   * @param voters the shard's voters; empty if this replica is not the leader
   */
  public void observe(List<String> voters, ShardHealth health) {
    missingMillisById.keySet().retainAll(voters);
    for (String id : voters) {
      if (health.serves(id)) {
        missingMillisById.remove(id);
      } else {
        missingMillisById.merge(id, LeadershipController.PERIOD_MILLIS, Long::sum);
      }
    }
    ids =
        voters.stream()
            .filter(id -> missingMillisById.getOrDefault(id, 0L) < GRACE_MILLIS)
            .toList();
  }

  /**
   * Returns the serving voters, or an empty list if this replica is not the leader. Thread-safe.
   */
  public List<String> ids() {
    return ids;
  }
}
