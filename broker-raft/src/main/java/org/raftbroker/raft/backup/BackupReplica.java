package org.raftbroker.raft.backup;

import java.io.IOException;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.HashRange;
import org.raftbroker.raft.backup.BackupSource.EncodedEntry;
import org.raftbroker.storage.rocksdb.RocksShardStore;

/** A local replica, as {@link BackupReader} sees it. Implementations must be thread-safe. */
public interface BackupReplica {
  /** Read access to a Raft log. */
  interface Log {
    /** Returns the record at an applied index, or null if it has been purged. May block. */
    @Nullable LogRecord read(long index) throws IOException;
  }

  /**
   * A record in a Raft log.
   *
   * @param entry the broker's entry, or null for an internal record such as a membership change
   * @param bytes the record's serialized size
   */
  record LogRecord(@Nullable EncodedEntry entry, int bytes) {}

  int number();

  /** Returns whether the replica is running with intact data. */
  boolean isIntact();

  /** Returns whether half of the local disk's reserve has been consumed. */
  boolean isNearlyFull();

  /** Returns the current store, or null if it is closed. */
  @Nullable RocksShardStore store();

  /** Returns the store's hash range; throws if the store is unreadable. */
  HashRange range();

  long appliedIndex();

  /** Verifies an SST file. If it is corrupt, takes the replica out of service and throws. */
  void verify(Path table);

  /** Returns the log, or null if the replica is not running. */
  @Nullable Log runningLog();

  /** Returns the read positions that this replica's log compaction takes into account. */
  LogReaders logReaders();
}
