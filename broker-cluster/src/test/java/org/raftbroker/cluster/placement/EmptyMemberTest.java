package org.raftbroker.cluster.placement;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.metadata.ClusterMember;

class EmptyMemberTest {
  @Test
  void suggestsSplitWhenThereAreTooFewShards() {
    assertThat(EmptyMember.reason(joined(1, 3), "new"))
        .isEqualTo(
            "the cluster has more active members (4) than replicas (1 shard with 3 replicas);"
                + " \"brokerctl cluster split\" doubles the shards");
  }

  @Test
  void suggestsSplitOnlyIfSplitIsPossible() {
    assertThat(EmptyMember.reason(joined(32, 96), "new"))
        .contains("32 shards with 3 replicas each", "cluster split");
    assertThat(EmptyMember.reason(joined(33, 99), "new"))
        .endsWith("the limit of 64 shards")
        .doesNotContain("cluster split");
  }

  @Test
  void reportsPendingReplicaMoveForNewMember() {
    ClusterMap waiting = joined(2, 3);
    ClusterMap moving = RebalanceTest.next(waiting, 1, shard -> true);

    assertThat(EmptyMember.reason(waiting, "new")).contains("when earlier moves have finished");
    assertThat(EmptyMember.reason(moving, "new")).isEqualTo("a replica is being moved to it");
  }

  @Test
  void reportsPausedRebalancingOnlyIfResumingWouldAssignReplica() {
    assertThat(EmptyMember.reason(joined(2, 3).withPaused(true), "new")).contains("cluster resume");
    assertThat(EmptyMember.reason(joined(1, 3).withPaused(true), "new")).contains("cluster split");
  }

  @Test
  void doesNotSuggestSplitForInactiveMember() {
    ClusterMap map = joined(1, 3);

    assertThat(EmptyMember.reason(ClusterChange.drain(map, "new"), "new"))
        .contains("drained", "cluster activate new");
    assertThat(EmptyMember.reason(ClusterChange.remove(map, "new"), "new"))
        .isEqualTo("it is being removed");
    assertThat(EmptyMember.reason(map.withoutMember("new"), "new")).contains("was removed");
  }

  /** Returns a map whose replicas were placed before the member "new" joined. */
  private static ClusterMap joined(int shards, int earlierMembers) {
    ClusterMap map =
        ClusterMap.of(
            3, shards, IntStream.range(0, earlierMembers).mapToObj(n -> member("n" + n)).toList());
    return map.withPlacements(Placement.of(map)).withMember(member("new"));
  }

  private static ClusterMember member(String id) {
    return new ClusterMember(id, "", "", "", "", ClusterMember.State.ACTIVE);
  }
}
