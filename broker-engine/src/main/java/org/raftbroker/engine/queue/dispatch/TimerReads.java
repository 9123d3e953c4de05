package org.raftbroker.engine.queue.dispatch;

/**
 * Tracks when the leader must next read the timers of an {@link UnorderedQueue} from the store. An
 * early read is harmless, so the time is a lower bound. Times are in milliseconds since the Unix
 * epoch. Confined to the dispatcher's thread.
 */
final class TimerReads {
  static final long NEVER = Long.MAX_VALUE;

  private long dueMillis;

  // The number of uncommitted RESUME steps. Their timers are still in the store, so reads are
  // suspended.
  private int resuming;

  TimerReads(long dueMillis) {
    this.dueMillis = dueMillis;
  }

  /** Returns when to read the timers, which is {@link #NEVER} while reads are suspended. */
  long dueMillis() {
    return resuming > 0 ? NEVER : dueMillis;
  }

  boolean isDue(long nowMillis) {
    return dueMillis() <= nowMillis;
  }

  /** Returns whether the queue may have timers, even if reads are suspended. */
  boolean isScheduled() {
    return dueMillis != NEVER;
  }

  void scheduleAt(long millis) {
    dueMillis = millis;
  }

  void scheduleNoLaterThan(long millis) {
    dueMillis = Math.min(dueMillis, millis);
  }

  void scheduleNow() {
    dueMillis = SubjectQueue.IMMEDIATELY;
  }

  void onResumeProposed() {
    resuming++;
  }

  void onResumeEnded() {
    if (--resuming == 0) {
      scheduleNow();
    }
  }
}
