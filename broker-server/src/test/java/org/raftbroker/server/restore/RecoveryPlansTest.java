package org.raftbroker.server.restore;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.message.Layout;
import org.raftbroker.proto.cluster.DiskReport;
import org.raftbroker.proto.cluster.GroupCopies;
import org.raftbroker.proto.cluster.RecoveryPlan;
import org.raftbroker.proto.cluster.ShardRecovery;
import org.raftbroker.proto.cluster.ShardRecovery.Source;

final class RecoveryPlansTest {
  @Test
  void decodesOnlyPlansWithShards() {
    assertThat(RecoveryPlans.decode("")).isEmpty();
    assertThat(RecoveryPlans.decode("2026-01-31T12:00:00Z")).isEmpty();
  }

  @Test
  void childShardStartsOnItsParentsMembers() {
    RecoveryPlan.Builder plan =
        plan(shard(Source.REPLICA, 9, 0), shard(Source.BACKUP, 5, 4).setMembers(0, "b"))
            .toBuilder();
    plan.addMembersBuilder().setId("a");
    plan.addMembersBuilder().setId("b");

    ClusterMap map = RecoveryPlans.clusterMap(plan.build(), new Layout(2, 4), 1);

    assertThat(map.placements())
        .containsExactly(List.of("a"), List.of("b"), List.of("a"), List.of("b"));
    assertThat(map.id()).isEqualTo("new");
    assertThat(map.backupMillis()).isEqualTo(5_000);
  }

  @ParameterizedTest
  @CsvSource({
    "BACKUP, old, 6, true",
    "BACKUP, new, 6, true",
    "BACKUP, old, 5, false",
    "BACKUP, foreign, 6, false",
    "DATABASES, old, 4, true",
    "DATABASES, old, 3, false",
    "QUORUM, old, 6, false"
  })
  void keepsOnlyItsOwnClustersGroupsThatShardZeroWouldLose(
      Source source, String clusterId, int second, boolean isKept) {
    RecoveryPlan plan =
        RecoveryPlans.withNewerGroups(
            plan(shard(source, 5, 3)), List.of(groupsAt(clusterId, second)));

    assertThat(plan.hasNewerGroups()).isEqualTo(isKept);
  }

  @Test
  void keepsTheNewestGroupsOfAllSurvivors() {
    RecoveryPlan plan =
        RecoveryPlans.withNewerGroups(
            plan(shard(Source.BACKUP, 5, 3)),
            List.of(groupsAt("old", 6), groupsAt("old", 8), groupsAt("old", 7)));

    assertThat(plan.getNewerGroups().getTimeMillis()).isEqualTo(8_000);
    assertThat(RecoveryPlans.describe(plan)).doesNotContain("groups");
  }

  @ParameterizedTest
  @CsvSource({
    "QUORUM, 0, 0, new, true",
    "REPLICA, 6, 0, new, true",
    "REPLICA, 5, 0, new, false",
    "DATABASES, 9, 5, new, false",
    "DATABASES, 9, 6, new, true",
    "DATABASES, 9, 6, '', false",
    "DATABASES, 5, 6, '', true"
  })
  void warnsIfSettlementsAreNewerThanMessages(
      Source source, int point, int snapshot, String clusterId, boolean warns) {
    RecoveryPlan plan =
        plan(shard(Source.BACKUP, 5, 3), shard(source, point, snapshot)).toBuilder()
            .setClusterId(clusterId)
            .build();

    assertThat(RecoveryPlans.describe(plan).contains("settled after 1970-01-01T00:00:05Z"))
        .isEqualTo(warns);
  }

  @Test
  void explainsWhatARestoreFromTheDatabasesLoses() {
    RecoveryPlan plan = plan(shard(Source.DATABASES, 5, 3), shard(Source.DATABASES, 0, 0));

    assertThat(RecoveryPlans.describe(plan))
        .containsSubsequence(
            "source: Cassandra and PostgreSQL",
            "groups, retention policies, keys and permissions after 1970-01-01T00:00:03Z",
            "recovery point: unknown",
            "all settlements and dead letters");
  }

  @Test
  void explainsHowManyIdsAreSkipped() {
    ShardRecovery.Builder shard = shard(Source.BACKUP, 5, 3).setMinSkippedIds(7);
    RecoveryPlan first = plan(shard);
    RecoveryPlan repeated =
        plan(shard.setEarlierSkippedIds(1)).toBuilder().setFixedSkip(true).build();

    assertThat(RecoveryPlans.describe(first)).contains("skips 7 IDs, or twice");
    assertThat(RecoveryPlans.describe(repeated))
        .contains("skips 7 IDs beyond those of earlier recoveries;");
  }

  private static RecoveryPlan plan(ShardRecovery.Builder... shards) {
    var plan = RecoveryPlan.newBuilder().setPreviousClusterId("old").setClusterId("new");
    Stream.of(shards).forEach(plan::addShards);
    return plan.build();
  }

  private static ShardRecovery.Builder shard(Source source, int pointSecond, int snapshotSecond) {
    return ShardRecovery.newBuilder()
        .setSource(source)
        .addMembers("a")
        .setPointMillis(pointSecond * 1_000L)
        .setSnapshotMillis(snapshotSecond * 1_000L);
  }

  private static DiskReport groupsAt(String clusterId, int second) {
    return DiskReport.newBuilder()
        .setClusterId(clusterId)
        .setGroups(GroupCopies.newBuilder().setTimeMillis(second * 1_000L))
        .build();
  }
}
