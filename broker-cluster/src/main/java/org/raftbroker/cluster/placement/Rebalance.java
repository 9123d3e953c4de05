package org.raftbroker.cluster.placement;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.IntPredicate;
import java.util.stream.IntStream;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.metadata.ClusterMember;

/**
 * Moves the current placement towards the desired placement, one cluster map change at a time. Free
 * of side effects.
 *
 * <p>Preferred leaders change immediately, because that moves no data. Only a limited number of
 * shards move replicas at the same time. If the node that makes the changes fails, its successor
 * finds everything that it needs in the map and in the Raft groups themselves.
 */
public final class Rebalance {
  private Rebalance() {}

  /**
   * Returns the map after the next change, or the same map if no change is needed or possible yet.
   *
   * @param isSettled whether a shard's voters exactly match its placement; called only when the
   *     result matters
   */
  public static ClusterMap next(ClusterMap map, int maxMoves, IntPredicate isSettled) {
    if (map.paused()) {
      return map;
    }
    List<List<String>> placements = new ArrayList<>(Placement.of(map));
    List<Integer> misplaced = misplaced(map, placements);
    if (misplaced.isEmpty()) {
      return withoutDepartedMembers(map.withPlacements(placements), isSettled);
    }
    Set<Integer> moving = new HashSet<>();
    for (int shard = 0; shard < placements.size(); shard++) {
      if (!map.placement(shard).isEmpty() && !isSettled.test(shard)) {
        moving.add(shard);
      }
    }
    for (int shard : misplaced) {
      // A shard that is already moving may be retargeted, because its original target may have
      // failed.
      if (moving.size() < maxMoves || moving.contains(shard)) {
        moving.add(shard);
      } else {
        placements.set(shard, map.placement(shard));
      }
    }
    return map.withPlacements(placements);
  }

  private static ClusterMap withoutDepartedMembers(ClusterMap map, IntPredicate isSettled) {
    List<String> leaving =
        map.members().values().stream()
            .filter(member -> member.state() == ClusterMember.State.LEAVING)
            .map(ClusterMember::id)
            .filter(id -> !map.isUsed(id))
            .toList();
    // Remove leaving members only after all replica moves have finished, because until then they
    // may still belong to a Raft group.
    if (leaving.isEmpty() || !IntStream.range(0, map.placements().size()).allMatch(isSettled)) {
      return map;
    }
    ClusterMap changed = map;
    for (String id : leaving) {
      changed = changed.withoutMember(id);
    }
    return changed;
  }

  /** Returns the shards whose replicas differ from the desired placement, in ascending order. */
  public static List<Integer> misplaced(ClusterMap map) {
    return misplaced(map, Placement.of(map));
  }

  private static List<Integer> misplaced(ClusterMap map, List<List<String>> wanted) {
    return IntStream.range(0, wanted.size())
        .filter(shard -> !sameMembers(map.placement(shard), wanted.get(shard)))
        .boxed()
        .toList();
  }

  private static boolean sameMembers(List<String> one, List<String> other) {
    return one.size() == other.size() && new HashSet<>(one).equals(new HashSet<>(other));
  }
}
