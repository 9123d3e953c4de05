package org.raftbroker.raft.ratis;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.raftlog.RaftLog;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.raft.RaftConfig;
import org.raftbroker.raft.health.Disk;
import org.raftbroker.storage.StoreException;
import org.raftbroker.storage.rocksdb.RocksShardStore;
import org.raftbroker.time.Scheduler;

/**
 * Bounds the disk usage of a replica. It takes a snapshot when the log has grown, and purges the
 * preceding log entries. Deleted messages occupy space in three places: the store's files, the
 * snapshot's hard links to them, and the log. To reclaim that space, this class compacts a store
 * that has shrunk, and then takes a new snapshot. When the store erases removed messages for their
 * deadline, it also purges the log segments that contain them.
 *
 * <p>One thread calls {@link #limitLog}, and another thread calls {@link #compactStore}. Both
 * block.
 */
final class LogCompaction {

  /** The minimum amount of reclaimable space that justifies a snapshot or a log purge. */
  private static final long MIN_BYTES = 4L << 20;

  private static final long MIN_BYTES_IF_LOW = 128L << 10;

  /**
   * A snapshot is replaced when the ratio of the store size to the size of the obsolete files
   * pinned by the snapshot drops to this value.
   */
  private static final long STORE_PER_PINNED = 16;

  /**
   * How often to check for files that only a snapshot pins. A busy shard takes snapshots more often
   * than this anyway.
   */
  private static final long PINNED_CHECK_NANOS = TimeUnit.SECONDS.toNanos(10);

  private static final long PURGE_SECONDS = 2;

  /** How long a lagging follower or backup can delay the purge of removed messages. */
  private static final long MAX_ERASURE_DELAY_NANOS = TimeUnit.MINUTES.toNanos(10);

  private final RatisReplica replica;
  private final Disk disk;
  private final Scheduler timer;

  // Accessed only by limitLog().
  private @Nullable ShardStateMachine snapshotted;
  private long droppableIndex = RaftLog.INVALID_LOG_INDEX;
  private long checkedNanos;
  // False until the first check, because a crash may have prevented the snapshot after an erasure.
  private boolean toleratesPinned;
  // The first entry to keep after the last erasure, and when no other erasure was last waiting.
  private long keptIndex = RaftLog.INVALID_LOG_INDEX;
  private long erasedNanos;

  // Accessed only by compactStore().
  private long flushedMapVersion;
  private ByteString flushedPolicy = ByteString.EMPTY;

  private volatile boolean holdsGarbage;

  LogCompaction(RatisReplica replica, Disk disk) {
    this.replica = replica;
    this.disk = disk;
    this.timer = replica.host.timer();
    this.checkedNanos = timer.nanoTime();
    this.erasedNanos = checkedNanos;
  }

  /**
   * Compacts part of the store. Does nothing while a snapshot still pins the files that the
   * previous compaction replaced.
   */
  void compactStore(long nowMillis) {
    RocksShardStore store = replica.reader().store();
    if (store == null || !replica.isIntact() || holdsGarbage) {
      return;
    }
    long roomBytes =
        Math.max(1, Math.min(disk.budget().compactionBytes() / 2, disk.freeBytes() / 4));
    try {
      flushChangedPolicy(store);
      if (store.compact(nowMillis, disk.isLow(), roomBytes)) {
        holdsGarbage = true;
      }
    } catch (StoreException e) {
      stopIfBroken(store, e);
      throw e;
    }
  }

  /**
   * A node cannot replay its log without a quorum, but needs the access policy to serve its metrics
   * then.
   */
  private void flushChangedPolicy(RocksShardStore store) {
    var map = replica.reader().clusterMap();
    if (map.version() <= flushedMapVersion) {
      return;
    }
    ByteString policy = ClusterMap.decode(ByteString.copyFrom(map.content())).accessPolicy();
    if (!policy.equals(flushedPolicy)) {
      store.flush();
    }
    flushedMapVersion = map.version();
    flushedPolicy = policy;
  }

  /** Takes the replica out of service, so that it is repaired or reopened. */
  private void stopIfBroken(@Nullable RocksShardStore store, StoreException failure) {
    if (failure.isDamage()) {
      replica.damaged(failure);
    } else if (store != null && store.hasFailed()) {
      replica.outOfService("the store cannot write its files", failure);
    }
  }

  /**
   * Takes a snapshot if one is due; {@code config} holds this replica's share of the node's budget.
   */
  void limitLog(RaftConfig config) throws IOException {
    ShardStateMachine machine = replica.stateMachine();
    RaftServer.Division division = replica.group.running();
    if (machine == null || division == null || machine != division.getStateMachine()) {
      return;
    }
    try {
      requestPurgeIfErased(division.getRaftLog());
      if (replica.isIntact()
          && isSnapshotDue(machine, config)
          && !isWaitingForFollower(machine, config)) {
        snapshot(machine, config);
      }
    } finally {
      // Purge the log even if the snapshot failed, because a full disk may have caused the failure.
      if (machine == snapshotted) {
        dropSome(machine, division.getRaftLog());
      }
    }
  }

  private void requestPurgeIfErased(RaftLog raftLog) throws IOException {
    long erasedIndex = replica.erasedIndex();
    long next =
        erasedIndex < raftLog.getStartIndex() ? 0 : replica.logFiles.afterClosedUpTo(erasedIndex);
    if (next <= Math.max(0, keptIndex)) {
      erasedNanos = timer.nanoTime();
      return;
    }
    long needed =
        Math.min(replica.appliedIndex() - followerLag(), replica.logReaders().firstNeeded());
    if (needed >= next || timer.nanoTime() - erasedNanos > MAX_ERASURE_DELAY_NANOS) {
      keptIndex = next;
    }
  }

  private boolean isSnapshotDue(ShardStateMachine machine, RaftConfig config) throws IOException {
    if (disk.isLow() || timer.nanoTime() - checkedNanos > PINNED_CHECK_NANOS) {
      checkedNanos = timer.nanoTime();
      long tolerated =
          disk.isLow()
              ? MIN_BYTES_IF_LOW
              : Math.max(MIN_BYTES, replica.reader().extent().diskBytes() / STORE_PER_PINNED);
      if (machine.pinnedBytes() >= (toleratesPinned ? tolerated : 1)) {
        holdsGarbage = true;
      }
      toleratesPinned = true;
    }
    RocksShardStore store = replica.reader().store();
    return holdsGarbage
        || (droppableIndex < keptIndex && store != null && store.appliedIndex() >= keptIndex)
        || machine.bytesSinceSnapshot.get() >= config.snapshotEveryBytes()
        || machine.entriesSinceSnapshot.get() >= config.snapshotEveryEntries();
  }

  /**
   * Returns whether to postpone the next snapshot because a follower is still receiving the latest
   * snapshot or the subsequent log entries. A new snapshot would remove both, and the follower
   * would keep starting over as long as clients publish. The wait ends when the log has grown to a
   * quarter of the free disk space, or the free space has dropped to the reserve.
   */
  private boolean isWaitingForFollower(ShardStateMachine machine, RaftConfig config) {
    return (machine.snapshotsBeingSent.get() > 0 || followerLag() > config.keepEntries())
        && machine.bytesSinceSnapshot.get() < disk.freeBytes() / 4
        && !disk.isLow();
  }

  private long followerLag() {
    return replica.group.lagByFollower().entrySet().stream()
        .filter(lag -> !replica.health().holdsBack(lag.getKey()))
        .mapToLong(Map.Entry::getValue)
        .max()
        .orElse(0);
  }

  private void snapshot(ShardStateMachine machine, RaftConfig config) throws IOException {
    boolean heldGarbage = holdsGarbage;
    try {
      machine.snapshot();
    } catch (StoreException e) {
      stopIfBroken(replica.reader().store(), e);
      throw e;
    }
    if (heldGarbage) {
      holdsGarbage = false;
    }
    checkedNanos = timer.nanoTime();
    snapshotted = machine;
    long index = machine.snapshotIndex();
    droppableIndex = Math.max(firstKept(index, config), Math.min(keptIndex, index));
  }

  /**
   * Returns the index of the first entry to keep. Some entries before the snapshot are kept for
   * followers that reconnect. Their total size is limited to a quarter of {@code
   * snapshotEveryBytes} or the size of the store, whichever is smaller. Entries kept for a backup
   * that tails the log may exceed the size of the store.
   */
  private long firstKept(long snapshotIndex, RaftConfig config) throws IOException {
    long storeBytes = Math.max(MIN_BYTES, replica.reader().extent().diskBytes());
    long byBytes =
        replica.logFiles.firstWithin(
            snapshotIndex, Math.min(config.snapshotEveryBytes() / 4, storeBytes));
    long applied = replica.appliedIndex();
    long needed = disk.isLow() ? applied : applied - followerLag();
    long forFollowers = Math.max(applied - config.keepEntries(), Math.min(byBytes, needed));
    long forBackups =
        Math.max(
            replica.logFiles.firstWithin(snapshotIndex, config.snapshotEveryBytes() / 4),
            replica.logReaders().firstNeeded());
    return disk.isLow() ? forFollowers : Math.min(forFollowers, forBackups);
  }

  private void dropSome(ShardStateMachine machine, RaftLog raftLog) throws IOException {
    if (machine.snapshotsBeingSent.get() == 0 || disk.isLow()) {
      machine.deleteOldSnapshots();
    }
    long index = replica.logFiles.nextToDrop(Math.min(droppableIndex, machine.snapshotIndex()));
    if (index >= 0) {
      // Ratis logs any failure. A log that has closed never completes the purge.
      replica.logFiles.deleteUpTo(
          index,
          () ->
              raftLog
                  .purge(index)
                  .exceptionally(failure -> index)
                  .completeOnTimeout(index, PURGE_SECONDS, TimeUnit.SECONDS)
                  .join());
    } else if (machine.snapshotsBeingSent.get() == 0) {
      snapshotted = null;
    }
  }
}
