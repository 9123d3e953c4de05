package org.raftbroker.server.cluster;

import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.OptionalInt;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.metadata.LegacyCluster;
import org.raftbroker.message.BrokerException;
import org.raftbroker.raft.consensus.ReplicaDirectory;

/**
 * Lists each shard's replicas: first those currently assigned by the cluster map, then those
 * previously assigned. During a move, the old replica keeps serving. Thread-safe.
 */
public final class PlacedReplicas implements ReplicaDirectory {
  private final CurrentMap current;
  private final boolean hasArchive;
  private volatile List<List<String>> replicas;
  private volatile List<List<String>> placements;

  public PlacedReplicas(CurrentMap current, boolean hasArchive) {
    this.current = current;
    this.hasArchive = hasArchive;
    this.placements = current.map().placements();
    this.replicas = placements;
    current.watch(this::follow);
  }

  // Updates the replica lists from a new cluster map. Runs on the thread that delivers the map.
  private void follow(ClusterMap map) {
    List<List<String>> now = new ArrayList<>();
    for (int shard = 0; shard < map.placements().size(); shard++) {
      List<String> placement = map.placement(shard);
      List<String> before = of(placements, shard);
      if (placement.equals(before)) {
        now.add(of(replicas, shard));
        continue;
      }
      Set<String> both = new LinkedHashSet<>(placement);
      both.addAll(before);
      both.retainAll(map.members().keySet());
      now.add(List.copyOf(both));
    }
    placements = map.placements();
    replicas = now;
  }

  @Override
  public List<String> replicas(int shard) {
    return of(replicas, shard);
  }

  /**
   * Returns a shard's replicas. A shard that is not in the list yet has the same replicas as its
   * parent.
   */
  private List<String> of(List<List<String>> byShard, int shard) {
    return shard < byShard.size()
        ? byShard.get(shard)
        : of(byShard, current.first().parentOf(shard).number());
  }

  @Override
  public @Nullable BrokerException rejection(int level) {
    return current.map().levels().rejection(level);
  }

  @Override
  public OptionalInt initialLevel() {
    // A shard must not be ahead of the other members, whose version only the cluster's map shows,
    // nor of the databases, which reach the target level when they are claimed.
    boolean isKnown = current.isKnown();
    ClusterMap map = current.map();
    int target = map.levels().target();
    boolean awaitsClaim =
        hasArchive
            && map.archiveId().isEmpty()
            && !LegacyCluster.UNCLAIMED_DATABASES.appliesAt(target);
    return !isKnown || awaitsClaim ? OptionalInt.empty() : OptionalInt.of(target);
  }
}
