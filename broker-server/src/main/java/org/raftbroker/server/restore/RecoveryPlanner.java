package org.raftbroker.server.restore;

import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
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
import org.raftbroker.message.Layout;
import org.raftbroker.proto.cluster.DiskReport;
import org.raftbroker.proto.cluster.DiskReport.Replica;
import org.raftbroker.proto.cluster.RecoveryPlan;
import org.raftbroker.proto.cluster.ShardRecovery;
import org.raftbroker.proto.cluster.ShardRecovery.Source;
import org.raftbroker.server.restore.SourceReport.Copy;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.LogPosition;

/**
 * Compares all sources, and chooses one for each shard: a surviving quorum, or else the copy with
 * the newest data. If that would discard data or combine incompatible sources, the operator must
 * decide. Has no side effects.
 *
 * @param stored the reports of the backup and the catalog, in this order, if they are sources
 * @param archive the positions in Cassandra
 * @param hasCheckpoints false for databases of release 1.1, in which Cassandra has no positions
 */
record RecoveryPlanner(
    RestoreConfig config,
    int firstShards,
    long timeMillis,
    List<SourceReport> stored,
    List<LogPosition> archive,
    boolean hasCheckpoints) {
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

  /**
   * How far the catalog normally trails Cassandra at most, because it waits for Cassandra's fsync.
   */
  private static final long CATALOG_LAG_MILLIS = 60_000;

  /**
   * Plans a recovery onto empty nodes. The cluster gets the shard count of the most recent source.
   *
   * @throws IOException if the operator must decide; the message names the choices
   */
  RecoveryPlan forEmptyNodes(ClusterMap firstMap) throws IOException {
    if (stored.isEmpty()) {
      throw new IOException(
          "the PostgreSQL catalog contains no cluster data to recover; check postgres.url and"
              + " postgres.schema");
    }
    if (stored.stream().map(SourceReport::originId).filter(id -> !id.isEmpty()).distinct().count()
        > 1) {
      throw new IOException(
          "the backup and the databases belong to different clusters; correct restore.from or"
              + " postgres.schema");
    }
    int shards =
        Collections.max(
                stored,
                Comparator.comparingLong(source ->
                    source.shards().stream().mapToLong(this::newestMillis).max().orElseThrow()))
            .shards()
            .size();
    ClusterMap empty = ClusterMap.of(firstMap.replicas(), shards, firstMap.members().values());
    RecoveryPlan.Builder plan = newPlan().addAllMembers(empty.toProto().getMembersList());
    for (List<String> placement : Placement.of(empty)) {
      int shard = plan.getShardsCount();
      ShardRecovery.Builder best = best(shard, shards, storedCopies(shard, shards).toList());
      // Restore from the databases on one node only and replicate to the others, because the
      // databases may change between reads.
      plan.addShards(
          best.addAllMembers(
              best.getSource() == Source.BACKUP ? placement : placement.subList(0, 1)));
    }
    requireConsistentCut(plan.getShardsList());
    return plan.build();
  }

  /** Chooses among the copies of a shard. The first copy wins a tie. */
  private ShardRecovery.Builder best(int shard, int shards, List<Copy> copies) throws IOException {
    Copy best = Collections.max(copies, Comparator.comparingLong(this::newestMillis));
    ShardRecovery.Builder chosen =
        best.recovery().toBuilder().setArchiveIncomplete(isIncomplete(best));
    Instant point = Instant.ofEpochMilli(chosen.getPointMillis());
    if (chosen.getSource() == Source.DATABASES) {
      requireRestorable(shard, best, copies);
    }
    // The position of a shard that the plan lacks counts for the shard that it was split from.
    int modulus = new Layout(firstShards, shards).range(shard).modulus();
    List<LogPosition> written =
        archive.stream().filter(position -> position.shard() % modulus == shard).toList();
    for (LogPosition position : written) {
      if (!config.acceptsLoss()
          && position.timeMillis() > chosen.getPointMillis() + CATALOG_LAG_MILLIS) {
        throw undecided(
            "Cassandra has data of shard %s up to %s, but the newest restorable point is %s; a newer copy of PostgreSQL or a newer backup would recover it"
                .formatted(shard, Instant.ofEpochMilli(position.timeMillis()), point));
      }
      chosen.setEarlierSkippedIds(Math.max(chosen.getEarlierSkippedIds(), position.skippedIds()));
    }
    return chosen.setMinSkippedIds(
        config.skipIds().orElse(chosen.getSource() == Source.REPLICA ? REPLICA_SKIP : STORED_SKIP));
  }

  /** Fails if the databases, which have a shard's newest data, are not clearly its best source. */
  private void requireRestorable(int shard, Copy databases, List<Copy> copies) throws IOException {
    Instant point = Instant.ofEpochMilli(databases.recovery().getPointMillis());
    if (config.until() != null && point.isAfter(config.until())) {
      throw new IOException(
          "the databases retain only their latest state, of %s; remove restore.until or restore.fromDatabases"
              .formatted(point));
    }
    boolean lacksMetadata =
        copies.stream()
            .anyMatch(other ->
                !other.equals(databases)
                    && other.changedMillis() > databases.recovery().getSnapshotMillis());
    if (copies.size() > 1
        && !config.acceptsLoss()
        && (lacksMetadata || hasUnknownGaps(databases))) {
      throw undecided(
          "the databases have the newest data of shard %s, but lack %s"
              .formatted(
                  shard,
                  lacksMetadata
                      ? "recent settlements, groups and policies"
                      : "some of its messages"));
    }
  }

  /** Returns an upper bound on the time of the newest data that a copy can restore. */
  private long newestMillis(Copy copy) {
    long writtenMillis = inArchive(copy).mapToLong(LogPosition::timeMillis).max().orElse(0);
    long messageMillis =
        writtenMillis == 0 ? copy.changedMillis() : Math.min(copy.changedMillis(), writtenMillis);
    return isIncomplete(copy) ? messageMillis : Math.max(messageMillis, copy.metadataMillis());
  }

  private Stream<LogPosition> inArchive(Copy copy) {
    LogPosition catalog = copy.position();
    return archive.stream()
        .filter(position -> catalog != null && position.shard() == catalog.shard());
  }

  /** Returns whether Cassandra may lack messages that the catalog lists. */
  private boolean isIncomplete(Copy copy) {
    LogPosition catalog = copy.position();
    return catalog != null
        && hasCheckpoints
        && copy.changedMillis() > 0
        && inArchive(copy).noneMatch(position -> position.covers(catalog));
  }

  /** Returns whether Cassandra may lack more than the newest messages. */
  private boolean hasUnknownGaps(Copy copy) {
    return isIncomplete(copy)
        && inArchive(copy)
            .max(Comparator.comparingLong(LogPosition::incarnation))
            .filter(newest -> newest.completeIndex().isPresent() && newest.timeMillis() > 0)
            .isEmpty();
  }

  /**
   * Rejects settlements from the databases that are newer than another shard's messages from the
   * backup.
   */
  private void requireConsistentCut(List<ShardRecovery> shards) throws IOException {
    long settledMillis =
        shards.stream()
            .filter(shard -> shard.getSource() == Source.DATABASES)
            .mapToLong(ShardRecovery::getSnapshotMillis)
            .max()
            .orElse(0);
    for (int shard = 0; shard < shards.size(); shard++) {
      long pointMillis = shards.get(shard).getPointMillis();
      if (shards.get(shard).getSource() == Source.BACKUP
          && pointMillis < settledMillis
          && storedCopies(shard, shards.size())
              .anyMatch(copy -> isIncomplete(copy) && copy.changedMillis() > pointMillis)) {
        throw undecided(
            "the backup has more of shard %s than Cassandra, but less of other shards"
                .formatted(shard));
      }
    }
  }

  private IOException undecided(String conflict) {
    return new IOException(
        ("%s; to accept the loss, either set restore.fromDatabases to false to ignore the databases,"
                + " or use only them: remove restore.from, set restore.fromDatabases to true and"
                + " restore.until to %s")
            .formatted(conflict, Instant.ofEpochMilli(timeMillis)));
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
      // Always skip IDs if only one node survives, because its disk may be an outdated copy.
      plan.addShards(choose(shard, shards, survivors, survivors.size() > 1));
    }
    if (plan.getShardsList().stream().allMatch(shard -> shard.getSource() == Source.QUORUM)) {
      if (config.skipIds().isEmpty()) {
        throw new IOException(
            "every shard has a quorum, so no recovery is needed; start the lost nodes with empty"
                + " directories; if the disks were restored from snapshots, set restore.skipIds");
      }
      for (int shard = 0; shard < shards; shard++) {
        plan.setShards(shard, choose(shard, shards, survivors, false));
      }
    }
    return plan.build();
  }

  private ShardRecovery.Builder choose(
      int shard, int shards, List<DiskReport> survivors, boolean trustsQuorum) throws IOException {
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
    if (trustsQuorum
        && newest.isPresent()
        && hasQuorum(newest.get().getValue(), replicas.keySet())) {
      return ShardRecovery.newBuilder()
          .setSource(Source.QUORUM)
          .addAllMembers(
              newest.get().getValue().getVotersList().stream()
                  .filter(replicas::containsKey)
                  .toList());
    }
    List<Copy> copies = new ArrayList<>();
    newest.ifPresent(replica ->
        copies.add(
            Copy.of(
                ShardRecovery.newBuilder()
                    .setSource(Source.REPLICA)
                    .addMembers(replica.getKey())
                    .setPointMillis(replica.getValue().getTimeMillis())
                    .build())));
    boolean hasUnknownAge = newest.isPresent() && newest.get().getValue().getTimeMillis() == 0;
    for (Copy copy : storedCopies(shard, shards).toList()) {
      String clusterId = copy.recovery().getBackupClusterId();
      boolean isOwn =
          clusterId.equals(survivors.get(0).getClusterId())
              || (clusterId.isEmpty() && copy.position() != null);
      boolean isOlder = isOfPredecessor(copy.recovery(), survivors);
      if (!isOwn && !isOlder && copy.position() != null) {
        throw new IOException(
            ("the databases were last used by another cluster, %s; start these nodes with empty"
                    + " directories, or set restore.fromDatabases to false to discard that cluster's data")
                .formatted(clusterId));
      }
      if (isOwn ? !hasUnknownAge : isOlder && newest.isEmpty()) {
        copies.add(copy);
      }
    }
    if (copies.isEmpty()) {
      throw new IOException(
          "no responding node has a complete replica of shard %s; start the nodes that have one, or set restore.from or restore.fromDatabases to recover the shard from this cluster's backups or databases"
              .formatted(shard));
    }
    ShardRecovery.Builder best = best(shard, shards, copies);
    return best.getSource() == Source.REPLICA
        ? best
        : best.addMembers(survivors.get(0).getMember().getId());
  }

  /**
   * Returns whether a backup predates the recovery that created the surviving nodes' current
   * cluster.
   */
  private static boolean isOfPredecessor(ShardRecovery backup, List<DiskReport> survivors) {
    return survivors.stream()
        .map(DiskReport::getApplied)
        .filter(applied ->
            (backup.getSource() == Source.DATABASES
                    ? backup.getSnapshotMillis()
                    : backup.getPointMillis())
                < applied.getTimeMillis())
        .flatMap(applied ->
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
  private Stream<Copy> storedCopies(int shard, int shards) {
    return stored.stream()
        .map(SourceReport::shards)
        .filter(source -> source.size() <= shards)
        .filter(source ->
            shard < source.size() || source.get(0).recovery().getSource() == Source.BACKUP)
        .map(source -> source.get(Math.min(shard, source.size() - 1)));
  }

  private RecoveryPlan.Builder newPlan() throws IOException {
    for (LogPosition position : archive) {
      if (position.incarnation() > timeMillis) {
        throw new IOException(
            "the databases record a recovery at %s, which is in the future; correct this node's clock"
                .formatted(Instant.ofEpochMilli(position.incarnation())));
      }
    }
    return RecoveryPlan.newBuilder()
        .setTimeMillis(timeMillis)
        .setSettings(config.summary())
        .setDrill(config.drill())
        .setFixedSkip(config.skipIds().isPresent());
  }
}
