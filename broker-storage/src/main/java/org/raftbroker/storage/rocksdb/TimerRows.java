package org.raftbroker.storage.rocksdb;

import java.nio.ByteBuffer;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Cursor.Open;
import org.raftbroker.group.Timers.Order;
import org.raftbroker.storage.GroupChanges;
import org.raftbroker.storage.GroupChanges.CursorKey;
import org.raftbroker.storage.GroupChanges.TimerChange;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * Stores each timer twice: by ID and by due time. Only the apply thread writes; any thread may
 * read.
 */
final class TimerRows {
  private static final int VALUE_BYTES = 2 * Long.BYTES + 2 * Integer.BYTES;

  private final Database db;

  TimerRows(Database db) {
    this.db = db;
  }

  @Nullable Open get(CursorKey cursor, long id) {
    byte[] row = db.get(key(cursor, Order.BY_ID, Open.untried(id)));
    return row == null ? null : decode(row);
  }

  List<Open> list(CursorKey cursor, Order order, Open from, int limit) {
    return db.list(
        db.rows,
        key(cursor, order, from),
        Rows.afterPrefix(prefix(cursor, order)),
        limit,
        row -> decode(row.value()));
  }

  /** Implements {@code GroupReader.unsettled}. Requires a consistent view. */
  List<Open> withOpenIds(DeltaRows cursors, CursorKey key, long fromId, int limit) {
    return Stream.concat(
            Cursor.decode(cursors.get(key)).open(fromId),
            list(key, Order.BY_ID, Open.untried(fromId), limit).stream())
        .sorted(Order.BY_ID)
        .limit(limit)
        .toList();
  }

  void write(WriteBatch batch, GroupChanges changes) throws RocksDBException {
    for (Order order : Order.values()) {
      for (TimerChange change : changes.timers()) {
        Open timer = change.timer();
        if (timer == null) {
          byte[] prefix = prefix(change.key(), order);
          batch.deleteRange(prefix, Rows.afterPrefix(prefix));
        } else if (change.isDeleted()) {
          batch.delete(key(change.key(), order, timer));
        } else {
          batch.put(key(change.key(), order, timer), encode(timer));
        }
      }
      for (long epoch : changes.endedEpochs()) {
        batch.deleteRange(Rows.numbers(tag(order), epoch), Rows.after(tag(order), epoch));
      }
    }
  }

  private static byte tag(Order order) {
    return order == Order.BY_ID ? Rows.TIMER : Rows.TIMER_DUE;
  }

  private static byte[] prefix(CursorKey cursor, Order order) {
    return Rows.numbersAndText(cursor.subject().name() + '\0', tag(order), cursor.epoch());
  }

  private static byte[] key(CursorKey cursor, Order order, Open timer) {
    byte[] prefix = prefix(cursor, order);
    ByteBuffer key =
        order == Order.BY_ID
            ? ByteBuffer.allocate(prefix.length + Long.BYTES).put(prefix)
            : ByteBuffer.allocate(prefix.length + 2 * Long.BYTES)
                .put(prefix)
                .putLong(timer.dueMillis());
    return key.putLong(timer.id()).array();
  }

  private static byte[] encode(Open timer) {
    return ByteBuffer.allocate(VALUE_BYTES)
        .putLong(timer.id())
        .putInt(timer.failures())
        .putInt(timer.suspicions())
        .putLong(timer.dueMillis())
        .array();
  }

  private static Open decode(byte[] row) {
    ByteBuffer in = ByteBuffer.wrap(row);
    return new Open(in.getLong(), in.getInt(), in.getInt(), in.getLong(), 0);
  }
}
