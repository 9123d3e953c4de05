package org.raftbroker.cli.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.raftbroker.cli.framework.Failure;
import org.raftbroker.cluster.health.ClusterView;
import org.raftbroker.proto.admin.ClusterDescription;
import org.raftbroker.proto.admin.Member;
import org.raftbroker.proto.admin.NodeDescription;
import org.raftbroker.proto.admin.Replica;
import org.raftbroker.proto.admin.ShardPlacement;

class SplitPlanTest {

  private final ClusterDescription.Builder map =
      ClusterDescription.newBuilder()
          .setVersion(1)
          .setInitialShards(1)
          .setTargetShards(1)
          .addShards(ShardPlacement.newBuilder().addReplicas("n1").addReplicas("n2"));
  private final NodeDescription.Builder n1 = node("n1", Replica.Role.LEADER);
  private final NodeDescription.Builder n2 = node("n2", Replica.Role.FOLLOWER);

  @Test
  void doublesTheShardsOfAHealthyCluster() {
    assertThat(SplitPlan.of(view(), null).shards()).isEqualTo(2);
  }

  @Test
  void acceptsASplitDuringALeadershipTransfer() {
    n1.getReplicasBuilder(0).setRole(Replica.Role.FOLLOWER);
    n2.getReplicasBuilder(0).setRole(Replica.Role.CANDIDATE);

    assertThat(SplitPlan.of(view(), null).shards()).isEqualTo(2);
  }

  @Test
  void rejectsAnUnhealthyReplica() {
    n2.getReplicasBuilder(0).setProblem("the disk hangs");

    assertThatThrownBy(() -> SplitPlan.of(view(), null))
        .isInstanceOfSatisfying(
            Failure.class,
            failure -> assertThat(failure.text()).contains("shard 0 has no healthy replica on n2"));
  }

  @Test
  void rerunResumesTheSplitInsteadOfDoublingAgain() {
    map.setTargetShards(2);
    n2.clearReplicas();
    SplitPlan plan = SplitPlan.of(view(), null);
    assertThat(plan.left(view()))
        .startsWith("splitting shard 0 (1 of 1), but shard 0 is being added to n2");

    map.addShards(ShardPlacement.newBuilder().setShard(1).addReplicas("n1"));
    n1.getReplicasBuilder(0).setPruning(true);

    assertThat(SplitPlan.of(view(), null)).isEqualTo(plan).isEqualTo(new SplitPlan(2));
    assertThat(plan.left(view())).isEqualTo("pruning moved subjects from 1 shard");
  }

  @Test
  void rerunAfterACompletedSplitRequiresATarget() {
    map.setTargetShards(2).addShards(ShardPlacement.newBuilder().setShard(1).addReplicas("n1"));

    assertThatThrownBy(() -> SplitPlan.of(view(), null))
        .isInstanceOfSatisfying(
            Failure.class, failure -> assertThat(failure.text()).contains("pass --to 4"));
    assertThat(SplitPlan.of(view(), 2).shards()).isEqualTo(2);
  }

  @Test
  void nextSplitWaitsForThePreviousSplit() {
    map.setTargetShards(2).addShards(ShardPlacement.newBuilder().setShard(1).addReplicas("n1"));
    n1.getReplicasBuilder(0).setPruning(true);

    assertThatThrownBy(() -> SplitPlan.of(view(), 4))
        .isInstanceOfSatisfying(
            Failure.class,
            failure -> assertThat(failure.text()).contains("the last split is still pruning"));
  }

  @Test
  void reportShowsAPendingSplit() {
    assertThat(ClusterReport.text(view(), List.of())).noneMatch(line -> line.startsWith("split"));

    map.setTargetShards(2);
    n2.getReplicasBuilder(0).setProblem("the disk hangs");

    assertThat(ClusterReport.text(view(), List.of()))
        .contains("split: splitting shard 0 (1 of 1), but shard 0 has no healthy replica on n2");
  }

  private static NodeDescription.Builder node(String id, Replica.Role role) {
    return NodeDescription.newBuilder()
        .setNodeId(id)
        .addReplicas(Replica.newBuilder().setRole(role));
  }

  private ClusterView view() {
    return new ClusterView(
        "local",
        Stream.of(n1, n2)
            .map(node ->
                new ClusterView.MemberView(
                    Member.newBuilder().setId(node.getNodeId()).build(), node.build(), "", ""))
            .toList(),
        map.build());
  }
}
