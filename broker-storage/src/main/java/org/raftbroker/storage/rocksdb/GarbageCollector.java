package org.raftbroker.storage.rocksdb;

import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.LongSupplier;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.rocksdb.ErasureSchedule.Period;
import org.raftbroker.storage.rocksdb.ErasureSchedule.Step;
import org.raftbroker.storage.rocksdb.ErasureSchedule.Target;
import org.raftbroker.storage.rocksdb.MessageRemover.Removal;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * Takes removed data off the disk: soon if that frees enough space for its cost, and otherwise when
 * the {@link ErasureSchedule} finds a file's oldest garbage due for the deletion deadline.
 *
 * <p>Its rows differ between replicas, and earlier releases ignore them. The apply thread calls
 * {@link #write}, and one other thread calls {@link #collect}.
 */
final class GarbageCollector {
  /** The cleaner reads at most this many bytes for each uncompressed byte that it frees. */
  private static final long MAX_COST = 3;

  /** While removals continue, the logs of all stores may hold this much profitable garbage. */
  private static final long TOLERATED_BYTES = 64L << 20;

  /** Files are erased in bursts of this size, because each burst is followed by a snapshot. */
  private static final long BURST_BYTES = 32L << 20;

  /** A plan lists all files, so it is reused for this time. */
  private static final long MAX_PLAN_MILLIS = 60_000;

  /** Keeps the lifetime of a plan well within the schedule's margin. */
  private static final int MIN_PLANS_PER_DEADLINE = 64;

  /** Limits the time for deferred rows in one call, because a node's stores share the thread. */
  private static final int DEFERRED_BATCHES_PER_CALL = 16;

  private static final int LEGACY_STEPS_IF_URGENT = 16;

  private final Database db;
  private final LongSupplier appliedIndex;
  private final DeletionDeadline deadline;
  private final DeadFrames dead;
  private final DeadRanges deadMessages;
  private final DeadRanges deadLetters;
  private final MessageRemover remover;
  private final LegacyGarbageScan legacyScan;
  private final GarbageTracker rows;
  private final ErasureSchedule schedule;

  // The next entry deletes their rows, in the batch that stores the erased index that covers them.
  private final Queue<Period> forgotten = new ConcurrentLinkedQueue<>();

  // Confined to the thread that compacts.
  private final LogCleaner cleaner;
  private long seenDeadBytes;
  private Deque<Step> plan = new ArrayDeque<>();
  private boolean isPlanned;
  private long plannedMillis;
  private long flushedErasedIndex;

  /**
   * The persistent state, which each entry writes.
   *
   * @param logIndex that entry; if the store has later entries, release 1.3 has applied them
   * @param isLegacy whether a release before 1.5 has applied the last entry. Those releases record
   *     neither periods nor {@link DeadRanges}, and release 1.4 omits the last field of the row
   */
  private record State(
      long logIndex, ErasureSchedule.State erasure, long scanFrom, long scanEnd, boolean isLegacy) {
    static State load(Database db, Rows.Position applied) {
      byte[] row = db.get(Rows.numbers(Rows.COLLECTOR));
      State state = row == null ? new State(-1, ErasureSchedule.State.NEW, 0, 0, true) : of(row);
      boolean isComplete =
          state.logIndex == applied.logIndex() || db.get(Rows.numbers(Rows.GARBAGE)) == null;
      return isComplete
          ? state
          : new State(
              applied.logIndex(),
              new ErasureSchedule.State(
                  Math.min(state.erasure.oldestMillis(), applied.timeMillis()),
                  state.erasure.erasedIndex(),
                  0),
              0,
              db.hasFrames() ? MessageLog.endOf(applied.logIndex()) : 0,
              true);
    }

    private static State of(byte[] row) {
      ByteBuffer in = ByteBuffer.wrap(row);
      long logIndex = in.getLong();
      long oldestMillis = in.getLong();
      long erasedIndex = in.getLong();
      long scanFrom = in.getLong();
      long scanEnd = in.getLong();
      boolean isLegacy = !in.hasRemaining();
      var erasure =
          new ErasureSchedule.State(oldestMillis, erasedIndex, isLegacy ? 0 : in.getLong());
      return new State(logIndex, erasure, scanFrom, scanEnd, isLegacy);
    }

    byte[] value() {
      return ByteBuffer.allocate(6 * Long.BYTES)
          .putLong(logIndex)
          .putLong(erasure.oldestMillis())
          .putLong(erasure.erasedIndex())
          .putLong(scanFrom)
          .putLong(scanEnd)
          .putLong(erasure.horizonMillis())
          .array();
    }
  }

  GarbageCollector(
      Database db, Rows.Position applied, LongSupplier appliedIndex, DeletionDeadline deadline) {
    State state = State.load(db, applied);
    this.db = db;
    this.appliedIndex = appliedIndex;
    this.deadline = deadline;
    this.dead = new DeadFrames(db);
    this.deadMessages = new DeadRanges(db, db.messages, 1);
    this.deadLetters = new DeadRanges(db, db.rows, 0);
    this.remover = new MessageRemover(db, dead, deadMessages);
    this.legacyScan = new LegacyGarbageScan(db, dead, state.scanFrom, state.scanEnd);
    this.rows = new GarbageTracker(db);
    this.cleaner = new LogCleaner(db, dead, appliedIndex);
    if (state.isLegacy) {
      db.whileOpen("write", () -> adopt(state.erasure.oldestMillis(), applied.logIndex()));
    }
    this.schedule = new ErasureSchedule(deadline, state.erasure, periods());
    this.flushedErasedIndex = state.erasure.erasedIndex();
  }

  /** Treats the removals of an earlier release as one period, which may have touched any row. */
  private boolean adopt(long oldestMillis, long lastIndex) throws RocksDBException {
    try (WriteBatch batch = new WriteBatch()) {
      for (Period beforeRollback : periods()) {
        batch.delete(key(beforeRollback));
      }
      if (oldestMillis != ErasureSchedule.NEVER) {
        deadMessages.addAll();
        addDeadLetters(0);
        put(batch, new Period(0, lastIndex, oldestMillis));
      }
      db.write(batch);
      return true;
    }
  }

  private List<Period> periods() {
    return db.list(
        db.rows,
        Rows.numbers(Rows.PERIOD),
        Rows.after(Rows.PERIOD),
        Integer.MAX_VALUE,
        row -> {
          ByteBuffer in = ByteBuffer.wrap(row.value());
          return new Period(Rows.number(row.key(), 0), in.getLong(), in.getLong());
        });
  }

  private static void put(WriteBatch batch, Period period) throws RocksDBException {
    batch.put(
        key(period),
        ByteBuffer.allocate(2 * Long.BYTES)
            .putLong(period.lastIndex())
            .putLong(period.millis())
            .array());
  }

  private static byte[] key(Period period) {
    return Rows.numbers(Rows.PERIOD, period.firstIndex());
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
    boolean deletesDeadLetters = deadLetterBytes > 0 || changes.groups().mayDeleteBodies();
    if (deletesDeadLetters) {
      addDeadLetters(changes.logIndex());
    }
    if (deletesDeadLetters || removesMessages(changes)) {
      put(batch, schedule.onRemoval(changes.logIndex(), changes.timeMillis()));
    }
    for (Period period = forgotten.poll(); period != null; period = forgotten.poll()) {
      batch.delete(key(period));
    }
    batch.put(
        Rows.numbers(Rows.COLLECTOR),
        new State(changes.logIndex(), schedule.state(), legacyScan.from(), legacyScan.end(), false)
            .value());
    return removal::onWritten;
  }

  private void addDeadLetters(long logIndex) throws RocksDBException {
    for (byte tag : new byte[] {Rows.DEAD_LETTER, Rows.DEAD_CONTENT, Rows.RESENT}) {
      deadLetters.add(Rows.numbers(tag), Rows.after(tag), logIndex);
    }
  }

  private static boolean removesMessages(Changes changes) {
    return !changes.expiredMessages().isEmpty()
        || !changes.kept().removed().isEmpty()
        || !RocksShardStore.moved(changes).isEmpty();
  }

  /** Accounts for rows that the thread that compacts has deleted. */
  void onRowsDeleted(long bytes) {
    rows.onRowsDeleted(bytes);
  }

  /** Implements {@link RocksShardStore#erasedIndex}. */
  long erasedIndex() {
    return schedule.state().erasedIndex();
  }

  /** Implements {@code ShardReader.agedIndex}. */
  long agedIndex() {
    return schedule.agedIndex();
  }

  /** Implements {@link RocksShardStore#compact}, for one of {@code shares} stores on a disk. */
  boolean collect(long nowMillis, boolean urgent, long roomBytes, int shares) {
    schedule.advance(nowMillis, deadline.millis());
    for (int i = 0;
        i < DEFERRED_BATCHES_PER_CALL && remover.oldestDeferredIndex().isPresent();
        i++) {
      remover.removeDeferred().forEach(rows::onMessagesDeleted);
    }
    boolean isScanUrgent =
        urgent || schedule.dueMillis() < nowMillis + schedule.deadlineMillis() / 2;
    for (int i = 0; i < (isScanUrgent ? LEGACY_STEPS_IF_URGENT : 1) && !legacyScan.isDone(); i++) {
      legacyScan.step();
    }
    long halfBytes = roomBytes / 2 + 1;
    boolean hasCompacted = rows.compact(urgent, halfBytes);
    if (db.hasFrames() && cleanLog(urgent, halfBytes, shares)) {
      hasCompacted = true;
      isPlanned = false; // the plan names files that no longer exist
    }
    updatePlan(nowMillis, shares);
    deadline.update(
        db,
        new DeletionDeadline.Report(db.bytes(), schedule.deadlineMillis(), schedule.dueMillis()));
    return erase(nowMillis, hasCompacted ? roomBytes / 8 + 1 : halfBytes) || hasCompacted;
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

  /** Lists the remaining garbage if the plan is out of date, and forgets what has been erased. */
  private void updatePlan(long nowMillis, int shares) {
    long erasedIndex = erasedIndex();
    if (erasedIndex > flushedErasedIndex) {
      // A dead frame in a write buffer has no file to plan, but would reach the disk later.
      long index = appliedIndex.getAsLong();
      db.flush();
      flushedErasedIndex = Math.min(erasedIndex, index);
      isPlanned = false;
    }
    if (isPlanned && Math.abs(nowMillis - plannedMillis) < planMillis()) {
      return;
    }
    long unlistedIndex =
        legacyScan.isDone()
            ? Math.min(flushedErasedIndex + 1, remover.oldestDeferredIndex().orElse(Long.MAX_VALUE))
            : 0;
    List<Target> targets = new ArrayList<>(db.hasFrames() ? cleaner.targets() : List.of());
    targets.addAll(deadMessages.targets());
    targets.addAll(deadLetters.targets());
    forgotten.addAll(
        schedule.forgetBefore(
            targets.stream().mapToLong(Target::oldestIndex).reduce(unlistedIndex, Math::min)));
    plan = schedule.plan(targets, db.bytes(), shares);
    plannedMillis = nowMillis;
    isPlanned = true;
  }

  private long planMillis() {
    return Math.min(MAX_PLAN_MILLIS, schedule.deadlineMillis() / MIN_PLANS_PER_DEADLINE);
  }

  /** Takes the steps that are due, and returns whether there were any. */
  private boolean erase(long nowMillis, long roomBytes) {
    if (!hasStepBy(nowMillis)) {
      return false;
    }
    isPlanned = false; // a step that fails leaves the plan incomplete
    long flushedIndex = appliedIndex.getAsLong();
    db.flush();
    long bytes = 0;
    while (bytes < roomBytes && hasStepBy(nowMillis + (bytes < BURST_BYTES ? planMillis() : 0))) {
      Target target = plan.remove().target();
      bytes += Math.max(target.bytes(), target.eraser().applyAsLong(flushedIndex));
    }
    isPlanned = hasStepBy(nowMillis + planMillis()); // otherwise, find out what has been finished
    return true;
  }

  private boolean hasStepBy(long millis) {
    return !plan.isEmpty() && plan.element().startMillis() <= millis;
  }
}
