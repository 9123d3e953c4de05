package org.raftbroker.cli.cluster;

import java.util.List;
import java.util.Objects;
import java.util.Optional;
import org.raftbroker.cli.framework.ExitCode;
import org.raftbroker.cli.framework.Failure;
import org.raftbroker.cli.framework.Quantity;
import org.raftbroker.cluster.health.ClusterView;
import org.raftbroker.cluster.health.ShardReplicas;
import org.raftbroker.proto.admin.ClusterDescription;
import org.raftbroker.proto.admin.ClusterMember;

/** The replica placement that a command waits for. Has no side effects. */
interface MoveGoal {
  /**
   * Describes the remaining work; empty if the goal is reached. Fails if another change made the
   * goal unreachable.
   */
  String left(ClusterView view);

  record Drained(String memberId) implements MoveGoal {
    @Override
    public String left(ClusterView view) {
      Optional<ClusterMember.State> membership = view.membership(memberId);
      if (membership.isEmpty()) {
        return ""; // the member was removed, so it has no replicas left
      }
      requireNotActive(memberId, membership.get());
      if (view.isUp(memberId)) {
        return replicasLeft(view, memberId);
      }
      // The member is unreachable, so consider it drained once all other members have their
      // assigned replicas.
      boolean replaced =
          view.wantedAt(memberId).isEmpty()
              && view.shards().stream()
                  .allMatch(shard -> shard.wanted().stream().allMatch(shard::votes));
      return replaced
          ? ""
          : memberId + " is not responding, and not all shards have their replicas elsewhere yet";
    }
  }

  record Removed(String memberId) implements MoveGoal {
    @Override
    public String left(ClusterView view) {
      Optional<ClusterMember.State> membership = view.membership(memberId);
      if (membership.isEmpty()) {
        return "";
      }
      requireNotActive(memberId, membership.get());
      if (!view.isUp(memberId)) {
        return memberId + " is not responding and is still a member";
      }
      String replicas = replicasLeft(view, memberId);
      return replicas.isEmpty() ? memberId + " has no replicas and is still a member" : replicas;
    }
  }

  record Moved(int shard, String fromId, String toId) implements MoveGoal {
    @Override
    public String left(ClusterView view) {
      ShardReplicas replicas = view.shard(shard).orElseThrow(); // the map lists every shard
      List<String> wanted = replicas.wanted();
      if (!wanted.contains(toId) || wanted.contains(fromId)) {
        throw changed(
            "rebalancing or another command has placed shard "
                + shard
                + " on "
                + String.join(", ", wanted));
      }
      if (!replicas.votes(toId)) {
        return "shard " + shard + " has no voting replica on " + toId + " yet";
      }
      return replicas.at(fromId).isEmpty() ? "" : "shard " + shard + " is still on " + fromId;
    }
  }

  record Replicated(int replicas) implements MoveGoal {
    @Override
    public String left(ClusterView view) {
      ClusterDescription map = Objects.requireNonNull(view.map());
      if (map.getReplicas() != replicas) {
        throw changed("another command has set the replication factor to " + map.getReplicas());
      }
      long active =
          map.getMembersList().stream()
              .filter(member -> member.getState() == ClusterMember.State.ACTIVE)
              .count();
      long wanted = Math.min(replicas, active);
      long left =
          view.shards().stream()
              .filter(shard ->
                  shard.wanted().size() != wanted
                      || shard.isMoving()
                      || !shard.wanted().stream().allMatch(shard::votes))
              .count();
      return left == 0
          ? ""
          : "waiting for "
              + Quantity.count(left, "shard")
              + " to have "
              + Quantity.count(wanted, "replica");
    }
  }

  private static String replicasLeft(ClusterView view, String memberId) {
    long there = view.shards().stream().filter(shard -> shard.at(memberId).isPresent()).count();
    if (there > 0) {
      return memberId + " has " + Quantity.count(there, "replica");
    }
    int wanted = view.wantedAt(memberId).size();
    return wanted == 0 ? "" : memberId + " is still assigned " + Quantity.count(wanted, "replica");
  }

  private static void requireNotActive(String memberId, ClusterMember.State membership) {
    if (membership == ClusterMember.State.ACTIVE) {
      throw changed("another command has reactivated \"" + memberId + "\"");
    }
  }

  private static Failure changed(String how) {
    return new Failure("FAILED_PRECONDITION", "MOVE_CHANGED", how, ExitCode.REJECTED);
  }
}
