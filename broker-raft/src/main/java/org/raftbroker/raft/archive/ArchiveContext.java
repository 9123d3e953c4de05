package org.raftbroker.raft.archive;

import java.util.function.LongSupplier;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.storage.Archive;
import org.raftbroker.storage.Catalog;

/**
 * What the archivers of a node share.
 *
 * @param lastBackupMillis the latest time that a backup can restore; 0 if there is no backup
 * @param localBudgetBytes most bytes of messages that the node's disk should hold now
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
