package org.raftbroker.storage.rocksdb;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import org.raftbroker.storage.BacklogRange;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.Changes.RemovedRange;
import org.raftbroker.storage.ShardView.ExpiringMessage;
import org.raftbroker.storage.SubjectState;
import org.raftbroker.storage.rocksdb.Database.Row;
import org.raftbroker.storage.rocksdb.DeadFrames.Frame;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * Deletes the rows of removed messages, and lists the frames that they point to as {@link
 * DeadFrames}, and inline frames as {@link DeadRanges}. That takes a read per row, whereas one
 * entry can remove a subject of any size. An entry therefore defers large ranges to the thread that
 * compacts. Their rows are already invisible, because reads start at a subject's first ID.
 */
final class MessageRemover {
  /**
   * Minimum number of messages for a range delete; fewer are deleted individually. A range
   * tombstone slightly slows every read of its files, but covers a whole batch of archived messages
   * with a single row.
   */
  static final int MIN_RANGE_MESSAGES = 16;

  /** Maximum number of rows that one entry, or one deferred batch, reads. */
  static final int MAX_READ_MESSAGES = 16_384;

  /** Maximum size of these rows, which may be inline frames. */
  static final long MAX_READ_BYTES = 16L << 20;

  private final Database db;
  private final DeadFrames dead;
  private final DeadRanges inline;

  // Set after an entry is written, and cleared before a search.
  private volatile boolean mayHaveDeferred = true;

  MessageRemover(Database db, DeadFrames dead, DeadRanges inline) {
    this.db = db;
    this.dead = dead;
    this.inline = inline;
  }

  /** The deletions in one write batch. */
  final class Removal {
    private final WriteBatch batch;
    private final List<Frame> frames = new ArrayList<>();
    private long readMessages;
    private long readBytes;
    private long deferredBytes;
    private boolean defers;
    private long logIndex; // the entry that has removed the current range
    private long oldestIndex = Long.MAX_VALUE; // the first such entry

    private Removal(WriteBatch batch) {
      this.batch = batch;
    }

    /** Returns how much of the removed messages' size is not in the deleted rows. */
    long bytesElsewhere() {
      return deferredBytes + frames.stream().mapToLong(Frame::bytes).sum();
    }

    int deletedPointers() {
      return frames.size();
    }

    /** Must be called after the batch has been written. */
    void onWritten() {
      dead.count(frames, oldestIndex);
      if (defers) {
        mayHaveDeferred = true;
      }
    }

    private void beginEntry(long index) {
      logIndex = index;
      oldestIndex = Math.min(oldestIndex, index);
    }

    private void remove(RemovedRange run) throws RocksDBException {
      long number = run.subjectNumber();
      boolean mayHaveFrames = MessageLog.mayContain(db, run.bytes());
      if (!mayHaveFrames && run.messages() > 0) {
        listInline(number, run.fromId(), run.toId());
      }
      if (mayHaveFrames && !isWithinLimits(run.messages(), run.bytes())) {
        defer(number, run.fromId(), run.toId());
        deferredBytes += run.bytes();
      } else if (run.messages() >= MIN_RANGE_MESSAGES && !mayHaveFrames) {
        deleteRange(number, run.fromId(), run.toId());
      } else if (run.messages() < MIN_RANGE_MESSAGES
          && run.messages() > run.toId() - run.fromId()) {
        for (long id = run.fromId(); id <= run.toId(); id++) { // no gaps
          delete(Rows.messageKey(number, id), mayHaveFrames);
        }
      } else if (run.messages() > 0) {
        scanAndDelete(number, run.fromId(), run.toId());
      }
    }

    private boolean isWithinLimits(long moreMessages, long moreBytes) {
      return readMessages + moreMessages <= MAX_READ_MESSAGES
          && readBytes + moreBytes <= MAX_READ_BYTES;
    }

    private void defer(long number, long fromId, long toId) throws RocksDBException {
      batch.put(Rows.numbers(Rows.DEFERRED, logIndex, number, fromId), Rows.value(toId));
      defers = true;
    }

    /** Deletes a range of rows, and defers the part that exceeds the limits. */
    private void scanAndDelete(long number, long fromId, long toId) throws RocksDBException {
      List<byte[]> keys = new ArrayList<>();
      long[] lastId = {toId};
      db.visit(
          db.messages,
          Rows.messageKey(number, fromId),
          Rows.messageKey(number, toId + 1),
          row -> {
            if (keys.size() >= MIN_RANGE_MESSAGES && !isWithinLimits(1, 0)) {
              lastId[0] = Rows.number(row.key(), 1) - 1;
              return false;
            }
            onRead(row);
            return keys.add(row.key());
          });
      if (keys.size() >= MIN_RANGE_MESSAGES) {
        deleteRange(number, fromId, lastId[0]);
      } else {
        for (byte[] key : keys) {
          delete(key, false);
        }
      }
      if (lastId[0] < toId) {
        defer(number, lastId[0] + 1, toId);
      }
    }

    private void expire(ExpiringMessage message) throws RocksDBException {
      long position = message.framePosition();
      boolean isUnknown = position == ExpiringMessage.UNKNOWN_POSITION;
      boolean mustRead = isUnknown && MessageLog.mayContain(db, message.frameBytes());
      delete(Rows.messageKey(message.subjectNumber(), message.id()), mustRead);
      if (!isUnknown && position != FramePointer.INLINE) {
        frames.add(
            new Frame(position, message.subjectNumber(), message.id(), message.frameBytes()));
      } else if (!mustRead) {
        listInline(message.subjectNumber(), message.id(), message.id());
      }
    }

    private void delete(byte[] key, boolean mustRead) throws RocksDBException {
      byte[] value = mustRead ? db.get(db.messages, key) : null;
      if (value != null) {
        onRead(new Row(key, value));
      }
      batch.delete(db.messages, key);
    }

    private void deleteRange(long number, long fromId, long toId) throws RocksDBException {
      batch.deleteRange(
          db.messages, Rows.messageKey(number, fromId), Rows.messageKey(number, toId + 1));
    }

    private void onRead(Row row) throws RocksDBException {
      readMessages++;
      readBytes += row.key().length + row.value().length;
      if (FramePointer.isInline(row.value())) {
        long id = Rows.number(row.key(), 1);
        listInline(Rows.number(row.key(), 0), id, id);
      } else {
        frames.add(Frame.of(row));
      }
    }

    private void listInline(long number, long fromId, long toId) throws RocksDBException {
      inline.add(Rows.messageKey(number, fromId), Rows.messageKey(number, toId + 1), logIndex);
    }
  }

  /** Deletes the messages that an entry removes, evicts or expires. Runs on the apply thread. */
  Removal write(WriteBatch batch, Changes changes) throws RocksDBException {
    Removal removal = new Removal(batch);
    removal.beginEntry(changes.logIndex());
    for (BacklogRange run : RocksShardStore.moved(changes)) { // the store deletes these rows
      removal.listInline(run.subjectNumber(), run.fromId(), run.toId());
    }
    Map<Long, Long> firstStoredIds = new HashMap<>();
    for (RemovedRange run : changes.kept().removed()) {
      removal.remove(run);
      firstStoredIds.merge(run.subjectNumber(), run.fromId(), Math::min);
    }
    for (ExpiringMessage message : changes.expiredMessages()) {
      // Skip messages that an earlier entry has removed, which the expiry index still has. This
      // entry's ranges are no substitute, because their totals may exclude the expired messages.
      SubjectState state =
          message.subject() == null ? null : changes.subjects().get(message.subject());
      if (state != null
          && !message.isEvictedRange()
          && message.id()
              >= firstStoredIds.getOrDefault(
                  message.subjectNumber(), state.kept().removedId() + 1)) {
        removal.expire(message);
      }
    }
    dead.write(batch, removal.frames, changes.logIndex());
    return removal;
  }

  /** Returns the first entry that has deferred rows that remain. */
  OptionalLong oldestDeferredIndex() {
    if (!mayHaveDeferred) {
      return OptionalLong.empty();
    }
    mayHaveDeferred = false;
    Row first = db.first(db.rows, Rows.numbers(Rows.DEFERRED), Rows.after(Rows.DEFERRED));
    if (first != null) {
      mayHaveDeferred = true;
    }
    return first == null ? OptionalLong.empty() : OptionalLong.of(Rows.number(first.key(), 0));
  }

  /**
   * Deletes one batch of deferred rows, oldest first. Runs on the thread that compacts.
   *
   * @return the size of the deleted rows, by subject number
   */
  Map<Long, Long> removeDeferred() {
    Map<Long, Long> bytes = new HashMap<>();
    try (WriteBatch batch = new WriteBatch()) {
      Removal removal = new Removal(batch);
      db.visit(
          db.rows,
          Rows.numbers(Rows.DEFERRED),
          Rows.after(Rows.DEFERRED),
          range -> {
            long number = Rows.number(range.key(), 1);
            long before = removal.readBytes;
            batch.delete(range.key());
            removal.beginEntry(Rows.number(range.key(), 0));
            removal.readMessages++; // so that empty ranges are limited too
            removal.scanAndDelete(number, Rows.number(range.key(), 2), Rows.valueOf(range.value()));
            bytes.merge(number, removal.readBytes - before, Long::sum);
            return removal.isWithinLimits(1, 0);
          });
      db.whileOpen(
          "write",
          () -> {
            dead.write(batch, removal.frames, removal.oldestIndex);
            db.write(batch);
            return true;
          });
      removal.onWritten();
    }
    return bytes;
  }
}
