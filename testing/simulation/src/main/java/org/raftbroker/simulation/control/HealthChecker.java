package org.raftbroker.simulation.control;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.raftbroker.cluster.health.ClusterHealth;
import org.raftbroker.cluster.health.ClusterView;
import org.raftbroker.cluster.health.NodeHealth;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.replica.ReplicaState;
import org.raftbroker.proto.admin.ClusterDescription;
import org.raftbroker.proto.admin.ClusterMember;
import org.raftbroker.proto.admin.Member;
import org.raftbroker.proto.admin.NodeDescription;
import org.raftbroker.server.cluster.CurrentMap;
import org.raftbroker.simulation.Violation;

/**
 * Runs the real health check on what the nodes observe, and compares its verdict with the truth.
 */
final class HealthChecker {
  /** How long the nodes may take to notice that a shard has lost redundancy. */
  private static final Duration DETECTION_TIME = Duration.ofSeconds(10);

  private static final Duration MAX_UNREPORTED_STALL = Duration.ofSeconds(90);

  private final ModelCluster cluster;
  // When each shard was last fully replicated, or a problem was reported.
  private final Map<Integer, Long> truthfulMillis = new HashMap<>();
  private List<String> pendingWork = List.of();
  private long explainedMillis;

  /** What {@code brokerctl cluster --check} reported last. */
  List<String> problems = List.of();

  HealthChecker(ModelCluster cluster) {
    this.cluster = cluster;
  }

  void check() {
    problems = ClusterHealth.problems(survey());
    for (ModelGroup group : cluster.groups) {
      boolean isReported =
          problems.stream()
              .anyMatch(problem ->
                  problem.endsWith("no quorum")
                      && (problem.startsWith("shard " + group.shard)
                          || !problem.startsWith("shard")));
      Violation.unless(
          !isReported || !group.hasQuorum(ModelReplica::responds),
          "a quorum is reported as lost",
          problems);
    }
    long now = cluster.world.millis();
    for (ModelGroup group : cluster.groups) {
      if (!problems.isEmpty() || isFullyReplicated(group)) {
        truthfulMillis.put(group.shard, now);
      }
      Violation.unless(
          now - truthfulMillis.computeIfAbsent(group.shard, _ -> now) < DETECTION_TIME.toMillis(),
          "an under-replicated cluster reports no problem",
          group.shard);
    }

    List<String> before = pendingWork;
    pendingWork = cluster.pendingWork();
    if (!problems.isEmpty()
        || pendingWork.isEmpty()
        || !pendingWork.equals(before)
        || awaitsResume()) {
      explainedMillis = now;
    }
    Violation.unless(
        now - explainedMillis < MAX_UNREPORTED_STALL.toMillis(),
        "a stuck cluster reports no problem",
        pendingWork);
  }

  /** Returns whether an operator's pause keeps a placement from reaching the replication factor. */
  private boolean awaitsResume() {
    ClusterMap map = cluster.map;
    return map.paused() && map.placements().stream().anyMatch(ids -> ids.size() < map.replicas());
  }

  private boolean isFullyReplicated(ModelGroup group) {
    return group.connected().stream().filter(replica -> replica.state == ReplicaState.VOTER).count()
        >= cluster.map.replicas();
  }

  private ClusterView survey() {
    List<ClusterView.MemberView> members = new ArrayList<>();
    for (ModelNode node : cluster.nodes) {
      members.add(
          new ClusterView.MemberView(
              Member.newBuilder().setId(node.id).build(),
              node.isReachable() ? describe(node) : null,
              "no response",
              node.clusterId));
    }
    ClusterDescription newest =
        cluster.nodes.stream()
            .filter(ModelNode::isReachable)
            .map(node -> node.process.map.get())
            .max(Comparator.comparingLong(CurrentMap.Versioned::version))
            .map(HealthChecker::describe)
            .orElse(null);
    return new ClusterView("", members, newest);
  }

  private static ClusterDescription describe(CurrentMap.Versioned known) {
    ClusterDescription.Builder map = ClusterDescription.newBuilder().setVersion(known.version());
    known
        .map()
        .members()
        .forEach((id, member) ->
            map.addMembersBuilder()
                .setId(id)
                .setState(ClusterMember.State.valueOf(member.state().name())));
    for (int shard = 0; shard < known.map().placements().size(); shard++) {
      map.addShardsBuilder().setShard(shard).addAllReplicas(known.map().placement(shard));
    }
    return map.build();
  }

  private static NodeDescription describe(ModelNode node) {
    NodeDescription.Builder description =
        NodeHealth.of(node.observe()).toProto().setNodeId(node.id);
    node.replicas().stream()
        .filter(replica -> replica.state != ReplicaState.ABSENT)
        .forEach(replica -> description.addReplicas(replica.status()));
    return description.build();
  }
}
