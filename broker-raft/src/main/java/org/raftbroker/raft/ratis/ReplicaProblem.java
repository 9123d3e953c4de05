package org.raftbroker.raft.ratis;

import java.io.FileNotFoundException;
import java.nio.file.FileSystemException;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.ratis.io.CorruptedFileException;
import org.apache.ratis.protocol.exceptions.ChecksumException;
import org.jspecify.annotations.Nullable;
import org.raftbroker.storage.StoreException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Records why a replica is out of service. Only the first problem is kept, because later problems
 * are its consequences. Thread-safe.
 */
final class ReplicaProblem {
  private static final Logger log = LoggerFactory.getLogger(ReplicaProblem.class);

  /** Ratis' message when it cannot open its log. */
  private static final String LOG_UNREADABLE = "Failed to initRaftLog";

  private final int shard;
  private final AtomicReference<@Nullable String> text = new AtomicReference<>();

  ReplicaProblem(int shard) {
    this.shard = shard;
  }

  /** Records and logs {@code what}, unless a problem is recorded already. */
  void report(String what, @Nullable Throwable cause) {
    String message = what + (cause == null ? "" : ": " + rootMessage(cause));
    if (text.compareAndSet(null, message)) {
      log.atError()
          .setCause(cause)
          .addKeyValue("shard", shard)
          .addKeyValue("problem", message)
          .log("replica taken out of service; its files are preserved");
    }
  }

  void clear() {
    text.set(null);
  }

  /** Returns whether any exception in the cause chain indicates file corruption. */
  static boolean isDamage(Throwable failure) {
    boolean whileReadingLog = false;
    for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
      if (cause instanceof ChecksumException
          || cause instanceof CorruptedFileException
          || (cause instanceof StoreException store && store.isDamage())) {
        return true;
      }
      whileReadingLog |= String.valueOf(cause.getMessage()).contains(LOG_UNREADABLE);
    }
    Throwable root = root(failure);
    // Treat any failure to read the log as corruption, because an inconsistent log causes many
    // exception types. File system errors are excluded, because they may be transient.
    return whileReadingLog
        && !(root instanceof FileSystemException)
        && !(root instanceof FileNotFoundException);
  }

  @Nullable String text() {
    return text.get();
  }

  private static String rootMessage(Throwable failure) {
    Throwable root = root(failure);
    return root.getMessage() == null ? root.toString() : root.getMessage();
  }

  private static Throwable root(Throwable failure) {
    Throwable root = failure;
    while (root.getCause() != null) {
      root = root.getCause();
    }
    return root;
  }
}
