package org.raftbroker.storage.rocksdb;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.CodedOutputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Deque;
import java.util.HashSet;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.GroupChanges.CursorKey;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * A table with one value per group and subject. All values changed by a log entry share one row, a
 * <em>delta</em>, and the values of all deltas are also kept in memory. When the oldest delta is
 * retired, its values are written as individual rows, unless a later delta has superseded them. A
 * busy subject therefore needs no per-message row read or write. Only the apply thread writes; any
 * thread may read.
 */
final class DeltaRows {
  /** The value that deletes a row. */
  static final byte[] DELETED = {};

  /** Heap usage of a value, its key and its map entry, excluding the name and content. */
  private static final int VALUE_BYTES = 200;

  /** Observes changes to the table. Runs on the apply thread. */
  interface Observer {
    /** Called when an in-memory value changes. Null means that there is no value in memory. */
    default void replaced(CursorKey key, byte @Nullable [] before, byte @Nullable [] after) {}

    /**
     * Called when a value's delta is retired. Returns whether the value must be written as an
     * individual row.
     */
    default boolean retiring(WriteBatch batch, CursorKey key, byte[] rowKey, byte[] value)
        throws RocksDBException {
      return true;
    }
  }

  private final Database db;
  private final byte rowTag;
  private final byte deltaTag;
  private final LongSupplier maxBytes;
  private final Observer observer;
  private final Map<CursorKey, Recent> recent = new ConcurrentHashMap<>();

  // The deltas, oldest first. Confined to the apply thread.
  private final Deque<Delta> deltas = new ArrayDeque<>();
  private long bytes;

  /** The in-memory copy of a value that is stored in a delta. */
  private static final class Recent {
    final CursorKey key;
    // The current value, which is null only before initialization.
    volatile byte @Nullable [] value;
    // The log index of the value's last delta. Confined to the apply thread.
    long logIndex;

    Recent(CursorKey key) {
      this.key = key;
    }
  }

  /**
   * @param bytes the heap usage of the delta's values, ignoring sharing with other deltas
   */
  private record Delta(long logIndex, List<Recent> values, long bytes) {}

  /**
   * @param maxBytes the maximum heap memory for delta values; the latest delta may exceed this
   *     limit
   */
  DeltaRows(Database db, byte rowTag, byte deltaTag, LongSupplier maxBytes, Observer observer) {
    this.db = db;
    this.rowTag = rowTag;
    this.deltaTag = deltaTag;
    this.maxBytes = maxBytes;
    this.observer = observer;
    db.scan(
        db.rows,
        Rows.numbers(deltaTag),
        Rows.after(deltaTag),
        row -> {
          remember(Rows.number(row.key(), 0), decode(row.value()));
          return true;
        });
  }

  byte @Nullable [] get(CursorKey key) {
    Recent known = recent.get(key);
    byte[] value = known == null ? null : known.value;
    if (value == null) {
      return db.get(rowKey(key));
    }
    return value.length == 0 ? null : value;
  }

  /**
   * Returns those of the subjects that have neither a row nor a value in a delta.
   *
   * @param subjects adjacent subjects in name order
   */
  Set<Subject> absent(long epoch, List<Subject> subjects) {
    Set<Subject> absent = new HashSet<>(subjects);
    absent.removeIf(subject -> isRecent(new CursorKey(epoch, subject)));
    if (!absent.isEmpty()) {
      byte[] first = rowKey(new CursorKey(epoch, subjects.get(0)));
      byte[] last = rowKey(new CursorKey(epoch, subjects.getLast()));
      for (byte[] key : db.keys(db.rows, first, Arrays.copyOf(last, last.length + 1))) {
        absent.remove(Subject.accepted(Rows.text(key, 1)));
      }
    }
    return absent;
  }

  /** Returns whether a delta overrides the row of a key. */
  boolean isRecent(CursorKey key) {
    return recent.containsKey(key);
  }

  /**
   * Adds an entry's changes to its batch. The returned callback must be run once the batch is
   * written.
   */
  <T> Runnable write(
      WriteBatch batch,
      long logIndex,
      Map<CursorKey, T> changed,
      Function<T, byte[]> encoder,
      List<Long> endedEpochs)
      throws RocksDBException {
    if (changed.isEmpty() && endedEpochs.isEmpty()) {
      return () -> {};
    }
    // Retire all deltas when a group epoch ends. Otherwise the epoch's deleted values would
    // reappear when the store is reopened.
    int retired = retire(batch, endedEpochs.isEmpty() ? bytes - maxBytes.getAsLong() : bytes);
    for (long epoch : endedEpochs) {
      batch.deleteRange(Rows.numbers(rowTag, epoch), Rows.after(rowTag, epoch));
    }
    List<Map.Entry<CursorKey, byte[]>> values = new ArrayList<>(changed.size());
    changed.forEach((key, value) -> {
      if (!endedEpochs.contains(key.epoch())) {
        values.add(Map.entry(key, encoder.apply(value)));
      }
    });
    if (!values.isEmpty()) {
      batch.put(Rows.numbers(deltaTag, logIndex), encode(values));
    }
    return () -> {
      // Publish the new values before dropping the retired values, so that a reader never sees a
      // stale row.
      if (!values.isEmpty()) {
        remember(logIndex, values);
      }
      forget(retired);
    };
  }

  /**
   * Retires the oldest deltas until {@code excessBytes} have been freed, and returns the number of
   * retired deltas.
   */
  private int retire(WriteBatch batch, long excessBytes) throws RocksDBException {
    int retired = 0;
    long left = excessBytes;
    for (Iterator<Delta> oldest = deltas.iterator(); left > 0; retired++) {
      Delta delta = oldest.next();
      for (Recent each : delta.values) {
        if (each.logIndex == delta.logIndex) {
          writeRow(batch, each.key, Objects.requireNonNull(each.value));
        }
      }
      batch.delete(Rows.numbers(deltaTag, delta.logIndex));
      left -= delta.bytes;
    }
    return retired;
  }

  private void writeRow(WriteBatch batch, CursorKey key, byte[] value) throws RocksDBException {
    byte[] rowKey = rowKey(key);
    if (!observer.retiring(batch, key, rowKey, value)) {
      return;
    }
    if (value.length == 0) {
      batch.delete(rowKey);
    } else {
      batch.put(rowKey, value);
    }
  }

  private void forget(int retired) {
    for (int i = 0; i < retired; i++) {
      Delta delta = deltas.remove();
      bytes -= delta.bytes;
      for (Recent each : delta.values) {
        if (each.logIndex == delta.logIndex) {
          recent.remove(each.key);
          observer.replaced(each.key, each.value, null);
        }
      }
    }
  }

  private void remember(long logIndex, List<Map.Entry<CursorKey, byte[]>> values) {
    List<Recent> remembered = new ArrayList<>(values.size());
    long deltaBytes = 0;
    for (Map.Entry<CursorKey, byte[]> value : values) {
      Recent each = recent.computeIfAbsent(value.getKey(), Recent::new);
      observer.replaced(each.key, each.value, value.getValue());
      each.value = value.getValue();
      each.logIndex = logIndex;
      remembered.add(each);
      deltaBytes += VALUE_BYTES + each.key.subject().name().length() + value.getValue().length;
    }
    deltas.add(new Delta(logIndex, remembered, deltaBytes));
    bytes += deltaBytes;
  }

  private byte[] rowKey(CursorKey key) {
    return Rows.numbersAndText(key.subject().name(), rowTag, key.epoch());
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
      throw new IllegalStateException("unexpected I/O error on an in-memory stream", e);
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
      throw new IllegalStateException("cannot decode a delta", e);
    }
    return values;
  }
}
