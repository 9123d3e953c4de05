package org.raftbroker.cluster.placement;

import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.metadata.ClusterMember;
import org.raftbroker.message.Layout;

/** Explains to an operator why a member has no replica. Free of side effects. */
public final class EmptyMember {

  private EmptyMember() {}

  /**
   * Returns why a member has no replica, and how to fix that if action is needed. Must be called
   * only for a member without replicas.
   */
  public static String reason(ClusterMap map, String memberId) {
    ClusterMember member = map.member(memberId);
    if (member == null) {
      return "it has not joined the cluster yet, or was removed";
    }
    return switch (member.state()) {
      case ACTIVE -> ofActive(map, memberId);
      case DRAINING ->
          "it is drained; \"brokerctl cluster activate %s\" lets it host replicas again"
              .formatted(memberId);
      case LEAVING -> "it is being removed";
    };
  }

  private static String ofActive(ClusterMap map, String memberId) {
    if (map.isUsed(memberId)) {
      return "a replica is being moved to it";
    }
    if (map.withPlacements(Placement.of(map)).isUsed(memberId)) {
      return map.paused()
          ? "moves are paused; it will get a replica after \"brokerctl cluster resume\""
          : "it will get a replica when earlier moves have finished";
    }
    int shards = map.placements().size();
    String tooFew =
        map.activeMembers().size() <= shards * map.replicas()
            ? "other members of its zone hold all replicas that the zone may have"
            : "the cluster has more active members (%s) than replicas (%s with %s)"
                .formatted(
                    map.activeMembers().size(),
                    count(shards, "shard"),
                    count(map.replicas(), "replica") + (shards == 1 ? "" : " each"));
    return 2 * shards <= Layout.MAX_SHARDS
        ? tooFew + "; \"brokerctl cluster split\" doubles the shards"
        : tooFew + ", and a split would exceed the limit of " + Layout.MAX_SHARDS + " shards";
  }

  private static String count(int number, String noun) {
    return number + " " + noun + (number == 1 ? "" : "s");
  }
}
