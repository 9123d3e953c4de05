package org.raftbroker.storage.rocksdb;

import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.NavigableSet;
import java.util.Optional;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentSkipListSet;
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
  private final NavigableSet<Pending> recent = new ConcurrentSkipListSet<>();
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
    NavigableSet<Pending> found = new TreeSet<>();
    for (Pending each : recent.subSet(from, Pending.start(from.epoch(), from.bucket() + 1))) {
      if (range.contains(each.subject()) && found.add(each) && found.size() == limit) {
        break;
      }
    }
    int[] rows = {0};
    db.scan(
        db.rows,
        dueKey(from),
        Rows.after(Rows.DUE, from.epoch(), from.bucket()),
        row -> {
          Subject subject = Subject.accepted(Rows.text(row.key(), 3));
          if (range.contains(subject)
              && !bySubject.isRecent(new CursorKey(from.epoch(), subject))) {
            found.add(new Pending(from.epoch(), from.bucket(), Rows.number(row.key(), 2), subject));
            rows[0]++;
          }
          return rows[0] < limit;
        });
    return found.stream().limit(limit).toList();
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
        Optional.ofNullable(decode(key, before)).ifPresent(recent::remove);
        Optional.ofNullable(decode(key, after)).ifPresent(recent::add);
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
