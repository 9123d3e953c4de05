package org.raftbroker.raft.backup;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongSupplier;
import java.util.stream.Stream;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Layout;
import org.raftbroker.message.Reason;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.ReplicatedShards;
import org.raftbroker.raft.Shards;
import org.raftbroker.raft.command.CommandCodec;
import org.raftbroker.raft.replica.DataDirectory;
import org.raftbroker.raft.replica.DurableFiles;
import org.raftbroker.raft.replica.FileTag;
import org.raftbroker.storage.LegacyFormat;
import org.raftbroker.storage.StoreException;
import org.raftbroker.storage.rocksdb.RocksShardStore;
import org.raftbroker.storage.rocksdb.RocksStores;
import org.raftbroker.time.Scheduler;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reads replicas for backups without ever blocking the cluster. A checkpoint pins files that the
 * store would otherwise delete, so the checkpoint is released when its reader disappears or half of
 * the disk reserve is used. Checkpoints and the log are read on separate threads, so that a large
 * copy does not delay log reads.
 */
public final class BackupReader implements BackupSource, AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(BackupReader.class);

  private static final Duration UNREAD_LIMIT = Duration.ofMinutes(10);
  private static final Duration CHECK_PERIOD = Duration.ofSeconds(2);

  /**
   * Maximum clock skew. A log timestamp that is further in the future than this indicates a faulty
   * clock. A backup with that timestamp would wait until that time, and then prune all other
   * backups.
   */
  private static final Duration MAX_SKEW = Duration.ofSeconds(20);

  private static final int MAX_CHECKPOINTS_OF_SHARD = 4;
  private static final int READ_BYTES = 1 << 20;
  private static final int PAGE_BYTES = 2 << 20;

  /** Maximum number of entries per page, which matters when entries are tiny. */
  private static final int PAGE_ENTRIES = 10_000;

  private final DataDirectory data;
  private final RocksStores stores;
  private final List<? extends BackupReplica> replicas;
  private final ReplicatedShards shards;
  private final LongSupplier clockMillis;
  private final Scheduler fileThread;
  private final Scheduler logThread;

  // The leases on open checkpoints, by checkpoint ID, least recently read first. Confined to
  // fileThread.
  private final Map<String, Lease> leases = new LinkedHashMap<>();

  private record Lease(BackupReplica replica, List<File> files, long readNanos) {}

  private interface Step<T> {
    T run() throws IOException;
  }

  public BackupReader(
      DataDirectory data,
      RocksStores stores,
      List<? extends BackupReplica> replicas,
      ReplicatedShards shards,
      LongSupplier clockMillis,
      Scheduler scheduler) {
    this.data = data;
    this.stores = stores;
    this.replicas = replicas;
    this.shards = shards;
    this.clockMillis = clockMillis;
    this.fileThread = scheduler.fork("backup-files", 1);
    this.logThread = scheduler.fork("backup-log", 1);
  }

  /** Deletes the checkpoints of the previous process, and starts the periodic cleanup. */
  public void start() throws IOException {
    DurableFiles.deleteTree(data.checkpoints());
    fileThread.repeat("checkpoint-cleanup", CHECK_PERIOD, CHECK_PERIOD, this::deleteUnwanted);
  }

  @Override
  public CompletableFuture<Checkpoint> checkpoint(int shard, int count) {
    return caughtUp(shard).thenCompose(replica -> on(fileThread, () -> take(replica, count)));
  }

  /** Returns the hash range that a replica must have in a backup with the given shard count. */
  private HashRange expected(BackupReplica replica, int count) {
    Layout layout = shards.layout();
    if (count == 0 && layout.count() > layout.first()) {
      throw new BrokerException(
          Reason.BACKUP_REFUSED,
          "this cluster has split its shards; back it up with brokerctl 1.1 or later");
    }
    return Layout.of(layout.first())
        .atLeast(Math.max(count, replica.number() + 1))
        .range(replica.number());
  }

  private CompletableFuture<BackupReplica> caughtUp(int shard) {
    ReplicatedShard known = Shards.get(shards.all(), shard);
    BackupReplica replica = replicas.get(shard);
    if (!replica.isIntact()) {
      throw unavailable("this node has no complete replica of shard " + shard);
    }
    return known.local().readBarrier().thenApply(done -> replica);
  }

  private Checkpoint take(BackupReplica replica, int count) throws IOException {
    RocksShardStore store = replica.store();
    if (store == null || replica.isNearlyFull()) {
      throw unavailable("this node's replica is stopped, or its disk is nearly full");
    }
    if (store.reader().retention().isDrill()) {
      throw new BrokerException(
          Reason.BACKUP_REFUSED,
          "this cluster was restored for a recovery drill (restore.drill) and cannot be backed up,"
              + " because its backups would replace those of the original cluster");
    }
    if (store.reader().archive().open()
        && LegacyFormat.NO_LOCAL_COPIES.appliesAt(store.reader().level())) {
      throw new BrokerException(
          Reason.BACKUP_REFUSED,
          "backups with archive.enabled require feature level 3; run \"brokerctl cluster"
              + " finalize\"");
    }
    List<String> others =
        leases.entrySet().stream()
            .filter(each -> each.getValue().replica.number() == replica.number())
            .map(Map.Entry::getKey)
            .toList();
    if (others.size() >= MAX_CHECKPOINTS_OF_SHARD) {
      remove(others.get(0));
    }
    String id = UUID.randomUUID().toString();
    Path directory = Files.createDirectories(data.checkpoints()).resolve(id);
    // Register the lease first, so that a failed checkpoint is also deleted.
    leases.put(id, new Lease(replica, List.of(), fileThread.nanoTime()));
    replica.logReaders().need(store.appliedIndex() + 1);
    store.checkpoint(directory);
    try {
      requireWithin(store, expected(replica, count));
    } catch (BrokerException e) {
      remove(id);
      throw e;
    }
    long nowMillis = clockMillis.getAsLong();
    long aheadMillis = Math.max(0, store.reader().lastTimeMillis() - nowMillis);
    long timeMillis = aheadMillis <= MAX_SKEW.toMillis() ? nowMillis + aheadMillis : nowMillis;
    List<File> files = files(directory, replica.number());
    leases.put(id, new Lease(replica, files, fileThread.nanoTime()));
    return new Checkpoint(
        id,
        data.clusterId(),
        stores.lastEntry(directory).index(),
        timeMillis,
        files,
        shards.layout().first());
  }

  private static void requireWithin(RocksShardStore store, HashRange expected) {
    if (store.reader().split().range().modulus() > expected.modulus()) {
      throw new BrokerException(
          Reason.CONFLICT,
          "shard " + expected.number() + " has just been split; restart the backup");
    }
  }

  private List<File> files(Path checkpoint, int shard) throws IOException {
    List<File> files = new ArrayList<>();
    try (Stream<Path> all = Files.list(checkpoint)) {
      for (Path file : all.sorted().toList()) {
        files.add(
            new File(
                file.getFileName().toString(),
                FileTag.of(data.disk(), shard, file),
                Files.size(file)));
      }
    }
    return files;
  }

  @Override
  public CompletableFuture<ByteString> read(String checkpointId, String file, long offset) {
    return on(fileThread, () -> readNow(checkpointId, file, offset));
  }

  private ByteString readNow(String id, String name, long offset) throws IOException {
    Lease lease = leases.get(id);
    if (lease == null || lease.files.stream().noneMatch(file -> file.name().equals(name))) {
      throw new BrokerException(
          Reason.CHECKPOINT_NOT_FOUND,
          "this node has no such checkpoint or file; it may have restarted, or deleted the"
              + " checkpoint to free disk space; create another checkpoint");
    }
    leases.remove(id);
    leases.put(id, new Lease(lease.replica, lease.files, fileThread.nanoTime()));
    Path file = data.checkpoints().resolve(id).resolve(name);
    if (offset == 0 && RocksStores.isTable(file)) {
      // Verify the file, so that corrupt data is never backed up.
      lease.replica.verify(file);
    }
    try (InputStream in = Files.newInputStream(file)) {
      in.skipNBytes(Math.min(offset, Files.size(file)));
      return UnsafeByteOperations.unsafeWrap(in.readNBytes(READ_BYTES));
    }
  }

  @Override
  public CompletableFuture<Void> delete(String checkpointId) {
    return on(fileThread, () -> leases.containsKey(checkpointId) && remove(checkpointId))
        .thenAccept(removed -> {});
  }

  private boolean remove(String id) throws IOException {
    DurableFiles.deleteTree(data.checkpoints().resolve(id));
    return leases.remove(id) != null;
  }

  private void deleteUnwanted() throws IOException {
    for (Map.Entry<String, Lease> each : Map.copyOf(leases).entrySet()) {
      boolean isUnread = fileThread.nanoTime() - each.getValue().readNanos > UNREAD_LIMIT.toNanos();
      if ((isUnread || each.getValue().replica.isNearlyFull()) && remove(each.getKey())) {
        log.atWarn()
            .addKeyValue("shard", each.getValue().replica.number())
            .addKeyValue("why", isUnread ? "it is no longer being read" : "the disk is nearly full")
            .log("deleted the checkpoint of an unfinished backup");
      }
    }
  }

  @Override
  public CompletableFuture<LogPage> log(String clusterId, int shard, int count, long afterIndex) {
    long askedMillis = clockMillis.getAsLong();
    return caughtUp(shard)
        .thenCompose(replica ->
            on(logThread, () -> page(clusterId, replica, count, afterIndex, askedMillis)));
  }

  private LogPage page(
      String clusterId, BackupReplica replica, int count, long afterIndex, long askedMillis)
      throws IOException {
    BackupReplica.Log raftLog = replica.runningLog();
    if (raftLog == null) {
      throw unavailable("this node's replica has stopped");
    }
    long endIndex = replica.appliedIndex();
    if (!clusterId.equals(data.clusterId()) || afterIndex > endIndex) {
      throw dropped("the checkpoint belongs to another cluster");
    }
    HashRange range = expected(replica, count);
    boolean mayBeSplit = replica.range().modulus() > range.modulus();
    List<EncodedEntry> entries = new ArrayList<>();
    long index = afterIndex;
    for (long bytes = 0;
        index < endIndex && bytes < PAGE_BYTES && entries.size() < PAGE_ENTRIES; ) {
      BackupReplica.LogRecord record = raftLog.read(++index);
      if (record == null) {
        throw dropped("shard %s no longer has entry %s".formatted(replica.number(), index));
      }
      EncodedEntry entry = record.entry();
      if (entry != null) {
        entries.add(entry);
        bytes += record.bytes();
        if (mayBeSplit && splits(entry, range)) {
          return new LogPage(entries, index, 0, range.child().number());
        }
      }
    }
    replica.logReaders().need(index + 1);
    return new LogPage(entries, index, index == endIndex ? askedMillis : 0, 0);
  }

  private static boolean splits(EncodedEntry entry, HashRange range) {
    ByteBuffer content = entry.content().asReadOnlyByteBuffer();
    return CommandCodec.decodeEntry(entry.term(), entry.index(), content).split(range) != null;
  }

  private static <T> CompletableFuture<T> on(Scheduler thread, Step<T> step) {
    return CompletableFuture.supplyAsync(
        () -> {
          try {
            return step.run();
          } catch (IOException | StoreException e) {
            throw unavailable("this node cannot read its replica: " + e.getMessage());
          }
        },
        thread);
  }

  private static BrokerException unavailable(String why) {
    return new BrokerException(Reason.REPLICA_UNAVAILABLE, why + "; retry on another node");
  }

  private static BrokerException dropped(String why) {
    return new BrokerException(Reason.LOG_DROPPED, why + "; restart from a new checkpoint");
  }

  @Override
  public void close() {
    fileThread.close();
    logThread.close();
  }
}
