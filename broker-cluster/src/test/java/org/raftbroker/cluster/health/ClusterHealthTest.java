package org.raftbroker.cluster.health;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;
import org.raftbroker.proto.admin.ClusterDescription;
import org.raftbroker.proto.admin.Member;
import org.raftbroker.proto.admin.NodeDescription;
import org.raftbroker.proto.admin.Replica;

final class ClusterHealthTest {
  @Test
  void reportsDifferentClusterIds() {
    var view =
        new ClusterView(
            "c",
            List.of(member("n1", "a"), member("n2", "b"), member("n3", "b"), member("n4", "")),
            null);

    assertThat(ClusterHealth.problems(view))
        .containsExactly("members have different cluster IDs: {a=[n1], b=[n2, n3]}");
  }

  @Test
  void reportsUnderReplicationOfAnOlderVersion() {
    var map = ClusterDescription.newBuilder().setVersion(1).setReplicas(3);
    map.addShardsBuilder().addReplicas("n1");

    assertThat(ClusterHealth.problems(new ClusterView("c", List.of(leaderAt("n1")), map.build())))
        .containsExactly("shard 0 has 1 of 3 replicas; add or activate a member");
  }

  @Test
  void doesNotCountAReplacementAsThePreviousOwnerOfItsAddress() {
    var view = new ClusterView("c", List.of(leaderAt("n1"), leaderAt("n3")), null);

    assertThat(view.shards().get(0).replicas()).hasSize(1);
    assertThat(ClusterHealth.problems(view))
        .contains("member n3 is down: its address belongs to node n1");
  }

  @Test
  void reportsACutLinkEvenWhileAnotherMemberIsDown() {
    var node = NodeDescription.newBuilder().setNodeId("n1").setReady(true);
    for (String id : List.of("n2", "n3")) {
      node.addConditionsBuilder().setType("PEER_UNREACHABLE").setMessage(id + " is unreachable");
    }
    var reporter = new ClusterView.MemberView(member("n1", "").member(), node.build(), "", "");
    var down = new ClusterView.MemberView(member("n3", "").member(), null, "timeout", "");

    assertThat(
            ClusterHealth.problems(
                new ClusterView("c", List.of(reporter, member("n2", ""), down), null)))
        .containsExactly(
            "member n1: n2 is unreachable (PEER_UNREACHABLE)", "member n3 is down: timeout");
  }

  /** Regression test: this hid the under-replication of the shards that the member still led. */
  @Test
  void reportsAnUnreadyMemberUntilItsDrainHasFinished() {
    var map = ClusterDescription.newBuilder().setVersion(1).setReplicas(1);
    map.addShardsBuilder().addReplicas("n2");
    var node = NodeDescription.newBuilder().setNodeId("n1").addProblems("slow disk");
    node.addReplicasBuilder().setRole(Replica.Role.LEADER).setLeaderId("n1");
    var draining = new ClusterView.MemberView(member("n1", "").member(), node.build(), "", "");

    assertThat(
            ClusterHealth.problems(
                new ClusterView("c", List.of(draining, member("n2", "")), map.build())))
        .containsExactly("member n1 is not ready: slow disk");
  }

  /** Returns the response of the leader n1, at the given member's address. */
  private static ClusterView.MemberView leaderAt(String id) {
    var node = NodeDescription.newBuilder().setNodeId("n1").setReady(true);
    node.addReplicasBuilder().setRole(Replica.Role.LEADER).setLeaderId("n1");
    return new ClusterView.MemberView(Member.newBuilder().setId(id).build(), node.build(), "", "");
  }

  private static ClusterView.MemberView member(String id, String clusterId) {
    return new ClusterView.MemberView(
        Member.newBuilder().setId(id).build(),
        NodeDescription.newBuilder().setNodeId(id).setReady(true).build(),
        "",
        clusterId);
  }
}
