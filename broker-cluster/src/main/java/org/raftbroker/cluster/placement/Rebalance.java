package org.raftbroker.cluster.placement;

import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.IntFunction;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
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
  private final ClusterMap map;
  private final Set<String> unreachable;
  private final IntFunction<@Nullable Set<String>> voters;

  private Rebalance(
      ClusterMap map, Set<String> unreachable, IntFunction<@Nullable Set<String>> voters) {
    this.map = map;
    this.unreachable = unreachable;
    this.voters = voters;
  }

  /**
   * Returns the map after the next change, or the same map if no change is needed or possible yet.
   *
   * @param voters returns a shard's voters, or null if they are unknown or changing
   */
  public static ClusterMap next(
      ClusterMap map,
      int maxMoves,
      Set<String> unreachable,
      IntFunction<@Nullable Set<String>> voters) {
    return map.paused() ? map : new Rebalance(map, unreachable, voters).step(maxMoves);
  }

  /** Returns whether the result of {@link #next} may depend on the shards' voters. */
  static boolean dependsOnVoters(ClusterMap map, Set<String> unreachable) {
    return !map.paused()
        && (unreachable.stream().anyMatch(map::isUsed)
            || map.members().values().stream()
                .anyMatch(member -> member.state() == ClusterMember.State.LEAVING)
            || !misplaced(map, Placement.of(map, unreachable)).isEmpty());
  }

  private ClusterMap step(int maxMoves) {
    ClusterMap candidates = map.withPlacements(shards().mapToObj(this::candidates).toList());
    List<List<String>> placements = new ArrayList<>(Placement.of(candidates, unreachable));
    // An older version may have drained too many members, and would act on a short placement.
    shards()
        .filter(shard ->
            placements.get(shard).size() < Math.min(map.replicas(), map.placement(shard).size()))
        .forEach(shard -> placements.set(shard, map.placement(shard)));
    List<Integer> misplaced = misplaced(map, placements);
    if (misplaced.isEmpty()) {
      return withoutDepartedMembers().withPlacements(placements);
    }
    Set<Integer> moving = new HashSet<>();
    shards().filter(this::isMoving).forEach(moving::add);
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

  /**
   * Returns the members from which a shard's placement is chosen. If an unreachable member blocks a
   * move, the choice is made again, starting from the actual voters.
   */
  private List<String> candidates(int shard) {
    List<String> placement = map.placement(shard);
    Set<String> actual = Collections.disjoint(placement, unreachable) ? null : voters.apply(shard);
    return actual == null
        ? placement
        : Stream.concat(placement.stream(), actual.stream().sorted())
            .distinct()
            .filter(id -> actual.contains(id) || !unreachable.contains(id))
            .toList();
  }

  /**
   * Returns whether a move is in progress, rather than finished or waiting for unreachable members.
   */
  private boolean isMoving(int shard) {
    List<String> placement = map.placement(shard);
    List<String> reachable = placement.stream().filter(id -> !unreachable.contains(id)).toList();
    Set<String> actual = voters.apply(shard);
    if (actual == null) {
      return 2 * reachable.size() > placement.size();
    }
    return !actual.containsAll(reachable)
        || (reachable.equals(placement)
            && actual.size() > Math.max(placement.size(), map.replicas()));
  }

  private ClusterMap withoutDepartedMembers() {
    ClusterMap changed = map;
    for (ClusterMember member : map.members().values()) {
      if (member.state() == ClusterMember.State.LEAVING
          && !map.isUsed(member.id())
          && shards()
              .mapToObj(voters)
              .allMatch(actual -> actual != null && !actual.contains(member.id()))) {
        changed = changed.withoutMember(member.id());
      }
    }
    return changed;
  }

  private IntStream shards() {
    return IntStream.range(0, map.placements().size());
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
