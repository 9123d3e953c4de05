package org.raftbroker.server.restore;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.backup.BackupException;
import org.raftbroker.backup.Repository;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.placement.Placement;
import org.raftbroker.group.Group;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Layout;
import org.raftbroker.proto.cluster.DiskReport;
import org.raftbroker.proto.cluster.RecoveryPlan;
import org.raftbroker.proto.cluster.ShardRecovery;
import org.raftbroker.proto.cluster.ShardRecovery.Source;
import org.raftbroker.proto.log.LogGroup;
import org.raftbroker.raft.apply.IdSkip;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.replica.DataDirectory;
import org.raftbroker.raft.staging.StagedReplica;
import org.raftbroker.raft.staging.StagedShards;
import org.raftbroker.raft.staging.Survivor;
import org.raftbroker.retention.Recovery;
import org.raftbroker.storage.ArchiveException;
import org.raftbroker.storage.Catalog;
import org.raftbroker.storage.LogPosition;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.VersionedMap;
import org.raftbroker.storage.rocksdb.RocksStores;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Plans a disaster recovery, and stages this node's part of a plan. A restore, {@code
 * --recover-from-archive} and {@code --force-new-cluster} differ only in their sources. Not
 * thread-safe; every method but {@link #progress} blocks.
 */
public final class ClusterRecovery {
  private static final Logger log = LoggerFactory.getLogger(ClusterRecovery.class);

  final RestoreConfig config;
  final ClusterMap firstMap;
  private final String selfId;
  private final Survivor disk;
  private final @Nullable DatabaseTier tier;
  private final @Nullable Catalog catalog;
  private final InstantSource clock;
  private volatile @Nullable String progress;

  /**
   * @param firstMap the map that an empty cluster would start with
   * @param tier the databases, or null with embedded storage
   */
  public ClusterRecovery(
      RestoreConfig config,
      ClusterMap firstMap,
      String selfId,
      Survivor disk,
      @Nullable DatabaseTier tier,
      InstantSource clock) {
    this.config = config;
    this.firstMap = firstMap;
    this.selfId = selfId;
    this.disk = disk;
    this.tier = tier;
    this.catalog = tier == null ? null : tier.catalog();
    this.clock = clock;
  }

  /**
   * Returns a human-readable description of the staging progress, or null if nothing is being
   * staged. Thread-safe.
   */
  public @Nullable String progress() {
    return progress;
  }

  /** Plans a recovery onto empty nodes. Fails if no source contains cluster data. */
  public RecoveryPlan planForEmptyNodes() throws IOException {
    if (!config.hasSource()) {
      throw new BackupException(
          "no source is configured; set restore.from or restore.fromDatabases");
    }
    return aboveEarlierRecoveries(planner().forEmptyNodes(firstMap));
  }

  /** Plans a recovery from quorum loss. The first disk report must be this node's. */
  public RecoveryPlan planForSurvivors(List<DiskReport> survivors) throws IOException {
    return aboveEarlierRecoveries(planner().forSurvivors(survivors, UUID.randomUUID().toString()));
  }

  private RecoveryPlanner planner() throws IOException {
    List<SourceReport> stored = new ArrayList<>();
    if (!config.from().isEmpty()) {
      try (Repository repository = Repository.at(config.from())) {
        stored.add(backups(repository).report(config.until(), disk.firstShards()));
      }
    }
    List<LogPosition> inArchive = positions(ClusterRecovery::inArchive);
    boolean hasCheckpoints = false;
    if (catalog != null && config.usesDatabases()) {
      databases().report().ifPresent(stored::add);
      hasCheckpoints = !catalog.archiveId().isEmpty();
    }
    return new RecoveryPlanner(
        config, disk.firstShards(), clock.millis(), stored, inArchive, hasCheckpoints);
  }

  /** Reads positions from the databases, which may be down only if they are not a source. */
  private List<LogPosition> positions(Function<DatabaseTier, List<LogPosition>> read)
      throws BackupException {
    try {
      return tier == null ? List.of() : read.apply(tier);
    } catch (ArchiveException e) {
      if (config.usesDatabases()) {
        throw new BackupException(
            e.getMessage()
                + "; the databases may have the newest data; to discard it, set"
                + " restore.fromDatabases to false (a restore from a backup still needs PostgreSQL)");
      }
      log.atWarn().addKeyValue("why", e.getMessage()).log("recovering without the databases");
      return List.of();
    }
  }

  private static List<LogPosition> inArchive(DatabaseTier tier) {
    return ArchiveException.join(tier.archive().positions(tier.catalog().archiveId()));
  }

  /**
   * Rejects a copy that would overwrite archived messages. Its contents are unknown until it is
   * staged.
   */
  private void requireSameHistory(int shard, ShardRecovery source, ShardReader copy)
      throws BackupException {
    for (LogPosition position : positions(ClusterRecovery::inArchive)) {
      if (position.relationTo(copy, shard, disk.firstShards()) == LogPosition.Relation.DIVERGED) {
        throw new BackupException(
            ("%s continues a log of shard %s that was rolled back, and conflicts with Cassandra;"
                    + " restore empty nodes with restore.fromDatabases alone")
                .formatted(RecoveryPlans.source(source), shard));
      }
    }
  }

  /**
   * Updates the plan with the number of IDs that earlier recoveries skipped. Recoveries that
   * predate a shard's recovery point are ignored, because they are already reflected in the shard's
   * state or belong to another cluster.
   */
  private RecoveryPlan aboveEarlierRecoveries(RecoveryPlan plan) throws IOException {
    RecoveryPlan.Builder raised = plan.toBuilder();
    for (ShardRecovery.Builder shard : raised.getShardsBuilderList()) {
      if (shard.getSource() == Source.BACKUP || shard.getSource() == Source.DATABASES) {
        shard.setEarlierSkippedIds(
            Math.max(shard.getEarlierSkippedIds(), skippedIdsSince(shard.getSnapshotMillis())));
      }
    }
    return raised.build();
  }

  private long skippedIdsSince(long timeMillis) throws IOException {
    long inCatalog = catalog == null ? 0 : catalog.recoveryTables().skippedIdsSince(timeMillis);
    if (config.from().isEmpty()) {
      return inCatalog;
    }
    try (Repository repository = Repository.at(config.from())) {
      return Math.max(inCatalog, repository.skippedIdsSince(Instant.ofEpochMilli(timeMillis)));
    }
  }

  /** Fails if a restore would take over the databases of a running cluster. */
  void requireOriginalStopped() throws BackupException {
    if (catalog != null
        && !config.drill()
        && catalog.recoveryTables().hasHeartbeatWithin(MetadataSnapshots.HEARTBEAT_TIMEOUT)) {
      throw new BackupException(
          "a cluster has used these databases in the last %s s; stop it, or set restore.drill to restore a copy that only reads them"
              .formatted(MetadataSnapshots.HEARTBEAT_TIMEOUT.toSeconds()));
    }
  }

  /** Returns whether the catalog is known to contain an earlier cluster's data. */
  boolean hasUsedDatabases() {
    try {
      return catalog != null && catalog.shard(0).isPresent();
    } catch (ArchiveException e) {
      log.atInfo()
          .addKeyValue("why", e.getMessage())
          .log("cannot read the catalog yet; each shard checks it before assigning its first ID");
      return false;
    }
  }

  /**
   * Applies the plan scheduled by {@code --force-new-cluster}, if any. Must be called before the
   * replicas start.
   */
  public void applyIfRequested(DataDirectory data, RocksStores stores) throws IOException {
    RecoveryPlan plan = RecoveryPlans.decode(disk.requestedPlan()).orElse(null);
    try {
      if (plan != null && plan.getPreviousClusterId().equals(data.clusterId())) {
        Layout layout = stage(plan, data, stores);
        disk.commit(
            data,
            plan,
            RecoveryPlans.encode(plan.toBuilder().clearNewerGroups().build()),
            selfId,
            IntStream.range(0, layout.count())
                .boxed()
                .filter(shard -> isStagedLocally(RecoveryPlans.sourceOf(plan, layout, shard)))
                .collect(Collectors.toSet()));
        log.atWarn().addKeyValue("clusterId", data.clusterId()).log("recovery plan applied");
      }
    } finally {
      disk.clearRequest();
    }
  }

  private boolean isStagedLocally(ShardRecovery shard) {
    return shard.getSource() != Source.QUORUM && shard.getMembersList().contains(selfId);
  }

  /** Stages this node's replicas, which may take hours, and returns the recovered layout. */
  Layout stage(RecoveryPlan plan, DataDirectory data, RocksStores stores) throws IOException {
    Layout planned = new Layout(disk.firstShards(), plan.getShardsCount());
    try (StagedShards shards = new StagedShards(data, stores, disk.format(), planned)) {
      for (int shard = 0; shard < planned.count(); shard++) {
        ShardRecovery source = plan.getShards(shard);
        progress = "restoring shard " + shard + " from " + RecoveryPlans.source(source);
        if (isStagedLocally(source) && source.getSource() == Source.REPLICA) {
          disk.stage(data, stores, shard, shards);
        } else if (isStagedLocally(source) && source.getSource() == Source.DATABASES) {
          databases().stage(plan, planned.range(shard), shards.addEmpty(shard));
        }
      }
      stageBackup(plan, shards);
      for (Map.Entry<Integer, StagedReplica> staged : shards.replicas().entrySet()) {
        finish(plan, shards.layout(), staged.getKey(), staged.getValue());
      }
      return shards.layout();
    } finally {
      progress = null;
    }
  }

  private void stageBackup(RecoveryPlan plan, StagedShards shards) throws IOException {
    // Every initial member reads the backed-up log, so that all members discover the same shard
    // splits.
    Optional<ShardRecovery> point =
        plan.getShardsList().stream()
            .filter(shard ->
                shard.getSource() == Source.BACKUP
                    && (isStagedLocally(shard) || plan.getClusterId().isEmpty()))
            .findFirst();
    if (point.isPresent() && config.from().isEmpty()) {
      throw new BackupException(
          "the recovery plan requires "
              + RecoveryPlans.source(point.get())
              + "; set restore.from on this node");
    }
    if (point.isPresent()) {
      try (Repository repository = Repository.at(config.from())) {
        backups(repository).stage(plan, point.get(), selfId, shards);
      }
    }
  }

  private void finish(RecoveryPlan plan, Layout layout, int shard, StagedReplica replica)
      throws IOException {
    if (replica.view().archive().open() && catalog == null) {
      throw new BackupException(BackupException.NEEDS_DATABASES);
    }
    ShardRecovery source = RecoveryPlans.sourceOf(plan, layout, shard);
    if (source.getSource() != Source.DATABASES
        && replica.view().archive().open()
        && !plan.getDrill()) {
      requireSameHistory(shard, source, replica.reader());
    }
    long pointMillis =
        source.getSource() == Source.DATABASES && source.getPointMillis() > 0
            ? source.getPointMillis()
            : replica.view().lastTimeMillis();
    Recovery recovery =
        new IdSkip(source.getMinSkippedIds(), !plan.getFixedSkip(), source.getEarlierSkippedIds())
            .decide(replica.view(), pointMillis, plan.getTimeMillis(), plan.getDrill())
            .withArchiveIncomplete(source.getArchiveIncomplete());
    HashRange range =
        layout.range(shard).modulus() == layout.first() ? HashRange.ALL : layout.range(shard);
    ByteString map =
        shard == 0 ? recoveredMap(plan, layout, replica.view().clusterMap()).encode() : null;
    if (shard == 0) {
      adoptNewerGroups(plan, replica);
    }
    replica.write(rules -> rules.recover(recovery, range, map));
    if (!plan.getDrill()) {
      recordRecovery(plan, source, replica.view().retention().skippedIds());
    }
    replica.writeSnapshot();
    log.atWarn()
        .addKeyValue("shard", shard)
        .addKeyValue("source", RecoveryPlans.source(source))
        .addKeyValue("recoveryPoint", Instant.ofEpochMilli(source.getPointMillis()))
        .addKeyValue("skippedIds", recovery.skippedIds())
        .addKeyValue("busySubjects", recovery.busySubjects())
        .addKeyValue("idRule", RecoveryPlans.idRule(plan, source))
        .log(
            shard == 0
                ? "shard recovered; groups and retention are paused; keys and permissions that were"
                    + " revoked after the recovery point are valid again"
                : "shard recovered");
  }

  private static void adoptNewerGroups(RecoveryPlan plan, StagedReplica replica)
      throws IOException {
    for (ByteString encoded : plan.getNewerGroups().getGroupsList()) {
      Group group = Group.of(LogGroup.parseFrom(encoded));
      long revision = Group.revisionOf(replica.view().group(group.name()));
      if (revision != group.revision()) {
        replica.apply(new Command.ReplaceGroup(group.name(), revision, group));
      }
    }
  }

  private ClusterMap recoveredMap(RecoveryPlan plan, Layout layout, VersionedMap stored) {
    ClusterMap earlier =
        stored.version() == 0 ? firstMap : ClusterMap.decode(ByteString.copyFrom(stored.content()));
    if (catalog != null && plan.getShards(0).getSource() != Source.REPLICA) {
      catalog.requireRestorable(earlier.archiveId(), !plan.getDrill());
    }
    int replicas = plan.getClusterId().isEmpty() ? firstMap.replicas() : earlier.replicas();
    ClusterMap map = RecoveryPlans.clusterMap(plan, layout, replicas).inheriting(earlier);
    return map.withPlacements(Placement.of(map));
  }

  /**
   * Records the skipped IDs for later restores. If the source is a surviving replica, a failure is
   * only logged, because that recovery must work while the catalog or backup target is down.
   */
  private void recordRecovery(RecoveryPlan plan, ShardRecovery source, long skippedIds)
      throws IOException {
    try {
      recordRecovery(plan, skippedIds);
    } catch (IOException | ArchiveException e) {
      if (source.getSource() != Source.REPLICA) {
        throw e;
      }
      log.atWarn()
          .addKeyValue("why", e.getMessage())
          .log("the skipped IDs are not recorded for later restores; create a backup soon");
    }
  }

  private void recordRecovery(RecoveryPlan plan, long skippedIds) throws IOException {
    if (catalog != null) {
      catalog.raiseLevel(FeatureLevel.ISOLATION);
      catalog.recoveryTables().recordRecovery(plan.getTimeMillis(), skippedIds);
    }
    if (config.from().isEmpty()) {
      return;
    }
    try (Repository repository = Repository.at(config.from())) {
      repository.recordRecovery(Instant.ofEpochMilli(plan.getTimeMillis()), skippedIds);
    } catch (BackupException e) {
      if (!plan.getFixedSkip()) {
        throw new BackupException(
            e.getMessage()
                + "; a restore must record the IDs that it skips in the backup target: make the"
                + " target writable, or set restore.skipIds higher than the number of IDs used or"
                + " skipped since the backup");
      }
      log.atWarn()
          .addKeyValue("why", e.getMessage())
          .log(
              "the restore is not recorded in the backup target; another restore needs a higher"
                  + " restore.skipIds");
    }
  }

  private BackupRestore backups(Repository repository) {
    return new BackupRestore(repository, text -> progress = text);
  }

  private DatabaseRestore databases() {
    return new DatabaseRestore(
        Objects.requireNonNull(catalog, "the recovery plan requires archive.enabled"), firstMap);
  }
}
