package org.raftbroker.raft.archive;

/** What one step of an archive task has achieved; it decides when the next step runs. */
enum StepResult {
  /** There is nothing to do now. */
  IDLE,
  /** The step has done all that was waiting. */
  CAUGHT_UP,
  /** More is waiting. */
  MORE
}
