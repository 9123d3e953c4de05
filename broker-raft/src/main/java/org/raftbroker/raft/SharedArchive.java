package org.raftbroker.raft;

import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Failures;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Reason;
import org.raftbroker.storage.Archive;
import org.raftbroker.storage.ArchiveException;
import org.raftbroker.storage.ArchiveState;

/**
 * Gives a shard read access to the archive, and limits the archive backlog. Thread-safe; never
 * blocks.
 *
 * @param maxBacklogBytes maximum total size of unarchived frames across all shards; a shard that
 *     reaches its share stops assigning IDs
 */
public record SharedArchive(Archive archive, long maxBacklogBytes, ReadAheadCache readAhead) {
  /** Returns an error if the shard is not yet open for writes, or null otherwise. */
  @Nullable BrokerException notOpen(int shard, ArchiveState state) {
    return state.open()
        ? null
        : new BrokerException(
            Reason.ARCHIVE_NOT_OPEN,
            String.format(
                "shard %s cannot assign IDs until it has read the used IDs from the"
                    + " catalog; see the leader's log for the cause of the delay",
                shard));
  }

  /** Returns an error if the shard must stop assigning IDs, or null otherwise. */
  @Nullable BrokerException full(HashRange shard, ArchiveState state) {
    long shareBytes = maxBacklogBytes / shard.modulus();
    boolean full = state.backlogBytes() >= shareBytes || state.hasTooManyIds();
    return !full
        ? null
        : new BrokerException(
            Reason.ARCHIVE_BACKLOG_FULL,
            String.format(
                "shard %s has %s unarchived messages (%s bytes); the limit per shard is %s"
                    + " bytes (archive.maxBacklogBytes) and %s IDs; check that Cassandra and"
                    + " PostgreSQL are healthy, and retry later",
                shard.number(),
                state.backlogMessages(),
                state.backlogBytes(),
                shareBytes,
                ArchiveState.MAX_BACKLOG_IDS));
  }

  /** Translates the archive failures of a read into client-facing errors. */
  public static <T extends @Nullable Object> CompletableFuture<T> rejecting(
      CompletableFuture<T> read) {
    return read.exceptionallyCompose(
        failure -> {
          Throwable cause = Failures.unwrap(failure);
          return CompletableFuture.failedFuture(
              cause instanceof ArchiveException
                  ? new BrokerException(
                      Reason.ARCHIVE_UNAVAILABLE, cause.getMessage() + "; retry later")
                  : failure);
        });
  }
}
