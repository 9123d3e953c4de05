package org.raftbroker.cluster.health;

import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.metadata.ClusterMap;

/**
 * Everything from which a node's {@link NodeHealth} is derived.
 *
 * @param reported the conditions that components such as the clock and the archive report
 * @param map the cluster map; null while it is unknown
 * @param unreachable the error for each node that does not respond to probes, keyed by ID
 * @param awaitsLeaders whether the node is not ready yet, and still waits for all shards to elect
 *     leaders
 */
public record ObservedNode(
    List<Condition> reported,
    List<ObservedShard> shards,
    @Nullable ClusterMap map,
    Map<String, String> unreachable,
    boolean awaitsLeaders) {
  public ObservedNode {
    reported = List.copyOf(reported);
    shards = List.copyOf(shards);
    unreachable = Map.copyOf(unreachable);
  }
}
