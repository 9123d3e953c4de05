package org.raftbroker.client;

/** Determines whether a failed call is retried, on the same node or on another node. */
public enum RetryPolicy {
  /** Retry even if the first attempt may have succeeded. For idempotent calls. */
  ALWAYS,

  /**
   * Retry only if the first attempt is known to have had no effect. For calls that are not
   * idempotent.
   */
  IF_NOT_APPLIED
}
