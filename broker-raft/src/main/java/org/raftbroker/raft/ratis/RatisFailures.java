package org.raftbroker.raft.ratis;

import java.io.FileNotFoundException;
import java.nio.file.FileSystemException;
import org.apache.ratis.io.CorruptedFileException;
import org.apache.ratis.protocol.exceptions.ChecksumException;
import org.raftbroker.storage.StoreException;

/** Classifies the failures that Ratis reports for a replica. */
final class RatisFailures {
  /** Ratis' message when it cannot open its log. */
  private static final String LOG_UNREADABLE = "Failed to initRaftLog";

  private RatisFailures() {}

  /** Returns whether any exception in the cause chain indicates file corruption. */
  static boolean isDamage(Throwable failure) {
    boolean whileReadingLog = false;
    Throwable root = failure;
    for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
      if (cause instanceof ChecksumException
          || cause instanceof CorruptedFileException
          || (cause instanceof StoreException store && store.isDamage())) {
        return true;
      }
      whileReadingLog |= String.valueOf(cause.getMessage()).contains(LOG_UNREADABLE);
      root = cause;
    }
    // Treat any failure to read the log as corruption, because an inconsistent log causes many
    // exception types. File system errors are excluded, because they may be transient.
    return whileReadingLog
        && !(root instanceof FileSystemException)
        && !(root instanceof FileNotFoundException);
  }
}
