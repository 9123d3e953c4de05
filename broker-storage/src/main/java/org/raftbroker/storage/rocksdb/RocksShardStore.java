package org.raftbroker.storage.rocksdb;

import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.locks.StampedLock;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.proto.log.LogRetention;
import org.raftbroker.retention.Retention;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.BacklogRange;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.JournalPosition;
import org.raftbroker.storage.OriginState;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.ShardView;
import org.raftbroker.storage.SplitState;
import org.raftbroker.storage.SubjectState;
import org.raftbroker.storage.VersionedMap;
import org.raftbroker.storage.rocksdb.Database.Row;
import org.raftbroker.storage.rocksdb.Rows.OriginRow;
import org.raftbroker.storage.rocksdb.Rows.Position;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * One replica's copy of a shard on this node's disk: a dedicated RocksDB database, whose layout is
 * described in {@link Rows}. Each log entry is one write batch. The Raft log is the write-ahead
 * log: after a crash, it restores what the store has lost, from {@link #appliedIndex()} on.
 *
 * <p>{@link #write} and {@link #view} are confined to the shard's apply thread; {@link #reader()}
 * and {@link #checkpoint} are thread-safe.
 */
public final class RocksShardStore implements AutoCloseable {
  /**
   * When the removed messages total at least this many bytes, their size marks are also
   * range-deleted.
   */
  private static final long MIN_RANGE_MARKED_BYTES = 64L << 20;

  // The usual size of the rows that an entry writes, apart from frames.
  private static final int ENTRY_ROW_BYTES = 512;
  private static final int SUBJECT_ROW_BYTES = 256;
  private static final int MESSAGE_ROW_BYTES = 128;

  final Database db;
  private final RocksShardView view = new RocksShardView(this);
  private final RocksShardReader reader = new RocksShardReader.Direct(this);

  final MessageLog log;
  final KeyRows keys;
  final RecentSubjects subjects;
  final SubjectRows subjectRows;
  final GroupRows groups;
  final TimerRows timers;
  final DeltaRows cursors;
  final PendingRows pending;
  final Journal journal;
  final TierRows tier;
  final BacklogRows backlog;
  final GarbageCollector garbage;
  private final DeletionDeadline deletionDeadline;
  private final JournalCleaner journalCleaner;
  final Map<Long, OriginState> origins = new HashMap<>();

  final SettingsRows settings;

  // Held for writing while an entry is visible in RocksDB, but not yet in memory.
  private final StampedLock visibility = new StampedLock();

  // The start key for the next scan for expired rows. All earlier rows have been removed, and new
  // rows never sort earlier. Scanning from the start of the table would step over every tombstone.
  volatile byte[] nextExpires = {Rows.EXPIRES};
  volatile byte[] nextForgets = {Rows.FORGETS};

  volatile Position position;
  volatile VersionedMap clusterMap;
  volatile Retention retention;
  volatile SplitState split;
  private volatile StoreBudget budget;
  private volatile long subjectCount;
  private boolean failed;

  RocksShardStore(Database db, StoreBudget unsplit, DeletionDeadline deletionDeadline) {
    this.deletionDeadline = deletionDeadline;
    this.db = db;
    this.budget = unsplit;
    this.log = new MessageLog(db);
    this.subjects = new RecentSubjects(this::stateCacheBytes);
    this.subjectRows = new SubjectRows(db, subjects);
    this.settings = new SettingsRows(subjectRows, () -> budget.subjectBytes() / 4 * 3);
    this.keys = new KeyRows(this, () -> budget.cacheBytes());
    byte[] value = db.get(Rows.numbers(Rows.POSITION));
    this.position = value == null ? Position.START : Position.of(value);
    byte[] lastSplit = db.get(Rows.numbers(Rows.SPLIT));
    this.split = lastSplit == null ? SplitState.NONE : Rows.split(lastSplit);
    this.groups = new GroupRows(db);
    this.timers = new TimerRows(db);
    this.garbage = new GarbageCollector(db, position, this::appliedIndex, deletionDeadline);
    this.backlog = new BacklogRows(db, this::name);
    this.tier = new TierRows(db);
    this.cursors =
        new DeltaRows(
            db, Rows.CURSOR, Rows.DELTA, () -> budget.cacheBytes(), new DeltaRows.Observer() {});
    this.pending = new PendingRows(db, () -> budget.cacheBytes());
    byte[] policies = db.get(Rows.numbers(Rows.RETENTION));
    this.retention =
        policies == null
            ? Retention.NONE
            : Retention.of(GroupRows.parse(LogRetention.parser(), policies));
    this.journal =
        new Journal(
            db,
            () -> budget.journalBytes(),
            position.lastSubjectNumber() == 0 ? JournalPosition.at(0) : position.journalEnd());
    this.journalCleaner = new JournalCleaner(this);
    byte[] map = db.get(Rows.numbers(Rows.CLUSTER_MAP));
    this.clusterMap = map == null ? VersionedMap.NONE : Rows.clusterMap(map);
    this.subjectCount = position.subjects();
    fitBudget();
    loadOrigins();
    loadSettings();
    deletionDeadline.onOpened(db, db.bytes());
  }

  private long stateCacheBytes() {
    return Math.max(budget.subjectBytes() / 4, budget.subjectBytes() - settings.bytes());
  }

  private void fitBudget() {
    StoreBudget now = budget.of(split.range());
    if (!now.equals(budget)) {
      budget = now;
      db.resizeBuffers(now.writeBufferBytes(), now.blockBytes());
    }
  }

  /** Returns the state against which the next entry is applied. */
  public ShardView view() {
    return view;
  }

  public ShardReader reader() {
    return reader;
  }

  /** Returns the log index of the last entry in this store, in memory or on disk, or -1 if none. */
  public long appliedIndex() {
    return position.logIndex();
  }

  /** Returns the Raft term of the last entry, or 0 if none. */
  public long appliedTerm() {
    return position.term();
  }

  /**
   * Applies one entry's changes atomically. After a failed write, the store rejects further writes.
   */
  public void write(Changes changes) {
    if (failed) {
      throw db.problem("no longer accepts writes because of an earlier failure");
    }
    if (changes.logIndex() <= appliedIndex()) {
      throw new IllegalStateException(
          "log entry "
              + changes.logIndex()
              + " is already applied; the applied index is "
              + appliedIndex());
    }
    // Mark the messages as archived before deleting them, so that a reader that does not find a
    // message falls back to the archive. The rest of the subject's new state becomes visible after
    // the write.
    moved(changes).forEach(subjects::archived);
    // Publish the split state first, so that a reader that sees this log entry also sees the split.
    split = Objects.requireNonNullElse(changes.split(), split);
    db.whileOpen(
        "write",
        () -> {
          put(changes);
          return changes;
        });
    if (changes.split() != null) {
      fitBudget();
    }
  }

  /** Implements {@link ShardReader#consistently} as a sequence lock. */
  <T> T consistently(Supplier<T> query) {
    long optimistic = visibility.tryOptimisticRead();
    T result = query.get();
    if (visibility.validate(optimistic)) {
      return result;
    }
    // The first attempt has cached the rows, so the apply thread is unlikely to wait for the disk.
    // Lock in the same order as a write, or a concurrent close would deadlock with both threads.
    return db.whileOpen(
        "read",
        () -> {
          long stamp = visibility.readLock();
          try {
            return query.get();
          } finally {
            visibility.unlockRead(stamp);
          }
        });
  }

  /** Updates the in-memory state after an entry's batch has been written. */
  private void remember(Changes changes) {
    skip(changes.expiredMessages(), changes.expiredKeys());
    // Update the settings before the states: a reader of a message must see the settings under
    // which it was published.
    changes.kept().settings().forEach(settings::remember);
    retention = Objects.requireNonNullElse(changes.kept().policies(), retention);
    subjects.putAll(changes.subjects());
    changes.kept().forgotten().forEach(subjects::forget);
    changes.forgottenOrigins().forEach(origins::remove);
    origins.putAll(changes.origins());
    VersionedMap replaced = changes.clusterMap();
    if (replaced != null) {
      clusterMap = replaced;
    }
  }

  private void skip(
      List<ShardView.ExpiringMessage> removedMessages, List<ShardView.ExpiringKeys> removedKeys) {
    if (!removedMessages.isEmpty()) {
      ShardView.ExpiringMessage last = removedMessages.getLast();
      nextExpires = Rows.expiresKey(last.expiresAtMillis(), last.subjectNumber(), last.id());
    }
    if (!removedKeys.isEmpty()) {
      nextForgets = Rows.forgetsKey(removedKeys.getLast());
    }
  }

  private void put(Changes changes) throws RocksDBException {
    long lastNumber = position.lastSubjectNumber();
    long count = subjectCount;
    List<Row> states = new ArrayList<>();
    try (WriteBatch batch = new WriteBatch(batchBytes(changes))) {
      for (Map.Entry<Subject, SubjectState> entry : changes.subjects().entrySet()) {
        SubjectState state = entry.getValue();
        lastNumber = Math.max(lastNumber, state.number());
        boolean isForgotten = changes.kept().forgotten().contains(entry.getKey());
        count +=
            (state.isDeleted() || isForgotten ? 0 : 1)
                - (existed(entry.getKey(), state, changes.timeMillis()) ? 1 : 0);
        // With an archive, keep a deleted subject's row until the deletion has been recorded in the
        // catalog.
        if (isForgotten || (state.isBlank() && !changes.archive().open())) {
          batch.delete(Rows.subjectKey(entry.getKey().name()));
          batch.delete(Rows.numbers(Rows.NAME, state.number()));
          continue;
        }
        // If the entry archives backlog ranges, the cached states no longer reflect the state
        // before the entry.
        if (!changes.archived().isEmpty() || !subjectRows.mayLag(entry.getKey(), state)) {
          states.add(new Row(Rows.subjectKey(entry.getKey().name()), Rows.subjectValue(state)));
        }
        if (state.number() > position.lastSubjectNumber()) {
          batch.put(Rows.numbers(Rows.NAME, state.number()), entry.getKey().utf8());
        }
      }
      Database.putSorted(batch, db.rows, states);
      putMessages(batch, changes);
      for (Changes.ReservedRange run : changes.reserved()) {
        batch.put(
            Rows.numbers(Rows.RESERVED, numberIn(changes, run.subject()), run.fromId()),
            Rows.value(run.toId()));
      }
      backlog.write(batch, changes, position.level());
      VersionedMap replaced = changes.clusterMap();
      if (replaced != null) {
        batch.put(Rows.numbers(Rows.CLUSTER_MAP), Rows.clusterMapValue(replaced));
      }
      SplitState nextSplit = changes.split();
      if (nextSplit != null) {
        batch.put(Rows.numbers(Rows.SPLIT), Rows.splitValue(nextSplit));
      }
      dropArchived(batch, changes);
      tier.write(batch, changes, view);
      putRetention(batch, changes);
      for (ShardView.ExpiringMessage message : changes.expiredMessages()) {
        if (message.isEvictedRange()) {
          batch.delete(Rows.numbers(Rows.EVICTED, message.subjectNumber(), message.id()));
        }
        batch.delete(
            Rows.expiresKey(message.expiresAtMillis(), message.subjectNumber(), message.id()));
      }
      keys.write(batch, changes);
      Runnable removalsWritten =
          garbage.write(batch, changes, groups.deletedBytes(changes.groups()));
      groups.write(batch, changes.groups());
      timers.write(batch, changes.groups());
      Runnable cursorsWritten =
          cursors.write(
              batch,
              changes.logIndex(),
              changes.groups().cursors(),
              cursor -> cursor.isEmpty() ? DeltaRows.DELETED : cursor.encode(),
              changes.groups().endedEpochs());
      Runnable pendingWritten =
          pending.write(
              batch,
              changes.logIndex(),
              changes.groups().pending(),
              changes.groups().endedEpochs());
      journal.write(batch, changes);
      for (long origin : changes.forgottenOrigins()) {
        for (int slot = 0; slot < OriginState.WINDOW; slot++) {
          batch.delete(Rows.originKey(origin, slot));
        }
      }
      for (Map.Entry<Long, OriginState> entry : changes.origins().entrySet()) {
        OriginState before =
            changes.forgottenOrigins().contains(entry.getKey())
                ? OriginState.NEW
                : origins.getOrDefault(entry.getKey(), OriginState.NEW);
        putNewOutcomes(batch, entry.getKey(), before.lastSequence(), entry.getValue());
      }
      Position next =
          new Position(
              changes.level(),
              changes.term(),
              changes.logIndex(),
              changes.timeMillis(),
              lastNumber,
              changes.archive(),
              count);
      batch.put(Rows.numbers(Rows.POSITION), next.value());
      long stamp = visibility.writeLock();
      try {
        db.write(batch);
        cursorsWritten.run();
        pendingWritten.run();
        removalsWritten.run();
        groups.remember(changes.groups());
        position = next;
        subjectCount = count;
        remember(changes);
      } finally {
        visibility.unlockWrite(stamp);
      }
    } catch (RocksDBException e) {
      failed = true;
      throw e;
    }
  }

  /** Estimates a batch's size, because a batch copies its rows whenever it grows. */
  private static int batchBytes(Changes changes) {
    int bytes = ENTRY_ROW_BYTES + SUBJECT_ROW_BYTES * changes.subjects().size();
    for (StoredMessage message : changes.messages()) {
      bytes += MESSAGE_ROW_BYTES + message.frame().length;
    }
    return bytes;
  }

  private void putMessages(WriteBatch batch, Changes changes) throws RocksDBException {
    long[] positions = log.write(batch, changes, subject -> numberIn(changes, subject));
    for (int i = 0; i < positions.length; i++) {
      StoredMessage message = changes.messages().get(i);
      if (expiresLocally(message, changes)) {
        long number = numberIn(changes, message.subject());
        batch.put(
            Rows.expiresKey(message.expiresAtMillis(), number, message.id()),
            Rows.expiresValue(message.frame().length, positions[i], changes.level()));
      }
    }
  }

  /**
   * Returns whether a subject existed before the current log entry. This can usually be derived
   * from the subject's new state.
   */
  private boolean existed(Subject subject, SubjectState changed, long nowMillis) {
    if (changed.number() > position.lastSubjectNumber()) {
      return false;
    }
    if (!changed.isDeleted() && changed.createdAtMillis() < nowMillis) {
      return true;
    }
    SubjectState before = reader.subject(subject);
    return before != null && !before.isDeleted();
  }

  private boolean expiresLocally(StoredMessage message, Changes changes) {
    return message.expiresAtMillis() != 0
        && (!changes.archive().open()
            || (changes.archive().isTiered(position.level())
                && message.expiresAtMillis() - changes.timeMillis()
                    <= ArchiveState.MAX_LOCAL_EXPIRY_MILLIS));
  }

  /**
   * Returns the archived ranges that must be deleted from the store immediately. The result is
   * empty at feature level 3 and above.
   */
  static List<BacklogRange> moved(Changes changes) {
    return changes.archived().isEmpty()
        ? List.of()
        : changes.archived().stream()
            .filter(run -> !run.isForgotten())
            .filter(
                run -> Objects.requireNonNull(changes.subjects().get(run.subject())).tier() == null)
            .toList();
  }

  private void dropArchived(WriteBatch batch, Changes changes) throws RocksDBException {
    for (BacklogRange run : BacklogRange.joined(moved(changes))) {
      if (run.messages() >= MessageRemover.MIN_RANGE_MESSAGES) {
        batch.deleteRange(
            db.messages,
            Rows.messageKey(run.subjectNumber(), run.fromId()),
            Rows.messageKey(run.subjectNumber(), run.toId() + 1));
      } else if (run.messages() > 0) {
        for (long id = run.fromId(); id <= run.toId(); id++) {
          batch.delete(db.messages, Rows.messageKey(run.subjectNumber(), id));
        }
      }
    }
  }

  private void putRetention(WriteBatch batch, Changes changes) throws RocksDBException {
    Changes.Kept kept = changes.kept();
    for (Map.Entry<Subject, SubjectSettings> entry : kept.settings().entrySet()) {
      byte[] key = Rows.numbers(Rows.SETTINGS, numberIn(changes, entry.getKey()));
      if (entry.getValue().equals(SubjectSettings.DEFAULT)) {
        batch.delete(key);
      } else {
        batch.put(key, Rows.settingsValue(entry.getValue()));
      }
    }
    for (Changes.SizeMark mark : kept.marks()) {
      batch.put(
          Rows.numbers(Rows.SIZE_MARK, numberIn(changes, mark.subject()), mark.id()),
          Rows.value(mark.publishedBytes()));
    }
    for (Changes.RemovedRange run : kept.removed()) {
      deleteSizeMarks(
          batch, run, Objects.requireNonNull(changes.subjects().get(run.subject())), kept);
    }
    if (kept.policies() != null) {
      batch.put(Rows.numbers(Rows.RETENTION), kept.policies().toProto().toByteArray());
    }
    deleteReservedRanges(batch, changes);
    for (Map.Entry<Subject, Boolean> entry : kept.removals().entrySet()) {
      byte[] key = Rows.numbers(Rows.REMOVAL, numberIn(changes, entry.getKey()));
      if (entry.getValue()) {
        batch.put(key, new byte[0]);
      } else {
        batch.delete(key);
      }
    }
    for (Map.Entry<Subject, Long> entry : kept.aging().entrySet()) {
      byte[] key = Rows.numbers(Rows.AGING, numberIn(changes, entry.getKey()));
      if (entry.getValue() == 0) {
        batch.delete(key);
      } else {
        batch.put(key, Rows.value(entry.getValue()));
      }
    }
  }

  /**
   * Deletes the reserved ranges of subjects whose state is being deleted. Usually a single seek
   * shows that there are none.
   */
  private void deleteReservedRanges(WriteBatch batch, Changes changes) throws RocksDBException {
    if (changes.kept().forgotten().isEmpty()) {
      return;
    }
    long[] numbers =
        changes.kept().forgotten().stream()
            .mapToLong(subject -> numberIn(changes, subject))
            .sorted()
            .toArray();
    long nextWithRuns = 0;
    for (long number : numbers) {
      byte[] from = Rows.numbers(Rows.RESERVED, number);
      if (number > nextWithRuns) {
        Row next = db.first(db.rows, from, Rows.after(Rows.RESERVED));
        nextWithRuns = next == null ? Long.MAX_VALUE : Rows.number(next.key(), 0);
      }
      if (number == nextWithRuns) {
        for (byte[] key : db.keys(db.rows, from, Rows.after(Rows.RESERVED, number))) {
          batch.delete(key);
        }
      }
    }
  }

  private void deleteSizeMarks(
      WriteBatch batch, Changes.RemovedRange run, SubjectState state, Changes.Kept kept)
      throws RocksDBException {
    if (state.tier() != null) {
      return; // size marks stay while the archive has their messages
    }
    // The size marks of a pruned subject also cover its archived messages.
    boolean isComplete = kept.forgotten().contains(run.subject());
    byte[] from = Rows.numbers(Rows.SIZE_MARK, run.subjectNumber(), run.fromId());
    byte[] end = Rows.numbers(Rows.SIZE_MARK, run.subjectNumber(), run.toId() + 1);
    if ((isComplete ? state.kept().publishedBytes() : run.bytes()) >= MIN_RANGE_MARKED_BYTES) {
      batch.deleteRange(from, end);
    } else if (state.kept().publishedBytes() >= Changes.SizeMark.BYTES || run.messages() == 0) {
      // There are few marks, even if the ID range is large.
      for (byte[] key : db.keys(db.rows, from, end)) {
        batch.delete(key);
      }
    }
  }

  static long numberIn(Changes changes, Subject subject) {
    SubjectState state = changes.subjects().get(subject);
    if (state == null) {
      throw new IllegalStateException(
          "changes to " + subject + " do not include the subject state");
    }
    return state.number();
  }

  private static void putNewOutcomes(
      WriteBatch batch, long origin, long writtenSequence, OriginState state)
      throws RocksDBException {
    long sequence = state.lastSequence() - state.outcomes().size();
    for (Outcome outcome : state.outcomes()) {
      if (++sequence > writtenSequence) {
        batch.put(
            Rows.originKey(origin, (int) (sequence % OriginState.WINDOW)),
            new OriginRow(sequence, state.lastTimeMillis(), outcome).value());
      }
    }
  }

  private void loadOrigins() {
    Map<Long, List<OriginRow>> rowsByOrigin = new HashMap<>();
    forEach(
        Rows.ORIGIN,
        row ->
            rowsByOrigin
                .computeIfAbsent(Rows.number(row.key(), 0), o -> new ArrayList<>())
                .add(OriginRow.of(row.value())));
    rowsByOrigin.forEach((origin, outcomes) -> {
      outcomes.sort(Comparator.comparingLong(OriginRow::sequence));
      OriginState state = OriginState.NEW;
      for (OriginRow row : outcomes) {
        state = state.applied(row.sequence(), row.timeMillis(), row.outcome());
      }
      origins.put(origin, state);
    });
  }

  private void loadSettings() {
    forEach(
        Rows.SETTINGS,
        row -> settings.remember(name(Rows.number(row.key(), 0)), Rows.settings(row.value())));
  }

  private void forEach(byte tag, Consumer<Row> action) {
    db.scan(
        db.rows,
        new byte[] {tag},
        Rows.after(tag),
        row -> {
          action.accept(row);
          return true;
        });
  }

  /**
   * Copies the whole store to {@code directory}, which must not exist and must be on the same file
   * system (files are hard links). The copy is durable, and contains only complete log entries: all
   * entries applied before the call, and perhaps later ones; see {@link RocksStores#lastEntry}.
   */
  public void checkpoint(Path directory) {
    db.checkpoint(directory);
  }

  /**
   * Reclaims the disk space of deleted data, if that is worth its cost or the deletion deadline
   * requires it. Must be called every second, on one thread. Blocks while it rewrites files; log
   * entries can still be applied concurrently. A checkpoint keeps the files that it links to.
   *
   * @param nowMillis the current time, which is compared with log times
   * @param urgent whether the disk is short of space, in which case compaction starts immediately
   *     even if the store has not shrunk, and a higher compaction cost is accepted
   * @param roomBytes the approximate maximum number of bytes to write; the next call resumes the
   *     remaining work
   * @return whether there was anything to compact
   */
  public boolean compact(long nowMillis, boolean urgent, long roomBytes) {
    garbage.onRowsDeleted(journalCleaner.step());
    return garbage.collect(nowMillis, urgent, roomBytes, budget.shares());
  }

  /**
   * Returns the last log entry whose removals are due to leave the disk, or -1 if there is none.
   * The Raft log contains the removed bodies too, so it must be purged up to this entry. It
   * advances when a sixteenth of a removal's deadline and 15 minutes remain, but not before half of
   * the deadline. Later removals of up to a thirty-second of the deadline are included.
   * Thread-safe.
   */
  public long erasedIndex() {
    return garbage.erasedIndex();
  }

  /** Returns the deletion deadline of the node's stores. Thread-safe. */
  public Duration deletionDeadline() {
    return deletionDeadline.inForce();
  }

  /** Makes all applied entries survive a crash without a replay of the log. */
  public void flush() {
    db.flush();
  }

  /** Flushes the write buffers unless they are nearly empty, so that a checkpoint is quick. */
  public void flushIfWorthwhile() {
    if (db.bufferedBytes() >= StoreBudget.MIN_WRITE_BUFFER_BYTES) {
      db.flush();
    }
  }

  /** Returns whether a file write has failed, in which case the store must be reopened. */
  public boolean hasFailed() {
    return db.hasFailed();
  }

  /** Returns the approximate size on disk. */
  public long diskBytes() {
    return db.bytes();
  }

  /** Returns how many subjects exist; deleted ones do not count. */
  public long subjects() {
    return subjectCount;
  }

  @Override
  public void close() {
    deletionDeadline.onClosed(db);
    db.close();
  }

  Subject name(long number) {
    Subject name = nameIfKnown(number);
    if (name == null) {
      throw db.problem("has no name for subject " + number);
    }
    return name;
  }

  /** Returns the subject with the given number, or null if its rows were deleted. */
  @Nullable Subject nameIfKnown(long number) {
    byte[] name = db.get(Rows.numbers(Rows.NAME, number));
    return name == null ? null : Subject.accepted(new String(name, StandardCharsets.UTF_8));
  }
}
