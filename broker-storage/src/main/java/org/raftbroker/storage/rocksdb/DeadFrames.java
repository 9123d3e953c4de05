package org.raftbroker.storage.rocksdb;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.SortedSet;
import java.util.TreeMap;
import org.raftbroker.storage.rocksdb.Database.Row;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * Lists the frames in the {@link MessageLog} whose message rows have been deleted, and counts their
 * bytes and their age per range of positions.
 *
 * <p>The list is exact, because a frame is listed in the batch that deletes its message row. It is
 * the only basis for deleting a frame. The counts are in memory, are rebuilt from the list, and
 * only schedule work. Thread-safe, except that only the thread that compacts may divide or delete.
 */
final class DeadFrames {
  /** The log index of a frame whose removal is unknown. It counts as older than all others. */
  static final long NO_ENTRY = -1;

  private final Database db;

  // Guarded by "this". Each range begins where the previous range ends.
  private NavigableMap<Long, Garbage> garbageByEnd = new TreeMap<>();
  private long addedBytes;

  /** A frame of the given size, and the message to which it belonged. */
  record Frame(long position, long subjectNumber, long id, int bytes) {
    /** Returns the frame that a message row points to. */
    static Frame of(Row pointerRow) {
      FramePointer pointer = FramePointer.of(pointerRow.value());
      byte[] key = pointerRow.key();
      return new Frame(
          pointer.position(), Rows.number(key, 0), Rows.number(key, 1), pointer.bytes());
    }
  }

  /** The size of some dead frames, and the first log entry that has removed one of them. */
  record Garbage(long bytes, long oldestIndex) {
    static final Garbage NONE = new Garbage(0, Long.MAX_VALUE);

    Garbage plus(Garbage more) {
      return new Garbage(bytes + more.bytes, Math.min(oldestIndex, more.oldestIndex));
    }
  }

  DeadFrames(Database db) {
    this.db = db;
  }

  /** Lists frames. The caller must {@link #count} them after it has written the batch. */
  void write(WriteBatch batch, List<Frame> frames, long logIndex) throws RocksDBException {
    for (Frame frame : frames) {
      batch.put(
          Rows.numbers(Rows.DEAD_FRAME, frame.position, frame.subjectNumber, frame.id),
          ByteBuffer.allocate(12).putInt(frame.bytes).putLong(logIndex).array());
    }
  }

  synchronized void count(List<Frame> frames, long logIndex) {
    for (Frame frame : frames) {
      add(frame.position, new Garbage(frame.bytes, logIndex));
      addedBytes += frame.bytes;
    }
  }

  private synchronized void add(long position, Garbage garbage) {
    Long end = garbageByEnd.higherKey(position);
    if (end != null) { // otherwise, the frame is counted when it has a range
      garbageByEnd.merge(end, garbage, Garbage::plus);
    }
  }

  /** Returns the size of all frames that were listed since the store was opened. */
  synchronized long addedBytes() {
    return addedBytes;
  }

  /** Returns the count of the range with the given end. */
  synchronized Garbage garbage(long end) {
    return garbageByEnd.getOrDefault(end, Garbage.NONE);
  }

  /** Divides the log into ranges with the given exclusive ends, and counts those that are new. */
  void divide(SortedSet<Long> ends) {
    NavigableMap<Long, Garbage> next = new TreeMap<>();
    List<Runnable> recounts = new ArrayList<>();
    synchronized (this) {
      for (long end : ends) {
        Long from = next.lowerKey(end);
        boolean isKnown =
            garbageByEnd.containsKey(end) && Objects.equals(from, garbageByEnd.lowerKey(end));
        next.put(end, isKnown ? garbage(end) : Garbage.NONE);
        if (!isKnown) {
          recounts.add(() -> recount(from == null ? 0 : from, end));
        }
      }
      garbageByEnd = next;
    }
    // A frame that is listed meanwhile may be counted twice, but is never missed.
    recounts.forEach(Runnable::run);
  }

  private void recount(long from, long end) {
    Garbage[] sum = {Garbage.NONE};
    db.scan(
        db.rows,
        key(from),
        key(end),
        row -> {
          ByteBuffer in = ByteBuffer.wrap(row.value());
          sum[0] = sum[0].plus(new Garbage(in.getInt(), in.getLong()));
          return true;
        });
    add(from, sum[0]);
  }

  /**
   * Rewrites the files of a range without its dead frames.
   *
   * @param flushedIndex the last entry that survives a crash. Frames that later entries have listed
   *     stay, because a crash would restore their message rows
   * @return the size of the new files
   */
  long delete(long from, long end, long flushedIndex) {
    try (WriteBatch unlisting = new WriteBatch()) {
      long bytes =
          db.deleteFrames(
              Rows.numbers(Rows.FRAME, from),
              Rows.numbers(Rows.FRAME, end),
              tombstones ->
                  db.visit(
                      db.rows,
                      key(from),
                      key(end),
                      row -> {
                        if (ByteBuffer.wrap(row.value()).getLong(Integer.BYTES) <= flushedIndex) {
                          unlisting.delete(row.key());
                          tombstones.delete(frameKey(row.key()));
                        }
                        return true;
                      }));
      db.update(unlisting);
      synchronized (this) {
        garbageByEnd.subMap(from, false, end, true).clear(); // the next division recounts them
      }
      return bytes;
    }
  }

  private static byte[] frameKey(byte[] key) {
    return Rows.frameKey(Rows.number(key, 0), Rows.number(key, 1), Rows.number(key, 2));
  }

  private static byte[] key(long position) {
    return Rows.numbers(Rows.DEAD_FRAME, position);
  }
}
