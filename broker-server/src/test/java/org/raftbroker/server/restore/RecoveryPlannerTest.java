package org.raftbroker.server.restore;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.stream.IntStream;
import java.util.stream.Stream;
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
              IDs: each subject skips 10,000,000 IDs\
            """);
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
    assertThatThrownBy(() ->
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
      assertThatThrownBy(() ->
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

    assertThatThrownBy(() ->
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

  @Test
  void doesNotTrustTheCheckpointOfAnotherIncarnation() throws IOException {
    var other = new LogPosition(0, 2, 6, 6 * HOUR, OptionalLong.of(6), 0);

    assertThat(restore(CONFIG, 5, 6, List.of(other)).getShards(0).getArchiveIncomplete()).isTrue();
  }

  @Test
  void theOperatorChoosesIfCassandrasCheckpointOrTimeIsUnknown() {
    for (LogPosition unknown :
        List.of(
            new LogPosition(0, 1, 6, 6 * HOUR, OptionalLong.empty(), 0),
            new LogPosition(0, 1, 5, 0, OptionalLong.of(5), 0))) {
      assertThatThrownBy(() -> restore(CONFIG, 5, 6, List.of(unknown)))
          .hasMessageContaining("lack some of its messages");
    }
  }

  @Test
  void catalogMayTrailCassandraByOneMinute() throws IOException {
    var within = new LogPosition(0, 1, 7, 6 * HOUR + 60_000, OptionalLong.of(7), 0);
    var beyond = new LogPosition(0, 1, 7, 6 * HOUR + 60_001, OptionalLong.of(7), 0);

    assertThat(sources(restore(CONFIG, 5, 6, List.of(within)))).containsExactly(Source.DATABASES);
    assertThatThrownBy(() -> restore(CONFIG, 5, 6, List.of(beyond)))
        .hasMessageContaining("Cassandra has data of shard 0");
  }

  @Test
  void skipsBeyondEarlierRecoveriesOfTheShardAndItsChildren() throws IOException {
    List<LogPosition> archive =
        List.of(
            new LogPosition(3, 1, 1, 0, OptionalLong.empty(), 70),
            new LogPosition(1, 1, 1, 0, OptionalLong.empty(), 50));

    RecoveryPlan plan = onEmptyNodes(CONFIG, archive, backup(5, 5));

    assertThat(plan.getShardsList())
        .map(ShardRecovery::getEarlierSkippedIds)
        .containsExactly(0L, 70L);
    assertThat(plan.getShardsList())
        .map(ShardRecovery::getMinSkippedIds)
        .containsOnly(100_000_000L);
  }

  @Test
  void rejectsAClockThatIsBehindTheLastRecovery() throws IOException {
    var now = new LogPosition(0, 10 * HOUR, 1, 0, OptionalLong.empty(), 0);
    var future = new LogPosition(0, 10 * HOUR + 1, 1, 0, OptionalLong.empty(), 0);

    assertThat(onEmptyNodes(CONFIG, List.of(now), backup(5)).getTimeMillis()).isEqualTo(10 * HOUR);
    assertThatThrownBy(() -> onEmptyNodes(CONFIG, List.of(future), backup(5)))
        .hasMessageContaining("correct this node's clock");
  }

  @Test
  void requiresSourcesOfExactlyOneCluster() throws IOException {
    var foreign = new SourceReport("foreign", catalog(4).shards());
    var unknown = new SourceReport("", catalog(4).shards());

    assertThatThrownBy(() -> onEmptyNodes(CONFIG, List.of()))
        .hasMessageContaining("no cluster data");
    assertThatThrownBy(() -> onEmptyNodes(CONFIG, List.of(), backup(5), foreign))
        .hasMessageContaining("different clusters");
    assertThat(sources(onEmptyNodes(CONFIG, List.of(), backup(5), unknown)))
        .containsExactly(Source.BACKUP);
  }

  @Test
  void takesTheShardCountFromTheNewestSource() throws IOException {
    List<LogPosition> archive = List.of(position(0, 6), position(1, 4));

    assertThat(sources(onEmptyNodes(CONFIG, archive, backup(7), catalog(6, 4))))
        .containsExactly(Source.BACKUP);
    assertThat(sources(onEmptyNodes(CONFIG, archive, backup(5), catalog(6, 4))))
        .containsExactly(Source.DATABASES, Source.BACKUP);
  }

  @Test
  void catalogFromBeforeASplitIsNoSourceForTheChild() throws IOException {
    assertThat(sources(onEmptyNodes(CONFIG, List.of(position(6)), backup(7, 5), catalog(6))))
        .containsExactly(Source.BACKUP, Source.BACKUP);
  }

  @Test
  void sourceFromAfterASplitCannotReplaceTheWholeParent() throws IOException {
    RecoveryPlan plan =
        planner(List.of(offers(Source.BACKUP, 9, 9)))
            .forSurvivors(List.of(disk("a", 1, replica(0, "abc"))), "new");

    assertThat(sources(plan)).containsExactly(Source.REPLICA);
  }

  @Test
  void restoresABackupOnEveryReplicaButTheDatabasesOnOne() throws IOException {
    RecoveryPlan plan =
        onEmptyNodes(CONFIG, List.of(position(0, 5), position(1, 6)), backup(5, 5), catalog(5, 6));

    assertThat(sources(plan)).containsExactly(Source.BACKUP, Source.DATABASES);
    assertThat(plan.getShardsList()).map(ShardRecovery::getMembersCount).containsExactly(3, 1);
  }

  @Test
  void rejectsSettlementsThatAreNewerThanAnotherShardsMessages() {
    List<LogPosition> archive = List.of(position(0, 4), position(1, 6));

    assertThatThrownBy(() -> onEmptyNodes(CONFIG, archive, backup(5, 5), catalog(6, 6)))
        .hasMessageContaining("the backup has more of shard 0");
  }

  @Test
  void combinesSourcesIfTheBackupHasEveryMessageBeforeTheSettlements() throws IOException {
    List<LogPosition> archive = List.of(position(0, 4), position(1, 6));

    assertThat(sources(onEmptyNodes(CONFIG, archive, backup(5, 5), catalog(5, 6))))
        .as("shard 0 was idle after the backup")
        .containsExactly(Source.BACKUP, Source.DATABASES);
    assertThat(sources(onEmptyNodes(CONFIG, archive, backup(6, 5), catalog(7, 6))))
        .as("the backup is as new as the settlements")
        .containsExactly(Source.BACKUP, Source.DATABASES);
    assertThat(sources(onEmptyNodes(CONFIG, archive, backup(5, 7), catalog(6, 6))))
        .as("no settlements come from the databases")
        .containsOnly(Source.BACKUP);
  }

  @Test
  void restoresIncompleteDatabasesIfTheyAreTheOnlySource() throws IOException {
    RecoveryPlan plan = onEmptyNodes(CONFIG, List.of(), catalog(6, 0));

    assertThat(plan.getShardsList())
        .as("shard 1 has no messages to lose")
        .map(ShardRecovery::getArchiveIncomplete)
        .containsExactly(true, false);
  }

  @Test
  void databasesCannotBeRestoredToAnEarlierTime() {
    var config =
        new RestoreConfig(
            "", Instant.ofEpochMilli(5 * HOUR), Optional.of(true), OptionalLong.empty(), false);

    assertThatThrownBy(() -> onEmptyNodes(config, List.of(position(6)), catalog(6)))
        .hasMessageContaining("only their latest state");
  }

  @Test
  void planRecordsADrillAndAFixedSkip() throws IOException {
    var config = new RestoreConfig("dir", null, Optional.empty(), OptionalLong.of(7), true);

    assertThat(onEmptyNodes(config, List.of(), backup(5)))
        .extracting(RecoveryPlan::getDrill, RecoveryPlan::getFixedSkip, RecoveryPlan::getSettings)
        .containsExactly(true, true, config.summary());
  }

  @Test
  void loneSurvivorSkipsIdsEvenIfItIsTheOnlyVoter() throws IOException {
    RecoveryPlan plan =
        planner(List.of()).forSurvivors(List.of(disk("a", 1, replica(0, "a"))), "new");

    assertThat(sources(plan)).containsExactly(Source.REPLICA);
    assertThat(plan)
        .extracting(
            RecoveryPlan::getPreviousClusterId,
            RecoveryPlan::getClusterId,
            RecoveryPlan::getMembersCount)
        .containsExactly("old", "new", 1);
  }

  @Test
  void halfOfTheVotersRecoverFromTheirLongestLog() throws IOException {
    RecoveryPlan plan =
        planner(List.of())
            .forSurvivors(
                List.of(
                    disk("a", 1, replica(0, "abcd").setIndex(1)),
                    disk("b", 1, replica(0, "abcd").setIndex(2))),
                "new");

    assertThat(RecoveryPlans.source(plan.getShards(0))).isEqualTo("the replica on b");
  }

  @Test
  void prefersAReplicaOfUnknownAgeToABackup() throws IOException {
    RecoveryPlan plan =
        planner(List.of(offers(Source.BACKUP, 9, 9)))
            .forSurvivors(List.of(disk("a", 2, replica(0, "abc").setTimeMillis(0))), "new");

    assertThat(sources(plan)).containsExactly(Source.REPLICA, Source.BACKUP);
    assertThat(plan.getShards(1).getMembersList()).containsExactly("a");
  }

  @Test
  void predecessorsBackupRestoresOnlyShardsWithoutAReplica() throws IOException {
    RecoveryPlanner planner = planner(List.of(offers(Source.BACKUP, 6, 6)));

    assertThat(sources(planner.forSurvivors(recoveredAt(7), "new")))
        .containsExactly(Source.REPLICA, Source.BACKUP);
    assertThatThrownBy(() -> planner.forSurvivors(recoveredAt(6), "new"))
        .as("the predecessor kept running")
        .hasMessageContaining("complete replica of shard 1");
  }

  @Test
  void survivorsRejectDatabasesThatAnotherClusterUsedLast() {
    var planner =
        new RecoveryPlanner(CONFIG, 1, 10 * HOUR, List.of(catalog(6, 6)), List.of(), false);

    assertThatThrownBy(() -> planner.forSurvivors(recoveredAt(5), "new"))
        .hasMessageContaining("last used by another cluster, old");
  }

  @ParameterizedTest
  @CsvSource({"'', 0", "old, 4"})
  void survivorsUseDatabasesWhoseSnapshotIsMissingOrPredatesTheirRecovery(
      String clusterId, int snapshotHour) throws IOException {
    ShardRecovery saved =
        offers(Source.DATABASES, 5).get(0).toBuilder()
            .setBackupClusterId(clusterId)
            .setSnapshotMillis(snapshotHour * HOUR)
            .build();
    var copy = new SourceReport.Copy(saved, 5 * HOUR, position(5), 0);
    var planner =
        new RecoveryPlanner(
            CONFIG,
            1,
            10 * HOUR,
            List.of(new SourceReport("old", List.of(copy, copy))),
            List.of(),
            false);

    assertThat(sources(planner.forSurvivors(recoveredAt(5), "new")))
        .containsExactly(Source.REPLICA, Source.DATABASES);
  }

  /** Returns the position in a log that has one entry per hour. */
  private static LogPosition position(int hour) {
    return position(0, hour);
  }

  private static LogPosition position(int shard, int hour) {
    return new LogPosition(shard, 1, hour, hour * HOUR, OptionalLong.of(hour), 0);
  }

  private static RecoveryPlan restore(
      RestoreConfig config, int backupHour, int catalogHour, List<LogPosition> archive)
      throws IOException {
    return onEmptyNodes(config, archive, backup(backupHour), catalog(catalogHour));
  }

  private static RecoveryPlan onEmptyNodes(
      RestoreConfig config, List<LogPosition> archive, SourceReport... sources) throws IOException {
    List<ClusterMember> members =
        Stream.of("a", "b", "c")
            .map(id -> new ClusterMember(disk(id, 1, replica(0, id)).getMember()))
            .toList();
    return new RecoveryPlanner(config, 1, 10 * HOUR, List.of(sources), archive, true)
        .forEmptyNodes(ClusterMap.of(3, 1, members));
  }

  /** Returns a backup with each shard's recovery point. */
  private static SourceReport backup(int... hours) {
    return new SourceReport(
        "old", offers(Source.BACKUP, hours).stream().map(SourceReport.Copy::of).toList());
  }

  private static SourceReport catalog(int... hours) {
    List<SourceReport.Copy> copies = new ArrayList<>();
    for (int hour : hours) {
      copies.add(
          new SourceReport.Copy(
              offers(Source.DATABASES, hour).get(0),
              hour * HOUR,
              position(copies.size(), hour),
              hour * HOUR));
    }
    return new SourceReport("old", copies);
  }

  private static RecoveryPlanner planner(List<List<ShardRecovery>> stored) {
    return new RecoveryPlanner(
        CONFIG,
        1,
        10 * HOUR,
        stored.stream()
            .map(shards ->
                new SourceReport("old", shards.stream().map(SourceReport.Copy::of).toList()))
            .toList(),
        List.of(),
        false);
  }

  private static List<ShardRecovery> offers(Source source, int... hours) {
    return IntStream.of(hours)
        .mapToObj(hour ->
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

  /** Returns the survivor of a cluster that replaced the cluster "old". It lacks shard 1. */
  private static List<DiskReport> recoveredAt(int hour) {
    return List.of(
        disk("a", 2, replica(0, "abc")).toBuilder()
            .setClusterId("successor")
            .setApplied(
                RecoveryPlan.newBuilder().setPreviousClusterId("old").setTimeMillis(hour * HOUR))
            .build());
  }

  private static List<Source> sources(RecoveryPlan plan) {
    return plan.getShardsList().stream().map(ShardRecovery::getSource).toList();
  }
}
