package org.raftbroker.message;

import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;

/** Finds the causes that futures and libraries wrap in other exceptions. */
public final class Failures {
  private Failures() {}

  /** Returns a future's failure without the wrappers that futures have added. */
  public static Throwable unwrap(Throwable failure) {
    boolean isWrapper =
        failure instanceof CompletionException || failure instanceof ExecutionException;
    return isWrapper && failure.getCause() != null ? unwrap(failure.getCause()) : failure;
  }

  /** Returns the innermost cause. */
  public static Throwable root(Throwable failure) {
    return failure.getCause() == null ? failure : root(failure.getCause());
  }

  /** Returns the message of the innermost cause, or its type if it has no message. */
  public static String rootMessage(Throwable failure) {
    Throwable root = root(failure);
    return root.getMessage() == null ? root.toString() : root.getMessage();
  }
}
