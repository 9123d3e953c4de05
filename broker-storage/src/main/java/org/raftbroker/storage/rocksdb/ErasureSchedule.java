package org.raftbroker.storage.rocksdb;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.Deque;
import java.util.List;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.function.LongUnaryOperator;

/**
 * Decides when each file with garbage is rewritten, and when the Raft log is purged, so that
 * removed data leaves the disk by the {@link DeletionDeadline}. Both happen as late as is safe,
 * because a rewrite then also covers the most later removals.
 *
 * <p>Garbage is dated by the log index of its removal, which the schedule maps to a time. Free of
 * side effects and thread-safe. Times are in milliseconds since the Unix epoch.
 */
final class ErasureSchedule {
  static final long NEVER = Long.MAX_VALUE;

  /** The rate of all of a node's stores, so that small stores do not take hours for a few files. */
  static final long MIN_BYTES_PER_SECOND = 4L << 20;

  /** The rate suffices to rewrite the whole store this many times per deadline. */
  private static final int REWRITES_PER_DEADLINE = 4;

  private static final int PERIODS_PER_DEADLINE = 32;

  /** Bounds the memory while erasure is stuck. A growing deadline needs about 140 periods. */
  static final int MAX_PERIODS = 256;

  /** Work is planned to end this fraction of the deadline early, for a restart or a busy disk. */
  private static final int MARGINS_PER_DEADLINE = 16;

  /** The additional time to replace the snapshot, which links to the old files. */
  private static final long SNAPSHOT_MILLIS = 10_000;

  /** The additional time to purge the Raft log, which waits ten minutes for a lagging follower. */
  private static final long PURGE_MILLIS = 15 * 60_000;

  private final long minDeadlineMillis;
  private final long maxDeadlineMillis;

  private final NavigableMap<Long, Period> byLastIndex = new TreeMap<>();
  private long deadlineMillis;
  private long horizonMillis;
  private long erasedIndex;
  private long agedIndex;

  /** The removals of a range of log entries, which all count as being as old as the first. */
  record Period(long firstIndex, long lastIndex, long millis) {}

  /**
   * The part of the schedule, apart from its periods, that must survive a restart.
   *
   * @param oldestMillis the time of the oldest removal that may still be on disk
   * @param erasedIndex the entry up to which the Raft log must be purged, or -1
   * @param horizonMillis when the deadline of a removal at the last {@link #advance} ends
   */
  record State(long oldestMillis, long erasedIndex, long horizonMillis) {
    static final State NEW = new State(NEVER, -1, 0);
  }

  /**
   * About one file that has garbage.
   *
   * @param oldestIndex the log entry that has caused its oldest garbage
   * @param eraser takes the last flushed entry, rewrites the file without the garbage up to that
   *     entry, and returns the number of bytes written
   */
  record Target(long oldestIndex, long bytes, LongUnaryOperator eraser) {}

  record Step(long startMillis, Target target) {}

  ErasureSchedule(DeletionDeadline deadline, State state, List<Period> periods) {
    this.minDeadlineMillis = deadline.minMillis;
    this.maxDeadlineMillis = deadline.maxMillis;
    this.deadlineMillis = deadline.minMillis;
    this.horizonMillis = state.horizonMillis;
    this.erasedIndex = state.erasedIndex;
    this.agedIndex = state.erasedIndex;
    periods.forEach(period -> byLastIndex.put(period.lastIndex, period));
  }

  synchronized State state() {
    return new State(oldestMillis(), erasedIndex, horizonMillis);
  }

  /** Records an entry that removes data, before the entry is written, and returns its period. */
  synchronized Period onRemoval(long logIndex, long millis) {
    Period period = new Period(logIndex, logIndex, millis);
    Period last = byLastIndex.isEmpty() ? null : byLastIndex.lastEntry().getValue();
    if (last != null
        && (millis - last.millis < deadlineMillis / PERIODS_PER_DEADLINE
            || byLastIndex.size() >= MAX_PERIODS)) {
      byLastIndex.remove(last.lastIndex);
      period = new Period(last.firstIndex, logIndex, last.millis);
    }
    byLastIndex.put(logIndex, period);
    return period;
  }

  /**
   * Moves the deadline towards {@code wantedMillis}, and advances the indexes. The deadline shrinks
   * no faster than time passes. Otherwise a large deletion, or stores that are closed for a moment,
   * would make all older garbage overdue at once.
   */
  synchronized void advance(long nowMillis, long wantedMillis) {
    deadlineMillis = Math.max(wantedMillis, Math.min(horizonMillis - nowMillis, maxDeadlineMillis));
    horizonMillis = nowMillis + deadlineMillis;
    erasedIndex = Math.max(erasedIndex, lastIndexAt(nowMillis - maxAgeMillis(PURGE_MILLIS)));
    agedIndex = Math.max(agedIndex, lastIndexAt(nowMillis - minDeadlineMillis / 2));
  }

  synchronized long deadlineMillis() {
    return deadlineMillis;
  }

  /** Implements {@code ShardReader.agedIndex}. */
  synchronized long agedIndex() {
    return agedIndex;
  }

  /** Returns when the deadline of the oldest removal that may still be on disk ends. */
  synchronized long dueMillis() {
    return byLastIndex.isEmpty() ? NEVER : oldestMillis() + deadlineMillis;
  }

  /**
   * Orders the targets by their deadlines, and gives each the latest start that lets it and all
   * later targets finish in time at a limited rate. Files that are due together are therefore
   * spread over up to a quarter of the deadline, and a store that is behind does not pause.
   *
   * @param shares the number of stores that share the disk
   */
  Deque<Step> plan(List<Target> targets, long storeBytes, int shares) {
    double bytesPerMillisecond =
        Math.max(
            MIN_BYTES_PER_SECOND / 1000.0 / shares,
            (double) storeBytes * REWRITES_PER_DEADLINE / deadlineMillis());
    List<Target> ordered = new ArrayList<>(targets);
    ordered.sort(Comparator.comparingLong(Target::oldestIndex));
    Deque<Step> steps = new ArrayDeque<>();
    long startMillis = NEVER;
    for (int i = ordered.size() - 1; i >= 0; i--) {
      Target target = ordered.get(i);
      startMillis =
          Math.min(startMillis, endMillis(target)) - (long) (target.bytes / bytesPerMillisecond);
      steps.addFirst(new Step(startMillis, target));
    }
    return steps;
  }

  /** Forgets and returns the periods that end before an entry, whose removals have been erased. */
  synchronized List<Period> forgetBefore(long logIndex) {
    var done = byLastIndex.headMap(logIndex);
    List<Period> periods = List.copyOf(done.values());
    done.clear();
    return periods;
  }

  private synchronized long endMillis(Target target) {
    var period = byLastIndex.ceilingEntry(target.oldestIndex);
    // Without a period, the entry is yet to be replayed, or release 1.4 has erased its garbage.
    return period == null ? NEVER : period.getValue().millis + maxAgeMillis(SNAPSHOT_MILLIS);
  }

  private long maxAgeMillis(long followUpMillis) {
    return Math.max(
        deadlineMillis / 2,
        deadlineMillis - deadlineMillis / MARGINS_PER_DEADLINE - followUpMillis);
  }

  private long oldestMillis() {
    return byLastIndex.isEmpty() ? NEVER : byLastIndex.firstEntry().getValue().millis;
  }

  /** Returns the last entry of the periods that have begun by the given time, or -1. */
  private long lastIndexAt(long millis) {
    return byLastIndex.values().stream()
        .filter(period -> period.millis <= millis)
        .mapToLong(Period::lastIndex)
        .max()
        .orElse(-1);
  }
}
