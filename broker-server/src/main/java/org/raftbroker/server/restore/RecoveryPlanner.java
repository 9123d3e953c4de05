package org.raftbroker.server.restore;

import java.io.IOException;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.placement.Placement;
import org.raftbroker.proto.cluster.DiskReport;
import org.raftbroker.proto.cluster.DiskReport.Replica;
import org.raftbroker.proto.cluster.RecoveryPlan;
import org.raftbroker.proto.cluster.ShardRecovery;
import org.raftbroker.proto.cluster.ShardRecovery.Source;
import org.raftbroker.storage.ArchiveState;

/**
 * Chooses the best source for each shard: a surviving quorum, or else the copy with the latest
 * recovery point. Has no side effects.
 *
 * @param stored the recovery points available from each configured source, indexed by shard
 */
record RecoveryPlanner(RestoreConfig config, long timeMillis, List<List<ShardRecovery>> stored) {
  /**
   * The number of IDs to skip when recovering from a surviving replica, which lacks only the
   * entries that were not replicated to it.
   */
  private static final long REPLICA_SKIP = 10_000_000;

  /**
   * The number of IDs to skip when recovering from a backup or the databases: twice the maximum
   * archive backlog. This also exceeds the IDs skipped by several earlier recoveries from replicas,
   * which the backup target may not have recorded. The int32 ID range has room for 21 skips of this
   * size.
   */
  private static final long STORED_SKIP = 2 * ArchiveState.MAX_BACKLOG_IDS;

  private static final Comparator<ShardRecovery> BY_RECENCY =
      Comparator.comparingLong(ShardRecovery::getPointMillis);

  /**
   * Plans a recovery onto empty nodes. The cluster gets the shard count of the most recent source.
   */
  RecoveryPlan forEmptyNodes(ClusterMap firstMap) {
    int shards =
        Collections.max(
                stored,
                Comparator.comparing(source -> Collections.max(source, BY_RECENCY), BY_RECENCY))
            .size();
    ClusterMap empty = ClusterMap.of(firstMap.replicas(), shards, firstMap.members().values());
    RecoveryPlan.Builder plan = newPlan().addAllMembers(empty.toProto().getMembersList());
    for (List<String> placement : Placement.of(empty)) {
      ShardRecovery best =
          storedCopies(plan.getShardsCount(), shards).max(BY_RECENCY).orElseThrow();
      // Restore from the databases on one node only and replicate to the others, because the
      // databases may change between reads.
      plan.addShards(
          withSkip(best)
              .addAllMembers(
                  best.getSource() == Source.BACKUP ? placement : placement.subList(0, 1)));
    }
    return plan.build();
  }

  /**
   * Plans a recovery onto the surviving nodes.
   *
   * @param survivors the surviving nodes' disk reports. The first node restores the shards that
   *     have no replica
   * @throws IOException if a shard has no source, or if no shard needs a recovery
   */
  RecoveryPlan forSurvivors(List<DiskReport> survivors, String newClusterId) throws IOException {
    if (config.drill()) {
      throw new IOException(
          "restore.drill cannot be used with --force-new-cluster, because it would permanently"
              + " disable this cluster's backups and archiving; remove the setting");
    }
    if (config.skipIds().equals(OptionalLong.of(0))) {
      throw new IOException(
          "restore.skipIds is 0, but the lost nodes may have assigned IDs; remove the setting");
    }
    RecoveryPlan.Builder plan =
        newPlan().setClusterId(newClusterId).setPreviousClusterId(survivors.get(0).getClusterId());
    survivors.forEach(survivor -> plan.addMembers(survivor.getMember()));
    int shards = survivors.stream().mapToInt(DiskReport::getShards).max().orElseThrow();
    for (int shard = 0; shard < shards; shard++) {
      plan.addShards(choose(shard, shards, survivors));
    }
    if (plan.getShardsList().stream().allMatch(shard -> shard.getSource() == Source.QUORUM)) {
      throw new IOException(
          "every shard has a quorum, so no recovery is needed; start the lost nodes with"
              + " empty directories");
    }
    return plan.build();
  }

  private ShardRecovery.Builder choose(int shard, int shards, List<DiskReport> survivors)
      throws IOException {
    Map<String, Replica> replicas = new TreeMap<>();
    for (DiskReport survivor : survivors) {
      survivor.getReplicasList().stream()
          .filter(replica -> replica.getShard() == shard)
          .forEach(replica -> replicas.put(survivor.getMember().getId(), replica));
    }
    // As in a Raft election, the last term takes precedence over the log length.
    Optional<Map.Entry<String, Replica>> newest =
        replicas.entrySet().stream()
            .max(
                Map.Entry.comparingByValue(
                    Comparator.comparingLong(Replica::getTerm)
                        .thenComparingLong(Replica::getIndex)));
    // Always skip IDs if only one node survives, because its disk may be an outdated copy.
    if (survivors.size() > 1
        && newest.isPresent()
        && hasQuorum(newest.get().getValue(), replicas.keySet())) {
      return ShardRecovery.newBuilder()
          .setSource(Source.QUORUM)
          .addAllMembers(
              newest.get().getValue().getVotersList().stream()
                  .filter(replicas::containsKey)
                  .toList());
    }
    Optional<ShardRecovery> local =
        newest.map(
            replica ->
                ShardRecovery.newBuilder()
                    .setSource(Source.REPLICA)
                    .addMembers(replica.getKey())
                    .setPointMillis(replica.getValue().getTimeMillis())
                    .build());
    Stream<ShardRecovery> remote =
        storedCopies(shard, shards)
            .filter(
                copy ->
                    local.isEmpty()
                        || local.get().getPointMillis()
                            > 0) // if the replica's age is unknown, prefer it
            .filter(
                copy ->
                    isOfThisCluster(copy, survivors.get(0))
                        || (local.isEmpty() && isOfPredecessor(copy, survivors)))
            .map(copy -> copy.toBuilder().addMembers(survivors.get(0).getMember().getId()).build());
    return withSkip(
        Stream.concat(local.stream(), remote)
            .max(BY_RECENCY)
            .orElseThrow(
                () ->
                    new IOException(
                        "no responding node has a complete replica of shard %s; start the nodes that have one, or set restore.from or restore.fromDatabases to recover the shard from this cluster's backups or databases"
                            .formatted(shard))));
  }

  private static boolean isOfThisCluster(ShardRecovery copy, DiskReport survivor) {
    return copy.getSource() != Source.BACKUP
        || copy.getBackupClusterId().equals(survivor.getClusterId());
  }

  /**
   * Returns whether a backup predates the recovery that created the surviving nodes' current
   * cluster.
   */
  private static boolean isOfPredecessor(ShardRecovery backup, List<DiskReport> survivors) {
    return survivors.stream()
        .map(DiskReport::getApplied)
        .filter(applied -> backup.getPointMillis() < applied.getTimeMillis())
        .flatMap(
            applied ->
                Stream.concat(
                    Stream.of(applied.getPreviousClusterId()),
                    applied.getShardsList().stream().map(ShardRecovery::getBackupClusterId)))
        .anyMatch(backup.getBackupClusterId()::equals);
  }

  private static boolean hasQuorum(Replica newest, Set<String> holders) {
    return isMajority(newest.getVotersList(), holders)
        && (newest.getFormerVotersCount() == 0
            || isMajority(newest.getFormerVotersList(), holders));
  }

  private static boolean isMajority(List<String> voters, Set<String> holders) {
    return 2 * voters.stream().filter(holders::contains).count() > voters.size();
  }

  /**
   * Returns the stored copies of a shard. Omits sources that have more than {@code shards} shards,
   * because their copies may lack some of the shard's subjects. In a backup from before a split,
   * the parent shard contains the new shard's data.
   */
  private Stream<ShardRecovery> storedCopies(int shard, int shards) {
    return stored.stream()
        .filter(source -> source.size() <= shards)
        .filter(source -> shard < source.size() || source.get(0).getSource() == Source.BACKUP)
        .map(source -> source.get(Math.min(shard, source.size() - 1)));
  }

  private ShardRecovery.Builder withSkip(ShardRecovery copy) {
    return copy.toBuilder()
        .setMinSkippedIds(
            config
                .skipIds()
                .orElse(copy.getSource() == Source.REPLICA ? REPLICA_SKIP : STORED_SKIP));
  }

  private RecoveryPlan.Builder newPlan() {
    return RecoveryPlan.newBuilder()
        .setTimeMillis(timeMillis)
        .setSettings(config.summary())
        .setDrill(config.drill())
        .setFixedSkip(config.skipIds().isPresent());
  }
}
