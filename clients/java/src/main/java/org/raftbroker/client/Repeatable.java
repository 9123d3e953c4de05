package org.raftbroker.client;

/** When a failed call may be repeated, at the same node or another one. */
public enum Repeatable {
  /** Even if the first attempt may have succeeded: repeating it changes nothing. */
  ALWAYS,

  /** Only if the first attempt certainly had no effect: a second success would count twice. */
  IF_IT_CANNOT_HAVE_HAPPENED
}
