package org.raftbroker.storage;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import org.jspecify.annotations.Nullable;

/**
 * Indicates that the archive or the catalog failed: it is down, slow or full, or rejected a
 * request. Nothing is lost, because messages that were not archived are still in the stores.
 */
public class ArchiveException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  public ArchiveException(String message, Throwable cause) {
    super(message, cause);
  }

  public ArchiveException(String message) {
    super(message);
  }

  /** Waits for an archive call to complete, and rethrows its failure on the calling thread. */
  public static <T extends @Nullable Object> T join(CompletableFuture<T> result) {
    try {
      return result.get();
    } catch (ExecutionException e) {
      if (e.getCause() instanceof ArchiveException failure) {
        throw new ArchiveException(String.valueOf(failure.getMessage()), failure);
      }
      throw new IllegalStateException("the archive failed unexpectedly", e.getCause());
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new ArchiveException("interrupted while waiting for the archive", e);
    }
  }
}
