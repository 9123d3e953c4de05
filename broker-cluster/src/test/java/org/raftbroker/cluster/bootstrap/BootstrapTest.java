package org.raftbroker.cluster.bootstrap;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.raftbroker.cluster.bootstrap.Bootstrap.Begin;
import org.raftbroker.cluster.bootstrap.Bootstrap.Decision;
import org.raftbroker.cluster.bootstrap.Bootstrap.Join;
import org.raftbroker.cluster.bootstrap.Bootstrap.Wait;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.metadata.ClusterMember;
import org.raftbroker.proto.cluster.BootstrapResponse;

class BootstrapTest {
  private static final int SHARDS = 3;

  @Test
  void singleNodeBootstrapsItsCluster() {
    assertThat(decide(new TreeMap<>())).isEqualTo(begin(Map.of("n1", "d1")));
  }

  @Test
  void bootstrapsWhenAllMembersAreEmpty() {
    assertThat(decide(responses(empty("n2", "d2"), empty("n3", "d3"))))
        .isEqualTo(begin(Map.of("n1", "d1", "n2", "d2", "n3", "d3")));
  }

  @Test
  void waitsForAnUnreachableMemberThatMayHaveData() {
    SortedMap<String, @Nullable BootstrapResponse> responses = responses(empty("n2", "d2"));
    responses.put("n3", null);

    assertThat(decide(responses))
        .isInstanceOfSatisfying(
            Wait.class, wait -> assertThat(wait.why()).contains("n3 does not respond"));
  }

  @Test
  void bootstrapsWhenAPeerAlreadyBootstrappedWithThisDisk() {
    Map<String, String> disks = Map.of("n1", "d1", "n2", "d2", "n3", "d3");
    SortedMap<String, @Nullable BootstrapResponse> responses =
        responses(response("n2", "d2", SHARDS, true, disks));
    responses.put("n3", null);

    assertThat(decide(responses)).isEqualTo(begin(disks));
  }

  @Test
  void treatsADiskUnknownToInitialMembersAsAReplacement() {
    Map<String, String> disks = Map.of("n1", "the-lost-one", "n2", "d2", "n3", "d3");

    assertThat(decide(responses(empty("n3", "d3"), response("n2", "d2", SHARDS, true, disks))))
        .isInstanceOf(Join.class);
  }

  @Test
  void joinsWhenAMemberHasDataButNoInitialDiskList() {
    assertThat(decide(responses(empty("n3", "d3"), response("n2", "d2", SHARDS, true, Map.of()))))
        .isInstanceOf(Join.class);
  }

  @Test
  void waitsAndReportsConflictingClusterSettings() {
    assertThat(decide(responses(response("n2", "d2", 5, false, Map.of()))))
        .isInstanceOfSatisfying(
            Wait.class,
            wait -> assertThat(wait.why()).contains("n2", "cluster.shards is 5 there and 3 here"));
  }

  /**
   * Regression test: both nodes used to join a cluster that did not exist, and waited without
   * naming the cause.
   */
  @Test
  void reportsMemberListMismatchWithJoiningNode() {
    BootstrapResponse joining =
        empty("n2", "d2").toBuilder()
            .setBootstrapped(true)
            .setJoining(true)
            .clearFirstMembers()
            .addFirstMembers("n1")
            .build();

    assertThat(decide(responses(joining)))
        .isInstanceOfSatisfying(
            Wait.class, wait -> assertThat(wait.why()).contains("cluster.members is [n1] there"));
  }

  @Test
  void initialMembersMustSupportTheSameFeatureLevel() {
    BootstrapResponse newer = empty("n2", "d2").toBuilder().setSupportedLevel(2).build();

    assertThat(decide(responses(newer)))
        .isInstanceOfSatisfying(
            Wait.class, wait -> assertThat(wait.why()).contains("feature level is 2 there"));
  }

  @Test
  void detectsWrongAddress() {
    SortedMap<String, @Nullable BootstrapResponse> responses = responses();
    responses.put("n2", empty("n3", "d3"));

    assertThat(decide(responses))
        .isInstanceOfSatisfying(
            Wait.class,
            wait -> assertThat(wait.why()).contains("address of n2", "identifies itself as n3"));
  }

  /**
   * Regression test: initial members with new disks used to ignore later members, and bootstrapped
   * a second cluster.
   */
  @Test
  void joinsExistingClusterWhenOnlyANonInitialMemberHasData() {
    for (var initial : List.of(responses(), responses(empty("n2", "d2"), empty("n3", "d3")))) {
      assertThat(
              Bootstrap.decide(
                  empty("n1", "d1"), initial, found(Set.of("n4"), Set.of("n5"), false)))
          .isInstanceOf(Join.class);
    }
  }

  @Test
  void waitsForUnreachableNonInitialMember() {
    assertThat(
            Bootstrap.decide(empty("n1", "d1"), responses(), found(Set.of(), Set.of("n4"), true)))
        .isInstanceOfSatisfying(Wait.class, wait -> assertThat(wait.why()).contains("n4"));
  }

  @Test
  void waitsUntilDiscoveryIsComplete() {
    assertThat(Bootstrap.decide(empty("n1", "d1"), responses(), found(Set.of(), Set.of(), false)))
        .isInstanceOf(Wait.class);
  }

  @Test
  void slowInitialMemberStillBootstrapsAfterNewMembersJoin() {
    Map<String, String> disks = Map.of("n1", "d1", "n2", "d2");

    assertThat(
            Bootstrap.decide(
                empty("n1", "d1"),
                responses(response("n2", "d2", SHARDS, true, disks)),
                found(Set.of("n4"), Set.of(), false)))
        .isEqualTo(begin(disks));
  }

  @Test
  void initialMembersMustAgreeOnTheBackupAndTheReplicationFactor() {
    BootstrapResponse peer = empty("n2", "d2");

    assertThat(List.of(peer.toBuilder().setRestorePoint("older"), peer.toBuilder().setReplicas(5)))
        .allMatch(other -> decide(responses(other.build())) instanceof Wait);
  }

  @Test
  void registrationRejectsAForeignDiskAndDoesNotUndoADrain() {
    var self = new ClusterMember("n1", "", "", "", "d1", ClusterMember.State.ACTIVE);
    var map = ClusterMap.of(1, 1, List.of(self.withState(ClusterMember.State.DRAINING)));

    assertThat(Bootstrap.register(map, self, "a")).isEqualTo(map.withId("a"));
    assertThatThrownBy(() -> Bootstrap.register(map.withId("a"), self, "b"))
        .hasMessageContaining("this disk belongs to cluster b");
  }

  private static Bootstrap.Discovery found(
      Set<String> withData, Set<String> unreachable, boolean isComplete) {
    return new Bootstrap.Discovery(new TreeSet<>(withData), new TreeSet<>(unreachable), isComplete);
  }

  private static Decision decide(SortedMap<String, @Nullable BootstrapResponse> responses) {
    return Bootstrap.decide(empty("n1", "d1"), responses, found(Set.of(), Set.of(), true));
  }

  private static BootstrapResponse response(
      String id, String disk, int shards, boolean bootstrapped, Map<String, String> firstDisks) {
    return BootstrapResponse.newBuilder()
        .setMemberId(id)
        .setDisk(disk)
        .setShards(shards)
        .setBootstrapped(bootstrapped)
        .putAllFirstDisks(firstDisks)
        .build();
  }

  private static BootstrapResponse empty(String id, String disk) {
    return response(id, disk, SHARDS, false, Map.of());
  }

  private static SortedMap<String, @Nullable BootstrapResponse> responses(
      BootstrapResponse... all) {
    SortedMap<String, @Nullable BootstrapResponse> responses = new TreeMap<>();
    for (BootstrapResponse response : all) {
      responses.put(response.getMemberId(), response);
    }
    return responses;
  }

  private static Begin begin(Map<String, String> disks) {
    return new Begin(new TreeMap<>(disks), "");
  }
}
