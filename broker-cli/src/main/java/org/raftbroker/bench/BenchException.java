package org.raftbroker.bench;

/** Indicates that a benchmark cannot run. The message explains why and what to change. */
public final class BenchException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  public BenchException(String message) {
    super(message);
  }

  BenchException(String message, Throwable cause) {
    super(message, cause);
  }
}
