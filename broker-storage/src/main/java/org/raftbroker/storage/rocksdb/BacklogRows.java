package org.raftbroker.storage.rocksdb;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.CodedOutputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.LongFunction;
import java.util.function.Predicate;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.BacklogRange;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.LegacyFormat;
import org.raftbroker.storage.rocksdb.Database.Row;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * The archive backlog: one row per log entry, with the entry's log time and its ranges. The row
 * includes the subject names, so that reading it needs no lookups. Only the apply thread writes;
 * any thread may read.
 *
 * @param names returns the subject with a number, for {@link LegacyFormat#BACKLOG_ROW_PER_RANGE}
 */
record BacklogRows(Database db, LongFunction<Subject> names) {
  private static final int ENTRY_KEY_BYTES = key(0).length;

  /** The order of an entry's ranges, which is the same in both formats. */
  private static final Comparator<BacklogRange> ORDER =
      Comparator.comparingLong(BacklogRange::subjectNumber).thenComparingLong(BacklogRange::fromId);

  /** Adds an entry's ranges, and deletes those that it archives. {@code level} precedes it. */
  void write(WriteBatch batch, Changes changes, int level) throws RocksDBException {
    if (LegacyFormat.BACKLOG_ROW_PER_RANGE.appliesAt(level)) {
      long logMillis = LegacyFormat.NO_LOG_POSITION.appliesAt(level) ? 0 : changes.timeMillis();
      for (BacklogRange run : changes.backlog()) {
        batch.put(
            Rows.numbers(Rows.BACKLOG, run.logIndex(), run.subjectNumber(), run.fromId()),
            encodeRange(run, logMillis));
      }
    } else if (!changes.backlog().isEmpty()) {
      batch.put(key(changes.logIndex()), encodeEntry(changes.backlog(), changes.timeMillis()));
    }
    List<BacklogRange> archived = changes.archived();
    if (!archived.isEmpty()) {
      long lastIndex = archived.getLast().logIndex();
      for (byte[] key : db.keys(db.rows, key(archived.get(0).logIndex()), key(lastIndex + 1))) {
        batch.delete(key);
      }
    }
  }

  /** Returns the ranges from a log index on, until {@code wanted} returns false. */
  List<BacklogRange> list(long firstIndex, Predicate<BacklogRange> wanted) {
    List<BacklogRange> found = new ArrayList<>();
    Map<Long, Subject> known = new HashMap<>();
    db.scan(
        db.rows,
        key(firstIndex),
        Rows.after(Rows.BACKLOG),
        row -> {
          for (BacklogRange run :
              row.key().length == ENTRY_KEY_BYTES
                  ? decodeEntry(row)
                  : List.of(decodeRange(row, known))) {
            if (!wanted.test(run)) {
              return false;
            }
            found.add(run);
          }
          return true;
        });
    return found;
  }

  /** Implements {@code TierReader.backlogMillis}. */
  long millis(long logIndex) {
    Row row = db.first(db.rows, key(logIndex), key(logIndex + 1));
    return row == null ? 0 : millis(row.value());
  }

  /** In both formats, the log time comes first, marked by the sign bit. */
  private static long millis(byte[] value) {
    long first = Rows.valueOf(value);
    return first < -1 ? first & Long.MAX_VALUE : 0; // an empty range ends at -1
  }

  private static byte[] key(long logIndex) {
    return Rows.numbers(Rows.BACKLOG, logIndex);
  }

  private static byte[] encodeEntry(List<BacklogRange> runs, long logMillis) {
    ByteArrayOutputStream row = new ByteArrayOutputStream();
    CodedOutputStream out = CodedOutputStream.newInstance(row, 512);
    try {
      out.writeRawBytes(Rows.value(Long.MIN_VALUE | logMillis));
      for (BacklogRange run : runs.stream().sorted(ORDER).toList()) {
        out.writeStringNoTag(run.subject().name());
        out.writeInt64NoTag(run.subjectNumber());
        out.writeInt64NoTag(run.fromId());
        out.writeInt64NoTag(run.ids());
        out.writeInt64NoTag(run.messages());
        out.writeInt64NoTag(run.bytes());
      }
      out.flush();
    } catch (IOException e) {
      throw new IllegalStateException("unexpected I/O error on an in-memory stream", e);
    }
    return row.toByteArray();
  }

  private static List<BacklogRange> decodeEntry(Row row) {
    long logIndex = Rows.number(row.key(), 0);
    List<BacklogRange> runs = new ArrayList<>();
    CodedInputStream in = CodedInputStream.newInstance(row.value());
    try {
      in.skipRawBytes(Long.BYTES);
      while (!in.isAtEnd()) {
        Subject subject = Subject.accepted(in.readString());
        long number = in.readInt64();
        long fromId = in.readInt64();
        long toId = fromId - 1 + in.readInt64();
        runs.add(
            new BacklogRange(
                logIndex, subject, number, fromId, toId, in.readInt64(), in.readInt64()));
      }
    } catch (IOException e) {
      throw new IllegalStateException("cannot decode a backlog row", e);
    }
    return runs;
  }

  /** Omits a log time of 0, and the name unless the store has forgotten it. */
  private static byte[] encodeRange(BacklogRange run, long logMillis) {
    byte[] name = run.isForgotten() ? run.subject().utf8() : new byte[0];
    ByteBuffer out = ByteBuffer.allocate((logMillis == 0 ? 24 : 32) + name.length);
    return (logMillis == 0 ? out : out.putLong(Long.MIN_VALUE | logMillis))
        .putLong(run.toId())
        .putLong(run.messages())
        .putLong(run.bytes())
        .put(name)
        .array();
  }

  private BacklogRange decodeRange(Row row, Map<Long, Subject> known) {
    byte[] key = row.key();
    ByteBuffer in =
        ByteBuffer.wrap(row.value()).position(millis(row.value()) == 0 ? 0 : Long.BYTES);
    long number = Rows.number(key, 1);
    long toId = in.getLong();
    long messages = in.getLong();
    long bytes = in.getLong();
    Subject subject =
        in.hasRemaining()
            ? Subject.accepted(StandardCharsets.UTF_8.decode(in).toString())
            : known.computeIfAbsent(number, names::apply);
    return new BacklogRange(
        Rows.number(key, 0), subject, number, Rows.number(key, 2), toId, messages, bytes);
  }
}
