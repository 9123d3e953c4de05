package org.raftbroker.storage.rocksdb;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.CodedOutputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.GroupChanges;
import org.raftbroker.storage.GroupChanges.CursorKey;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * The cursors of groups. All that a log entry changes share one row, a <em>delta</em>, and the
 * cursors of all deltas are in memory, too. When the oldest delta is retired, only those of its
 * cursors that have not moved since get rows of their own. So a busy subject costs neither a read
 * nor a row for each settlement. Only the apply thread writes; any thread may read.
 */
final class CursorRows {

  /** Heap bytes of a cursor, its key and its place in the map, without name and value. */
  private static final int CURSOR_BYTES = 200;

  private final Database db;
  private final long maxBytes;
  private final Map<CursorKey, Recent> recent = new ConcurrentHashMap<>();

  // Oldest first. Only touched on the apply thread.
  private final Deque<Delta> deltas = new ArrayDeque<>();
  private long bytes;

  /** A cursor that is in a delta. */
  private static final class Recent {
    final CursorKey key;
    // Null only until it is first set.
    volatile byte @Nullable [] value;
    // Of its last delta. Only touched on the apply thread.
    long logIndex;

    Recent(CursorKey key) {
      this.key = key;
    }
  }

  /**
   * @param bytes the heap of its cursors, as if no other delta had them
   */
  private record Delta(long logIndex, List<Recent> cursors, long bytes) {}

  /**
   * @param maxBytes heap for the cursors of the deltas; those of the last one may exceed it
   */
  CursorRows(Database db, long maxBytes) {
    this.db = db;
    this.maxBytes = maxBytes;
    db.scan(
        db.rows,
        Rows.numbers(Rows.DELTA),
        Rows.after(Rows.DELTA),
        row -> {
          remember(Rows.number(row.key(), 0), decode(row.value()));
          return true;
        });
  }

  Cursor get(CursorKey key) {
    Recent known = recent.get(key);
    byte[] value = known == null ? null : known.value;
    return Cursor.decode(value == null ? db.get(rowKey(key)) : value);
  }

  /** Adds an entry's changes to its batch. The result must run once the batch is written. */
  Runnable write(WriteBatch batch, long logIndex, GroupChanges changes) throws RocksDBException {
    List<Long> ended = changes.endedEpochs();
    if (changes.cursors().isEmpty() && ended.isEmpty()) {
      return () -> {};
    }
    // No delta may outlive an epoch: its cursors would come back when the store is opened.
    int retired = retire(batch, ended.isEmpty() ? bytes - maxBytes : bytes);
    for (long epoch : ended) {
      batch.deleteRange(Rows.numbers(Rows.CURSOR, epoch), Rows.after(Rows.CURSOR, epoch));
    }
    List<Map.Entry<CursorKey, byte[]>> values = new ArrayList<>(changes.cursors().size());
    changes
        .cursors()
        .forEach(
            (key, cursor) -> {
              if (cursor.isStarted() && !ended.contains(key.epoch())) {
                values.add(Map.entry(key, cursor.encode()));
              }
            });
    if (!values.isEmpty()) {
      batch.put(Rows.numbers(Rows.DELTA, logIndex), encode(values));
    }
    return () -> {
      forget(retired);
      if (!values.isEmpty()) {
        remember(logIndex, values);
      }
    };
  }

  /** Retires the oldest deltas until so many bytes are free, and returns their number. */
  private int retire(WriteBatch batch, long excessBytes) throws RocksDBException {
    int retired = 0;
    long left = excessBytes;
    for (Iterator<Delta> oldest = deltas.iterator(); left > 0; retired++) {
      Delta delta = oldest.next();
      for (Recent cursor : delta.cursors) {
        if (cursor.logIndex == delta.logIndex) {
          batch.put(rowKey(cursor.key), cursor.value);
        }
      }
      batch.delete(Rows.numbers(Rows.DELTA, delta.logIndex));
      left -= delta.bytes;
    }
    return retired;
  }

  private void forget(int retired) {
    for (int i = 0; i < retired; i++) {
      Delta delta = deltas.remove();
      bytes -= delta.bytes;
      for (Recent cursor : delta.cursors) {
        if (cursor.logIndex == delta.logIndex) {
          recent.remove(cursor.key);
        }
      }
    }
  }

  private void remember(long logIndex, List<Map.Entry<CursorKey, byte[]>> values) {
    List<Recent> cursors = new ArrayList<>(values.size());
    long deltaBytes = 0;
    for (Map.Entry<CursorKey, byte[]> value : values) {
      Recent cursor = recent.computeIfAbsent(value.getKey(), Recent::new);
      cursor.value = value.getValue();
      cursor.logIndex = logIndex;
      cursors.add(cursor);
      deltaBytes +=
          CURSOR_BYTES + value.getKey().subject().name().length() + value.getValue().length;
    }
    deltas.add(new Delta(logIndex, cursors, deltaBytes));
    bytes += deltaBytes;
  }

  private static byte[] rowKey(CursorKey key) {
    return Rows.numbersAndText(key.subject().name(), Rows.CURSOR, key.epoch());
  }

  private static byte[] encode(List<Map.Entry<CursorKey, byte[]>> values) {
    ByteArrayOutputStream row = new ByteArrayOutputStream(32 * values.size());
    CodedOutputStream out = CodedOutputStream.newInstance(row, 512);
    try {
      for (Map.Entry<CursorKey, byte[]> value : values) {
        out.writeFixed64NoTag(value.getKey().epoch());
        out.writeStringNoTag(value.getKey().subject().name());
        out.writeByteArrayNoTag(value.getValue());
      }
      out.flush();
    } catch (IOException e) {
      throw new IllegalStateException("an array stream does not fail", e);
    }
    return row.toByteArray();
  }

  private static List<Map.Entry<CursorKey, byte[]>> decode(byte[] row) {
    List<Map.Entry<CursorKey, byte[]>> values = new ArrayList<>();
    CodedInputStream in = CodedInputStream.newInstance(row);
    try {
      while (!in.isAtEnd()) {
        values.add(
            Map.entry(
                new CursorKey(in.readFixed64(), Subject.accepted(in.readString())),
                in.readByteArray()));
      }
    } catch (IOException e) {
      throw new IllegalStateException("a delta of cursors cannot be decoded", e);
    }
    return values;
  }
}
