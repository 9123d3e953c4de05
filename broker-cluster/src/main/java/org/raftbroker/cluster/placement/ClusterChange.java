package org.raftbroker.cluster.placement;

import java.util.ArrayList;
import java.util.List;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.metadata.ClusterMember;
import org.raftbroker.cluster.metadata.ClusterMember.State;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.Layout;
import org.raftbroker.message.Reason;

/**
 * Cluster map changes that operators can request. Free of side effects.
 *
 * <p>An invalid change is rejected with a {@link BrokerException} that gives the reason.
 */
public final class ClusterChange {
  private ClusterChange() {}

  /** Moves all replicas off a member, which remains in the cluster. */
  public static ClusterMap drain(ClusterMap map, String memberId) {
    ClusterMap drained = decommission(map, memberId, State.DRAINING);
    MemoryCapacity.require(rebalanced(map), rebalanced(drained), Reason.MOVE_REFUSED);
    return drained;
  }

  /** Makes a drained or leaving member eligible to host replicas again. */
  public static ClusterMap activate(ClusterMap map, String memberId) {
    return map.withMember(known(map, memberId).withState(State.ACTIVE));
  }

  /**
   * Moves all replicas away from a member, and then removes it from the cluster. Does not check
   * memory, which must not prevent the replacement of a dead member.
   */
  public static ClusterMap remove(ClusterMap map, String memberId) {
    return decommission(map, memberId, State.LEAVING);
  }

  /** Moves a replica from one member to another. */
  public static ClusterMap move(ClusterMap map, int shard, String fromId, String toId) {
    if (shard < 0 || shard >= map.placements().size()) {
      throw new BrokerException(
          Reason.SHARD_INVALID,
          "shard is " + shard + "; this cluster has shards 0 to " + (map.placements().size() - 1));
    }
    List<String> placement = new ArrayList<>(map.placement(shard));
    ClusterMember to = known(map, toId);
    if (!placement.contains(fromId) || placement.contains(toId)) {
      throw rejected(
          String.format(
              "shard %s cannot move from \"%s\" to \"%s\": its replicas are on %s",
              shard, fromId, toId, String.join(", ", placement)));
    }
    if (to.state() != State.ACTIVE) {
      throw rejected(
          "\"" + toId + "\" cannot host replicas (" + to.state() + "); activate it first");
    }
    placement.set(placement.indexOf(fromId), toId);
    ClusterMap moved = map.withPlacement(shard, placement);
    if (!map.paused() && Rebalance.misplaced(moved).size() > Rebalance.misplaced(map).size()) {
      throw rejected(
          "the move would distribute replicas unevenly across members or zones, and"
              + " rebalancing would immediately undo it; pause rebalancing first");
    }
    MemoryCapacity.require(map, moved, Reason.MOVE_REFUSED);
    return moved;
  }

  /**
   * Requests the splits that double the shard count. Idempotent.
   *
   * @param first the initial shard count
   * @param shards the target shard count
   */
  public static ClusterMap split(ClusterMap map, int first, int shards) {
    int count = map.placements().size();
    if (shards == Math.max(count, map.targetShards())) {
      return map;
    }
    requireLevel(map, FeatureLevel.SPLITS);
    int doubled = new Layout(first, count).doubled();
    if (shards != doubled) {
      throw new BrokerException(
          Reason.SPLIT_REFUSED,
          ("the shard count cannot change from %s to %s; a split doubles it, so the next"
                  + " count is %s")
              .formatted(count, shards, doubled));
    }
    if (shards > Layout.MAX_SHARDS) {
      throw new BrokerException(
          Reason.SPLIT_REFUSED,
          "cannot split: doubling %s shards would exceed the limit of %s; use larger nodes, or another cluster"
              .formatted(count, Layout.MAX_SHARDS));
    }
    // New shards start on their parents' members, and are rebalanced only afterwards.
    ClusterMap split = map.withShards(new Layout(first, shards));
    MemoryCapacity.require(map, split, Reason.SPLIT_REFUSED);
    MemoryCapacity.require(map, rebalanced(split), Reason.SPLIT_REFUSED);
    return map.withTargetShards(shards);
  }

  /** Sets the replication factor. Rebalancing then adds or removes replicas. Idempotent. */
  public static ClusterMap setReplicas(ClusterMap map, int replicas) {
    if (replicas < 1 || replicas > ClusterMap.MAX_REPLICAS) {
      throw new BrokerException(
          Reason.COUNT_INVALID,
          "replicas is %s; it must be between 1 and %s"
              .formatted(replicas, ClusterMap.MAX_REPLICAS));
    }
    requireLevel(map, FeatureLevel.ISOLATION);
    int active = map.activeMembers().size();
    if (replicas > Math.max(active, map.replicas())) {
      throw rejected(
          "%s replicas need as many active members, but the cluster has %s; add members first"
              .formatted(replicas, active));
    }
    ClusterMap changed = map.withReplicas(replicas);
    if (replicas > map.replicas()) {
      if (map.targetShards() > map.placements().size()) {
        throw rejected("a split is in progress; raise the replication factor when it has finished");
      }
      MemoryCapacity.require(map, rebalanced(changed), Reason.MOVE_REFUSED);
    }
    return changed;
  }

  private static ClusterMap rebalanced(ClusterMap map) {
    return map.withPlacements(Placement.of(map));
  }

  private static void requireLevel(ClusterMap map, int level) {
    BrokerException tooEarly = map.levels().rejection(level);
    if (tooEarly != null) {
      throw tooEarly;
    }
  }

  private static ClusterMap decommission(ClusterMap map, String id, State state) {
    ClusterMember member = known(map, id);
    requireSpare(map, id);
    return map.withMember(member.withState(state));
  }

  /** Returns whether the other active members can hold all replicas of a shard. */
  public static boolean canSpare(ClusterMap map, String memberId) {
    return otherActiveMembers(map, memberId) >= map.replicas();
  }

  /** Throws with the remedy unless the cluster {@linkplain #canSpare can spare} a member. */
  public static void requireSpare(ClusterMap map, String memberId) {
    if (!canSpare(map, memberId)) {
      long others = otherActiveMembers(map, memberId);
      throw rejected(
          ("draining or removing \"%s\" would leave fewer active members (%s) than the"
                  + " replication factor (%s); first add or activate a member%s")
              .formatted(
                  memberId,
                  others,
                  map.replicas(),
                  others == 0 ? "" : ", or run \"brokerctl cluster replicas " + others + "\""));
    }
  }

  private static long otherActiveMembers(ClusterMap map, String memberId) {
    return map.activeMembers().stream().filter(id -> !id.equals(memberId)).count();
  }

  private static ClusterMember known(ClusterMap map, String id) {
    ClusterMember member = map.member(id);
    if (member == null) {
      throw new BrokerException(
          Reason.MEMBER_UNKNOWN,
          String.format(
              "\"%s\" is not a member of this cluster; its members are %s",
              id, String.join(", ", map.members().keySet())));
    }
    return member;
  }

  private static BrokerException rejected(String why) {
    return new BrokerException(Reason.MOVE_REFUSED, why);
  }
}
