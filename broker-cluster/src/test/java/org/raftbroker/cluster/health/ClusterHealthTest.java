package org.raftbroker.cluster.health;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;
import org.raftbroker.proto.admin.Member;
import org.raftbroker.proto.admin.NodeDescription;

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

  private static ClusterView.MemberView member(String id, String clusterId) {
    return new ClusterView.MemberView(
        Member.newBuilder().setId(id).build(),
        NodeDescription.newBuilder().setNodeId(id).setReady(true).build(),
        "",
        clusterId);
  }
}
