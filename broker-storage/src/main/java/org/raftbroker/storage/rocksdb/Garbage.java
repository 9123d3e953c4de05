package org.raftbroker.storage.rocksdb;

import java.util.List;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.storage.BacklogRun;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.ShardView;
import org.rocksdb.ColumnFamilyHandle;

/**
 * What a store has deleted but still has on disk. RocksDB frees it when it merges files, and it
 * merges only when new data arrives. A store that shrinks must therefore be compacted on purpose.
 *
 * <p>The counts are estimates, and begin at 0 when the store is opened. Any thread.
 */
final class Garbage {
  /** Less is not worth a compaction. */
  private static final long MIN_BYTES = 4L << 20;

  /** A compaction rewrites at most so many bytes for each byte that it frees. */
  private static final long MAX_REWRITTEN = 16;

  /** Roughly, an idempotency key or a row of the expiry index. */
  private static final long ROW_BYTES = 64;

  private final Database db;

  // All guarded by "this".
  private long messageBytes;
  private long rowBytes;
  private long shrunkBytes; // how far the content is below its peak since the last compaction
  private long firstNumber = Long.MAX_VALUE; // the subjects that lost messages
  private long lastNumber;

  Garbage(Database db) {
    this.db = db;
  }

  /** Counts what an entry deletes; {@code deadLetterBytes} are those of its dead letters. */
  synchronized void count(Changes changes, long deadLetterBytes) {
    long before = messageBytes + rowBytes;
    for (Changes.RemovedRun run : changes.retention().removed()) {
      count(run.subjectNumber(), run.bytes());
    }
    for (BacklogRun run : changes.archived()) {
      count(run.subjectNumber(), run.bytes());
    }
    for (ShardView.ExpiringMessage message : changes.expiredMessages()) {
      count(message.subjectNumber(), message.frameBytes());
    }
    rowBytes +=
        deadLetterBytes
            + ROW_BYTES * (changes.expiredMessages().size() + changes.expiredKeys().size());
    shrunkBytes += messageBytes + rowBytes - before;
    if (shrunkBytes > 0) {
      shrunkBytes = Math.max(0, shrunkBytes - bytes(changes.messages()));
    }
  }

  private void count(long subjectNumber, long bytes) {
    messageBytes += bytes;
    firstNumber = Math.min(firstNumber, subjectNumber);
    lastNumber = Math.max(lastNumber, subjectNumber);
  }

  private static long bytes(List<StoredMessage> messages) {
    return messages.stream().mapToLong(message -> message.frame().length).sum();
  }

  /** Does what {@link RocksShardStore#compact} does. */
  boolean compact(boolean urgent) {
    List<Range> ranges;
    synchronized (this) {
      if ((urgent ? messageBytes + rowBytes : shrunkBytes) < MIN_BYTES) {
        return false;
      }
      shrunkBytes = 0;
      ranges =
          List.of(
              new Range(
                  db.messages,
                  Rows.numbers(Rows.MESSAGE, Math.min(firstNumber, lastNumber)),
                  Rows.after(Rows.MESSAGE, lastNumber),
                  messageBytes),
              new Range(db.rows, new byte[] {0}, new byte[] {Byte.MAX_VALUE}, rowBytes));
    }
    db.flush();
    long messages = ranges.get(0).compact(db, urgent);
    long rows = ranges.get(1).compact(db, urgent);
    synchronized (this) {
      messageBytes -= messages;
      rowBytes -= rows;
      if (messageBytes == 0) {
        firstNumber = Long.MAX_VALUE;
        lastNumber = 0;
      }
    }
    return true;
  }

  /** Keys with some garbage among them. Ranges are never compared, so the arrays do no harm. */
  @SuppressWarnings("ArrayRecordComponent")
  private record Range(ColumnFamilyHandle family, byte[] from, byte[] end, long garbageBytes) {
    /** Compacts the range if that is worth its cost; returns the garbage that is gone. */
    long compact(Database db, boolean urgent) {
      if (garbageBytes == 0
          || (!urgent && garbageBytes * MAX_REWRITTEN < db.bytes(family, from, end))) {
        return 0;
      }
      db.compact(family, from, end);
      return garbageBytes;
    }
  }
}
