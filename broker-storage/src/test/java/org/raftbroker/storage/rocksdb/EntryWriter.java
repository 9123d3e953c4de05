package org.raftbroker.storage.rocksdb;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.log.LogDeadLetter;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.BacklogRange;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.Changes.NewKey;
import org.raftbroker.storage.Changes.ReservedRange;
import org.raftbroker.storage.EvictedRange;
import org.raftbroker.storage.GroupChanges;
import org.raftbroker.storage.Incarnation;
import org.raftbroker.storage.KeyState;
import org.raftbroker.storage.OriginState;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.ShardView;
import org.raftbroker.storage.SplitState;
import org.raftbroker.storage.SubjectState;

/** Collects the changes of a store's next entry, and writes them. */
public final class EntryWriter {
  static final long TERM = 3;

  private final RocksShardStore store;
  private final long timeMillis;
  private final Map<Subject, SubjectState> subjects = new LinkedHashMap<>();
  private final List<StoredMessage> messages = new ArrayList<>();
  private final List<GroupChanges.Wakeup> wakeups = new ArrayList<>();
  private final Map<GroupChanges.DeadLetterKey, Optional<LogDeadLetter>> deadLetters =
      new LinkedHashMap<>();
  private final List<ReservedRange> reserved = new ArrayList<>();
  private final Map<Long, OriginState> origins = new LinkedHashMap<>();
  private final List<Long> forgottenOrigins = new ArrayList<>();
  private final List<NewKey> keys = new ArrayList<>();
  private List<ShardView.ExpiringMessage> expiredMessages = List.of();
  private List<ShardView.ExpiringKeys> expiredKeys = List.of();
  private final List<BacklogRange> backlog = new ArrayList<>();
  private List<BacklogRange> archived = List.of();
  private final List<Changes.RemovedRange> removed = new ArrayList<>();
  private ArchiveState archive;
  private long lastNumber;
  private int level;
  private @Nullable SplitState split;

  private EntryWriter(RocksShardStore store, long timeMillis) {
    this.store = store;
    this.timeMillis = timeMillis;
    this.lastNumber = store.view().lastSubjectNumber();
    this.archive = store.view().archive();
    this.level = store.appliedIndex() < 0 ? FeatureLevel.supported() : store.view().level();
  }

  public static EntryWriter entry(RocksShardStore store, long timeMillis) {
    return new EntryWriter(store, timeMillis);
  }

  /** Sets the feature level of this and later entries. The default is the current level. */
  EntryWriter atLevel(int level) {
    this.level = level;
    return this;
  }

  public EntryWriter append(Subject subject, byte[] body) {
    return append(subject, body, 0);
  }

  EntryWriter append(Subject subject, byte[] body, long expiresAtMillis) {
    SubjectState state = state(subject);
    long id = state.lastId() + 1;
    NewMessage message = NewMessages.of(subject, ByteString.copyFrom(body), 0, Map.of(), null);
    int checksum = MessageFrame.checksum(state.head().checksum(), id, message.body());
    byte[] frame =
        MessageFrame.encode(
            message, id, timeMillis, expiresAtMillis, state.head().messageId(), checksum);
    messages.add(new StoredMessage(subject, id, expiresAtMillis, frame));
    toBacklog(
        new BacklogRange(
            store.appliedIndex() + 1, subject, state.number(), id, id, 1, frame.length));
    subjects.put(subject, state.withMessage(id, checksum, frame.length, timeMillis));
    return this;
  }

  public EntryWriter reserve(Subject subject, int count) {
    SubjectState state = state(subject);
    long from = state.head().reservedFrom() == 0 ? state.lastId() + 1 : state.head().reservedFrom();
    long to = state.lastId() + count;
    reserved.add(new ReservedRange(subject, from, to));
    subjects.put(subject, state.withReserved(from, to, timeMillis));
    toBacklog(
        new BacklogRange(
            store.appliedIndex() + 1, subject, state.number(), state.lastId() + 1, to, 0, 0));
    return this;
  }

  public EntryWriter openArchive() {
    archive = new ArchiveState(new Incarnation(1, 7), true);
    subjects.replaceAll((subject, before) -> state(subject));
    return this;
  }

  /** Makes the messages up to an ID unreadable, without removing their rows. */
  EntryWriter purge(Subject subject, long upToId) {
    SubjectState state = state(subject);
    subjects.put(subject, state.keptFrom(upToId + 1, state.lastId() - upToId));
    return this;
  }

  /** Deletes the rows of the messages that are unreadable or evicted. */
  EntryWriter remove(Subject subject) {
    SubjectState state = state(subject);
    long fromId = state.kept().removedId() + 1;
    List<StoredMessage> stored =
        store.reader().stored(subject, fromId, state.removableId(), Integer.MAX_VALUE).stream()
            .filter(message -> expiredMessages.isEmpty() || !message.isExpiredAt(timeMillis))
            .toList();
    long bytes = stored.stream().mapToLong(message -> message.frame().length).sum();
    removed.add(
        new Changes.RemovedRange(
            subject, state.number(), fromId, state.removableId(), stored.size(), bytes));
    subjects.put(subject, state.without(stored.size(), bytes).removedUpTo(state.removableId()));
    return this;
  }

  /** Evicts the messages up to an ID, without removing their rows. */
  EntryWriter evict(Subject subject, long upToId) {
    subjects.put(subject, state(subject).evictedUpTo(upToId, EvictedRange.NEVER));
    return this;
  }

  EntryWriter split(HashRange kept) {
    split = new SplitState(kept, store.appliedIndex() + 1, true, SplitState.Pruned.NOTHING);
    return this;
  }

  /** Imports a subject from the archive of another log. */
  EntryWriter adopt(Subject subject) {
    archive = new ArchiveState(new Incarnation(2, 7), false);
    subjects.put(subject, state(subject));
    return this;
  }

  /** Stores a dead letter with the given body, or deletes it if the body is empty. */
  EntryWriter deadLetter(Subject subject, ByteString body) {
    deadLetters.put(
        new GroupChanges.DeadLetterKey(1, subject, 1),
        body.isEmpty()
            ? Optional.empty()
            : Optional.of(LogDeadLetter.newBuilder().setBody(body).build()));
    return this;
  }

  EntryWriter wakeGroup(Subject subject) {
    wakeups.add(
        new GroupChanges.Wakeup(new GroupChanges.CursorKey(1, subject), null, state(subject)));
    return this;
  }

  public EntryWriter markArchived(long upToIndex) {
    archived = store.view().backlog(upToIndex);
    for (BacklogRange run : archived) {
      archive = archive.without(run);
      subjects.put(run.subject(), state(run.subject()).withArchived(run));
    }
    archive = archive.archivedUpTo(upToIndex);
    return this;
  }

  /** In these tests, each ID is a separate backlog range. */
  private void toBacklog(BacklogRange run) {
    if (archive.open()) {
      archive = archive.with(run);
      backlog.add(run);
    }
  }

  EntryWriter remember(Subject subject, String key, KeyState state) {
    subjects.put(subject, state(subject));
    keys.add(new NewKey(subject, key, state));
    return this;
  }

  EntryWriter response(long origin, Outcome outcome) {
    OriginState before = origins.getOrDefault(origin, store.view().origins().get(origin));
    OriginState state = before == null ? OriginState.NEW : before;
    origins.put(origin, state.applied(state.lastSequence() + 1, timeMillis, outcome));
    return this;
  }

  EntryWriter forget(long origin) {
    forgottenOrigins.add(origin);
    return this;
  }

  EntryWriter expire(int limit) {
    expiredMessages = store.view().expiredMessages(timeMillis, limit);
    for (ShardView.ExpiringMessage message : expiredMessages) {
      SubjectState state = state(requireNonNull(message.subject()));
      if (message.id() > state.kept().removedId()) {
        subjects.put(requireNonNull(message.subject()), state.without(1, message.frameBytes()));
      }
    }
    expiredKeys = store.view().expiredKeys(timeMillis, limit);
    return this;
  }

  /** Writes the entry, and returns the IDs of its messages. */
  public List<Long> write() {
    store.write(
        new Changes(
            TERM,
            store.appliedIndex() + 1,
            timeMillis,
            level,
            subjects,
            messages,
            reserved,
            origins,
            forgottenOrigins,
            keys,
            expiredMessages,
            expiredKeys,
            archive,
            backlog,
            archived,
            new Changes.Kept(Map.of(), List.of(), Map.of(), removed, Map.of(), Set.of(), null),
            Changes.Tier.NONE,
            null,
            new GroupChanges(
                Map.of(),
                Map.of(),
                Map.of(),
                Map.of(),
                List.of(),
                deadLetters,
                List.of(),
                List.of(),
                Map.of(),
                List.of(),
                List.of(),
                wakeups),
            split));
    return messages.stream().map(StoredMessage::id).toList();
  }

  private SubjectState state(Subject subject) {
    SubjectState state = subjects.getOrDefault(subject, store.view().subject(subject));
    SubjectState known = state == null ? SubjectState.first(++lastNumber, timeMillis) : state;
    return archive.isTiered(level) ? known.tiered(false, level) : known;
  }
}
