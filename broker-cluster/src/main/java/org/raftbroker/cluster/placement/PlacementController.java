package org.raftbroker.cluster.placement;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.IntStream;
import org.raftbroker.cluster.metadata.ClusterMap;

/**
 * Computes the next cluster map on the node that leads the map's shard. Its only state is a cache,
 * so the next leader can resume from the map alone. Not thread-safe.
 */
public final class PlacementController {
  private final int maxMoves;

  // The placements that shards have already reached, to avoid repeated queries.
  private final Map<Integer, List<String>> settled = new HashMap<>();

  /**
   * Creates the controller.
   *
   * @param maxMoves the number of shards that may move replicas at the same time
   */
  public PlacementController(int maxMoves) {
    this.maxMoves = maxMoves;
  }

  /** Clears the cache. Must be called while another node leads. */
  public void reset() {
    settled.clear();
  }

  /**
   * Returns the shards whose voters the next change may depend on. Must precede each call to {@link
   * #next}.
   */
  public List<Integer> shardsToQuery(ClusterMap map, Set<String> unreachable) {
    settled.entrySet().removeIf(was -> !was.getValue().equals(map.placement(was.getKey())));
    return Rebalance.dependsOnVoters(map, unreachable)
        ? IntStream.range(0, map.placements().size())
            .filter(shard -> !settled.containsKey(shard))
            .boxed()
            .toList()
        : List.of();
  }

  /**
   * Returns the map after the next change, or an equal map if no change is due.
   *
   * @param observed the voters of the {@link #shardsToQuery}, except where they are unknown or
   *     changing
   */
  public ClusterMap next(
      ClusterMap map, Set<String> unreachable, Map<Integer, Set<String>> observed) {
    observed.forEach((shard, voters) -> {
      if (voters.equals(Set.copyOf(map.placement(shard)))) {
        settled.put(shard, map.placement(shard));
      }
    });
    return Rebalance.next(
        map,
        maxMoves,
        unreachable,
        shard ->
            settled.containsKey(shard) ? Set.copyOf(map.placement(shard)) : observed.get(shard));
  }
}
