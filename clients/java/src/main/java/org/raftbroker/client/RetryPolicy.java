package org.raftbroker.client;

/** When a failed call is retried, at the same node or another one. */
public enum RetryPolicy {
  /** Even if the first attempt may have succeeded: repeating it changes nothing. */
  ALWAYS,

  /** Only if the first attempt certainly had no effect: a second success would count twice. */
  IF_NOT_APPLIED
}
