package org.raftbroker.storage.rocksdb;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableSet;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Pending;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.GroupChanges.CursorKey;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * The pending-work index, by subject and by due time. Work that is settled before its delta is
 * retired never gets a row, so a queue that keeps up leaves no tombstones at the front of its
 * index. Only the apply thread writes; any thread may read.
 */
final class PendingRows {
  /** Heap usage of a cached row with its key and map entry, excluding the subject name. */
  private static final int CACHED_ROW_BYTES = 160;

  private final Database db;
  // Guarded by itself, so that a reader cannot miss an entry that moves.
  private final NavigableSet<Pending> recent = new TreeSet<>();
  private final DeltaRows bySubject;
  private final LongSupplier maxBytes;

  // The rows that were read last, oldest first, with DELETED for a missing row. A job's lease, its
  // settlement and the retirement of their delta all need the same row. Confined to the apply
  // thread.
  private final Map<CursorKey, byte[]> cachedRows = new LinkedHashMap<>();
  private long cachedBytes;

  /**
   * @param maxBytes the maximum heap memory for delta entries, and again for cached rows
   */
  PendingRows(Database db, LongSupplier maxBytes) {
    this.db = db;
    this.maxBytes = maxBytes;
    this.bySubject = new DeltaRows(db, Rows.PENDING, Rows.PENDING_DELTA, maxBytes, new ByTime());
  }

  @Nullable Pending get(CursorKey key) {
    return decode(key, bySubject.get(key));
  }

  /** Like {@link #get}, for the apply thread only. */
  @Nullable Pending getAndCache(CursorKey key) {
    if (bySubject.isRecent(key)) {
      return get(key);
    }
    byte[] row = cachedRows.get(key);
    if (row == null) {
      row = Objects.requireNonNullElse(bySubject.get(key), DeltaRows.DELETED);
      cache(key, row);
    }
    return decode(key, row);
  }

  /** Like {@link DeltaRows#absent}, for the apply thread only. */
  Set<Subject> absent(long epoch, List<Subject> subjects) {
    Set<Subject> absent = bySubject.absent(epoch, subjects);
    absent.forEach(subject -> cache(new CursorKey(epoch, subject), DeltaRows.DELETED));
    return absent;
  }

  private void cache(CursorKey key, byte[] row) {
    cachedBytes += cachedRows.put(key, row) == null ? heapBytes(key) : 0;
    while (cachedBytes > maxBytes.getAsLong()) {
      uncache(cachedRows.keySet().iterator().next());
    }
  }

  private byte @Nullable [] uncache(CursorKey key) {
    byte[] row = cachedRows.remove(key);
    cachedBytes -= row == null ? 0 : heapBytes(key);
    return row;
  }

  private static int heapBytes(CursorKey key) {
    return CACHED_ROW_BYTES + key.subject().name().length();
  }

  /** Implements {@code GroupReader.pending}. */
  List<Pending> list(Pending from, int limit, HashRange range) {
    // Read the in-memory entries before the rows. An entry is dropped from memory only after its
    // row is written, so this order misses no entry.
    Pending bucketEnd = Pending.start(from.epoch(), from.bucket() + 1);
    List<Pending> found = new ArrayList<>();
    synchronized (recent) {
      for (Pending each : recent.subSet(from, bucketEnd)) {
        if (range.contains(each.subject()) && found.add(each) && found.size() == limit) {
          break;
        }
      }
    }
    Pending end = found.size() == limit ? found.get(limit - 1) : bucketEnd;
    int[] rows = {0};
    db.scan(
        db.rows,
        dueKey(from),
        Rows.after(Rows.DUE, from.epoch(), from.bucket()),
        row -> {
          Subject subject = Subject.accepted(Rows.text(row.key(), 3));
          if (!range.contains(subject)) {
            return true;
          }
          CursorKey key = new CursorKey(from.epoch(), subject);
          if (bySubject.isRecent(key)) {
            // The row may have been overridden after the in-memory entries were read.
            Pending moved = get(key);
            if (moved != null && moved.compareTo(from) >= 0 && moved.compareTo(end) < 0) {
              found.add(moved);
            }
          } else {
            found.add(new Pending(from.epoch(), from.bucket(), Rows.number(row.key(), 2), subject));
            rows[0]++;
          }
          return rows[0] < limit;
        });
    Set<Subject> listed = new HashSet<>();
    return found.stream().sorted().filter(each -> listed.add(each.subject())).limit(limit).toList();
  }

  /**
   * Adds an entry's changes to its batch. The returned callback must be run once the batch is
   * written.
   */
  Runnable write(
      WriteBatch batch,
      long logIndex,
      Map<CursorKey, Optional<Pending>> changed,
      List<Long> endedEpochs)
      throws RocksDBException {
    Runnable written = bySubject.write(batch, logIndex, changed, PendingRows::encode, endedEpochs);
    for (long epoch : endedEpochs) {
      cachedRows.clear();
      cachedBytes = 0;
      batch.deleteRange(Rows.numbers(Rows.DUE, epoch), Rows.after(Rows.DUE, epoch));
    }
    return written;
  }

  /** Keeps the due-time index consistent with the subject table. */
  private final class ByTime implements DeltaRows.Observer {
    @Override
    public void replaced(CursorKey key, byte @Nullable [] before, byte @Nullable [] after) {
      if (!Arrays.equals(before, after)) {
        synchronized (recent) {
          Optional.ofNullable(decode(key, before)).ifPresent(recent::remove);
          Optional.ofNullable(decode(key, after)).ifPresent(recent::add);
        }
      }
    }

    @Override
    public boolean retiring(WriteBatch batch, CursorKey key, byte[] rowKey, byte[] value)
        throws RocksDBException {
      byte[] cached = uncache(key);
      Pending before = decode(key, cached == null ? db.get(rowKey) : cached);
      Pending after = decode(key, value);
      if (before != null) {
        batch.delete(dueKey(before));
      }
      if (after != null) {
        batch.put(dueKey(after), new byte[0]);
      }
      return before != null || after != null;
    }
  }

  private static byte[] dueKey(Pending pending) {
    return Rows.numbersAndText(
        pending.subject().name(), Rows.DUE, pending.epoch(), pending.bucket(), pending.dueMillis());
  }

  private static byte[] encode(Optional<Pending> pending) {
    return pending
        .map(
            each -> ByteBuffer.allocate(12).putInt(each.bucket()).putLong(each.dueMillis()).array())
        .orElse(DeltaRows.DELETED);
  }

  private static @Nullable Pending decode(CursorKey key, byte @Nullable [] value) {
    if (value == null || value.length == 0) {
      return null;
    }
    ByteBuffer in = ByteBuffer.wrap(value);
    return new Pending(key.epoch(), in.getInt(), in.getLong(), key.subject());
  }
}
