package org.raftbroker.storage.rocksdb;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableSet;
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
  private final Database db;
  // Guarded by itself, so that a reader cannot miss an entry that moves.
  private final NavigableSet<Pending> recent = new TreeSet<>();
  private final DeltaRows bySubject;

  /**
   * @param maxBytes the maximum heap memory used by delta entries
   */
  PendingRows(Database db, LongSupplier maxBytes) {
    this.db = db;
    this.bySubject = new DeltaRows(db, Rows.PENDING, Rows.PENDING_DELTA, maxBytes, new ByTime());
  }

  @Nullable Pending get(CursorKey key) {
    return decode(key, bySubject.get(key));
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
      Pending before = decode(key, db.get(rowKey));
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
