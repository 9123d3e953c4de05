package org.raftbroker.server.restore;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.hash.Hashing;
import com.google.protobuf.ByteString;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.InstantSource;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.raftbroker.backup.Backup;
import org.raftbroker.backup.Repository;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.metadata.ClusterMember;
import org.raftbroker.engine.TestShard;
import org.raftbroker.message.Layout;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.backup.LogSegment;
import org.raftbroker.proto.backup.Manifest;
import org.raftbroker.proto.cluster.RecoveryPlan;
import org.raftbroker.raft.ReplicatedShards;
import org.raftbroker.raft.archive.ArchiveConfig;
import org.raftbroker.raft.archive.ArchiveContext;
import org.raftbroker.raft.archive.ArchiveObserver;
import org.raftbroker.raft.archive.Ownership;
import org.raftbroker.raft.archive.ShardTier;
import org.raftbroker.raft.archive.Waiter;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.health.DiskConfig;
import org.raftbroker.raft.ratis.RatisLogFormat;
import org.raftbroker.raft.replica.DataDirectory;
import org.raftbroker.storage.LostRange;
import org.raftbroker.storage.rocksdb.RocksStores;
import org.raftbroker.storage.rocksdb.StoreConfig;
import org.raftbroker.time.BackgroundTasks;

/**
 * A node that leads two shards, with the real archiver, snapshots and history check in virtual
 * time.
 */
final class TieredNode implements Waiter, Ownership, ArchiveObserver, AutoCloseable {
  static final Layout LAYOUT = Layout.of(2);
  static final String ARCHIVE_ID = "archive";
  static final int SNAPSHOT_HEAP_BYTES = 1 << 20;
  static final ClusterMap FIRST_MAP =
      ClusterMap.of(
          1,
          2,
          List.of(
              new ClusterMember(
                  org.raftbroker.proto.cluster.ClusterMember.newBuilder().setId("n1").build())));

  final List<TestShard> shards;
  final HistoryCheck history;
  final BackgroundTasks tasks;
  private final InstantSource clock;
  final MetadataSnapshots snapshots;
  private final List<ShardTier> tiers;
  private volatile boolean isSnapshotting;

  /** Opens the stores in the subdirectories 0 and 1 of a disk. */
  TieredNode(Path disk, DatabaseTier databases, Duration localRetention, InstantSource clock) {
    this.clock = clock;
    tasks = new BackgroundTasks(this::nanoTime);
    shards = Stream.of(0, 1).map(n -> new TestShard(disk.resolve(n.toString()), n, clock)).toList();
    var all = new ReplicatedShards(LAYOUT, n -> shards.get(n).shard);
    history =
        new HistoryCheck(
            all,
            databases,
            new HistoryCheck.MapAccess(
                this::map,
                change -> CompletableFuture.completedFuture(setMap(change.apply(map())))),
            this);
    snapshots =
        new MetadataSnapshots(
            all,
            databases.catalog(),
            history,
            this::archiveId,
            new MetadataSnapshots.Limits(
                SNAPSHOT_HEAP_BYTES, Duration.ofSeconds(1), () -> Duration.ofDays(1)),
            clock::millis,
            this,
            tasks);
    shards.forEach(one -> one.listen(changes -> snapshots.onChanged(one.shard.number(), changes)));
    var config =
        new ArchiveConfig(
            true,
            Long.MAX_VALUE,
            Duration.ofSeconds(1),
            localRetention,
            Duration.ofDays(7),
            100,
            1 << 20);
    var context =
        new ArchiveContext(
            databases.archive(),
            databases.catalog(),
            this,
            config,
            64 << 20,
            history::mayWrite,
            snapshots::logMillis,
            () -> map().backupMillis(),
            shard -> Long.MAX_VALUE,
            clock::millis,
            this,
            this);

    tiers = all.map(shard -> new ShardTier(shard, context, tasks));
  }

  /** Executes a plan on an empty disk, and returns the disk. */
  static Path stage(ClusterRecovery recovery, RecoveryPlan plan, Path disk) throws IOException {
    try (var data =
            DataDirectory.open(disk.resolve("data"), "test", "n1", 2, true, DiskConfig.DEFAULT);
        var stores = new RocksStores(StoreConfig.DEFAULT, 2)) {
      var _ = recovery.stage(plan, data, stores);
      for (int shard = 0; shard < 2; shard++) {
        stores.restore(
            new RatisLogFormat().latestSnapshot(data.staged(shard)),
            disk.resolve(String.valueOf(shard)));
      }
    }
    return disk;
  }

  TestShard of(Subject subject) {
    return shards.get(LAYOUT.shardOf(subject));
  }

  ClusterMap map() {
    return ClusterMap.decode(
        ByteString.copyFrom(shards.get(0).store().reader().clusterMap().content()));
  }

  ClusterMap setMap(ClusterMap map) {
    shards
        .get(0)
        .apply(
            Command.replaceClusterMap(
                shards.get(0).store().reader().clusterMap().version(), map.encode()));
    return map;
  }

  /** Runs the background work that is due, except for the archiver of a stalled shard. */
  void step(int stalledShard) throws InterruptedException {
    history.step();
    for (int shard = 0; shard < tiers.size(); shard++) {
      for (int i = 0; shard != stalledShard && tiers.get(shard).step() <= 0; i++) {
        assertThat(i).as("steps without a pause").isLessThan(1_000);
      }
      if (shards.get(shard).store().reader().hasRemovable(clock.millis())) {
        shards.get(shard).apply(Command.expire(100));
      }
      assertThat(tiers.get(shard).problems())
          .noneMatch(problem -> problem.contains("internal error"));
    }
    isSnapshotting = true;
    snapshots.step();
    isSnapshotting = false;
  }

  /** Runs an action after each store read of the snapshot task. */
  void afterSnapshotRead(TestShard shard, Runnable action) {
    Thread stepping = Thread.currentThread();
    shard.afterRead =
        () -> {
          if (isSnapshotting && Thread.currentThread() == stepping) {
            action.run();
          }
        };
  }

  List<LostRange> lost() {
    return tiers.stream().flatMap(tier -> tier.status().lost().stream()).toList();
  }

  Path copyDiskTo(Path disk) {
    shards.forEach(one -> one.store().checkpoint(disk.resolve(String.valueOf(one.shard.number()))));
    return disk;
  }

  /** Uploads a current copy of the disk as a backup of the given cluster. */
  void backUp(Path disk, Path target, ClusterMap of) throws IOException {
    var manifest = Manifest.newBuilder().setClusterId(of.id()).setOriginId(of.originId());
    try (Repository repository = Repository.at(target.toString())) {
      for (int shard = 0; shard < shards.size(); shard++) {
        var stored = manifest.addShardsBuilder();
        try (var files = Files.newDirectoryStream(disk.resolve(String.valueOf(shard)))) {
          for (Path file : files) {
            byte[] content = Files.readAllBytes(file);
            var entry =
                stored
                    .addFilesBuilder()
                    .setName(file.getFileName().toString())
                    .setTag(Hashing.sha256().hashBytes(content).toString())
                    .setBytes(content.length);
            for (Repository.Part part : Repository.Part.of(entry.build())) {
              repository.put(part, ByteString.copyFrom(content));
            }
          }
        }
      }
      var _ = repository.begin(clock.instant(), manifest.build());
      repository.put(
          clock.instant(), new Backup.Segment(0, clock.instant()), LogSegment.getDefaultInstance());
      repository.finish(clock.instant(), manifest.build());
    }
  }

  @Override
  public long nanoTime() {
    return TimeUnit.MILLISECONDS.toNanos(clock.millis());
  }

  @Override
  public void await(CompletableFuture<?> result, Duration timeout)
      throws InterruptedException, ExecutionException {
    result.get();
  }

  @Override
  public String archiveId() {
    return ARCHIVE_ID;
  }

  @Override
  public boolean isEnabledEverywhere() {
    return true;
  }

  @Override
  public boolean claim(boolean isNew) {
    return true;
  }

  @Override
  public void onArchived(int shard, int messages, long bytes, long nanos) {}

  @Override
  public void onArchiveFailure(int shard) {}

  @Override
  public void close() {
    shards.forEach(TestShard::close);
  }
}
