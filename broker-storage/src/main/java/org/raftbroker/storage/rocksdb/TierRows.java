package org.raftbroker.storage.rocksdb;

import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Function;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.Changes.SizeMark;
import org.raftbroker.storage.EvictedRange;
import org.raftbroker.storage.ShardView;
import org.raftbroker.storage.SubjectState;
import org.raftbroker.storage.rocksdb.Database.Row;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/** The rows that describe the archive's contents: evicted ranges, and pending removals. */
record TierRows(Database db) {
  /** Minimum number of IDs for a range delete, because there may be one row per ID. */
  private static final long MIN_RANGE_IDS = 65_536;

  /**
   * Returns a subject's evicted ranges, starting with the first range that ends at or after {@code
   * fromId}. Thread-safe.
   */
  List<EvictedRange> ranges(long number, long fromId, int limit) {
    byte[] from = Rows.numbers(Rows.EVICTED, number, fromId);
    Row before = fromId <= 1 ? null : db.last(Rows.numbers(Rows.EVICTED, number, 0), from);
    return db.list(
        db.rows,
        before == null ? from : before.key(),
        Rows.after(Rows.EVICTED, number),
        limit,
        row -> Rows.valueOf(row.value()) < fromId ? null : decode(row));
  }

  /** Implements {@code TierReader.sizeMarks}. Thread-safe. */
  List<SizeMark> sizeMarks(Subject subject, SubjectState state, long fromId, long bytes) {
    SizeMark start = new SizeMark(subject, 0, 0);
    SizeMark head = new SizeMark(subject, state.lastId(), state.kept().publishedBytes());
    if (head.publishedBytes() < SizeMark.BYTES) {
      return List.of(start, head);
    }
    long number = state.number();
    Function<Row, SizeMark> decode =
        row -> new SizeMark(subject, Rows.number(row.key(), 1), Rows.valueOf(row.value()));
    Row before =
        db.last(
            Rows.numbers(Rows.SIZE_MARK, number, 0),
            Rows.numbers(Rows.SIZE_MARK, number, fromId - 1));
    SizeMark first = before == null ? start : decode.apply(before);
    long endBytes = first.publishedBytes() + SizeMark.BYTES + bytes;
    List<SizeMark> last =
        db.list(
            db.rows,
            Rows.numbers(Rows.SIZE_MARK, number, fromId),
            Rows.after(Rows.SIZE_MARK, number),
            1,
            row -> Rows.valueOf(row.value()) < endBytes ? null : decode.apply(row));
    return List.of(first, last.isEmpty() ? head : last.get(0));
  }

  private static EvictedRange decode(Row row) {
    ByteBuffer in = ByteBuffer.wrap(row.value());
    return new EvictedRange(
        Rows.number(row.key(), 1), in.getLong(), in.getLong(), in.getLong(), in.get() != 0);
  }

  void write(WriteBatch batch, Changes changes, ShardView before) throws RocksDBException {
    for (Changes.RemovedRange run : changes.tier().removed()) {
      remove(batch, run, Objects.requireNonNull(changes.subjects().get(run.subject())));
    }
    for (Map.Entry<Subject, List<EvictedRange>> entry : changes.tier().evicted().entrySet()) {
      for (EvictedRange range : entry.getValue()) {
        put(batch, RocksShardStore.numberIn(changes, entry.getKey()), range);
      }
    }
    for (Map.Entry<Subject, Boolean> entry : changes.tier().removals().entrySet()) {
      SubjectState earlier = before.subject(entry.getKey());
      if (earlier != null) {
        batch.delete(removalKey(earlier));
      }
      if (entry.getValue()) {
        batch.put(
            removalKey(Objects.requireNonNull(changes.subjects().get(entry.getKey()))),
            new byte[0]);
      }
    }
  }

  private static byte[] removalKey(SubjectState state) {
    return Rows.numbers(Rows.ARCHIVE_REMOVAL, state.hold().backupMillis(), state.number());
  }

  private static void put(WriteBatch batch, long number, EvictedRange range)
      throws RocksDBException {
    batch.put(
        Rows.numbers(Rows.EVICTED, number, range.fromId()),
        ByteBuffer.allocate(25)
            .putLong(range.toId())
            .putLong(range.expiresFromMillis())
            .putLong(range.expiresByMillis())
            .put((byte) (range.isSkipped() ? 1 : 0))
            .array());
    if (range.expiresByMillis() != EvictedRange.NEVER) {
      batch.put(
          Rows.expiresKey(range.expiresByMillis(), number, range.fromId()),
          new byte[Integer.BYTES]);
    }
  }

  /** Deletes the size marks and the evicted ranges that end within the removed IDs. */
  private void remove(WriteBatch batch, Changes.RemovedRange run, SubjectState state)
      throws RocksDBException {
    long number = run.subjectNumber();
    if (state.kept().publishedBytes() >= Changes.SizeMark.BYTES) {
      delete(batch, Rows.SIZE_MARK, number, run.fromId(), run.toId() + 1);
    }
    if (state.evictedId() >= run.fromId()) {
      delete(
          batch,
          Rows.EVICTED,
          number,
          rangeStart(number, run.fromId() - 1),
          rangeStart(number, run.toId() + 1));
    }
  }

  /**
   * Returns the first ID of the evicted range that contains {@code id}, or {@code id} itself if
   * there is no such range.
   */
  private long rangeStart(long number, long id) {
    return ranges(number, id, 1).stream().mapToLong(EvictedRange::fromId).reduce(id, Math::min);
  }

  private void delete(WriteBatch batch, byte tag, long number, long fromId, long endId)
      throws RocksDBException {
    byte[] from = Rows.numbers(tag, number, fromId);
    byte[] end = Rows.numbers(tag, number, endId);
    if (endId - fromId >= MIN_RANGE_IDS) {
      batch.deleteRange(from, end);
    } else if (endId > fromId) {
      for (byte[] key : db.keys(db.rows, from, end)) {
        batch.delete(key);
      }
    }
  }
}
