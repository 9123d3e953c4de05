package org.raftbroker.raft.archive;

import java.util.function.IntPredicate;
import java.util.function.IntToLongFunction;
import java.util.function.LongSupplier;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.storage.Archive;
import org.raftbroker.storage.Catalog;

/**
 * Dependencies shared by a node's archivers.
 *
 * @param heapBytes the heap budget for the batches and the eviction candidates of all shards
 * @param mayWrite whether a shard's log is known to contain everything that the databases contain;
 *     throws an {@code ArchiveException} if a database prevents the comparison
 * @param snapshotMillis for a shard, the log time before which its metadata snapshot records all
 *     removals
 * @param lastBackupMillis the latest point in time that can be restored from a backup; 0 if there
 *     is no backup
 * @param localBudgetBytes by shard, the current limit on message bytes on its most constrained node
 */
public record ArchiveContext(
    Archive archive,
    Catalog catalog,
    Ownership ownership,
    ArchiveConfig config,
    long heapBytes,
    IntPredicate mayWrite,
    IntToLongFunction snapshotMillis,
    LongSupplier lastBackupMillis,
    IntToLongFunction localBudgetBytes,
    LongSupplier clockMillis,
    Waiter waiter,
    ArchiveObserver observer) {
  long candidateBytes() {
    return heapBytes / 4;
  }

  long batchBytes() {
    return heapBytes - candidateBytes();
  }

  long nanoTime() {
    return waiter.nanoTime();
  }

  Proposals proposals(ReplicatedShard shard) {
    return new Proposals(shard, waiter);
  }

  long nowMillis() {
    return clockMillis.getAsLong();
  }
}
