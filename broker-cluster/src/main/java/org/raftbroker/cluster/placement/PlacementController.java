package org.raftbroker.cluster.placement;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.IntFunction;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.metadata.ClusterMap;

/**
 * Computes the next cluster map on the node that leads the map's shard. Its only state is a cache,
 * so the next leader can resume from the map alone. Not thread-safe.
 */
public final class PlacementController {
  private final int maxMoves;
  private final IntFunction<@Nullable Set<String>> settledVoters;

  // The placements that shards have already reached, to avoid repeated queries.
  private final Map<Integer, List<String>> settled = new HashMap<>();

  /**
   * Creates the controller.
   *
   * @param maxMoves the number of shards that may move replicas at the same time
   * @param settledVoters returns a shard's voters, or null if they are unknown or changing
   */
  public PlacementController(int maxMoves, IntFunction<@Nullable Set<String>> settledVoters) {
    this.maxMoves = maxMoves;
    this.settledVoters = settledVoters;
  }

  /** Clears the cache. Must be called while another node leads. */
  public void reset() {
    settled.clear();
  }

  /** Returns the map after the next change, or an equal map if no change is due. */
  public ClusterMap next(ClusterMap map, Set<String> unreachable) {
    settled.entrySet().removeIf(was -> !was.getValue().equals(map.placement(was.getKey())));
    return Rebalance.next(map, maxMoves, unreachable, shard -> voters(map, shard));
  }

  private @Nullable Set<String> voters(ClusterMap map, int shard) {
    Set<String> placed = Set.copyOf(map.placement(shard));
    Set<String> voters = settled.containsKey(shard) ? placed : settledVoters.apply(shard);
    if (placed.equals(voters)) {
      settled.put(shard, map.placement(shard));
    }
    return voters;
  }
}
