package org.raftbroker.cluster.replica;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.raftbroker.cluster.leadership.Health;
import org.raftbroker.cluster.leadership.ShardHealth;
import org.raftbroker.cluster.replica.ReplicaAction.Local;
import org.raftbroker.cluster.replica.ReplicaAction.RetainVoters;
import org.raftbroker.cluster.replica.ReplicaAction.TransferLeadership;

final class ReplicaControllerTest {
  private static final Health HEALTHY = withFreeBytes(1_000);
  private static final Health LOW = withFreeBytes(80);
  private static final Health NEARLY_FULL = withFreeBytes(10);

  private final Map<String, Health> followers =
      new HashMap<>(Map.of("n2", HEALTHY, "n3", HEALTHY, "n4", HEALTHY));
  private long nanos;
  private final ReplicaController controller = new ReplicaController("n1", () -> nanos);

  @Test
  void surplusVotersStayWhileReplicationToARemainingVoterIsPaused() {
    followers.put("n2", NEARLY_FULL);
    assertThat(decide(List.of("n1", "n2"))).isEqualTo(Local.WAIT);

    followers.put("n2", HEALTHY);
    assertThat(decide(List.of("n1", "n2"))).isInstanceOf(RetainVoters.class);
  }

  @Test
  void drainedLeaderStopsWaitingForAPreferredLeaderThatNeverAsksToLead() {
    followers.put("n2", LOW);
    followers.put("n3", LOW);

    assertThat(Stream.generate(() -> decide(List.of("n2", "n3", "n4"))).limit(30).distinct())
        .containsExactly(Local.WAIT, new TransferLeadership("n4"));
  }

  @Test
  void failedReplicaKeepsItsDataUntilItHasLeftTheVoters() {
    assertThat(decideAfterFailure(List.of("n1", "n2", "n3")))
        .containsOnly(Local.WAIT, Local.RESTART);
    assertThat(decideAfterFailure(List.of("n2", "n3", "n4"))).contains(Local.DELETE);
  }

  @ParameterizedTest
  @CsvSource({
    "VOTER, n2 n3, n2 n3, 9, DELETE",
    "VOTER, n2 n3, n2 n3, 8, WAIT", // the membership is older than the replica
    "VOTER, n2 n3, n1 n2 n3, 9, WAIT",
    "VOTER, n1 n2 n3, n2 n3, 9, WAIT",
    "QUARANTINED, n1 n2 n3, n1 n2, 9, WAIT",
    "QUARANTINED, n1 n2 n3, n1 n2 n3, 9, RetainVoters",
    "QUARANTINED, n1 n2 n3, n2 n3, 9, DEMOTE",
    "DEMOTED, n1 n2 n3, n1 n2 n3, 9, START_OVER",
    "DEMOTED, n1 n2 n3, n2 n3, 9, DISCARD_FILES",
    "LEARNER, n1 n2 n3, n2 n3, 9, Join",
    "LEARNER, n2 n3, n1 n2 n3, 12, CatchUp[index=12]",
    "LEARNER, n2 n3, n2 n3, 9, DELETE"
  })
  void followerGivesUpItsDataOnlyAfterLeavingTheVoters(
      ReplicaState state, String placement, String voters, long committedIndex, String action) {
    var group =
        new RaftMembership("n2", List.of(voters.split(" ")), false, List.of(), committedIndex);

    assertThat(react(running(state, false, 0), placement, null)).isEqualTo(Local.WAIT);
    assertThat(react(running(state, false, 0), placement, group)).asString().startsWith(action);
  }

  @ParameterizedTest
  @CsvSource({
    "VOTER, 999, n1, n1 n2 n3, RetainVoters",
    "VOTER, 1000, n1, n1 n2 n3, WAIT",
    "VOTER, 0, n3, n1 n2 n3, WAIT",
    "VOTER, 0, n1, n1 n3, WAIT",
    "QUARANTINED, 0, n1, n1 n2 n3, STEP_DOWN"
  })
  void onlyAnIntactConfirmedLeaderWithCaughtUpVotersDropsAVoter(
      ReplicaState state, long lag, String leader, String voters, String action) {
    var group = new RaftMembership(leader, List.of(voters.split(" ")), false, List.of(), 9);

    assertThat(react(running(state, true, lag), "n1 n2", group)).asString().startsWith(action);
  }

  @Test
  void leaderRemovesAFollowerWithoutRoomFromTheVoters() {
    ObservedReplica leader = leaderWithoutRoomOnN3("n1 n2 n3", 0);
    var group = new RaftMembership("n1", leader.voterIds(), false, List.of(), 9);

    assertThat(controller.needsGroup(leader, leader.voterIds())).isTrue();
    assertThat(react(leader, "n1 n2 n3", null)).isEqualTo(Local.WAIT);
    assertThat(react(leader, "n1 n2 n3", group))
        .isEqualTo(new RetainVoters(group, List.of("n1", "n2")));
  }

  @ParameterizedTest
  @CsvSource({
    "n1 n2 n3, 999, RetainVoters",
    "n1 n2 n3, 1000, WAIT",
    "n1 n3, 0, WAIT",
    "n1 n3 n5, 0, WAIT", // n5 does not respond
    "n1 n2 n3 n5, 0, WAIT",
    "n1 n2 n3 n4 n5, 0, RetainVoters"
  })
  void followerWithoutRoomStaysUnlessTheOtherVotersAreAHealthyMajority(
      String voters, long lagOfN2, String action) {
    ObservedReplica leader = leaderWithoutRoomOnN3(voters, lagOfN2);
    var group = new RaftMembership("n1", leader.voterIds(), false, List.of(), 9);

    assertThat(react(leader, voters, group)).asString().startsWith(action);
  }

  @Test
  void followerWithoutRoomStaysWhileAnotherVoterIsRebuilt() {
    followers.put("n2", HEALTHY.catchingUp());
    ObservedReplica leader = leaderWithoutRoomOnN3("n1 n2 n3", 0);
    var group = new RaftMembership("n1", leader.voterIds(), false, List.of(), 9);

    assertThat(react(leader, "n1 n2 n3", group)).isEqualTo(Local.WAIT);
  }

  @ParameterizedTest
  @CsvSource({"n2, n1 n2 n3", "n1, n1 n3", "n1, n1 n3 n4"})
  void deposedOrOutdatedLeaderReplacesNoFollower(String leaderId, String voters) {
    var group = new RaftMembership(leaderId, List.of(voters.split(" ")), false, List.of(), 9);

    assertThat(react(leaderWithoutRoomOnN3("n1 n2 n3", 0), "n1 n2 n3", group))
        .isEqualTo(Local.WAIT);
  }

  @ParameterizedTest
  @CsvSource({"n1 n2 n3, n1 n2 n4", "n1 n2, n1 n2 n3"})
  void onlyAPlacedVoterIsReplaced(String voters, String placement) {
    ObservedReplica leader = leaderWithoutRoomOnN3(voters, 0);
    var group = new RaftMembership("n1", leader.voterIds(), false, List.of(), 9);

    assertThat(react(leader, placement, group)).isEqualTo(Local.WAIT);
  }

  private ObservedReplica leaderWithoutRoomOnN3(String voterIds, long lagOfN2) {
    List<String> voters = List.of(voterIds.split(" "));
    followers.put("n3", HEALTHY.catchingUp());
    return new ObservedReplica(
        ReplicaState.VOTER,
        true,
        true,
        true,
        false,
        true,
        0,
        9,
        0,
        voters,
        Map.of("n2", lagOfN2, "n3", 5L, "n4", 0L),
        List.of("n3"),
        new ShardHealth("n1", HEALTHY, 0, followers, voters.size()));
  }

  /** Regression test: a learner that waited for another learner's copy reported a stall. */
  @Test
  void learnerReportsAStallOnlyWhenItIsItsTurn() throws TimeoutException {
    waitAsLearner("n4", 9);
    waitAsLearner("n4", 9);
    waitAsLearner("n1", 9);

    assertThatThrownBy(() -> waitAsLearner("n1", 9)).hasMessageContaining("not catching up");
  }

  @Test
  void learnerThatAppliesEntriesMakesProgressAlthoughItsFilesDoNotGrow() {
    assertThatCode(
            () -> {
              for (long index = 9; index < 12; index++) {
                waitAsLearner("n1", index);
              }
            })
        .doesNotThrowAnyException();
  }

  /**
   * Regression test: a voter left a group that needed it, because it had just elected the leader.
   */
  @Test
  void newVoterStartsOverOnlyIfTheLeaderKeepsIgnoringIt() {
    var group = new RaftMembership("n2", List.of("n1", "n2", "n3"), false, List.of(), 12);
    ObservedReplica ignored = learner(60_000, 9);

    assertThat(
            Stream.generate(() -> react(ignored, "n1 n2 n3", group))
                .limit(4)
                .map(Local.START_OVER::equals))
        .containsExactly(false, false, false, true);
  }

  private void waitAsLearner(String copiedTo, long appliedIndex) throws TimeoutException {
    nanos += TimeUnit.MINUTES.toNanos(1);
    ObservedReplica replica = learner(0, appliedIndex);
    var _ =
        react(
            replica,
            "n1 n2 n4",
            new RaftMembership("n2", List.of("n2", "n3"), false, List.of(copiedTo), 99));
    controller.checkProgress(replica, List.of("n1", "n2", "n4"));
  }

  private static ObservedReplica learner(long leaderlessMillis, long appliedIndex) {
    var health = new ShardHealth("n1", HEALTHY, 0, Map.of(), 1);
    return new ObservedReplica(
        ReplicaState.LEARNER,
        true,
        true,
        true,
        false,
        false,
        leaderlessMillis,
        appliedIndex,
        0,
        List.of(),
        Map.of(),
        List.of(),
        health);
  }

  /** Returns a replica that has applied entry 9. */
  private ObservedReplica running(ReplicaState state, boolean leads, long lagOfN2) {
    List<String> voters = List.of("n1", "n2", "n3");
    var health = new ShardHealth("n1", HEALTHY, 0, followers, voters.size());
    return new ObservedReplica(
        state,
        true,
        true,
        true,
        false,
        leads,
        0,
        9,
        0,
        voters,
        Map.of("n2", lagOfN2),
        List.of(),
        health);
  }

  private ReplicaAction react(
      ObservedReplica replica, String placement, @Nullable RaftMembership group) {
    return controller.decide(
        new ReplicaController.Observation(
            replica, List.of(placement.split(" ")), group, OptionalLong.empty()));
  }

  private Stream<ReplicaAction> decideAfterFailure(List<String> voters) {
    var health = new ShardHealth("n1", HEALTHY, 0, Map.of(), voters.size());
    var failed =
        new ObservedReplica(
            ReplicaState.FAILED,
            true,
            false,
            false,
            false,
            false,
            0,
            0,
            0,
            voters,
            Map.of(),
            List.of(),
            health);
    var seen =
        new ReplicaController.Observation(
            failed,
            List.of("n2", "n3", "n4"),
            new RaftMembership("n2", voters, false, List.of(), 0),
            OptionalLong.empty());
    return Stream.generate(() -> controller.decide(seen)).limit(10);
  }

  private static Health withFreeBytes(long bytes) {
    return new Health(0, bytes, 100, bytes < 100, 0, true, false, false);
  }

  private ReplicaAction decide(List<String> placement) {
    List<String> voters = List.of("n1", "n2", "n3", "n4");
    Map<String, Long> lags = Map.of("n2", 0L, "n3", 0L, "n4", 0L);
    var health = new ShardHealth("n1", HEALTHY, 0, followers, voters.size());
    var leader =
        new ObservedReplica(
            ReplicaState.VOTER,
            true,
            true,
            true,
            false,
            true,
            0,
            0,
            0,
            voters,
            lags,
            List.of(),
            health);
    var group = new RaftMembership("n1", voters, false, List.of(), 0);
    return controller.decide(
        new ReplicaController.Observation(leader, placement, group, OptionalLong.empty()));
  }
}
