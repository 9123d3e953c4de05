package org.raftbroker.storage.rocksdb;

import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import org.raftbroker.storage.BacklogRange;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.ShardView;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * Tracks deleted rows that still occupy disk space. RocksDB reclaims them during compaction, which
 * only new writes trigger. That is sufficient while writes keep pace with deletions, but a
 * shrinking store needs manual compaction. Only the {@link LogCleaner} reclaims frames in the
 * message log.
 *
 * <p>The counts are estimates, and differ between replicas. The apply thread updates them, and one
 * other thread compacts.
 */
final class GarbageTracker {
  /** The minimum amount of garbage that justifies a compaction. */
  static final long MIN_BYTES = 4L << 20;

  static final long MIN_BYTES_IF_URGENT = 128L << 10;

  /** A compaction rewrites at most this many bytes for each byte that it frees. */
  private static final long MAX_REWRITTEN = 16;

  static final long MAX_REWRITTEN_IF_URGENT = 256;

  /**
   * The number of consecutive checks in which the store must be below its peak size before it is
   * compacted. One check is not enough, because deletions come in bursts.
   */
  static final int CHECKS = 5;

  /** The approximate size of an idempotency key, an expiry index row or a frame pointer. */
  private static final long ROW_BYTES = 64;

  /** The approximate size of a subject's rows and one cursor. */
  private static final long SUBJECT_BYTES = 128;

  private final Database db;

  // Confined to the thread that compacts.
  private final Deque<Range> work = new ArrayDeque<>();
  private boolean isPaused;

  // The following fields are guarded by "this". The first five are also persisted in the store.
  private long messageBytes;
  private long rowBytes;
  private long firstNumber =
      Long.MAX_VALUE; // start of the subject number range with deleted messages
  private long lastNumber;
  private long shrunkBytes; // how far the content is below its peak since the last compaction
  private long newBytes; // bytes deleted since a compaction was last considered
  private long lastingBytes; // the lowest shrunkBytes since the checks began
  private int checks;
  private boolean wasUrgent;

  GarbageTracker(Database db) {
    this.db = db;
    byte[] row = db.get(Rows.numbers(Rows.GARBAGE));
    if (row != null) {
      ByteBuffer in = ByteBuffer.wrap(row);
      messageBytes = in.getLong();
      rowBytes = in.getLong();
      firstNumber = in.getLong();
      lastNumber = in.getLong();
      shrunkBytes = in.getLong();
      newBytes = messageBytes + rowBytes;
    }
  }

  /**
   * Accounts for an entry's deletions. {@code deadLetterBytes} is the size of the deleted dead
   * letters.
   */
  synchronized void write(
      WriteBatch batch, Changes changes, long deadLetterBytes, MessageRemover.Removal removal)
      throws RocksDBException {
    long before = messageBytes + rowBytes;
    for (Changes.RemovedRange run : changes.kept().removed()) {
      count(run.subjectNumber(), run.bytes());
    }
    for (BacklogRange run : RocksShardStore.moved(changes)) {
      count(run.subjectNumber(), run.bytes());
    }
    for (ShardView.ExpiringMessage message : changes.expiredMessages()) {
      count(message.subjectNumber(), message.frameBytes());
    }
    messageBytes =
        Math.max(
            0, messageBytes - removal.bytesElsewhere() + ROW_BYTES * removal.deletedPointers());
    rowBytes +=
        deadLetterBytes
            + ROW_BYTES * (changes.expiredMessages().size() + changes.expiredKeys().size())
            + ROW_BYTES * removal.deletedPointers() // their rows in the list of dead frames
            + SUBJECT_BYTES * changes.kept().forgotten().size();
    long deleted = messageBytes + rowBytes - before;
    if (deleted == 0 && shrunkBytes == 0) {
      return;
    }
    long added = changes.messages().stream().mapToLong(message -> message.frame().length).sum();
    shrunkBytes = Math.max(0, shrunkBytes + deleted - added);
    lastingBytes = Math.min(lastingBytes, shrunkBytes);
    newBytes += deleted;
    if (deleted > 0 || shrunkBytes == 0) {
      put(batch);
    }
  }

  /** Accounts for message rows that were deleted after their entry. */
  synchronized void onMessagesDeleted(long subjectNumber, long bytes) {
    count(subjectNumber, bytes);
    shrunkBytes += bytes;
    newBytes += bytes;
  }

  /** Accounts for other rows that no entry has deleted. */
  synchronized void onRowsDeleted(long bytes) {
    rowBytes += bytes;
    shrunkBytes += bytes;
    newBytes += bytes;
  }

  private void count(long subjectNumber, long bytes) {
    messageBytes += bytes;
    firstNumber = Math.min(firstNumber, subjectNumber);
    lastNumber = Math.max(lastNumber, subjectNumber);
  }

  private synchronized void put(WriteBatch batch) throws RocksDBException {
    batch.put(
        Rows.numbers(Rows.GARBAGE),
        ByteBuffer.allocate(5 * Long.BYTES)
            .putLong(messageBytes)
            .putLong(rowBytes)
            .putLong(firstNumber)
            .putLong(lastNumber)
            .putLong(shrunkBytes)
            .array());
  }

  /** Compacts rows if that is due; see {@link RocksShardStore#compact}. */
  boolean compact(boolean urgent, long roomBytes) {
    if (work.isEmpty() && !plan(urgent)) {
      pauseCompactions(false);
      return false;
    }
    pauseCompactions(urgent);
    for (long left = roomBytes; left > 0 && !work.isEmpty(); ) {
      Range range = work.element();
      left -= range.keys.compactNext(roomBytes / 2);
      if (range.keys.isDone()) {
        forget(work.remove());
      }
    }
    pauseCompactions(urgent && !work.isEmpty());
    return true;
  }

  /**
   * Pauses or resumes automatic compaction, which would rewrite all files affected by the deletions
   * at once, regardless of free space.
   */
  private void pauseCompactions(boolean paused) {
    if (paused != isPaused) {
      db.pauseCompactions(paused);
      isPaused = paused;
    }
  }

  /**
   * Plans compactions where they would reclaim enough space. Returns whether there is new garbage.
   */
  private boolean plan(boolean urgent) {
    List<Range> ranges;
    long worthBytes;
    synchronized (this) {
      if (urgent && !wasUrgent) {
        newBytes =
            messageBytes + rowBytes; // previously skipped garbage may now be worth compacting
      }
      wasUrgent = urgent;
      // Ignore any garbage beyond this amount, because RocksDB has probably reclaimed it already.
      worthBytes = urgent ? Long.MAX_VALUE : check();
      if (Math.min(worthBytes, newBytes) < (urgent ? MIN_BYTES_IF_URGENT : MIN_BYTES)) {
        return false;
      }
      newBytes = 0;
      ranges =
          List.of(
              new Range(
                  new CompactionRange(
                      db,
                      db.messages,
                      Rows.numbers(Rows.MESSAGE, Math.min(firstNumber, lastNumber)),
                      Rows.after(Rows.MESSAGE, lastNumber)),
                  messageBytes),
              new Range(CompactionRange.all(db, db.rows), rowBytes));
    }
    pauseCompactions(urgent);
    db.flush();
    long maxRewritten = urgent ? MAX_REWRITTEN_IF_URGENT : MAX_REWRITTEN;
    for (Range range : ranges) {
      long gain = Math.min(range.garbageBytes, worthBytes);
      long cost = range.keys.bytes();
      if (gain > 0 && gain >= cost / maxRewritten) {
        work.add(range);
      }
    }
    return true;
  }

  /** Returns the minimum shrinkage over the recent checks, or 0 until enough checks have run. */
  private long check() {
    if (checks == 0) {
      lastingBytes = shrunkBytes;
    }
    checks = lastingBytes < MIN_BYTES ? 0 : (checks + 1) % CHECKS;
    return checks == 0 ? lastingBytes : 0;
  }

  private void forget(Range compacted) {
    synchronized (this) {
      if (compacted.keys.family.equals(db.messages)) {
        messageBytes -= compacted.garbageBytes;
      } else {
        rowBytes -= compacted.garbageBytes;
      }
      // Data deleted during the compaction still has to be compacted.
      shrunkBytes = Math.max(Math.min(shrunkBytes, newBytes), shrunkBytes - compacted.garbageBytes);
      if (messageBytes == 0) {
        firstNumber = Long.MAX_VALUE;
        lastNumber = 0;
      }
    }
    db.whileOpen(
        "write",
        () -> {
          try (WriteBatch batch = new WriteBatch()) {
            put(batch);
            db.write(batch);
            return true;
          }
        });
  }

  private record Range(CompactionRange keys, long garbageBytes) {}
}
