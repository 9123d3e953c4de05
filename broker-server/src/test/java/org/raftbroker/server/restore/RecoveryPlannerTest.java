package org.raftbroker.server.restore;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.util.List;
import java.util.OptionalLong;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.raftbroker.proto.cluster.DiskReport;
import org.raftbroker.proto.cluster.DiskReport.Replica;
import org.raftbroker.proto.cluster.RecoveryPlan;
import org.raftbroker.proto.cluster.ShardRecovery;
import org.raftbroker.proto.cluster.ShardRecovery.Source;

final class RecoveryPlannerTest {
  private static final long HOUR = 3_600_000;
  private static final RestoreConfig CONFIG =
      new RestoreConfig("", null, false, OptionalLong.empty(), false);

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
            new RestoreConfig("dir", null, false, OptionalLong.empty(), true),
            new RestoreConfig("", null, false, OptionalLong.of(0), false))) {
      assertThatThrownBy(
              () ->
                  new RecoveryPlanner(config, HOUR, List.of())
                      .forSurvivors(List.of(disk("a", 1, replica(0, "abc"))), "new"))
          .hasMessageEndingWith("remove the setting");
    }
  }

  private static RecoveryPlanner planner(List<List<ShardRecovery>> stored) {
    return new RecoveryPlanner(CONFIG, 10 * HOUR, stored);
  }

  private static List<ShardRecovery> offers(Source source, int... hours) {
    return IntStream.of(hours)
        .mapToObj(
            hour ->
                ShardRecovery.newBuilder()
                    .setSource(source)
                    .setBackupClusterId("old")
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
