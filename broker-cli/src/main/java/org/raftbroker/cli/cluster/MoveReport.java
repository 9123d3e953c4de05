package org.raftbroker.cli.cluster;

import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import org.raftbroker.cli.framework.Quantity;
import org.raftbroker.cluster.health.ClusterView;
import org.raftbroker.cluster.health.Condition;
import org.raftbroker.cluster.health.ShardReplicas;
import org.raftbroker.proto.admin.ClusterDescription;
import org.raftbroker.proto.admin.Replica;

/** Describes the replica moves in progress. */
final class MoveReport {
  private static final Set<String> BLOCKING =
      Set.of(Condition.Type.TASK_FAILING.name(), Condition.Type.PEER_UNREACHABLE.name());

  private MoveReport() {}

  /**
   * Returns the progress of the rebalance, for example {@code shard 4 moves n1 -> n5 (1200 entries
   * behind); 3 shards to go}; empty if nothing is left to do.
   */
  static String rebalance(ClusterView view) {
    List<String> parts = new ArrayList<>();
    view.moving().forEach(shard -> parts.add(moves(shard)));
    ClusterDescription map = view.map();
    if (map != null && map.getMisplacedCount() > 0) {
      parts.add(Quantity.count(map.getMisplacedCount(), "shard") + " to go");
    }
    if (map != null && map.getPaused()) {
      parts.add("paused");
    }
    return String.join("; ", parts);
  }

  /** Describes the problems that can hold up a move; empty if there are none. */
  static String blockers(ClusterView view) {
    List<String> parts = new ArrayList<>();
    for (ClusterView.MemberView member : view.members()) {
      String id = member.member().getId();
      if (member.description() != null) {
        view.conditions(member.description()).stream()
            .filter(condition -> BLOCKING.contains(condition.getType()))
            .forEach(condition -> parts.add(id + ": " + condition.getMessage()));
      } else if (view.isActive(id)) {
        parts.add(id + " is down, and moves that need it wait until it is started or removed");
      }
    }
    return String.join("; ", parts);
  }

  /** Returns a shard's moves, such as {@code shard 4 moves n1 -> n5 (1200 entries behind)}. */
  static String moves(ShardReplicas shard) {
    String from = String.join(", ", shard.leaving());
    String to =
        shard.arriving().stream()
            .map(arrival -> text(shard, arrival))
            .collect(Collectors.joining(", "));
    if (from.isEmpty()) {
      return "shard " + shard.number() + " is being added to " + to;
    }
    return "shard "
        + shard.number()
        + (to.isEmpty() ? " leaves " + from : " moves " + from + " -> " + to);
  }

  private static String text(ShardReplicas shard, ShardReplicas.Arrival arrival) {
    Long behind = arrival.behind();
    String progress =
        shard
            .at(arrival.memberId())
            .map(ShardReplicas.Placed::replica)
            .filter(Replica::hasCatchUp)
            .map(replica -> CatchUpReport.text(replica.getCatchUp()))
            .orElse(behind == null ? "not created yet" : Quantity.entries(behind) + " behind");
    return "%s (%s)".formatted(arrival.memberId(), progress);
  }
}
