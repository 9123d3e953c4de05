package org.raftbroker.storage.rocksdb;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.CodedOutputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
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
      JournalPosition from,
      JournalPosition end,
      SubjectPattern pattern,
      HashRange hashes,
      int maxRanges) {
    Scan scan = new Scan(from, pattern, hashes, maxRanges);
    if (from.compareTo(end) < 0) {
      db.scan(db.rows, key(from), key(end), scan::add);
    }
    JournalPosition next = (scan.unread == null ? end : scan.unread).atLeast(from);
    // Check the horizon after the scan, because the scanned rows may have been dropped
    // concurrently.
    return from.compareTo(horizon) < 0
        ? null
        : new JournalPage(scan.ranges, next, next.compareTo(end) >= 0);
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

  /** Collects the ID ranges of one page. */
  private static final class Scan {
    private final JournalPosition from;
    private final SubjectPattern pattern;
    private final byte[] prefix;
    private final HashRange hashes;
    private final int maxRanges;
    private final List<JournalPage.Range> ranges = new ArrayList<>();
    private int scannedBytes;
    // The position at which a limit ended the scan.
    private @Nullable JournalPosition unread;

    Scan(JournalPosition from, SubjectPattern pattern, HashRange hashes, int maxRanges) {
      this.from = from;
      this.pattern = pattern;
      this.prefix = pattern.prefix().getBytes(UTF_8);
      this.hashes = hashes;
      this.maxRanges = maxRanges;
    }

    /** Adds the matching ranges of a row, and returns whether to continue. */
    boolean add(Database.Row row) {
      JournalPosition entry =
          new JournalPosition(Rows.number(row.key(), 0), Rows.number(row.key(), 1), 0);
      try {
        unread = scannedBytes < MAX_READ_BYTES ? decode(entry, row.value()) : entry;
      } catch (IOException e) {
        throw new IllegalStateException("cannot decode a journal row", e);
      }
      scannedBytes += KEY_BYTES + row.value().length;
      return unread == null;
    }

    /** Returns the position at which the page became full, or null if the whole row was read. */
    private @Nullable JournalPosition decode(JournalPosition entry, byte[] row) throws IOException {
      int passed = entry.compareTo(from) < 0 ? from.offset() : 0;
      CodedInputStream in = CodedInputStream.newInstance(row);
      int offset = 0;
      while (!in.isAtEnd() && ranges.size() < maxRanges) {
        int nameBytes = in.readRawVarint32();
        int nameAt = in.getTotalBytesRead();
        in.skipRawBytes(nameBytes);
        long fromId = in.readInt64();
        int count = in.readInt32();
        int bytes = in.readInt32();
        int skipped = Math.max(0, passed - offset);
        Subject subject = skipped < count ? match(row, nameAt, nameBytes) : null;
        if (subject != null) {
          JournalPosition position = entry.plus((long) offset + skipped);
          ranges.add(
              new JournalPage.Range(
                  subject, fromId + skipped, fromId + count - 1, bytes, position));
        }
        offset += count;
      }
      return in.isAtEnd() ? null : entry.plus(offset);
    }

    /**
     * Compares the prefix before it decodes the name, because most subjects belong to other
     * readers.
     */
    private @Nullable Subject match(byte[] row, int at, int length) {
      if (!Arrays.equals(row, at, at + Math.min(length, prefix.length), prefix, 0, prefix.length)) {
        return null;
      }
      Subject subject = Subject.accepted(new String(row, at, length, UTF_8));
      return pattern.matches(subject) && hashes.contains(subject) ? subject : null;
    }
  }
}
