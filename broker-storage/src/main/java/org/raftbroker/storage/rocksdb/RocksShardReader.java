package org.raftbroker.storage.rocksdb;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.group.Pending;
import org.raftbroker.group.Timers;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.proto.log.LogDeadLetter;
import org.raftbroker.retention.Retention;
import org.raftbroker.retention.RetentionPolicy;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.BacklogRange;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.EvictedRange;
import org.raftbroker.storage.GroupChanges;
import org.raftbroker.storage.JournalPage;
import org.raftbroker.storage.JournalPosition;
import org.raftbroker.storage.KnownSubject;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.SplitState;
import org.raftbroker.storage.SubjectState;
import org.raftbroker.storage.VersionedMap;
import org.raftbroker.storage.rocksdb.Database.Row;

/** Reads a replica's applied state. Subclasses supply the store. Thread-safe. */
abstract class RocksShardReader implements ShardReader {
  /**
   * Maximum number of messages to read with point lookups, which use the Bloom filters. An iterator
   * loads a block from every uncompacted file, even for a short read.
   */
  private static final int MAX_POINT_READS = 64;

  /**
   * The limit for an ID range. It is lower, because the archiver reads adjacent subjects, whose
   * iterators share blocks.
   */
  private static final int MAX_POINT_RANGE = 8;

  /** The size of each disk read during a long replay. Cloud disks limit the reads per second. */
  private static final int READ_AHEAD_BYTES = 256 << 10;

  /** The backlog above which a subject fills the read-ahead in each file that a scan opens. */
  private static final long LONG_REPLAY_BYTES = 16 << 20;

  /** Runs a query, possibly more than once. The query must read only the store that it is given. */
  abstract <T extends @Nullable Object> T read(Function<RocksShardStore, T> query);

  /** Runs a query whose result is valid only while the shard owns the subject. */
  <T extends @Nullable Object> T read(Subject subject, Function<RocksShardStore, T> query) {
    return read(query);
  }

  /** Reads one store, without checks. */
  static class Direct extends RocksShardReader {
    final RocksShardStore store;

    Direct(RocksShardStore store) {
      this.store = store;
    }

    @Override
    <T extends @Nullable Object> T read(Function<RocksShardStore, T> query) {
      return query.apply(store);
    }
  }

  @Override
  public <T> T consistently(Subject subject, Function<ShardReader, T> query) {
    return read(subject, store -> store.consistently(() -> query.apply(store.reader())));
  }

  @Override
  public <T> T consistently(Function<ShardReader, T> query) {
    return read(store -> store.consistently(() -> query.apply(store.reader())));
  }

  @Override
  public @Nullable StoredMessage message(Subject subject, long id) {
    return read(
        subject,
        store -> {
          SubjectState state = store.subjectRows.lagging(subject);
          byte[] frame =
              state == null || id < state.firstId() ? null : store.log.frame(state.number(), id);
          return frame == null ? null : StoredMessage.ofFrame(subject, frame);
        });
  }

  @Override
  @SuppressWarnings("ReferenceEquality") // a sentinel
  public @Nullable StoredMessage messageInMemory(Subject subject, long id) {
    return read(
        subject,
        store -> {
          SubjectState state = store.subjects.get(subject);
          if (state == null) {
            return NOT_IN_MEMORY;
          }
          if (id < state.firstId() || id > state.lastId()) {
            return null;
          }
          byte[] frame = store.log.frameInMemory(state.number(), id);
          if (frame == Database.NOT_IN_MEMORY) {
            return NOT_IN_MEMORY;
          }
          return frame == null ? null : StoredMessage.ofFrame(subject, frame);
        });
  }

  @Override
  public long firstId(Subject subject) {
    return read(
        subject,
        store -> {
          SubjectState state = store.subjectRows.lagging(subject);
          return state == null ? 1 : state.firstId();
        });
  }

  @Override
  public @Nullable SubjectState subject(Subject subject) {
    return read(
        subject,
        store -> {
          SubjectState state = store.subjectRows.get(subject);
          return state == null ? null : converted(store, state);
        });
  }

  static SubjectState converted(RocksShardStore store, SubjectState state) {
    Rows.Position position = store.position;
    ArchiveState archive = position.archive();
    return archive.isTiered(position.level())
        ? state.tiered(archive.wasEmbedded(), position.level())
        : state;
  }

  @Override
  public int level() {
    return read(store -> store.position.level());
  }

  @Override
  public long lastSubjectNumber() {
    return read(store -> store.position.lastSubjectNumber());
  }

  @Override
  public List<EvictedRange> evictedRanges(Subject subject, long fromId, int limit) {
    return read(
        subject,
        store -> {
          SubjectState state = store.subjectRows.lagging(subject);
          return state == null ? List.of() : store.tier.ranges(state.number(), fromId, limit);
        });
  }

  @Override
  public List<Changes.SizeMark> sizeMarks(Subject subject, long fromId, long bytes) {
    return read(
        subject,
        store -> {
          SubjectState state = store.subjectRows.get(subject);
          return state == null ? List.of() : store.tier.sizeMarks(subject, state, fromId, bytes);
        });
  }

  @Override
  public SubjectSettings settings(Subject subject) {
    return read(subject, store -> store.settings.get(subject));
  }

  @Override
  public OptionalInt maxBodyBytesInMemory(Subject subject) {
    return read(
        subject,
        store -> {
          OptionalInt own = store.settings.maxBodyBytesInMemory(subject);
          RetentionPolicy policy =
              own.orElse(-1) == 0 ? store.reader().retention().policy(subject) : null;
          return policy == null ? own : OptionalInt.of(policy.limits().maxBodyBytes());
        });
  }

  @Override
  public List<KnownSubject> subjects(String prefix, String afterName, int limit) {
    return read(store -> {
      byte[] first = Rows.subjectKey(prefix);
      byte[] next = Rows.subjectKey(afterName + '\0');
      return store.db.list(
          store.db.rows,
          Arrays.compareUnsigned(next, first) > 0 ? next : first,
          Rows.afterPrefix(first),
          limit,
          row -> {
            Subject subject = Subject.accepted(Rows.text(row.key(), 0));
            return store.split.range().contains(subject)
                ? new KnownSubject(
                    subject,
                    converted(store, store.subjectRows.complete(subject, row.value())),
                    store.reader().settings(subject))
                : null;
          });
    });
  }

  @Override
  public List<KnownSubject> removalsDue(int limit) {
    return read(
        store -> named(store, Rows.REMOVAL, 0, limit, (subject, row) -> known(store, subject)));
  }

  @Override
  public List<KnownSubject> archiveRemovalsDue(
      @Nullable SubjectState after, long heldBeforeMillis, int limit) {
    return read(store -> {
      long fromNumber = after == null ? 0 : after.number() + 1;
      if (!store.reader().archive().isTiered(store.reader().level())) {
        return named(
            store, Rows.REMOVAL, fromNumber, limit, (subject, row) -> known(store, subject));
      }
      return store.db.list(
          store.db.rows,
          Rows.numbers(
              Rows.ARCHIVE_REMOVAL, after == null ? 0 : after.hold().backupMillis(), fromNumber),
          Rows.numbers(Rows.ARCHIVE_REMOVAL, heldBeforeMillis),
          limit,
          row -> {
            Subject subject = store.nameIfKnown(Rows.number(row.key(), 1));
            KnownSubject known =
                subject == null || !store.split.range().contains(subject)
                    ? null
                    : known(store, subject);
            // Recheck the backup hold, because a log entry may have started a new hold since
            // the row
            // was read.
            return known != null && known.state().hold().backupMillis() < heldBeforeMillis
                ? known
                : null;
          });
    });
  }

  private static @Nullable KnownSubject known(RocksShardStore store, Subject subject) {
    SubjectState state = store.reader().subject(subject);
    return state == null
        ? null
        : new KnownSubject(subject, state, store.reader().settings(subject));
  }

  /** Lists rows that are keyed by subject number. A subject may be deleted concurrently. */
  private static <T> List<T> named(
      RocksShardStore store,
      byte tag,
      long fromNumber,
      int limit,
      BiFunction<Subject, Row, @Nullable T> as) {
    return store.db.list(
        store.db.rows,
        Rows.numbers(tag, fromNumber),
        Rows.after(tag),
        limit,
        row -> {
          Subject subject = store.nameIfKnown(Rows.number(row.key(), 0));
          return subject == null || !store.split.range().contains(subject)
              ? null
              : as.apply(subject, row);
        });
  }

  @Override
  public SplitState split() {
    return read(store -> store.split);
  }

  @Override
  public List<AgingSubject> aging(long afterNumber, int limit) {
    return read(store ->
        named(
            store,
            Rows.AGING,
            afterNumber + 1,
            limit,
            (subject, row) ->
                new AgingSubject(subject, Rows.number(row.key(), 0), Rows.valueOf(row.value()))));
  }

  @Override
  public long agedIndex() {
    return read(store -> store.garbage.agedIndex());
  }

  @Override
  public long lastTimeMillis() {
    return read(store -> store.position.timeMillis());
  }

  @Override
  public Changes.@Nullable ReservedRange nextReservedRange(Subject subject, long fromId) {
    return read(
        subject,
        store -> {
          Changes.ReservedRange[] first = {null};
          forEachReservedRange(
              store,
              subject,
              fromId,
              run -> {
                first[0] = run;
                return false;
              });
          return first[0];
        });
  }

  /**
   * Visits the reserved ranges, starting at the first range that ends at or after an ID, until
   * {@code wanted} returns false.
   */
  static void forEachReservedRange(
      RocksShardStore store,
      Subject subject,
      long fromId,
      Predicate<Changes.ReservedRange> wanted) {
    SubjectState state = store.reader().subject(subject);
    if (state == null) {
      return;
    }
    long number = state.number();
    byte[] from = Rows.numbers(Rows.RESERVED, number, fromId);
    Row before = store.db.last(Rows.numbers(Rows.RESERVED, number, 0), from);
    store.db.scan(
        store.db.rows,
        before != null && Rows.valueOf(before.value()) >= fromId ? before.key() : from,
        Rows.after(Rows.RESERVED, number),
        row ->
            wanted.test(
                new Changes.ReservedRange(
                    subject, Rows.number(row.key(), 1), Rows.valueOf(row.value()))));
  }

  @Override
  public List<StoredMessage> stored(Subject subject, long fromId, long toId, int maxBytes) {
    return read(
        subject,
        store -> {
          SubjectState state = store.subjectRows.lagging(subject);
          if (state == null || maxBytes <= 0 || toId < fromId) {
            return List.of();
          }
          List<StoredMessage> messages;
          do {
            messages =
                store.log.messages(subject, messageRows(store.db, state, fromId, toId, maxBytes));
          } while (messages == null);
          return messages;
        });
  }

  private static List<Row> messageRows(
      Database db, SubjectState state, long fromId, long toId, int maxBytes) {
    List<Row> found = new ArrayList<>();
    long[] bytes = {0};
    Predicate<Row> collect =
        row -> {
          found.add(row);
          bytes[0] += FramePointer.frameBytes(row.value());
          return bytes[0] < maxBytes && Rows.number(row.key(), 1) < toId;
        };
    boolean hasEnd = toId < Long.MAX_VALUE;
    int pointReads = hasEnd && toId - fromId >= MAX_POINT_RANGE ? 0 : MAX_POINT_READS;
    while (found.size() < pointReads) {
      byte[] key = Rows.messageKey(state.number(), fromId + found.size());
      byte[] value = db.get(db.messages, key);
      if (value == null) {
        break;
      }
      if (!collect.test(new Row(key, value))) {
        return found;
      }
      if (!hasEnd && maxBytes / MAX_POINT_READS > bytes[0] / found.size()) {
        break; // too many messages for point reads
      }
    }
    boolean isLongReplay =
        maxBytes >= READ_AHEAD_BYTES / 2
            && !found.isEmpty()
            && state.head().messageId() - fromId > LONG_REPLAY_BYTES / found.get(0).value().length;
    db.scanMessages(
        Rows.messageKey(state.number(), fromId + found.size()),
        hasEnd
            ? Rows.messageKey(state.number(), toId + 1)
            : Rows.after(Rows.MESSAGE, state.number()),
        isLongReplay ? READ_AHEAD_BYTES : 0,
        collect);
    return found;
  }

  @Override
  public long firstIdAtOrAfter(Subject subject, long timeMillis) {
    return read(
        subject,
        store -> {
          SubjectState state = store.reader().subject(subject);
          if (state == null) {
            return 1L;
          }
          // Log time never decreases, so a binary search finds the message. If a probed ID has no
          // message, the next message is used instead.
          byte[] end = Rows.after(Rows.MESSAGE, state.number());
          long low = state.firstId();
          long high = state.lastId() + 1;
          while (low < high) {
            long middle = low + (high - low) / 2;
            // Skip removed rows whose deletion is deferred, because they differ between replicas.
            long fromId = Math.max(middle, state.kept().removedId() + 1);
            Row row =
                store.db.first(store.db.messages, Rows.messageKey(state.number(), fromId), end);
            if (row != null && FramePointer.of(row.value()).publishedAtMillis() < timeMillis) {
              low = Rows.number(row.key(), 1) + 1;
            } else {
              high = middle;
            }
          }
          return low;
        });
  }

  @Override
  public VersionedMap clusterMap() {
    return read(store -> store.clusterMap);
  }

  @Override
  public ArchiveState archive() {
    return read(store -> store.position.archive());
  }

  @Override
  public List<BacklogRange> backlog(long afterIndex, long maxMessages, long maxBytes) {
    return read(store ->
        backlog(
            store,
            afterIndex,
            new Predicate<>() {
              private long lastIndex;
              private long runMessages;
              private long runBytes;

              @Override
              public boolean test(BacklogRange run) {
                boolean full = runMessages >= maxMessages || runBytes >= maxBytes;
                if (full && run.logIndex() != lastIndex) {
                  return false;
                }
                lastIndex = run.logIndex();
                runMessages += Math.max(1, run.messages());
                runBytes += run.bytes();
                return true;
              }
            }));
  }

  /**
   * Returns the archive backlog ranges after the given log index. Stops when {@code wanted} returns
   * false.
   */
  static List<BacklogRange> backlog(
      RocksShardStore store, long afterIndex, Predicate<BacklogRange> wanted) {
    // Do not scan from the start of the table, which would step over the tombstone of every row
    // removed so far.
    long first = Math.max(afterIndex, store.reader().archive().archivedIndex()) + 1;
    return store.backlog.list(first, wanted);
  }

  @Override
  public Map<BacklogRange, List<StoredMessage>> prefetchBacklog(List<BacklogRange> runs) {
    List<BacklogRange> wanted =
        runs.stream().filter(run -> run.messages() > 0 && run.ids() <= MAX_POINT_RANGE).toList();
    return read(store -> store.log.messages(wanted));
  }

  @Override
  public long backlogMillis(long logIndex) {
    return read(store -> store.backlog.millis(logIndex));
  }

  @Override
  public boolean hasRemovable(long nowMillis) {
    return read(store -> {
      // With an archive, ignore unreadable messages below feature level 3, because the archiver
      // removes them.
      return isAnyUntil(store, Rows.EXPIRES, store.nextExpires, nowMillis)
          || isAnyUntil(store, Rows.FORGETS, store.nextForgets, nowMillis)
          || ((!store.reader().archive().open()
                  || store.reader().archive().isTiered(store.reader().level()))
              && !store.reader().removalsDue(1).isEmpty());
    });
  }

  private static boolean isAnyUntil(RocksShardStore store, byte tag, byte[] from, long timeMillis) {
    return store.db.first(store.db.rows, from, Rows.numbers(tag, timeMillis + 1)) != null;
  }

  @Override
  public @Nullable Group group(String name) {
    return read(store -> store.groups.group(name));
  }

  @Override
  public List<Group> groups(String afterName, int limit) {
    return read(store -> store.groups.groups(afterName, limit));
  }

  @Override
  public Retention retention() {
    return read(store -> store.retention);
  }

  @Override
  public List<Group> groupsOf(Subject subject) {
    return read(subject, store -> store.groups.of(subject));
  }

  @Override
  public List<Group> searchingGroups() {
    return read(store -> store.groups.searching());
  }

  @Override
  public @Nullable Pending pending(Group group, Subject subject) {
    return read(
        subject, store -> store.pending.get(new GroupChanges.CursorKey(group.epoch(), subject)));
  }

  @Override
  public List<Pending> pending(Pending from, int limit) {
    return read(store -> store.pending.list(from, limit, store.split.range()));
  }

  @Override
  public Map<Long, Long> workers(Group group) {
    return read(store -> store.groups.workers(group));
  }

  @Override
  public @Nullable StoredMessage resent(Group group, Subject subject, long fromId, long toId) {
    return read(subject, store -> store.groups.resent(group, subject, fromId, toId));
  }

  @Override
  public List<Failure> failures(Group group, String afterSubject, long afterId, int limit) {
    return read(
        store -> store.groups.failures(group, afterSubject, afterId, limit, store.split.range()));
  }

  @Override
  public Cursor cursor(Group group, Subject subject) {
    return read(
        subject,
        store ->
            Cursor.decode(store.cursors.get(new GroupChanges.CursorKey(group.epoch(), subject))));
  }

  @Override
  public Cursor.@Nullable Open timer(Group group, Subject subject, long id) {
    return read(
        subject, store -> store.timers.get(new GroupChanges.CursorKey(group.epoch(), subject), id));
  }

  @Override
  public List<Cursor.Open> timers(
      Group group, Subject subject, Timers.Order order, Cursor.Open from, int limit) {
    return read(
        subject,
        store ->
            store.timers.list(
                new GroupChanges.CursorKey(group.epoch(), subject), order, from, limit));
  }

  @Override
  public List<Cursor.Open> unsettled(Group group, Subject subject, long fromId, int limit) {
    return read(
        subject,
        store ->
            store.consistently(() ->
                store.timers.withOpenIds(
                    store.cursors,
                    new GroupChanges.CursorKey(group.epoch(), subject),
                    fromId,
                    limit)));
  }

  @Override
  public String lastFailure(Group group, Subject subject, long id) {
    return read(subject, store -> store.groups.lastFailure(group, subject, id));
  }

  @Override
  public @Nullable LogDeadLetter deadLetter(Group group, Subject subject, long id) {
    return read(subject, store -> store.groups.deadLetter(group, subject, id));
  }

  @Override
  public List<LogDeadLetter> deadLetters(
      Group group, String afterSubject, long afterId, int limit) {
    return read(store ->
        store.groups.deadLetters(group, afterSubject, afterId, limit, store.split.range()));
  }

  @Override
  public long deadLetterBytes(String prefix) {
    return read(store -> store.groups.deadLetterBytes(prefix, store.split.range()));
  }

  @Override
  public int fanOut(Subject subject) {
    return read(store -> store.groups.fanOut(subject));
  }

  @Override
  public Optional<JournalPosition> fixedJournalStart() {
    return read(store -> store.journal.fixedStart(store.position));
  }

  @Override
  public JournalPosition journalEnd() {
    return read(store -> store.position.journalEnd());
  }

  @Override
  public @Nullable JournalPage journal(
      JournalPosition from, SubjectPattern pattern, HashRange hashes, int maxRanges) {
    return read(
        store -> store.journal.read(from, store.reader().journalEnd(), pattern, hashes, maxRanges));
  }

  @Override
  public Map<JournalPage.Range, List<StoredMessage>> prefetch(List<JournalPage.Range> ranges) {
    return read(store ->
        store.log.messages(
            ranges,
            store.position,
            store.groups,
            subject ->
                store.split.range().contains(subject) ? store.subjectRows.lagging(subject) : null));
  }
}
