package org.raftbroker.raft;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Reason;
import org.raftbroker.storage.Archive;
import org.raftbroker.storage.ArchiveException;
import org.raftbroker.storage.ArchiveState;

/**
 * What a shard needs to know about the archive: how to read it, and how far it may be behind. Any
 * thread; never blocks.
 *
 * @param maxBacklogBytes most bytes of frames in all shards that are not archived yet; a shard that
 *     has reached its share gives out no more ids
 */
public record SharedArchive(Archive archive, long maxBacklogBytes) {
  /** Returns why the shard may change nothing yet; null if it may. */
  @Nullable BrokerException notOpen(int shard, ArchiveState state) {
    return state.open()
        ? null
        : new BrokerException(
            Reason.ARCHIVE_NOT_OPEN,
            String.format(
                "shard %s gives out no ids until it has read from the catalog which ones are taken;"
                    + " the log of the leader's node says what it is waiting for",
                shard));
  }

  /** Returns why the shard may give out no more ids now; null if it may. */
  @Nullable BrokerException full(HashRange shard, ArchiveState state) {
    long shareBytes = maxBacklogBytes / shard.modulus();
    boolean full = state.backlogBytes() >= shareBytes || state.hasTooManyIds();
    return !full
        ? null
        : new BrokerException(
            Reason.ARCHIVE_BACKLOG_FULL,
            String.format(
                "shard %s has %s messages of %s bytes that are not archived, the limit is %s bytes"
                    + " a shard (archive.maxBacklogBytes) and %s ids; check that Cassandra and"
                    + " PostgreSQL work, and retry later",
                shard.number(),
                state.backlogMessages(),
                state.backlogBytes(),
                shareBytes,
                ArchiveState.MAX_BACKLOG_IDS));
  }

  /** Returns the read, with errors for the client in place of failures of the archive. */
  public static <T extends @Nullable Object> CompletableFuture<T> refusing(
      CompletableFuture<T> read) {
    return read.exceptionallyCompose(
        failure -> {
          Throwable cause = failure instanceof CompletionException ? failure.getCause() : failure;
          return CompletableFuture.failedFuture(
              cause instanceof ArchiveException
                  ? new BrokerException(
                      Reason.ARCHIVE_UNAVAILABLE, cause.getMessage() + "; retry later")
                  : failure);
        });
  }
}
