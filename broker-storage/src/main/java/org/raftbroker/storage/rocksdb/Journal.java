package org.raftbroker.storage.rocksdb;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.JournalPage;
import org.raftbroker.storage.JournalPosition;
import org.raftbroker.storage.JournalReader;
import org.raftbroker.storage.LegacyFormat;
import org.raftbroker.storage.ShardPhase;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * The IDs of a shard's messages in publish order, one {@link JournalRow} per log entry. It finds
 * messages without scanning every subject, or the bodies in the {@link MessageLog}.
 *
 * <p>When the newer part of the journal is full, it joins the older part, which the {@link
 * JournalCleaner} shrinks to the messages that are still in the store. With an archive, or below
 * feature level 5, the older part is dropped instead; with an archive, the parts grow with the
 * message log. Replicas may differ in how much history they retain. Only the apply thread adds
 * rows; any thread may read.
 */
final class Journal {
  /**
   * Twice the default size of the newer part. It holds five million messages on distinct subjects,
   * or more if messages share subjects.
   */
  static final long DEFAULT_BYTES = 256L << 20;

  /** Maximum number of bytes scanned per read, so that other reads are not starved. */
  private static final int MAX_READ_BYTES = 256 << 10;

  /**
   * With an archive, the newer part can take this fraction of the message log. That is enough to
   * list all its frames, which have at least 1 KiB, if subject names have about 20 bytes.
   */
  private static final int LOG_BYTES_PER_BYTE = 32;

  private static final int KEY_BYTES = 17;

  private final Database db;
  private final LongSupplier maxBytes;

  // The position from which the journal is complete.
  private volatile JournalPosition horizon;

  // The following fields are guarded by "this". Where the newer part begins, and its size:
  private JournalPosition middle;
  private long newerBytes;
  // The messages that the last pass kept or that were added since, and those removed since:
  private long listedMessages;
  private long removedMessages;
  private long addedBytes;

  /**
   * @param end the position after the store's last message, where a new journal starts
   */
  Journal(Database db, LongSupplier maxBytes, JournalPosition end) {
    this.db = db;
    this.maxBytes = maxBytes;
    byte[] row = db.get(Rows.numbers(Rows.HORIZON));
    ByteBuffer in = ByteBuffer.wrap(row == null ? new byte[0] : row);
    this.horizon = in.hasRemaining() ? position(in) : end;
    this.middle = in.hasRemaining() ? position(in) : end;
    this.newerBytes = in.hasRemaining() ? in.getLong() : 0;
    this.listedMessages = in.hasRemaining() ? in.getLong() : 0;
    this.removedMessages = in.hasRemaining() ? in.getLong() : 0;
  }

  private static JournalPosition position(ByteBuffer in) {
    return new JournalPosition(in.getLong(), in.getLong(), 0);
  }

  private static ByteBuffer put(ByteBuffer out, JournalPosition position) {
    return out.putLong(position.timeMillis()).putLong(position.logIndex());
  }

  synchronized void write(WriteBatch batch, Changes changes) throws RocksDBException {
    JournalPosition here = new JournalPosition(changes.timeMillis(), changes.logIndex(), 0);
    boolean isCleaned = isCleaned(changes.level(), changes.archive());
    boolean adopts =
        !changes.subjects().isEmpty()
            && changes.archive().incarnation().number() != 0
            && ShardPhase.of(changes.archive(), changes.level()) == ShardPhase.NEW;
    if (adopts) {
      // Restart the journal at this entry, because the archive has messages that were never in this
      // log.
      middle = here;
      horizon = here;
    }
    boolean adds = adopts || !changes.messages().isEmpty();
    if (adds) {
      if (isNewerPartFull(changes.level(), isCleaned)) {
        startNewerPart(batch, here, isCleaned);
      }
      add(batch, here, changes.messages(), isCleaned);
    }
    long removed = isCleaned ? removedMessages(changes) : 0;
    removedMessages += removed;
    if (adds || removed > 0) {
      ByteBuffer out = put(put(ByteBuffer.allocate(isCleaned ? 56 : 40), horizon), middle);
      out.putLong(newerBytes);
      batch.put(
          Rows.numbers(Rows.HORIZON),
          (isCleaned ? out.putLong(listedMessages).putLong(removedMessages) : out).array());
    }
  }

  private boolean isNewerPartFull(int level, boolean isCleaned) {
    boolean followsLog = !isCleaned && !LegacyFormat.FIXED_SIZE_JOURNAL.appliesAt(level);
    return newerBytes >= maxBytes.getAsLong() / 2
        && (!followsLog || newerBytes >= db.frameBytes() / LOG_BYTES_PER_BYTE);
  }

  private void startNewerPart(WriteBatch batch, JournalPosition here, boolean isCleaned)
      throws RocksDBException {
    if (!isCleaned) {
      horizon = middle; // must be set before the rows are deleted
      batch.deleteRange(Rows.numbers(Rows.JOURNAL), JournalRow.key(middle));
    }
    middle = here;
    newerBytes = 0;
  }

  private void add(
      WriteBatch batch, JournalPosition here, List<StoredMessage> messages, boolean isCleaned)
      throws RocksDBException {
    byte[] row = JournalRow.encode(JournalRow.ranges(here, messages));
    batch.put(JournalRow.key(here), row);
    newerBytes += KEY_BYTES + row.length;
    addedBytes += KEY_BYTES + row.length;
    listedMessages += isCleaned ? messages.size() : 0;
  }

  private static long removedMessages(Changes changes) {
    return changes.expiredMessages().size()
        + changes.kept().removed().stream().mapToLong(Changes.RemovedRange::messages).sum();
  }

  /** Returns the size of the rows that were added since the store was opened. */
  synchronized long addedBytes() {
    return addedBytes;
  }

  /**
   * If half of the listed messages have been removed, restarts the counts and returns the end of
   * the older part. Otherwise, returns null.
   */
  synchronized @Nullable JournalPosition startPassIfDue() {
    if (removedMessages == 0 || 2 * removedMessages < listedMessages) {
      return null;
    }
    listedMessages = 0;
    removedMessages = 0;
    return middle;
  }

  synchronized void onKept(long messages) {
    listedMessages += messages;
  }

  /** Implements {@link JournalReader#fixedJournalStart}. */
  Optional<JournalPosition> fixedStart(Rows.Position applied) {
    return isCleaned(applied.level(), applied.archive()) ? Optional.of(horizon) : Optional.empty();
  }

  /**
   * An evicted message can still be read, so its row cannot be omitted, and reading the archive in
   * journal order takes a query per message.
   */
  private static boolean isCleaned(int level, ArchiveState archive) {
    return !LegacyFormat.FIXED_SIZE_JOURNAL.appliesAt(level) && archive.incarnation().number() == 0;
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
      db.scan(db.rows, JournalRow.key(from), JournalRow.key(end), scan::add);
    }
    JournalPosition next = (scan.unread == null ? end : scan.unread).atLeast(from);
    // Check the horizon after the scan, because the scanned rows may have been dropped
    // concurrently.
    return from.compareTo(horizon) < 0
        ? null
        : new JournalPage(scan.ranges, next, next.compareTo(end) >= 0);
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
      JournalRow entry = new JournalRow(row);
      unread = scannedBytes < MAX_READ_BYTES ? add(entry) : entry.position();
      scannedBytes += KEY_BYTES + row.value().length;
      return unread == null;
    }

    /** Returns the position at which the page became full, or null if the whole row was read. */
    private @Nullable JournalPosition add(JournalRow entry) {
      int passed = entry.position().compareTo(from) < 0 ? from.offset() : 0;
      while (entry.next()) {
        if (ranges.size() >= maxRanges) {
          return entry.position();
        }
        // Compare the prefix first, because most subjects belong to other readers.
        if (entry.endsAfter(passed) && entry.startsWith(prefix)) {
          JournalPage.Range range = entry.rangeAfter(passed);
          if (pattern.matches(range.subject()) && hashes.contains(range.subject())) {
            ranges.add(range);
          }
        }
      }
      return null;
    }
  }
}
