package org.raftbroker.raft.read;

import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Failures;
import org.raftbroker.message.Reason;
import org.raftbroker.storage.Archive;
import org.raftbroker.storage.ArchiveException;

/**
 * The archive of evicted messages, and the cache through which a node reads it. Thread-safe; never
 * blocks.
 */
public record CachedArchive(Archive archive, ReadAheadCache readAhead) {
  /** Translates the archive failures of a read into client-facing errors. */
  public static <T extends @Nullable Object> CompletableFuture<T> rejecting(
      CompletableFuture<T> read) {
    return read.exceptionallyCompose(failure -> {
      Throwable cause = Failures.unwrap(failure);
      return CompletableFuture.failedFuture(
          cause instanceof ArchiveException
              ? new BrokerException(
                  Reason.ARCHIVE_UNAVAILABLE, cause.getMessage() + "; retry later")
              : failure);
    });
  }
}
