package org.raftbroker.storage.rocksdb;

import java.util.ArrayList;
import java.util.List;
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
 * <p>Confined to the thread that compacts.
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
    JournalPosition next = rows.isEmpty() ? end : after(rows.getLast());
    List<Row> kept = new ArrayList<>();
    for (Row row : rows) {
      List<Range> ranges = retainedRanges(row);
      if (!ranges.isEmpty()) {
        kept.add(new Row(row.key(), JournalRow.encode(ranges)));
        journal.onKept(ranges.stream().mapToLong(Range::count).sum());
      }
    }
    long deletedBytes = size(rows) - size(kept);
    if (deletedBytes > 0) {
      try (WriteBatch batch = new WriteBatch()) {
        // One range tombstone is cheaper for readers to skip than a tombstone per row.
        batch.deleteRange(JournalRow.key(from), JournalRow.key(next));
        for (Row row : kept) {
          batch.put(row.key(), row.value());
        }
        store.db.write(batch);
      }
    }
    from = next;
    return deletedBytes;
  }

  private List<Range> retainedRanges(Row row) {
    List<Range> retained = new ArrayList<>();
    for (JournalRow ranges = new JournalRow(row); ranges.next(); ) {
      Range range = ranges.rangeAfter(0);
      if (store.consistently(() -> hasMessage(range))) {
        retained.add(range);
      }
    }
    return retained;
  }

  private boolean hasMessage(Range range) {
    // A state that lags behind lacks only new messages, because a removal writes the row.
    SubjectState state = store.subjectRows.lagging(range.subject());
    if (state == null || range.toId() < state.firstId()) {
      return false;
    }
    boolean isEvicted =
        range.fromId() <= state.evictedId(); // the archive may be newer than the pass
    boolean hasEveryId = state.stored().messages() == state.lastId() - state.kept().removedId();
    return isEvicted || hasEveryId || hasRow(state.number(), range);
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
