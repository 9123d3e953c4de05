package org.raftbroker.raft.ratis;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.raftlog.RaftLog;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.raft.consensus.RaftConfig;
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
 * <p>Snapshots and purges never wait for a reader, because Ratis' heap usage grows with its log.
 * Segments that another replica or a backup needs move to the {@link RetainedLog} instead.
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

  /**
   * The heap for one retained segment, times eight, so that all of them take an eighth of the log's
   * memory.
   */
  private static final long HEAP_BYTES_PER_RETAINED_SEGMENT = 8 * 48;

  /**
   * How long a lagging follower, a transfer or a backup can delay the purge of removed messages.
   */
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
  // The first entry to keep after the last erasure, and when the retained log last had no earlier
  // one.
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
    if (store == null || !replica.hasUsableStore() || holdsGarbage) {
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
   * Takes a snapshot if one is due, and deletes what is no longer needed.
   *
   * @param config this replica's share of the node's budgets
   * @param retainableBytes the maximum size of the retained log
   */
  void limitLog(RaftConfig config, long retainableBytes) throws IOException {
    ShardStateMachine machine = replica.stateMachine();
    RaftServer.Division division = replica.group.replicating();
    if (machine == null || division == null || machine != division.getStateMachine()) {
      return;
    }
    RaftLog raftLog = division.getRaftLog();
    long erasedIndex = replica.erasedIndex();
    long afterErased =
        erasedIndex < RatisReplica.logStart(raftLog)
            ? 0
            : replica.logFiles.afterClosedUpTo(erasedIndex);
    if (afterErased > 0) {
      keptIndex = Math.max(keptIndex, afterErased);
    }
    long needed = disk.isLow() ? Long.MAX_VALUE : firstNeeded(division, erasedIndex);
    try {
      if (replica.hasUsableStore() && isSnapshotDue(machine, config)) {
        snapshot(machine, config);
      }
    } finally {
      // Free space even if the snapshot failed, because a full disk may have caused the failure.
      long mustErase =
          machine.snapshots.leases.hasIndefinite() ? RaftLog.INVALID_LOG_INDEX : erasedIndex;
      trimRetained(raftLog, needed, mustErase, retainableBytes, config);
      if (disk.isLow()) {
        machine.snapshots.leases.clear();
      }
      machine.deleteOldSnapshots();
      if (machine == snapshotted) {
        dropSome(machine, raftLog, needed);
      }
    }
  }

  /** Returns the first entry that another replica or a backup needs. */
  private long firstNeeded(RaftServer.Division division, long erasedIndex) {
    RetainedLog retained = replica.retained;
    long firstCheap = Math.max(keptIndex, retained.afterSegmentsUpTo(erasedIndex));
    if (retained.nextIndex() > 0) {
      // A snapshot would also be followed by Ratis' log, so only the retained log adds to the cost.
      firstCheap = Math.max(firstCheap, retained.firstWithin(replica.copyBytes(), Long.MAX_VALUE));
    }
    if (division.getInfo().isLeader()) {
      long term = division.getInfo().getCurrentTerm();
      replica.positions.lead(term, division.getRaftLog().getNextIndex() - 1);
      long needed =
          replica.positions.firstNeeded(
              replica.otherMembers(),
              term,
              retained.firstIndex(RatisReplica.logStart(division.getRaftLog())),
              firstCheap);
      // The followers also keep what this replica will need if it fails.
      replica.retainFrom = Math.min(needed, replica.appliedIndex());
    }
    long forReplicas = replica.retainFrom;
    return Math.min(forReplicas > 0 ? forReplicas : firstCheap, replica.logReaders().firstNeeded());
  }

  private void trimRetained(
      RaftLog raftLog, long needed, long erasedIndex, long maxBytes, RaftConfig config)
      throws IOException {
    RetainedLog retained = replica.retained;
    long maxSegments = config.logMemoryBytes() / HEAP_BYTES_PER_RETAINED_SEGMENT;
    long first = Math.max(needed, retained.firstWithin(maxBytes, maxSegments));
    long afterErased = retained.afterSegmentsUpTo(erasedIndex);
    if (afterErased == 0) {
      erasedNanos = timer.nanoTime();
    } else if (timer.nanoTime() - erasedNanos > MAX_ERASURE_DELAY_NANOS) {
      first = Math.max(first, afterErased);
    }
    // An installed snapshot leaves a gap, before which all entries are useless.
    retained.trim(retained.nextIndex() < RatisReplica.logStart(raftLog) ? Long.MAX_VALUE : first);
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
      machine.snapshots.leases.expireWithin(leaseNanos());
    }
    checkedNanos = timer.nanoTime();
    snapshotted = machine;
    long index = machine.snapshotIndex();
    droppableIndex = Math.max(firstKept(index, config), Math.min(keptIndex, index));
  }

  /** Returns how long a download may keep erased files: half of the erasure's margin at most. */
  private long leaseNanos() {
    RocksShardStore store = replica.reader().store();
    return store == null ? 0 : store.deletionDeadline().dividedBy(32).toNanos();
  }

  /**
   * Returns the index of the first entry to keep in Ratis' log. Some entries before the snapshot
   * are kept for readers that this replica does not know of yet. Their total size is limited to a
   * quarter of {@code snapshotEveryBytes} or the size of the store, whichever is smaller.
   */
  private long firstKept(long snapshotIndex, RaftConfig config) throws IOException {
    long storeBytes = Math.max(MIN_BYTES, replica.reader().extent().diskBytes());
    long byBytes =
        replica.logFiles.firstWithin(
            snapshotIndex, Math.min(config.snapshotEveryBytes() / 4, storeBytes));
    return Math.max(replica.appliedIndex() - config.keepEntries(), byBytes);
  }

  private void dropSome(ShardStateMachine machine, RaftLog raftLog, long needed)
      throws IOException {
    long index = replica.logFiles.nextToDrop(Math.min(droppableIndex, machine.snapshotIndex()));
    if (index < 0) {
      snapshotted = null;
      return;
    }
    try {
      if (needed <= index) {
        replica.retained.add(
            replica.logFiles.endingBefore(index + 1).stream()
                .filter(each -> each.last() >= needed)
                .toList());
      }
    } finally {
      // Ratis logs any failure. A log that has closed never completes the purge.
      replica.logFiles.deleteUpTo(
          index,
          () ->
              raftLog
                  .purge(index)
                  .exceptionally(failure -> index)
                  .completeOnTimeout(index, PURGE_SECONDS, TimeUnit.SECONDS)
                  .join());
    }
  }
}
