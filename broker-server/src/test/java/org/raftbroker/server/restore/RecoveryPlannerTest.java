package org.raftbroker.server.restore;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.metadata.ClusterMember;
import org.raftbroker.proto.cluster.DiskReport;
import org.raftbroker.proto.cluster.DiskReport.Replica;
import org.raftbroker.proto.cluster.RecoveryPlan;
import org.raftbroker.proto.cluster.ShardRecovery;
import org.raftbroker.proto.cluster.ShardRecovery.Source;
import org.raftbroker.storage.LogPosition;

final class RecoveryPlannerTest {
  private static final long HOUR = 3_600_000;
  private static final RestoreConfig CONFIG =
      new RestoreConfig("", null, Optional.empty(), OptionalLong.empty(), false);

  @Test
  void onlyTheShardWithoutAQuorumIsRolledBack() throws IOException {
    RecoveryPlan plan =
        planner(List.of())
            .forSurvivors(
                List.of(
                    disk("a", 2, replica(0, "abc")),
                    disk("b", 1, replica(0, "abc")),
                    disk("d", 2, replica(1, "def"))),
                "new");

    assertThat(RecoveryPlans.describe(plan))
        .startsWith(
            """
        shard 0
          source: its quorum on a, b
          lost: nothing
        shard 1
          source: the replica on d
          recovery point: 1970-01-01T05:00:00Z
          lost: later messages, settlements and dead letters
          IDs: each subject skips 10,000,000 IDs""");
    assertThat(RecoveryPlans.decode(RecoveryPlans.encode(plan))).contains(plan);
  }

  @Test
  void prefersTheSurvivingReplicaWithTheHighestLastTerm() throws IOException {
    RecoveryPlan plan =
        planner(List.of())
            .forSurvivors(
                List.of(
                    disk("a", 1, replica(0, "abcde").setTerm(1).setIndex(90)),
                    disk("b", 1, replica(0, "abcde").setTerm(2).setIndex(50))),
                "new");

    assertThat(plan.getShards(0).getMembersList()).containsExactly("b");
  }

  @Test
  void jointConsensusRequiresOldAndNewMajorities() throws IOException {
    Replica.Builder changing = replica(0, "abc").addAllFormerVoters(List.of("a", "c", "d"));

    RecoveryPlan plan =
        planner(List.of())
            .forSurvivors(List.of(disk("a", 1, changing), disk("b", 1, changing)), "new");

    assertThat(plan.getShards(0).getSource()).isEqualTo(Source.REPLICA);
  }

  @Test
  void choosesMostRecentSourcePerShard() throws IOException {
    var stored = List.of(offers(Source.BACKUP, 4, 4, 4), offers(Source.DATABASES, 3, 3, 6));

    RecoveryPlan plan =
        planner(stored).forSurvivors(List.of(disk("a", 3, replica(0, "abc"))), "new");

    assertThat(plan.getShardsList())
        .extracting(ShardRecovery::getSource)
        .containsExactly(Source.REPLICA, Source.BACKUP, Source.DATABASES);
  }

  @Test
  void rejectsImpossibleOrUnnecessaryRecovery() {
    assertThatThrownBy(
            () -> planner(List.of()).forSurvivors(List.of(disk("a", 2, replica(0, "abc"))), "new"))
        .hasMessageContainingAll("shard 1", "restore.from");
    assertThatThrownBy(
            () ->
                planner(List.of())
                    .forSurvivors(
                        List.of(disk("a", 1, replica(0, "abc")), disk("b", 1, replica(0, "abc"))),
                        "new"))
        .hasMessageContaining("every shard has a quorum");
  }

  @Test
  void prefersASlightlyNewerDatabaseCopyToABackup() throws IOException {
    ShardRecovery databases =
        offers(Source.DATABASES, 6).get(0).toBuilder().setPointMillis(6 * HOUR + 1).build();

    RecoveryPlan plan =
        planner(List.of(offers(Source.BACKUP, 6), List.of(databases)))
            .forSurvivors(List.of(disk("a", 1, replica(0, "abc"))), "new");

    assertThat(plan.getShards(0).getSource()).isEqualTo(Source.DATABASES);
  }

  @Test
  void quorumRecoveryDoesNotUseBackupFromAnotherCluster() throws IOException {
    RecoveryPlanner planner =
        planner(
            List.of(
                List.of(
                    offers(Source.BACKUP, 9).get(0).toBuilder()
                        .setBackupClusterId("foreign")
                        .build())));

    assertThat(
            planner
                .forSurvivors(List.of(disk("a", 1, replica(0, "abc"))), "new")
                .getShards(0)
                .getSource())
        .isEqualTo(Source.REPLICA);
    assertThatThrownBy(() -> planner.forSurvivors(List.of(disk("a", 2, replica(0, "abc"))), "new"))
        .hasMessageContaining("this cluster's backups or databases");
  }

  @Test
  void survivorRecoveryRejectsLeftoverDrillOrMigrationSettings() {
    for (RestoreConfig config :
        List.of(
            new RestoreConfig("dir", null, Optional.empty(), OptionalLong.empty(), true),
            new RestoreConfig("", null, Optional.empty(), OptionalLong.of(0), false))) {
      assertThatThrownBy(
              () ->
                  new RecoveryPlanner(config, 1, HOUR, List.of(), List.of(), false)
                      .forSurvivors(List.of(disk("a", 1, replica(0, "abc"))), "new"))
          .hasMessageEndingWith("remove the setting");
    }
  }

  @ParameterizedTest
  @CsvSource({
    "5, 4, 4, BACKUP, false",
    "5, 6, 6, DATABASES, false",
    "5, 8, 4, BACKUP, false",
    "5, 8, 6, DATABASES, true"
  })
  void theDatabasesAreOnlyAsNewAsTheOlderOfThem(
      int backup, int catalog, int archive, Source expected, boolean reportsLoss)
      throws IOException {
    RecoveryPlan plan = restore(CONFIG, backup, catalog, List.of(position(archive)));

    assertThat(plan.getShards(0).getSource()).isEqualTo(expected);
    assertThat(RecoveryPlans.describe(plan).contains("MESSAGE_LOST")).isEqualTo(reportsLoss);
  }

  @Test
  void discardsNewerMessagesInCassandraOnlyOnRequest() throws IOException {
    var accepting =
        new RestoreConfig(
            "", Instant.ofEpochMilli(10 * HOUR), Optional.of(true), OptionalLong.empty(), false);

    assertThatThrownBy(() -> restore(CONFIG, 5, 6, List.of(position(8))))
        .hasMessageContainingAll("T08:00", "T06:00", "restore.until to 1970-01-01T10:00:00Z");
    assertThat(restore(accepting, 5, 6, List.of(position(8))).getShards(0).getPointMillis())
        .isEqualTo(6 * HOUR);
  }

  @Test
  void theOperatorChoosesBetweenAnOlderBackupAndAnUnfinishedBackfill() {
    assertThatThrownBy(() -> restore(CONFIG, 5, 6, List.of()))
        .hasMessageContainingAll("lack some of its messages", "restore.fromDatabases to false");
  }

  @Test
  void theOperatorChoosesBetweenNewerMessagesAndNewerMetadata() {
    ShardRecovery stalled =
        offers(Source.DATABASES, 6).get(0).toBuilder().setSnapshotMillis(5 * HOUR - 1).build();

    assertThatThrownBy(
            () ->
                planner(List.of(List.of(stalled)))
                    .forSurvivors(List.of(disk("a", 1, replica(0, "abc"))), "new"))
        .hasMessageContaining("lack recent settlements");
  }

  @Test
  void anExplicitSkipRecoversAllShardsOfRestoredVolumes() throws IOException {
    var config = new RestoreConfig("", null, Optional.empty(), OptionalLong.of(7), false);

    RecoveryPlan plan =
        new RecoveryPlanner(config, 1, 10 * HOUR, List.of(), List.of(), false)
            .forSurvivors(
                List.of(disk("a", 1, replica(0, "abc")), disk("b", 1, replica(0, "abc"))), "new");

    assertThat(plan.getShards(0))
        .extracting(ShardRecovery::getSource, ShardRecovery::getMinSkippedIds)
        .containsExactly(Source.REPLICA, 7L);
  }

  /** Returns the position in a log that has one entry per hour. */
  private static LogPosition position(int hour) {
    return new LogPosition(0, 1, hour, hour * HOUR, OptionalLong.of(hour), 0);
  }

  private static RecoveryPlan restore(
      RestoreConfig config, int backupHour, int catalogHour, List<LogPosition> archive)
      throws IOException {
    var backup = SourceReport.Copy.of(offers(Source.BACKUP, backupHour).get(0));
    var catalog =
        new SourceReport.Copy(
            offers(Source.DATABASES, catalogHour).get(0),
            catalogHour * HOUR,
            position(catalogHour),
            catalogHour * HOUR);
    var sources =
        List.of(
            new SourceReport("old", List.of(backup)), new SourceReport("old", List.of(catalog)));
    var member = new ClusterMember(disk("a", 1, replica(0, "a")).getMember());
    return new RecoveryPlanner(config, 1, 10 * HOUR, sources, archive, true)
        .forEmptyNodes(ClusterMap.of(1, 1, List.of(member)));
  }

  private static RecoveryPlanner planner(List<List<ShardRecovery>> stored) {
    return new RecoveryPlanner(
        CONFIG,
        1,
        10 * HOUR,
        stored.stream()
            .map(
                shards ->
                    new SourceReport("old", shards.stream().map(SourceReport.Copy::of).toList()))
            .toList(),
        List.of(),
        false);
  }

  private static List<ShardRecovery> offers(Source source, int... hours) {
    return IntStream.of(hours)
        .mapToObj(
            hour ->
                ShardRecovery.newBuilder()
                    .setSource(source)
                    .setBackupClusterId("old")
                    .setSnapshotMillis(hour * HOUR)
                    .setPointMillis(hour * HOUR)
                    .build())
        .toList();
  }

  /**
   * Returns a replica whose log ends at five o'clock; each letter of {@code voters} is a voter ID.
   */
  private static Replica.Builder replica(int shard, String voters) {
    return Replica.newBuilder()
        .setShard(shard)
        .setTimeMillis(5 * HOUR)
        .addAllVoters(voters.chars().mapToObj(Character::toString).toList());
  }

  private static DiskReport disk(String id, int shards, Replica.Builder replica) {
    DiskReport.Builder report =
        DiskReport.newBuilder().setClusterId("old").setShards(shards).addReplicas(replica);
    report.getMemberBuilder().setId(id);
    return report.build();
  }
}
