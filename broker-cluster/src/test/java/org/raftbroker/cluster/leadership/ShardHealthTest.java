package org.raftbroker.cluster.leadership;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.raftbroker.cluster.leadership.ShardHealth.Cause;
import org.raftbroker.cluster.leadership.ShardHealth.HandOver;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;

final class ShardHealthTest {
  private static final long RESERVE = 1_000;
  private static final Health HEALTHY = free(10 * RESERVE);
  private static final Health LOW = free(RESERVE - 1);
  private static final Health NEARLY_FULL = free(RESERVE / 4);
  private static final Health CUT_OFF =
      new Health(0, 10 * RESERVE, RESERVE, false, 1, false, false, false);
  private static final Health PREFERRED =
      new Health(0, 10 * RESERVE, RESERVE, false, 1, true, true, false);

  @Test
  void healthyShardNeedsNoAction() {
    ShardHealth shard = of(HEALTHY, HEALTHY, HEALTHY);

    assertThat(shard.handOver()).isEmpty();
    assertThat(shard.diskFull()).isEmpty();
    assertThat(shard.holdsBack("n2")).isFalse();
  }

  @Test
  void slowLeaderTransfersLeadershipToFastestFollower() {
    assertThat(of(taking(400), taking(9), taking(3)).handOver())
        .contains(new HandOver(Cause.SLOW, List.of("n3", "n2")));
  }

  @Test
  void keepsLeaderIfAllDisksAreSlow() {
    assertThat(of(taking(900), taking(300), taking(500)).handOver()).isEmpty();
    assertThat(of(taking(9_000), taking(8_000), taking(2_500)).handOver()).isEmpty();
  }

  @Test
  void keepsFastLeaderEvenIfFollowersAreMuchFaster() {
    assertThat(of(taking(20), taking(1), taking(1)).handOver()).isEmpty();
  }

  @Test
  void keepsSlowLeaderThatIsNeededForQuorum() {
    assertThat(of(taking(400), taking(400), HEALTHY).handOver()).isEmpty();
    assertThat(new ShardHealth("n1", taking(400), 400, Map.of("n2", HEALTHY), 3).handOver())
        .isEmpty();
  }

  @Test
  void transfersLeadershipOnlyIfMostNodesCannotReachLeader() {
    assertThat(of(HEALTHY, CUT_OFF, HEALTHY).handOver()).isEmpty();
    assertThat(of(HEALTHY, CUT_OFF, CUT_OFF).handOver().map(HandOver::cause))
        .contains(Cause.UNREACHABLE);
  }

  @Test
  void transfersLeadershipToPreferredLeaderOnRequest() {
    assertThat(of(HEALTHY, HEALTHY, PREFERRED).handOver())
        .contains(new HandOver(Cause.NOT_PREFERRED, List.of("n3")));
  }

  @Test
  void transfersLeadershipIfOnlyLeaderIsLowOnSpace() {
    assertThat(of(LOW, HEALTHY, HEALTHY).handOver().map(HandOver::cause))
        .contains(Cause.LOW_ON_SPACE);
  }

  @Test
  void rejectsPublishesAndKeepsLeaderWhenAllDisksFillUp() {
    ShardHealth shard = of(LOW, free(RESERVE + 10), free(RESERVE + 20));

    assertThat(shard.handOver()).isEmpty();
    BrokerException rejection = shard.diskFull().orElseThrow();
    assertThat(rejection.reason()).isEqualTo(Reason.DISK_FULL);
    assertThat(rejection).hasMessageContainingAll("node n1", "999 bytes free", "purge");
  }

  @Test
  void fullFollowerDiskBlocksPublishesOnlyIfNeededForQuorum() {
    assertThat(of(HEALTHY, LOW, HEALTHY).diskFull()).isEmpty();
    assertThat(of(HEALTHY, LOW, LOW).diskFull()).isPresent();
    assertThat(new ShardHealth("n1", HEALTHY, 0, Map.of("n3", LOW), 3).diskFull().orElseThrow())
        .hasMessageContaining("node n3");
  }

  @Test
  void unresponsiveFollowersAreNotTreatedAsFull() {
    assertThat(new ShardHealth("n1", HEALTHY, 0, Map.of(), 3).diskFull()).isEmpty();
  }

  @Test
  void pausesReplicationToNearlyFullFollowerUnlessPurgeNeedsIt() {
    assertThat(of(HEALTHY, LOW, HEALTHY).holdsBack("n2")).isFalse();
    assertThat(of(LOW, NEARLY_FULL, LOW).holdsBack("n2")).isTrue();
    assertThat(of(HEALTHY, NEARLY_FULL, NEARLY_FULL).holdsBack("n2")).isFalse();
  }

  /** Regression test: a follower that needed a snapshot counted towards the majority. */
  @Test
  void followerThatIsCatchingUpCannotStandInForAFullOne() {
    ShardHealth shard = of(HEALTHY, NEARLY_FULL, HEALTHY.catchingUp());

    assertThat(shard.holdsBack("n2")).isFalse();
    assertThat(shard.diskFull()).isPresent();
  }

  /** Regression test: only the leader's disk counted, so a smaller follower filled up. */
  @Test
  void smallestDiskLimitsLocalCopies() {
    assertThat(of(sized(80_000), sized(8_000), sized(40_000)).localCopyBytes()).isEqualTo(4_000);
    assertThat(of(sized(6_000), sized(8_000), sized(40_000)).localCopyBytes()).isEqualTo(3_000);
  }

  @Test
  void followerOfUnknownSizeLimitsLocalCopiesOnlyNearItsReserve() {
    assertThat(of(sized(8_000), HEALTHY, free(2 * RESERVE)).localCopyBytes()).isEqualTo(4_000);
    assertThat(of(sized(8_000), HEALTHY, free(2 * RESERVE - 1)).localCopyBytes()).isZero();
  }

  @Test
  void healthReportRoundTrips() {
    for (Health health : List.of(LOW, CUT_OFF, PREFERRED, taking(7), sized(9_000))) {
      assertThat(Health.of(health.toProto())).isEqualTo(health);
    }
  }

  private static ShardHealth of(Health leader, Health n2, Health n3) {
    return new ShardHealth(
        "n1",
        leader,
        leader.delayMillis() > 200 ? leader.delayMillis() : 0,
        Map.of("n2", n2, "n3", n3),
        3);
  }

  private static Health sized(long bytes) {
    return new Health(bytes, bytes, RESERVE, false, 1, true, false, false);
  }

  private static Health free(long bytes) {
    return new Health(0, bytes, RESERVE, bytes < RESERVE, 1, true, false, false);
  }

  private static Health taking(long millis) {
    return new Health(0, 10 * RESERVE, RESERVE, false, millis, true, false, false);
  }
}
