package org.raftbroker.backup;

import java.io.IOException;

/**
 * Indicates that a backup cannot be written or used. The message is for the operator, and says what
 * to do.
 */
public class BackupException extends IOException {
  /** The error for a restore without the database tier. {@code brokerctl dev} recognizes it. */
  public static final String NEEDS_DATABASES =
      "the recovered cluster has messages in Cassandra; set archive.enabled, and configure its databases";

  private static final long serialVersionUID = 1L;

  public BackupException(String message) {
    super(message);
  }

  BackupException(String message, Throwable cause) {
    super(message, cause);
  }

  /**
   * Returns an operator-facing message. The JDK's file exception messages contain only the path.
   */
  public static String text(IOException failure) {
    return failure instanceof BackupException
        ? String.valueOf(failure.getMessage())
        : failure.toString();
  }

  /** Indicates that an object is missing or corrupt. Retrying does not help. */
  public static final class Damaged extends BackupException {
    private static final long serialVersionUID = 1L;

    Damaged(String message) {
      super(message);
    }
  }
}
