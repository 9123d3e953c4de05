package org.raftbroker.server.restore;

import java.util.List;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.cluster.ShardRecovery;
import org.raftbroker.storage.LogPosition;

/**
 * What a backup or the databases can restore.
 *
 * @param originId the ID of the source's cluster before its first recovery; empty if unknown
 * @param shards the copy of each shard; not empty
 */
record SourceReport(String originId, List<Copy> shards) {
  /**
   * A source's copy of one shard.
   *
   * @param changedMillis an upper bound on the time of the copy's newest data. In the databases, it
   *     is before the recovery point if the shard was idle
   * @param position the catalog's position; null for other sources
   * @param metadataMillis the log time of the metadata snapshot; 0 for other sources
   */
  record Copy(
      ShardRecovery recovery,
      long changedMillis,
      @Nullable LogPosition position,
      long metadataMillis) {
    /** Returns a copy that has the entire log up to its recovery point. */
    static Copy of(ShardRecovery recovery) {
      return new Copy(recovery, recovery.getPointMillis(), null, 0);
    }
  }
}
