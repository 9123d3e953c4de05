package org.raftbroker.storage.rocksdb;

import java.time.Duration;

/**
 * Decides when an erasure runs, and how fast, so that removed data leaves the disk by a deadline.
 * An erasure starts when the oldest removal is half as old as the deadline, and covers all removals
 * so far. It is paced to take a quarter of the deadline, which leaves time for a restart or a busy
 * disk. Free of side effects and thread-safe. Times are in milliseconds since the Unix epoch.
 */
final class ErasureSchedule {
  /** The rate of all of a node's stores, so that small stores do not take hours for a few files. */
  static final long MIN_BYTES_PER_SECOND = 4L << 20;

  private static final long NEVER = Long.MAX_VALUE;

  private final long deadlineMillis;

  private long erasingMillis = NEVER; // the oldest removal that the running erasure covers
  private long pendingMillis; // the oldest removal that it does not cover
  private long lastRemovalIndex = -1;
  private long erasedIndex;

  private long startMillis;
  private double bytesPerMillisecond;
  private long usedBytes;

  /**
   * The part of the schedule that must survive a restart, after which an erasure starts again.
   *
   * @param oldestMillis the time of the oldest removal that may still be on disk
   * @param erasedIndex the last log entry that an erasure covers, or -1
   */
  record State(long oldestMillis, long erasedIndex) {
    static final State NEW = new State(NEVER, -1);

    State withRemovalAt(long millis) {
      return new State(Math.min(oldestMillis, millis), erasedIndex);
    }
  }

  ErasureSchedule(Duration deadline, State state) {
    this.deadlineMillis = deadline.toMillis();
    this.pendingMillis = state.oldestMillis;
    this.erasedIndex = state.erasedIndex;
  }

  synchronized State state() {
    return new State(Math.min(erasingMillis, pendingMillis), erasedIndex);
  }

  /** Records an entry that removes data, before the entry is written. */
  synchronized void onRemoval(long logIndex, long millis) {
    lastRemovalIndex = logIndex;
    pendingMillis = Math.min(pendingMillis, millis);
  }

  synchronized boolean isDue(long nowMillis) {
    return nowMillis - deadlineMillis / 2 >= pendingMillis;
  }

  /** Starts an erasure of the removals up to an entry, which may rewrite the whole store. */
  synchronized void start(long nowMillis, long appliedIndex, long storeBytes, int shares) {
    erasingMillis = pendingMillis;
    pendingMillis = lastRemovalIndex > appliedIndex ? nowMillis : NEVER;
    erasedIndex = appliedIndex;
    startMillis = nowMillis;
    bytesPerMillisecond =
        Math.max(MIN_BYTES_PER_SECOND / 1000.0 / shares, storeBytes * 4.0 / deadlineMillis);
    usedBytes = 0;
  }

  /** Returns whether the running erasure may take another step. */
  synchronized boolean permitsStep(long nowMillis) {
    startMillis = Math.min(startMillis, nowMillis); // the clock may have been set back
    return usedBytes <= (nowMillis - startMillis) * bytesPerMillisecond;
  }

  synchronized void onStep(long bytes) {
    usedBytes += bytes;
  }

  synchronized void finish() {
    erasingMillis = NEVER;
  }
}
