package org.raftbroker.engine.queue.dispatch;

import java.util.function.IntSupplier;

/**
 * One group's equal part of the heap for the groups of a shard.
 *
 * @param heapBytes for all groups together
 * @param groups how many groups are in memory now
 */
record MemoryLimits(long heapBytes, IntSupplier groups) {
  /** Heap for a subject's queue or a lease, with a name of usual length. */
  static final int SUBJECT_BYTES = 512;

  private static final int MIN_SUBJECTS = 64;
  private static final int MAX_SUBJECTS = 8192;

  /** Returns most messages in flight. */
  int inFlight() {
    return Math.max(4 * MIN_SUBJECTS, share());
  }

  /** Returns most subjects that wait for a worker, and most that wait for a time. */
  int subjects() {
    return Math.min(MAX_SUBJECTS, inFlight() / 4);
  }

  /** Returns most heap for the unsettled ids of large cursors, in bytes: a quarter of the part. */
  long extraBytes() {
    return (long) inFlight() * SUBJECT_BYTES / 4;
  }

  /**
   * Returns most subjects of a group that reads ahead; their messages add at most half to its part.
   */
  int subjectsReadingAhead() {
    return Math.min(MAX_SUBJECTS / 4, share() / 16);
  }

  private int share() {
    return (int)
        Math.min(Integer.MAX_VALUE / 2, heapBytes / SUBJECT_BYTES / Math.max(1, groups.getAsInt()));
  }
}
