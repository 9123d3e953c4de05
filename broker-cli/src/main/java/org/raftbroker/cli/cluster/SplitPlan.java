package org.raftbroker.cli.cluster;

import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cli.framework.ExitCode;
import org.raftbroker.cli.framework.Failure;
import org.raftbroker.cli.framework.Quantity;
import org.raftbroker.cluster.health.ClusterView;
import org.raftbroker.cluster.health.ShardReplicas;
import org.raftbroker.proto.admin.ClusterDescription;

/**
 * Checks the preconditions and tracks the progress of doubling the shard count. Has no side
 * effects.
 *
 * @param shards the target shard count
 */
record SplitPlan(int shards) implements MoveGoal {
  /**
   * Returns the split in progress, or else plans the next split. Fails if its preconditions are not
   * met.
   *
   * @param wanted the target shard count, or null to start the cluster's first split or resume a
   *     split
   */
  static SplitPlan of(ClusterView view, @Nullable Integer wanted) {
    ClusterDescription map = view.map();
    if (map == null || !view.isPlaced()) {
      throw new Failure(
          "UNAVAILABLE",
          "REPLICA_UNAVAILABLE",
          "no reachable node has loaded the cluster map yet",
          ExitCode.UNAVAILABLE);
    }
    if (map.getTargetShards() == 0) {
      throw rejected("the nodes run a version that cannot split; upgrade them to 1.1 or later");
    }
    boolean isSplitting = !progress(view).isEmpty();
    if (wanted == null && !isSplitting && map.getTargetShards() != map.getInitialShards()) {
      throw Failure.usage(
          "the cluster already has %s, and a split cannot be undone; to double the count, pass --to %s"
              .formatted(
                  Quantity.count(map.getTargetShards(), "shard"), 2 * map.getTargetShards()));
    }
    int shards = wanted != null ? wanted : map.getTargetShards() * (isSplitting ? 1 : 2);
    if (shards == 2 * map.getTargetShards()) {
      List<String> obstacles = obstacles(view);
      if (!obstacles.isEmpty()) {
        throw rejected("the shards cannot be split now: " + String.join("; ", obstacles));
      }
    }
    return new SplitPlan(shards);
  }

  private static List<String> obstacles(ClusterView view) {
    List<String> obstacles = new ArrayList<>();
    if (!progress(view).isEmpty()) {
      obstacles.add("the last split is still " + progress(view));
    }
    for (ShardReplicas shard : view.shards()) {
      unhealthy(shard).ifPresent(obstacles::add);
    }
    return obstacles;
  }

  /** Returns the reason why a shard's leader cannot split the shard now, if any. */
  private static Optional<String> unhealthy(ShardReplicas shard) {
    if (shard.isMoving()) {
      return Optional.of(MoveReport.moves(shard));
    }
    List<String> lacking =
        shard.wanted().stream()
            .filter(id ->
                !shard.votes(id) || !shard.at(id).orElseThrow().replica().getProblem().isEmpty())
            .toList();
    if (!lacking.isEmpty()) {
      return Optional.of(
          "shard %s has no healthy replica on %s"
              .formatted(shard.number(), String.join(", ", lacking)));
    }
    return Optional.empty();
  }

  /** Returns why a requested split has not started. An election only delays a split. */
  private static Optional<String> delay(ShardReplicas shard) {
    return unhealthy(shard)
        .or(() ->
            shard.leader().isEmpty()
                ? Optional.of("shard " + shard.number() + " has no leader")
                : Optional.empty());
  }

  /** Describes the progress of the running split; empty if there is none. */
  static String progress(ClusterView view) {
    ClusterDescription map = view.map();
    return map == null ? "" : new SplitPlan(map.getTargetShards()).splitting(view, map);
  }

  private static Failure rejected(String why) {
    return new Failure("FAILED_PRECONDITION", "SPLIT_REFUSED", why, ExitCode.REJECTED);
  }

  @Override
  public String left(ClusterView view) {
    ClusterDescription map = Objects.requireNonNull(view.map());
    String splitting = splitting(view, map);
    boolean isSpread = view.moving().isEmpty() && map.getMisplacedCount() == 0;
    return splitting.isEmpty() && !isSpread ? "rebalancing the replicas" : splitting;
  }

  private String splitting(ClusterView view, ClusterDescription map) {
    if (map.getShardsCount() < shards) {
      int next = map.getShardsCount() - shards / 2;
      return "splitting shard %s (%s of %s)%s"
          .formatted(
              next,
              next + 1,
              shards / 2,
              view.shard(next).flatMap(SplitPlan::delay).map(why -> ", but " + why).orElse(""));
    }
    long pruning = view.shards().stream().filter(SplitPlan::isPruning).count();
    return pruning == 0 ? "" : "pruning moved subjects from " + Quantity.count(pruning, "shard");
  }

  /**
   * Returns whether a replica is still deleting the rows that a split moved to another shard.
   * Learners are ignored, because they repeat this pruning when they replay the log.
   */
  private static boolean isPruning(ShardReplicas shard) {
    return shard.replicas().stream()
        .anyMatch(placed -> placed.replica().getPruning() && shard.votes(placed.memberId()));
  }
}
