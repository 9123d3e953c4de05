package org.raftbroker.storage.rocksdb;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.CodedOutputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.JournalPage;
import org.raftbroker.storage.JournalPosition;
import org.raftbroker.storage.JournalReader;
import org.raftbroker.storage.ShardPhase;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * The IDs of a shard's newest messages in publish order, one row per log entry. It finds new
 * messages without scanning every subject, or the bodies in the {@link MessageLog}.
 *
 * <p>The journal has two halves; when the newer half is full, the older half is dropped. Replicas
 * may differ in how much history they retain. Only the apply thread writes; any thread may read.
 */
final class Journal {
  /**
   * The default journal size. It holds five million messages on distinct subjects, or more if
   * messages share subjects.
   */
  static final long DEFAULT_BYTES = 256L << 20;

  /** Maximum number of bytes scanned per read, so that other reads are not starved. */
  private static final int MAX_READ_BYTES = 256 << 10;

  private static final int KEY_BYTES = 17;

  private final Database db;
  private final LongSupplier maxBytes;

  // The position from which the journal is complete.
  private volatile JournalPosition horizon;

  // Where the newer half begins, and its size. Confined to the apply thread.
  private JournalPosition middle;
  private long newerBytes;

  /**
   * @param end the position after the store's last message, where a new journal starts
   */
  Journal(Database db, LongSupplier maxBytes, JournalPosition end) {
    this.db = db;
    this.maxBytes = maxBytes;
    byte[] row = db.get(Rows.numbers(Rows.HORIZON));
    ByteBuffer in = row == null ? null : ByteBuffer.wrap(row);
    this.horizon = in == null ? end : new JournalPosition(in.getLong(), in.getLong(), 0);
    this.middle = in == null ? end : new JournalPosition(in.getLong(), in.getLong(), 0);
    this.newerBytes = in == null ? 0 : in.getLong();
  }

  void write(WriteBatch batch, Changes changes) throws RocksDBException {
    JournalPosition here = new JournalPosition(changes.timeMillis(), changes.logIndex(), 0);
    boolean adopts =
        !changes.subjects().isEmpty()
            && changes.archive().incarnation().number() != 0
            && ShardPhase.of(changes.archive(), changes.level()) == ShardPhase.NEW;
    if (adopts) {
      // Restart the journal at this entry, because the archive has messages that were never in this
      // log.
      middle = here;
      horizon = here;
    } else if (changes.messages().isEmpty()) {
      return;
    }
    if (newerBytes >= maxBytes.getAsLong() / 2) {
      horizon = middle; // must be set before the rows are deleted
      batch.deleteRange(Rows.numbers(Rows.JOURNAL), key(middle));
      middle = here;
      newerBytes = 0;
    }
    byte[] row = encode(changes.messages());
    batch.put(key(here), row);
    newerBytes += KEY_BYTES + row.length;
    batch.put(
        Rows.numbers(Rows.HORIZON),
        ByteBuffer.allocate(40)
            .putLong(horizon.timeMillis())
            .putLong(horizon.logIndex())
            .putLong(middle.timeMillis())
            .putLong(middle.logIndex())
            .putLong(newerBytes)
            .array());
  }

  /** Implements {@link JournalReader#journal}, up to {@code end}. */
  @Nullable JournalPage read(
      JournalPosition from, JournalPosition end, Predicate<Subject> wanted, int maxRuns) {
    List<JournalPage.Range> runs = new ArrayList<>();
    JournalPosition[] next = {end.atLeast(from)};
    int[] bytes = {0};
    if (from.compareTo(end) < 0) {
      db.scan(
          db.rows,
          key(from),
          key(end),
          row -> {
            JournalPosition entry =
                new JournalPosition(Rows.number(row.key(), 0), Rows.number(row.key(), 1), 0);
            if (runs.size() >= maxRuns || bytes[0] >= MAX_READ_BYTES) {
              next[0] = entry;
              return false;
            }
            bytes[0] += KEY_BYTES + row.value().length;
            decode(entry, row.value(), from, wanted, runs);
            return true;
          });
    }
    // Check the horizon after the scan, because the scanned rows may have been dropped
    // concurrently.
    return from.compareTo(horizon) < 0
        ? null
        : new JournalPage(runs, next[0], next[0].compareTo(end) >= 0);
  }

  private static byte[] key(JournalPosition position) {
    return Rows.numbers(Rows.JOURNAL, position.timeMillis(), position.logIndex());
  }

  /** Encodes the subject, first ID, message count and total size of each ID range. */
  private static byte[] encode(List<StoredMessage> messages) {
    ByteArrayOutputStream row = new ByteArrayOutputStream();
    CodedOutputStream out = CodedOutputStream.newInstance(row, 512);
    try {
      int end;
      for (int from = 0; from < messages.size(); from = end) {
        StoredMessage first = messages.get(from);
        int bytes = 0;
        for (end = from;
            end < messages.size()
                && messages.get(end).id() == first.id() + end - from
                && messages.get(end).subject().equals(first.subject());
            end++) {
          bytes += messages.get(end).frame().length;
        }
        out.writeStringNoTag(first.subject().name());
        out.writeInt64NoTag(first.id());
        out.writeInt32NoTag(end - from);
        out.writeInt32NoTag(bytes);
      }
      out.flush();
    } catch (IOException e) {
      throw new IllegalStateException("unexpected I/O error on an in-memory stream", e);
    }
    return row.toByteArray();
  }

  private static void decode(
      JournalPosition entry,
      byte[] row,
      JournalPosition from,
      Predicate<Subject> wanted,
      List<JournalPage.Range> runs) {
    int passed = entry.compareTo(from) < 0 ? from.offset() : 0;
    CodedInputStream in = CodedInputStream.newInstance(row);
    try {
      for (int offset = 0; !in.isAtEnd(); ) {
        Subject subject = Subject.accepted(in.readString());
        long fromId = in.readInt64();
        int count = in.readInt32();
        int bytes = in.readInt32();
        int skipped = Math.max(0, passed - offset);
        if (skipped < count && wanted.test(subject)) {
          runs.add(
              new JournalPage.Range(
                  subject,
                  fromId + skipped,
                  fromId + count - 1,
                  bytes,
                  entry.plus((long) offset + skipped)));
        }
        offset += count;
      }
    } catch (IOException e) {
      throw new IllegalStateException("cannot decode a journal row", e);
    }
  }
}
