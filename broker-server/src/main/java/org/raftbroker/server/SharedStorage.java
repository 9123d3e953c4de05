package org.raftbroker.server;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.health.Condition;
import org.raftbroker.cluster.metadata.ClusterMember;
import org.raftbroker.raft.ApplyListener;
import org.raftbroker.raft.SharedArchive;
import org.raftbroker.raft.archive.ArchiveContext;
import org.raftbroker.raft.archive.ArchiveObserver;
import org.raftbroker.raft.archive.ArchiveStatus;
import org.raftbroker.raft.archive.Archiver;
import org.raftbroker.raft.archive.Ownership;
import org.raftbroker.raft.archive.Waiter;
import org.raftbroker.raft.ratis.RatisNode;
import org.raftbroker.raft.read.ReadAheadCache;
import org.raftbroker.server.cluster.CurrentMap;
import org.raftbroker.server.cluster.MapEditor;
import org.raftbroker.server.config.NodeConfig;
import org.raftbroker.server.grpc.admin.StorageAdmin;
import org.raftbroker.server.restore.DatabaseTier;
import org.raftbroker.server.restore.HistoryCheck;
import org.raftbroker.server.restore.MetadataSnapshots;
import org.raftbroker.storage.Archive;
import org.raftbroker.storage.ArchiveException;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.ShardPhase;
import org.raftbroker.storage.StorageCheck;
import org.raftbroker.storage.cassandra.CassandraArchive;
import org.raftbroker.storage.postgres.PostgresCatalog;
import org.raftbroker.time.Scheduler;

/**
 * The databases that all nodes share, and the archiver that writes to them. The thread that owns
 * the node starts and stops this component. Its methods work even while a database is down.
 */
final class SharedStorage implements StorageAdmin.Databases, ApplyListener, AutoCloseable {
  private final NodeConfig config;
  private final CurrentMap map;
  private final Scheduler snapshots;
  private final Scheduler checks;
  private final CassandraArchive archive;
  private final PostgresCatalog catalog;
  private volatile @Nullable Archiver archiver;
  private volatile @Nullable HistoryCheck history;
  private volatile @Nullable MetadataSnapshots metadata;

  // The storage checks in progress, shared by concurrent callers. Guarded by this.
  private @Nullable CompletableFuture<List<StorageCheck>> checking;

  SharedStorage(NodeConfig config, CurrentMap map, Scheduler scheduler) {
    this.config = config;
    this.map = map;
    this.snapshots = scheduler.fork("metadata-snapshots", 3);
    this.checks = scheduler.fork("storage-check", 1);
    this.archive =
        CassandraArchive.connect(
            config.cassandra(),
            () -> ArchiveOwnership.expectedOwner(map),
            scheduler,
            config.memory().archiveReads());
    this.catalog =
        new PostgresCatalog(config.postgres(), config.cluster().name(), config.cluster().shards());
  }

  DatabaseTier databases() {
    return new DatabaseTier(catalog, archive);
  }

  /** Returns the archive interface used by the shards. */
  SharedArchive forShards() {
    return new SharedArchive(
        archive,
        config.archive().maxBacklogBytes(),
        new ReadAheadCache(config.memory().readAhead(), checks));
  }

  /** Starts archiving the shards that this node leads. */
  void start(
      RatisNode ratis,
      MapEditor editor,
      LongSupplier clockMillis,
      Supplier<Duration> deletionDeadline,
      ArchiveObserver observer) {
    var check =
        new HistoryCheck(
            ratis.shards(),
            databases(),
            new HistoryCheck.MapAccess(() -> map.isKnown() ? map.map() : null, editor::change),
            Waiter.SYSTEM);
    history = check;
    snapshots.repeat("history-check", Duration.ZERO, HistoryCheck.PERIOD, check::step);
    var saver =
        new MetadataSnapshots(
            ratis.shards(),
            catalog,
            check,
            () -> map.map().archiveId(),
            new MetadataSnapshots.Limits(
                config.memory().snapshots(), config.archive().interval(), deletionDeadline),
            clockMillis,
            Waiter.SYSTEM,
            snapshots.tasks());
    metadata = saver;
    ArchiveContext context =
        new ArchiveContext(
            archive,
            catalog,
            ownership(editor),
            config.archive(),
            config.memory().archive(),
            check::mayWrite,
            saver::logMillis,
            () -> map.isKnown() ? map.map().backupMillis() : Long.MAX_VALUE,
            ratis::localCopyBytes,
            clockMillis,
            Waiter.SYSTEM,
            observer);
    Archiver started = new Archiver(ratis.shards(), context, checks.tasks());
    archiver = started;
    started.start();
    saver.start(snapshots);
  }

  @Override
  public void onChanged(int shard, Changes changes) {
    MetadataSnapshots saver = metadata;
    if (saver != null) {
      saver.onChanged(shard, changes);
    }
  }

  private Ownership ownership(MapEditor editor) {
    return new ArchiveOwnership(editor, archive, catalog);
  }

  /**
   * Migrates both databases to a feature level; fails if either database is down. Thread-safe;
   * blocks.
   */
  void raiseLevel(int level, MapEditor editor) {
    if (map.map().archiveId().isEmpty()
        && map.map().levels().level() >= ShardPhase.INITIALIZED_LEVEL) {
      return; // enabling the archive will migrate the databases
    }
    if (!ownership(editor).claim(false)) {
      throw new ArchiveException("the cluster has no ID yet");
    }
    String archiveId = map.map().archiveId();
    if (archiveId.isEmpty() || catalog.isClaimedBy(archiveId)) { // skip another cluster's catalog
      catalog.raiseLevel(level); // catalog first, so older versions cannot recover shards
    }
    Optional.ofNullable(metadata).ifPresent(MetadataSnapshots::onMigrated);
    archive.raiseLevel(level);
  }

  /** Returns whether a database is below a feature level, as it can be after a restore. */
  boolean isBelow(int level) {
    return archive.isBelow(level)
        || Optional.ofNullable(metadata).filter(MetadataSnapshots::needsMigration).isPresent();
  }

  /** Returns the storage problems that need an operator's attention. Thread-safe. */
  List<String> problems() {
    Archiver running = archiver;
    List<String> problems = new ArrayList<>(running == null ? List.of() : running.problems());
    Optional.ofNullable(archive.replicationShortfall()).ifPresent(problems::add);
    return problems;
  }

  /** See {@link HistoryCheck#condition}. */
  Optional<Condition> historyCondition() {
    return Optional.ofNullable(history).flatMap(HistoryCheck::condition);
  }

  boolean isUnderReplicated() {
    return archive.replicationShortfall() != null;
  }

  @Override
  public List<ArchiveStatus> shards() {
    Archiver running = archiver;
    return running == null ? List.of() : running.status();
  }

  @Override
  public synchronized CompletableFuture<List<StorageCheck>> check() {
    if (checking == null || checking.isDone()) {
      checking = CompletableFuture.supplyAsync(this::checkNow, checks);
    }
    return checking.copy();
  }

  private List<StorageCheck> checkNow() {
    List<StorageCheck> results = new ArrayList<>();
    results.add(StorageCheck.run("members", this::requireEnabledEverywhere));
    results.addAll(archive.check());
    results.addAll(catalog.check(ArchiveOwnership.expectedOwner(map).archiveId()));
    return results;
  }

  private String requireEnabledEverywhere() {
    List<String> without =
        map.map().members().values().stream()
            .filter(member -> !member.hasArchive())
            .map(ClusterMember::id)
            .toList();
    if (!without.isEmpty()) {
      throw new ArchiveException(
          "waiting for " + String.join(", ", without) + " to start with archive.enabled");
    }
    return "archive.enabled is set on all nodes";
  }

  @Override
  public String cql() {
    return archive.schema(map.map().levels().target());
  }

  @Override
  public String sql() {
    return catalog.schema();
  }

  @Override
  public Archive archive() {
    return archive;
  }

  /** Stops the archiver. Archived messages stay readable. */
  void stopArchiving() {
    snapshots.close();
    Archiver running = archiver;
    if (running != null) {
      running.close();
    }
  }

  @Override
  public void close() {
    checks.close();
    archive.close();
    catalog.close();
  }
}
