package org.raftbroker.storage.rocksdb;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import java.util.function.BiFunction;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.group.Pending;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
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

/** Reads a replica's applied state. Thread-safe. */
class RocksShardReader implements ShardReader {
  /**
   * Maximum number of messages to read with point lookups, which use the Bloom filters. An iterator
   * loads a block from every uncompacted file, even for a short read.
   */
  private static final int MAX_POINT_READS = 64;

  final RocksShardStore store;

  RocksShardReader(RocksShardStore store) {
    this.store = store;
  }

  @Override
  public @Nullable StoredMessage message(Subject subject, long id) {
    SubjectState state = store.subjectRows.lagging(subject);
    byte[] frame =
        state == null || id < state.firstId()
            ? null
            : store.db.get(store.db.messages, Rows.messageKey(state.number(), id));
    return frame == null ? null : StoredMessage.ofFrame(subject, frame);
  }

  @Override
  public @Nullable StoredMessage messageInMemory(Subject subject, long id) {
    SubjectState state = store.subjects.get(subject);
    if (state == null) {
      return NOT_IN_MEMORY;
    }
    if (id < state.firstId() || id > state.lastId()) {
      return null;
    }
    byte[] frame = store.db.messageInMemory(Rows.messageKey(state.number(), id));
    if (frame == Database.NOT_IN_MEMORY) {
      return NOT_IN_MEMORY;
    }
    return frame == null ? null : StoredMessage.ofFrame(subject, frame);
  }

  @Override
  public long firstId(Subject subject) {
    SubjectState state = store.subjectRows.lagging(subject);
    return state == null ? 1 : state.firstId();
  }

  @Override
  public @Nullable SubjectState subject(Subject subject) {
    SubjectState state = store.subjectRows.get(subject);
    return state == null ? null : converted(state);
  }

  private SubjectState converted(SubjectState state) {
    Rows.Position position = store.position;
    ArchiveState archive = position.archive();
    return archive.isTiered(position.level()) ? state.tiered(archive.wasEmbedded()) : state;
  }

  @Override
  public int level() {
    return store.position.level();
  }

  @Override
  public List<EvictedRange> evictedRanges(Subject subject, long fromId, int limit) {
    SubjectState state = store.subjectRows.lagging(subject);
    return state == null ? List.of() : store.tier.ranges(state.number(), fromId, limit);
  }

  @Override
  public SubjectSettings settings(Subject subject) {
    return store.settings.get(subject);
  }

  @Override
  public OptionalInt maxBodyBytesInMemory(Subject subject) {
    OptionalInt own = store.settings.maxBodyBytesInMemory(subject);
    RetentionPolicy policy = own.orElse(-1) == 0 ? retention().policy(subject) : null;
    return policy == null ? own : OptionalInt.of(policy.limits().maxBodyBytes());
  }

  @Override
  public List<KnownSubject> subjects(String prefix, String afterName, int limit) {
    byte[] first = Rows.subjectKey(prefix);
    byte[] next = Rows.subjectKey(afterName + '\0');
    return store.db.list(
        store.db.rows,
        Arrays.compareUnsigned(next, first) > 0 ? next : first,
        Rows.afterPrefix(first),
        limit,
        row -> {
          Subject subject = Subject.accepted(Rows.text(row.key(), 0));
          return range().contains(subject)
              ? new KnownSubject(
                  subject,
                  converted(store.subjectRows.complete(subject, row.value())),
                  settings(subject))
              : null;
        });
  }

  @Override
  public List<KnownSubject> removalsDue(int limit) {
    return named(Rows.REMOVAL, 0, limit, (subject, row) -> known(subject));
  }

  @Override
  public List<KnownSubject> archiveRemovalsDue(
      @Nullable SubjectState after, long heldBeforeMillis, int limit) {
    long fromNumber = after == null ? 0 : after.number() + 1;
    if (!archive().isTiered(level())) {
      return named(Rows.REMOVAL, fromNumber, limit, (subject, row) -> known(subject));
    }
    return store.db.list(
        store.db.rows,
        Rows.numbers(
            Rows.ARCHIVE_REMOVAL, after == null ? 0 : after.hold().sinceMillis(), fromNumber),
        Rows.numbers(Rows.ARCHIVE_REMOVAL, heldBeforeMillis),
        limit,
        row -> {
          Subject subject = store.nameIfKnown(Rows.number(row.key(), 1));
          KnownSubject known =
              subject == null || !range().contains(subject) ? null : known(subject);
          // Recheck the backup hold, because a log entry may have started a new hold since the row
          // was read.
          return known != null && known.state().hold().sinceMillis() < heldBeforeMillis
              ? known
              : null;
        });
  }

  private @Nullable KnownSubject known(Subject subject) {
    SubjectState state = subject(subject);
    return state == null ? null : new KnownSubject(subject, state, settings(subject));
  }

  /** Lists rows that are keyed by subject number. A subject may be deleted concurrently. */
  private <T> List<T> named(
      byte tag, long fromNumber, int limit, BiFunction<Subject, Row, @Nullable T> as) {
    return store.db.list(
        store.db.rows,
        Rows.numbers(tag, fromNumber),
        Rows.after(tag),
        limit,
        row -> {
          Subject subject = store.nameIfKnown(Rows.number(row.key(), 0));
          return subject == null || !range().contains(subject) ? null : as.apply(subject, row);
        });
  }

  private HashRange range() {
    return store.split.range();
  }

  @Override
  public SplitState split() {
    return store.split;
  }

  @Override
  public List<AgingSubject> aging(long afterNumber, int limit) {
    return named(
        Rows.AGING,
        afterNumber + 1,
        limit,
        (subject, row) ->
            new AgingSubject(subject, Rows.number(row.key(), 0), Rows.valueOf(row.value())));
  }

  @Override
  public long lastTimeMillis() {
    return store.position.timeMillis();
  }

  @Override
  public Changes.@Nullable ReservedRange nextReservedRange(Subject subject, long fromId) {
    Changes.ReservedRange[] first = {null};
    forEachReservedRange(
        subject,
        fromId,
        run -> {
          first[0] = run;
          return false;
        });
    return first[0];
  }

  /**
   * Visits the reserved ranges, starting at the first range that ends at or after an ID, until
   * {@code wanted} returns false.
   */
  void forEachReservedRange(Subject subject, long fromId, Predicate<Changes.ReservedRange> wanted) {
    SubjectState state = subject(subject);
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
  public List<StoredMessage> stored(Subject subject, long fromId, int maxBytes) {
    SubjectState state = subject(subject);
    List<StoredMessage> found = new ArrayList<>();
    if (state == null || maxBytes <= 0) {
      return found;
    }
    long[] bytes = {0};
    while (found.size() < MAX_POINT_READS) {
      byte[] frame =
          store.db.get(store.db.messages, Rows.messageKey(state.number(), fromId + found.size()));
      if (frame == null) {
        break;
      }
      found.add(StoredMessage.ofFrame(subject, frame));
      bytes[0] += frame.length;
      if (bytes[0] >= maxBytes) {
        return found;
      }
      if (maxBytes / MAX_POINT_READS > bytes[0] / found.size()) {
        break; // too many messages for point reads
      }
    }
    store.db.scanFrames(
        Rows.messageKey(state.number(), fromId + found.size()),
        Rows.after(Rows.MESSAGE, state.number()),
        frame -> {
          found.add(StoredMessage.ofFrame(subject, frame));
          bytes[0] += frame.length;
          return bytes[0] < maxBytes;
        });
    return found;
  }

  @Override
  public long firstIdAtOrAfter(Subject subject, long timeMillis) {
    SubjectState state = subject(subject);
    if (state == null) {
      return 1;
    }
    // Log time never decreases, so a binary search finds the message. If a probed ID has no
    // message, the next message is used instead.
    byte[] end = Rows.after(Rows.MESSAGE, state.number());
    long low = state.firstId();
    long high = state.lastId() + 1;
    while (low < high) {
      long middle = low + (high - low) / 2;
      Row row = store.db.first(store.db.messages, Rows.messageKey(state.number(), middle), end);
      if (row != null && MessageFrame.publishedAtMillis(row.value()) < timeMillis) {
        low = Rows.number(row.key(), 1) + 1;
      } else {
        high = middle;
      }
    }
    return low;
  }

  @Override
  public VersionedMap clusterMap() {
    return store.clusterMap;
  }

  @Override
  public ArchiveState archive() {
    return store.position.archive();
  }

  @Override
  public List<BacklogRange> backlog(long afterIndex, long maxMessages, long maxBytes) {
    return backlog(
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
        });
  }

  /**
   * Returns the archive backlog ranges after the given log index. Stops when {@code wanted} returns
   * false.
   */
  List<BacklogRange> backlog(long afterIndex, Predicate<BacklogRange> wanted) {
    List<BacklogRange> found = new ArrayList<>();
    Map<Long, Subject> names = new HashMap<>();
    // Do not scan from the start of the table, which would step over the tombstone of every row
    // removed so far.
    long first = Math.max(afterIndex, archive().archivedIndex()) + 1;
    store.db.scan(
        store.db.rows,
        Rows.numbers(Rows.BACKLOG, first),
        Rows.after(Rows.BACKLOG),
        row -> {
          BacklogRange run =
              Rows.backlogRange(
                  number -> names.computeIfAbsent(number, store::name), row.key(), row.value());
          return wanted.test(run) && found.add(run);
        });
    return found;
  }

  @Override
  public boolean hasRemovable(long nowMillis) {
    // With an archive, ignore unreadable messages below feature level 3, because the archiver
    // removes them.
    return isAnyUntil(Rows.EXPIRES, store.nextExpires, nowMillis)
        || isAnyUntil(Rows.FORGETS, store.nextForgets, nowMillis)
        || ((!archive().open() || archive().isTiered(level())) && !removalsDue(1).isEmpty());
  }

  private boolean isAnyUntil(byte tag, byte[] from, long timeMillis) {
    return store.db.first(store.db.rows, from, Rows.numbers(tag, timeMillis + 1)) != null;
  }

  @Override
  public @Nullable Group group(String name) {
    return store.groups.group(name);
  }

  @Override
  public List<Group> groups(String afterName, int limit) {
    return store.groups.groups(afterName, limit);
  }

  @Override
  public Retention retention() {
    return store.retention;
  }

  @Override
  public List<Group> groupsOf(Subject subject) {
    return store.groups.of(subject);
  }

  @Override
  public List<Group> searchingGroups() {
    return store.groups.searching();
  }

  @Override
  public @Nullable Pending pending(Group group, Subject subject) {
    return store.pending.get(new GroupChanges.CursorKey(group.epoch(), subject));
  }

  @Override
  public List<Pending> pending(Pending from, int limit) {
    return store.pending.list(from, limit, range());
  }

  @Override
  public Map<Long, Long> workers(Group group) {
    return store.groups.workers(group);
  }

  @Override
  public @Nullable StoredMessage resent(Group group, Subject subject, long fromId, long toId) {
    return store.groups.resent(group, subject, fromId, toId);
  }

  @Override
  public List<Failure> failures(Group group, String afterSubject, long afterId, int limit) {
    return store.groups.failures(group, afterSubject, afterId, limit, range());
  }

  @Override
  public Cursor cursor(Group group, Subject subject) {
    return Cursor.decode(store.cursors.get(new GroupChanges.CursorKey(group.epoch(), subject)));
  }

  @Override
  public String lastFailure(Group group, Subject subject, long id) {
    return store.groups.lastFailure(group, subject, id);
  }

  @Override
  public @Nullable LogDeadLetter deadLetter(Group group, Subject subject, long id) {
    return store.groups.deadLetter(group, subject, id);
  }

  @Override
  public List<LogDeadLetter> deadLetters(
      Group group, String afterSubject, long afterId, int limit) {
    return store.groups.deadLetters(group, afterSubject, afterId, limit, range());
  }

  @Override
  public long deadLetterBytes(String prefix) {
    return store.groups.deadLetterBytes(prefix, range());
  }

  @Override
  public int fanOut(Subject subject) {
    return store.groups.fanOut(subject);
  }

  @Override
  public JournalPosition journalEnd() {
    return store.position.journalEnd();
  }

  @Override
  public @Nullable JournalPage journal(
      JournalPosition from, Predicate<Subject> wanted, int maxRuns) {
    return store.journal.read(from, journalEnd(), wanted, maxRuns);
  }
}
