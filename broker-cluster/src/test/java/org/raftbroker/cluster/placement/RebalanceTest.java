package org.raftbroker.cluster.placement;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.HashSet;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.function.IntPredicate;
import java.util.stream.IntStream;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.Test;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.metadata.ClusterMember;
import org.raftbroker.cluster.metadata.ClusterMember.State;
import org.raftbroker.cluster.metadata.Levels;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Layout;
import org.raftbroker.message.Reason;

class RebalanceTest {
  @Test
  void balancedMapIsUnchanged() {
    ClusterMap map = placed(3, 6);

    assertThat(next(map, 1, settled -> false)).isEqualTo(map);
  }

  @Test
  void oneShardMovesAtATime() {
    ClusterMap map = placed(3, 6).withMember(member("n4"));

    ClusterMap first = next(map, 1, settled -> true);

    assertThat(changed(map, first)).hasSize(1);
    int moving = changed(map, first).iterator().next();
    assertThat(next(first, 1, shard -> shard != moving)).isEqualTo(first);
    assertThat(changed(first, next(first, 1, settled -> true))).hasSize(1);
    assertThat(changed(first, next(first, 3, shard -> shard != moving))).hasSize(2);
  }

  @Test
  void movesNothingWhilePaused() {
    ClusterMap map = placed(3, 6).withMember(member("n4")).withPaused(true);

    assertThat(next(map, 9, settled -> true)).isEqualTo(map);
  }

  @Test
  void retargetsInProgressMoveWhenDestinationIsAbandoned() {
    ClusterMap map = placed(3, 6).withMember(member("n4"));
    ClusterMap moving = next(map, 1, settled -> true);
    int shard = changed(map, moving).iterator().next();

    ClusterMap again =
        next(moving.withMember(member("n4").withState(State.DRAINING)), 1, s -> s != shard);

    assertThat(again.isPlacedOn(shard, "n4")).isFalse();
  }

  @Test
  void removesLeavingMemberOnceNoShardDependsOnIt() {
    ClusterMap map = placed(4, 6).withMember(member("n2").withState(State.LEAVING));
    for (int step = 0; step < 20 && map.isUsed("n2"); step++) {
      map = next(map, 1, settled -> true);
    }

    assertThat(map.isUsed("n2")).isFalse();
    assertThat(next(map, 1, shard -> shard != 3).member("n2")).isNotNull();
    assertThat(next(map, 1, settled -> true).member("n2")).isNull();
  }

  @Test
  void convergesDespiteControllerFailover() {
    long seed = System.nanoTime();
    Random random = new Random(seed);
    for (int round = 0; round < 100; round++) {
      ClusterMap map = placed(1 + random.nextInt(5), 1 + random.nextInt(20));
      map = map.withMember(member("n8")).withMember(member("n9"));
      String victim = map.activeMembers().get(random.nextInt(map.activeMembers().size()));
      map = map.withMember(member(victim).withState(State.LEAVING));
      int steps = 0;
      for (ClusterMap next = next(map, 2, s -> random.nextInt(10) > 0);
          steps < 1000 && map.member(victim) != null;
          next = next(map, 2, s -> random.nextInt(10) > 0)) {
        map = next;
        steps++;
      }
      assertThat(map.member(victim)).as("seed %d, round %d: %s", seed, round, map).isNull();
      assertThat(Rebalance.misplaced(map)).isEmpty();
    }
  }

  @Test
  void rejectsInvalidChangesWithAReason() {
    ClusterMap map = placed(4, 4);
    String there = map.placement(0).get(1);
    String elsewhere =
        map.activeMembers().stream().filter(id -> !map.isPlacedOn(0, id)).findFirst().orElseThrow();

    assertRejected(() -> ClusterChange.drain(map, "n7"), Reason.MEMBER_UNKNOWN, "n1, n2, n3, n4");
    assertRejected(
        () -> ClusterChange.move(map, 9, there, elsewhere), Reason.SHARD_INVALID, "0 to 3");
    assertRejected(
        () -> ClusterChange.move(map, 0, elsewhere, there),
        Reason.MOVE_REFUSED,
        "its replicas are");
    ClusterMap drained = map.withMember(member(elsewhere).withState(State.DRAINING));
    assertRejected(
        () -> ClusterChange.move(drained, 0, there, elsewhere),
        Reason.MOVE_REFUSED,
        "activate it first");
    assertRejected(
        () -> ClusterChange.move(map, 0, there, elsewhere), Reason.MOVE_REFUSED, "pause");
    assertRejected(
        () -> ClusterChange.drain(placed(1, 2), "n1"),
        Reason.MOVE_REFUSED,
        "first add or activate a member");
  }

  @Test
  void allowsManualMoveWhilePaused() {
    ClusterMap map = placed(4, 4).withPaused(true);
    String there = map.placement(0).get(1);
    String elsewhere =
        map.activeMembers().stream().filter(id -> !map.isPlacedOn(0, id)).findFirst().orElseThrow();

    ClusterMap moved = ClusterChange.move(map, 0, there, elsewhere);

    assertThat(moved.placement(0)).contains(elsewhere).doesNotContain(there).hasSize(3);
  }

  private static void assertRejected(ThrowingCallable change, Reason reason, String text) {
    assertThatThrownBy(change)
        .isInstanceOfSatisfying(
            BrokerException.class, e -> assertThat(e.reason()).isEqualTo(reason))
        .hasMessageContaining(text);
  }

  private static Set<Integer> changed(ClusterMap before, ClusterMap after) {
    Set<Integer> changed = new HashSet<>();
    for (int shard = 0; shard < before.placements().size(); shard++) {
      if (!Set.copyOf(before.placement(shard)).equals(Set.copyOf(after.placement(shard)))) {
        changed.add(shard);
      }
    }
    return changed;
  }

  private static ClusterMap placed(int members, int shards) {
    List<ClusterMember> all =
        IntStream.rangeClosed(1, members).mapToObj(i -> member("n" + i)).toList();
    ClusterMap map = ClusterMap.of(3, shards, all);
    return map.withPlacements(Placement.of(map));
  }

  private static ClusterMember member(String id) {
    return new ClusterMember(id, id + ":1", id + ":2", id + ":3", "disk", State.ACTIVE);
  }

  @Test
  void completesShardDoublingInterruptedByRestore() {
    ClusterMap restored = ClusterMap.of(3, 2, List.of());

    assertThat(restored.withShards(new Layout(2, 3)).targetShards()).isEqualTo(4);
    assertThat(restored.withShards(new Layout(2, 4)).targetShards()).isEqualTo(4);
    assertThat(restored.withShards(new Layout(2, 5)).targetShards()).isEqualTo(8);
  }

  @Test
  void validatesFeatureLevelAndShardCountForSplit() {
    ClusterMap old = ClusterMap.of(3, 24, List.of()).withLevels(new Levels(1, 1, 0, 0));
    ClusterMap finalized = old.withLevels(new Levels(2, 2, 0, 0));
    ClusterMap splitting = ClusterChange.split(finalized, 24, 48).withShards(new Layout(24, 30));
    ClusterMap done = splitting.withShards(new Layout(24, 48));

    assertThatThrownBy(() -> ClusterChange.split(old, 24, 48)).hasMessageContaining("finalize");
    assertThat(splitting.targetShards()).isEqualTo(48);
    assertThat(ClusterChange.split(splitting, 24, 48)).isEqualTo(splitting);
    assertThat(ClusterChange.split(done, 24, 48)).isEqualTo(done);
    assertThatThrownBy(() -> ClusterChange.split(splitting, 24, 60))
        .hasMessageContaining("the next count is 48");
    assertThatThrownBy(() -> ClusterChange.split(done, 24, 96))
        .hasMessageContaining("the limit of 64");
  }

  @Test
  void lowerReplicationFactorKeepsTheReachableReplicas() {
    List<String> all = List.of("n1", "n2", "n3", "n4", "n5");
    ClusterMap lowered = placed(5, 1).withPlacement(0, all);
    ClusterMap chosenBeforeTheFailure = placed(5, 1);

    for (ClusterMap map : List.of(lowered, chosenBeforeTheFailure)) {
      assertThat(Rebalance.next(map, 1, Set.of("n2", "n3"), shard -> Set.copyOf(all)).placement(0))
          .containsExactly("n1", "n4", "n5");
    }
  }

  @Test
  void unreachableMemberNeitherLosesNorGainsReplicas() {
    for (ClusterMap map : List.of(placed(4, 8), placed(3, 8).withMember(member("n4")))) {
      assertThat(Rebalance.next(map, 8, Set.of("n4"), shard -> Set.copyOf(map.placement(shard))))
          .isEqualTo(map);
    }
  }

  @Test
  void drainChoosesAnotherTargetIfTheFirstOneFails() {
    ClusterMap map =
        ClusterChange.drain(placed(5, 1), "n3").withPlacement(0, List.of("n1", "n2", "n4"));

    assertThat(Rebalance.next(map, 1, Set.of("n4"), shard -> Set.of("n1", "n2", "n3")).placement(0))
        .containsExactly("n1", "n2", "n5");
  }

  @Test
  void holdsADrainThatAnOlderVersionAccepted() {
    ClusterMap map = placed(3, 2).withMember(member("n2").withState(State.DRAINING));

    assertThat(next(map, 2, shard -> true)).isEqualTo(map);
  }

  @Test
  void blockedMoveDoesNotHoldUpOtherShards() {
    ClusterMap map =
        ClusterChange.remove(placed(5, 2), "n5")
            .withPlacements(List.of(List.of("n1", "n2", "n4"), List.of("n2", "n3", "n5")));
    List<Set<String>> voters = List.of(Set.of("n1", "n2", "n4", "n5"), Set.of("n2", "n3", "n5"));

    assertThat(Rebalance.next(map, 1, Set.of("n4", "n5"), voters::get).placement(1))
        .containsExactlyInAnyOrder("n1", "n2", "n3");
  }

  /** Rebalances a cluster whose members are all reachable. */
  static ClusterMap next(ClusterMap map, int maxMoves, IntPredicate isSettled) {
    return Rebalance.next(
        map,
        maxMoves,
        Set.of(),
        shard -> isSettled.test(shard) ? Set.copyOf(map.placement(shard)) : null);
  }
}
