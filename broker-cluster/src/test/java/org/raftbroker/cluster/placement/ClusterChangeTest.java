package org.raftbroker.cluster.placement;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.metadata.ClusterMember;
import org.raftbroker.cluster.metadata.Levels;

class ClusterChangeTest {
  @Test
  void rejectsASplitThatExceedsAMembersMemory() {
    assertThatThrownBy(() -> ClusterChange.split(cluster(3, 8, 768), 8, 16))
        .hasMessageContaining("n1 would need 858 MiB for 16 replicas, but has 768 MiB");

    assertThat(List.of(cluster(3, 8, 858), cluster(6, 8, 768), cluster(3, 8, 0)))
        .allMatch(map -> ClusterChange.split(map, 8, 16).targetShards() == 16);
  }

  @Test
  void splitAccountsForAPendingIncreaseOfTheReplicationFactor() {
    ClusterMap raised = ClusterChange.setReplicas(cluster(5, 8, 768), 5);

    assertThatThrownBy(() -> ClusterChange.split(raised, 8, 16))
        .hasMessageContaining("16 replicas");
  }

  @Test
  void rejectsAReplicationFactorThatTheClusterCannotProvide() {
    ClusterMap map = cluster(5, 12, 768);

    assertThatThrownBy(() -> ClusterChange.setReplicas(map, 0))
        .hasMessageContaining("between 1 and 7");
    assertThatThrownBy(() -> ClusterChange.setReplicas(map, 7))
        .hasMessageContaining("the cluster has 5");
    assertThatThrownBy(() -> ClusterChange.setReplicas(map, 5))
        .hasMessageContaining("not enough memory");
    assertThatThrownBy(() -> ClusterChange.setReplicas(map.withTargetShards(24), 4))
        .hasMessageContaining("a split is in progress");
    assertThatThrownBy(() -> ClusterChange.setReplicas(map.withLevels(new Levels(2, 2, 0, 0)), 4))
        .hasMessageContaining("feature level");
  }

  @Test
  void overloadedClusterCanLowerItsReplicationFactor() {
    assertThat(Placement.of(ClusterChange.setReplicas(cluster(3, 64, 768), 1)))
        .allMatch(placement -> placement.size() == 1);
  }

  @Test
  void onlyALowerReplicationFactorReducesRedundancy() {
    ClusterMap map = ClusterChange.drain(cluster(4, 1, 0), "n4");

    assertThatThrownBy(() -> ClusterChange.drain(map, "n3"))
        .hasMessageContaining("cluster replicas 2");
    assertThatThrownBy(() -> ClusterChange.remove(map, "n3"))
        .hasMessageContaining("add or activate a member");
    assertThat(ClusterChange.remove(map, "n4").activeMembers()).hasSize(3);
    assertThat(ClusterChange.remove(ClusterChange.setReplicas(map, 2), "n3").activeMembers())
        .hasSize(2);
  }

  @Test
  void memoryLimitsADrainButNotARemoval() {
    ClusterMap map = cluster(4, 12, 768);

    assertThatThrownBy(() -> ClusterChange.drain(map, "n4"))
        .hasMessageContaining("n1 would need 798 MiB for 12 replicas");
    assertThat(ClusterChange.remove(map, "n4").activeMembers()).hasSize(3);
    assertThat(ClusterChange.drain(cluster(4, 12, 798), "n4").activeMembers()).hasSize(3);
  }

  @Test
  void rejectsAMoveThatExceedsTheDestinationsMemory() {
    ClusterMap map = cluster(6, 20, 768).withPaused(true);

    assertThatThrownBy(() -> ClusterChange.move(map, 0, "n1", "n4"))
        .hasMessageContaining("n4 would need 783 MiB for 11 replicas");
  }

  @Test
  void onlyANewSplitNeedsDiskSpaceOnEveryMemberWithReplicas() {
    ClusterMap map = cluster(4, 1, 768);
    ClusterMap split = ClusterChange.split(map, 1, 2);
    var disks = Map.of("n1", new DiskCapacity(2 << 20, 1 << 20), "n2", new DiskCapacity(5, 5));

    assertThatThrownBy(() -> DiskCapacity.requireForSplit(map, split, disks))
        .hasMessageContainingAll("n1 has 1 MiB free", "2 MiB", "n3 did not report")
        .hasMessageNotContainingAny("n2", "n4");
    assertThatCode(
            () -> DiskCapacity.requireForSplit(split, ClusterChange.split(split, 1, 2), disks))
        .doesNotThrowAnyException();
  }

  @Test
  void movesAReplicaOnlyToAnActiveMemberWithoutOne() {
    ClusterMap map = ClusterChange.drain(cluster(4, 1, 0), "n4").withPaused(true);

    assertThatThrownBy(() -> ClusterChange.move(map, 0, "n1", "n2")).hasMessageContaining("are on");
    assertThatThrownBy(() -> ClusterChange.move(map, 0, "n1", "n4")).hasMessageContaining("DRAIN");
  }

  @Test
  void currentVotersFillAPlacementThatIsBelowTheReplicationFactor() {
    ClusterMap map = cluster(4, 1, 0).withPlacement(0, List.of("n1", "n2"));

    assertThat(map.safePlacement(0, List.of("removed", "n2", "n3", "n4")))
        .containsExactly("n1", "n2", "n3");
  }

  private static ClusterMap cluster(int members, int shards, long memoryMib) {
    ClusterMap map =
        ClusterMap.of(
            3,
            shards,
            IntStream.rangeClosed(1, members)
                .mapToObj(
                    n -> new ClusterMember("n" + n, "", "", "", "", ClusterMember.State.ACTIVE))
                .map(member -> member.withMemoryBytes(memoryMib << 20))
                .toList());
    return map.withPlacements(Placement.of(map)).withLevels(new Levels(3, 3, 0, 0));
  }
}
