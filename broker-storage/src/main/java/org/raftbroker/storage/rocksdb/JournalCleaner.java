package org.raftbroker.storage.rocksdb;

import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.raftbroker.storage.JournalPage.Range;
import org.raftbroker.storage.JournalPosition;
import org.raftbroker.storage.SubjectState;
import org.raftbroker.storage.rocksdb.Database.Row;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * Shrinks the {@link Journal} to the messages that are still in the store. A pass starts when half
 * of the listed messages have been removed, so it checks at most two per removed message.
 *
 * <p>A removed message is simply omitted. An evicted message can still be read, so the journal then
 * starts after it. Confined to the thread that compacts.
 */
final class JournalCleaner {
  private static final long BATCH_BYTES = 512L << 10;

  /** A pass reads this many bytes for each byte that is added meanwhile, so that it keeps up. */
  private static final long SPEED = 4;

  private final RocksShardStore store;
  private final Journal journal;

  // The rows that the current pass has yet to check.
  private JournalPosition from = JournalPosition.at(0);
  private JournalPosition end = from;
  private long seenBytes;

  private enum Place {
    STORE,
    ARCHIVE,
    NOWHERE
  }

  JournalCleaner(RocksShardStore store) {
    this.store = store;
    this.journal = store.journal;
  }

  /** Starts or continues a pass if one is due, and returns the number of bytes deleted. */
  long step() {
    long addedBytes = journal.addedBytes() - seenBytes;
    seenBytes += addedBytes;
    JournalPosition olderEnd = from.compareTo(end) < 0 ? null : journal.startPassIfDue();
    if (olderEnd != null) {
      from = JournalPosition.at(0);
      end = olderEnd;
    }
    long deletedBytes = 0;
    for (long left = SPEED * (BATCH_BYTES + addedBytes);
        left > 0 && from.compareTo(end) < 0;
        left -= BATCH_BYTES) {
      List<Row> rows = nextRows();
      deletedBytes += store.db.whileOpen("write", () -> clean(rows));
    }
    return deletedBytes;
  }

  private List<Row> nextRows() {
    List<Row> rows = new ArrayList<>();
    long[] bytes = {0};
    store.db.scan(
        store.db.rows,
        JournalRow.key(from),
        JournalRow.key(end),
        row -> rows.add(row) && (bytes[0] += size(row)) < BATCH_BYTES);
    return rows;
  }

  private long clean(List<Row> rows) throws RocksDBException {
    JournalPosition next = rows.isEmpty() ? end : after(rows.get(rows.size() - 1));
    JournalPosition start = journal.start();
    List<Row> kept = new ArrayList<>();
    for (Row row : rows) {
      List<Range> local = after(row).compareTo(start) <= 0 ? List.of() : localRanges(row);
      if (local == null) {
        start = after(row);
        kept.clear();
      } else if (!local.isEmpty()) {
        kept.add(new Row(row.key(), JournalRow.encode(local)));
        journal.onKept(local.stream().mapToLong(Range::count).sum());
      }
    }
    long deletedBytes = size(rows) - size(kept);
    if (deletedBytes > 0) {
      replace(next, start, kept);
    }
    from = next;
    return deletedBytes;
  }

  /** Replaces the rows up to {@code next}. One range tombstone is cheap for readers to skip. */
  private void replace(JournalPosition next, JournalPosition start, List<Row> kept)
      throws RocksDBException {
    try (WriteBatch batch = new WriteBatch()) {
      boolean hasNewStart = start.compareTo(journal.start()) > 0;
      if (hasNewStart) {
        journal.startAt(batch, start);
      }
      batch.deleteRange(
          JournalRow.key(hasNewStart ? JournalPosition.at(0) : from), JournalRow.key(next));
      for (Row row : kept) {
        batch.put(row.key(), row.value());
      }
      store.db.write(batch);
    }
  }

  /** Returns a row's ranges that have a message in the store, or null if a message is evicted. */
  private @Nullable List<Range> localRanges(Row row) {
    List<Range> local = new ArrayList<>();
    for (JournalRow ranges = new JournalRow(row); ranges.next(); ) {
      Range range = ranges.rangeAfter(0);
      Place place = store.consistently(() -> placeOf(range));
      if (place == Place.ARCHIVE) {
        return null;
      }
      if (place == Place.STORE) {
        local.add(range);
      }
    }
    return local;
  }

  private Place placeOf(Range range) {
    // A state that lags behind lacks only new messages, because a removal writes the row.
    SubjectState state = store.subjectRows.lagging(range.subject());
    if (state == null || range.toId() < state.firstId()) {
      return Place.NOWHERE;
    }
    if (Math.max(range.fromId(), state.firstId()) <= state.evictedId()) {
      return Place.ARCHIVE;
    }
    boolean hasEveryId = state.stored().messages() == state.lastId() - state.kept().removedId();
    return hasEveryId || hasRow(state.number(), range) ? Place.STORE : Place.NOWHERE;
  }

  private boolean hasRow(long number, Range range) {
    Database db = store.db;
    byte[] first = Rows.messageKey(number, range.fromId());
    return range.count() == 1
        ? db.get(db.messages, first) != null
        : db.first(db.messages, first, Rows.messageKey(number, range.toId() + 1)) != null;
  }

  private static JournalPosition after(Row row) {
    JournalPosition entry = new JournalRow(row).position();
    return new JournalPosition(entry.timeMillis(), entry.logIndex() + 1, 0);
  }

  private static long size(List<Row> rows) {
    return rows.stream().mapToLong(JournalCleaner::size).sum();
  }

  private static long size(Row row) {
    return (long) row.key().length + row.value().length;
  }
}
