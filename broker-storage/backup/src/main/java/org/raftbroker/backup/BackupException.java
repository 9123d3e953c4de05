package org.raftbroker.backup;

import java.io.IOException;

/** A backup cannot be written or used. The message is for the operator, and says what to do. */
public class BackupException extends IOException {
  private static final long serialVersionUID = 1L;

  public BackupException(String message) {
    super(message);
  }

  BackupException(String message, Throwable cause) {
    super(message, cause);
  }

  /** Returns the text for the operator. Java's own messages about files have only the path. */
  public static String text(IOException failure) {
    return failure instanceof BackupException
        ? String.valueOf(failure.getMessage())
        : failure.toString();
  }

  /** An object is missing, or is not what was written. Another attempt does not help. */
  public static final class Damaged extends BackupException {
    private static final long serialVersionUID = 1L;

    Damaged(String message) {
      super(message);
    }
  }
}
