package org.raftbroker.raft.archive;

/** The result of one step of an archive task, which determines when the next step runs. */
enum StepResult {
  /** There is nothing to do now. */
  IDLE,
  /** The step completed all pending work. */
  CAUGHT_UP,
  /** More work is pending. */
  MORE
}
