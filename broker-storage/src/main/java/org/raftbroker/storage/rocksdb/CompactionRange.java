package org.raftbroker.storage.rocksdb;

import java.util.Arrays;
import org.rocksdb.ColumnFamilyHandle;

/** A key range that is compacted in steps, in ascending key order. Confined to one thread. */
final class CompactionRange {
  final ColumnFamilyHandle family;
  private final Database db;
  private final byte[] end;
  private byte[] from;

  CompactionRange(Database db, ColumnFamilyHandle family, byte[] from, byte[] end) {
    this.db = db;
    this.family = family;
    this.from = from;
    this.end = end;
  }

  static CompactionRange all(Database db, ColumnFamilyHandle family) {
    return new CompactionRange(db, family, new byte[] {0}, new byte[] {Byte.MAX_VALUE});
  }

  /** Returns the approximate size of the remaining range. */
  long bytes() {
    return db.bytes(family, from, end);
  }

  /** Compacts about {@code bytes} of SST files, and returns the size of the output. */
  long compactNext(long bytes) {
    byte[] to = db.keyAfter(family, from, end, bytes);
    long written = db.compact(family, from, to);
    from = to;
    return written;
  }

  boolean isDone() {
    return Arrays.equals(from, end);
  }
}
