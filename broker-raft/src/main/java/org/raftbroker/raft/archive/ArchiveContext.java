package org.raftbroker.raft.archive;

import java.util.function.LongSupplier;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.storage.Archive;
import org.raftbroker.storage.Catalog;

/**
 * Dependencies shared by a node's archivers.
 *
 * @param lastBackupMillis the latest point in time that can be restored from a backup; 0 if there
 *     is no backup
 * @param localBudgetBytes the current limit on message bytes kept on the node's disk
 */
public record ArchiveContext(
    Archive archive,
    Catalog catalog,
    Ownership ownership,
    ArchiveConfig config,
    LongSupplier lastBackupMillis,
    LongSupplier localBudgetBytes,
    LongSupplier clockMillis,
    Waiter waiter,
    ArchiveObserver observer) {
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
