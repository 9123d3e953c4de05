package org.raftbroker.storage.rocksdb;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.TreeMap;
import java.util.function.BinaryOperator;
import org.raftbroker.storage.rocksdb.ErasureSchedule.Target;
import org.rocksdb.ColumnFamilyHandle;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * Lists the key ranges of a column family in which rows with message bodies have been deleted. A
 * range is widened to whole files, so the list grows with the files and not with the removals, and
 * most removals find their range listed already.
 *
 * <p>Thread-safe, except that only the thread that compacts may list or erase targets. Changes are
 * written at once and under this object's lock, so a range is stored before any deletion that
 * relies on it. The lock is taken after {@link Database#whileOpen}.
 */
final class DeadRanges {
  private static final Comparator<byte[]> ORDER = Arrays::compareUnsigned;
  private static final byte[] FIRST = {0};
  private static final byte[] END = {Byte.MAX_VALUE};

  private final Database db;
  private final ColumnFamilyHandle family;
  private final byte[] prefix;

  // Guarded by "this". The ranges are disjoint.
  private final NavigableMap<byte[], Range> byFrom = new TreeMap<>(ORDER);

  // The sizes of the files by their exclusive end, when they were last listed.
  private volatile NavigableMap<byte[], Long> files;

  /**
   * The oldest and the newest entry that have deleted rows in a range; the newest is not stored.
   */
  @SuppressWarnings("ArrayRecordComponent") // ranges are never compared
  private record Range(byte[] from, byte[] end, long oldestIndex, long newestIndex) {}

  /** Loads the list. {@code number} identifies the column family in the rows of the list. */
  DeadRanges(Database db, ColumnFamilyHandle family, int number) {
    this.db = db;
    this.family = family;
    this.prefix = Rows.numbers(Rows.DEAD_RANGE, number);
    this.files = listFiles();
    db.scan(
        db.rows,
        prefix,
        Rows.afterPrefix(prefix),
        row -> {
          byte[] from = Arrays.copyOfRange(row.key(), prefix.length, row.key().length);
          byte[] end = Arrays.copyOfRange(row.value(), Long.BYTES, row.value().length);
          long index = Rows.valueOf(row.value());
          byFrom.put(from, new Range(from, end, index, index));
          return true;
        });
  }

  /** Lists all keys, for deletions of an earlier release. */
  void addAll() throws RocksDBException {
    add(FIRST, END, 0);
  }

  /** Lists the keys up to {@code end}, exclusive, before an entry's deletions are written. */
  synchronized void add(byte[] from, byte[] end, long logIndex) throws RocksDBException {
    for (byte[] next = from; ORDER.compare(next, end) < 0; ) {
      Map.Entry<byte[], Range> floor = byFrom.floorEntry(next);
      Range range = floor == null ? null : floor.getValue();
      if (range == null || ORDER.compare(range.end, next) <= 0) {
        range = widened(range == null ? FIRST : range.end, next, end, logIndex);
        put(range);
      } else if (logIndex < range.oldestIndex) {
        put(new Range(range.from, range.end, logIndex, range.newestIndex));
      } else if (logIndex > range.newestIndex) {
        byFrom.put(range.from, new Range(range.from, range.end, range.oldestIndex, logIndex));
      }
      next = range.end;
    }
  }

  /** Widens a range to whole files, within the gap between listed ranges in which it starts. */
  private Range widened(byte[] gapFrom, byte[] from, byte[] end, long logIndex) {
    byte[] gapEnd = Objects.requireNonNullElse(byFrom.higherKey(from), END);
    return new Range(
        BinaryOperator.maxBy(ORDER)
            .apply(gapFrom, Objects.requireNonNullElse(files.floorKey(from), FIRST)),
        BinaryOperator.minBy(ORDER)
            .apply(gapEnd, Objects.requireNonNullElse(files.ceilingKey(end), END)),
        logIndex,
        logIndex);
  }

  /** Divides the ranges at the ends of files. The parts of a range must be erased in order. */
  List<Target> targets() {
    files = listFiles();
    List<Range> ranges;
    synchronized (this) {
      ranges = List.copyOf(byFrom.values());
    }
    List<Target> targets = new ArrayList<>();
    for (Range range : ranges) {
      for (byte[] next = range.from; ORDER.compare(next, range.end) < 0; ) {
        Map.Entry<byte[], Long> file = files.higherEntry(next);
        byte[] from = next;
        byte[] end =
            file == null ? range.end : BinaryOperator.minBy(ORDER).apply(file.getKey(), range.end);
        targets.add(
            new Target(
                range.oldestIndex,
                file == null ? 0 : file.getValue(),
                flushedIndex -> erase(from, end, flushedIndex)));
        next = end;
      }
    }
    return targets;
  }

  private long erase(byte[] from, byte[] end, long flushedIndex) {
    long bytes = db.erase(family, from, end);
    db.whileOpen("write", () -> unlist(from, end, flushedIndex));
    return bytes;
  }

  /** Unlists the start of a range, unless it may have deletions that the compaction has missed. */
  private synchronized boolean unlist(byte[] from, byte[] end, long flushedIndex)
      throws RocksDBException {
    Range range = Objects.requireNonNull(byFrom.remove(from));
    try (WriteBatch batch = new WriteBatch()) {
      batch.delete(key(from));
      if (range.newestIndex > flushedIndex) {
        put(batch, new Range(from, end, flushedIndex + 1, range.newestIndex));
      }
      if (ORDER.compare(end, range.end) < 0) {
        put(batch, new Range(end, range.end, range.oldestIndex, range.newestIndex));
      }
      db.write(batch);
      return true;
    }
  }

  private void put(Range range) throws RocksDBException {
    try (WriteBatch batch = new WriteBatch()) {
      put(batch, range);
      db.write(batch);
    }
  }

  private void put(WriteBatch batch, Range range) throws RocksDBException {
    batch.put(key(range.from), joined(Rows.value(range.oldestIndex), range.end));
    byFrom.put(range.from, range);
  }

  private NavigableMap<byte[], Long> listFiles() {
    NavigableMap<byte[], Long> bytesByEnd = new TreeMap<>(ORDER);
    db.files(family)
        .forEach(file ->
            bytesByEnd.merge(joined(file.largestKey(), new byte[1]), file.size(), Long::sum));
    return bytesByEnd;
  }

  private byte[] key(byte[] from) {
    return joined(prefix, from);
  }

  private static byte[] joined(byte[] head, byte[] tail) {
    return ByteBuffer.allocate(head.length + tail.length).put(head).put(tail).array();
  }
}
