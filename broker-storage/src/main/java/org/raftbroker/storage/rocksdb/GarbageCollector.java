package org.raftbroker.storage.rocksdb;

import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.function.LongSupplier;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.rocksdb.LogCleaner.Segment;
import org.raftbroker.storage.rocksdb.MessageRemover.Removal;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * Takes removed data off the disk: soon if that frees enough space for its cost, and otherwise in
 * an erasure, which the {@link ErasureSchedule} starts in time for the deletion deadline.
 *
 * <p>Its rows differ between replicas, and earlier releases ignore them. The apply thread calls
 * {@link #write}, and one other thread calls {@link #collect}.
 */
final class GarbageCollector {
  /** The cleaner reads at most this many bytes for each uncompressed byte that it frees. */
  private static final long MAX_COST = 3;

  /** While removals continue, the logs of all stores may hold this much profitable garbage. */
  private static final long TOLERATED_BYTES = 64L << 20;

  /** The size of an erasure's bursts. Each burst is followed by a snapshot. */
  private static final long ERASURE_STEP_BYTES = 32L << 20;

  /** Limits the time for deferred rows in one call, because a node's stores share the thread. */
  private static final int DEFERRED_BATCHES_PER_CALL = 16;

  private static final int LEGACY_STEPS_IF_URGENT = 16;

  private final Database db;
  private final LongSupplier appliedIndex;
  private final DeadFrames dead;
  private final MessageRemover remover;
  private final LegacyGarbageScan legacyScan;
  private final GarbageTracker rows;
  private final ErasureSchedule schedule;

  // Confined to the thread that compacts.
  private final LogCleaner cleaner;
  private long seenDeadBytes;
  // The work that the running erasure has left: a range of log positions, and then key ranges.
  private long erasureFrom;
  private long erasureEnd;
  private final Deque<CompactionRange> erasureRanges = new ArrayDeque<>();

  /**
   * The persistent state, which each entry writes.
   *
   * @param logIndex that entry; if the store has later entries, release 1.3 has applied them
   */
  private record State(long logIndex, ErasureSchedule.State erasure, long scanFrom, long scanEnd) {
    static State load(Database db, Rows.Position applied) {
      byte[] row = db.get(Rows.numbers(Rows.COLLECTOR));
      State state = row == null ? new State(-1, ErasureSchedule.State.NEW, 0, 0) : of(row);
      boolean isComplete =
          state.logIndex == applied.logIndex() || db.get(Rows.numbers(Rows.GARBAGE)) == null;
      return isComplete
          ? state
          : new State(
              applied.logIndex(),
              state.erasure.withRemovalAt(applied.timeMillis()),
              0,
              db.hasFrames() ? MessageLog.endOf(applied.logIndex()) : 0);
    }

    private static State of(byte[] row) {
      ByteBuffer in = ByteBuffer.wrap(row);
      return new State(
          in.getLong(),
          new ErasureSchedule.State(in.getLong(), in.getLong()),
          in.getLong(),
          in.getLong());
    }

    byte[] value() {
      return ByteBuffer.allocate(5 * Long.BYTES)
          .putLong(logIndex)
          .putLong(erasure.oldestMillis())
          .putLong(erasure.erasedIndex())
          .putLong(scanFrom)
          .putLong(scanEnd)
          .array();
    }
  }

  GarbageCollector(
      Database db, Rows.Position applied, LongSupplier appliedIndex, Duration deadline) {
    State state = State.load(db, applied);
    this.db = db;
    this.appliedIndex = appliedIndex;
    this.dead = new DeadFrames(db);
    this.remover = new MessageRemover(db, dead);
    this.legacyScan = new LegacyGarbageScan(db, dead, state.scanFrom, state.scanEnd);
    this.rows = new GarbageTracker(db);
    this.schedule = new ErasureSchedule(deadline, state.erasure);
    this.cleaner = new LogCleaner(db, dead, appliedIndex);
  }

  /**
   * Deletes an entry's removed messages, and accounts for all of its deletions.
   *
   * @param deadLetterBytes the size of the dead letters that the entry deletes
   * @return the action to run after the batch has been written
   */
  Runnable write(WriteBatch batch, Changes changes, long deadLetterBytes) throws RocksDBException {
    Removal removal = remover.write(batch, changes);
    rows.write(batch, changes, deadLetterBytes, removal);
    if (deadLetterBytes > 0 || mayDeleteBodies(changes)) {
      schedule.onRemoval(changes.logIndex(), changes.timeMillis());
    }
    batch.put(
        Rows.numbers(Rows.COLLECTOR),
        new State(changes.logIndex(), schedule.state(), legacyScan.from(), legacyScan.end())
            .value());
    return removal::onWritten;
  }

  private static boolean mayDeleteBodies(Changes changes) {
    return !changes.expiredMessages().isEmpty()
        || !changes.kept().removed().isEmpty()
        || !RocksShardStore.moved(changes).isEmpty()
        || changes.groups().mayDeleteBodies();
  }

  /** Accounts for rows that the thread that compacts has deleted. */
  void onRowsDeleted(long bytes) {
    rows.onRowsDeleted(bytes);
  }

  /** Implements {@link RocksShardStore#erasedIndex}. */
  long erasedIndex() {
    return schedule.state().erasedIndex();
  }

  /** Implements {@link RocksShardStore#compact}, for one of {@code shares} stores on a disk. */
  boolean collect(long nowMillis, boolean urgent, long roomBytes, int shares) {
    for (int i = 0; i < DEFERRED_BATCHES_PER_CALL && remover.hasDeferred(Long.MAX_VALUE); i++) {
      removeDeferred();
    }
    for (int i = 0; i < (urgent ? LEGACY_STEPS_IF_URGENT : 1) && !legacyScan.isDone(); i++) {
      legacyScan.step();
    }
    long halfBytes = roomBytes / 2 + 1;
    boolean hasCompacted = rows.compact(urgent, halfBytes);
    hasCompacted |= db.hasFrames() && cleanLog(urgent, halfBytes, shares);
    if (erasureRanges.isEmpty() && schedule.isDue(nowMillis)) {
      startErasure(nowMillis, shares);
    }
    return erase(nowMillis, hasCompacted ? roomBytes / 8 + 1 : halfBytes) || hasCompacted;
  }

  /** Returns the size of the deleted rows. */
  private long removeDeferred() {
    Map<Long, Long> bytes = remover.removeDeferred();
    bytes.forEach(rows::onMessagesDeleted);
    return bytes.values().stream().mapToLong(Long::longValue).sum();
  }

  private boolean cleanLog(boolean urgent, long roomBytes, int shares) {
    long addedBytes = dead.addedBytes();
    boolean isQuiet = addedBytes == seenDeadBytes;
    seenDeadBytes = addedBytes;
    if (urgent) {
      return cleaner.clean(
              GarbageTracker.MAX_REWRITTEN_IF_URGENT, GarbageTracker.MIN_BYTES_IF_URGENT, roomBytes)
          || cleaner.mergeSmallFiles(roomBytes);
    }
    // Wait while removals continue, because they often go on to empty the same files.
    long toleratedBytes = Math.min(2 * roomBytes, TOLERATED_BYTES) / shares;
    long minBytes = isQuiet ? Math.min(toleratedBytes, GarbageTracker.MIN_BYTES) : toleratedBytes;
    return cleaner.mergeSmallFiles(roomBytes) || cleaner.clean(MAX_COST, minBytes, roomBytes);
  }

  /** Continues the running erasure, and returns whether it has taken a step. */
  private boolean erase(long nowMillis, long roomBytes) {
    boolean hasStepped = false;
    long leftBytes = roomBytes;
    while (!erasureRanges.isEmpty() && leftBytes > 0 && schedule.permitsStep(nowMillis)) {
      long bytes = erasureStep(Math.min(leftBytes, ERASURE_STEP_BYTES));
      schedule.onStep(bytes);
      leftBytes -= bytes;
      hasStepped = true;
    }
    return hasStepped;
  }

  private void startErasure(long nowMillis, int shares) {
    long index = appliedIndex.getAsLong();
    db.flush();
    schedule.start(nowMillis, index, db.bytes(), shares);
    erasureFrom = 0;
    erasureEnd = db.hasFrames() ? MessageLog.endOf(index) : 0;
    erasureRanges.add(CompactionRange.all(db, db.messages));
    erasureRanges.add(CompactionRange.all(db, db.rows));
  }

  /** Returns the approximate number of bytes that the step has processed. */
  private long erasureStep(long bytes) {
    if (remover.hasDeferred(erasedIndex())) {
      return removeDeferred();
    }
    if (!legacyScan.isDone()) {
      legacyScan.step();
      return LegacyGarbageScan.STEP_BYTES;
    }
    if (erasureFrom < erasureEnd) {
      List<Segment> files = cleaner.cleanNext(erasureFrom, erasureEnd, bytes);
      erasureFrom = files.isEmpty() ? erasureEnd : files.get(files.size() - 1).end();
      return files.stream().mapToLong(Segment::bytes).sum();
    }
    long written = erasureRanges.element().compactNext(bytes);
    if (erasureRanges.element().isDone()) {
      erasureRanges.remove();
    }
    if (erasureRanges.isEmpty()) {
      schedule.finish();
    }
    return written;
  }
}
