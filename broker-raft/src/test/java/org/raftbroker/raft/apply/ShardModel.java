package org.raftbroker.raft.apply;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.log.LogEvict;
import org.raftbroker.proto.log.LogEvictedRange;
import org.raftbroker.proto.log.LogSubmission;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.AppendBatch;
import org.raftbroker.raft.command.Command.SubjectCommand;
import org.raftbroker.raft.command.CommandCodec;
import org.raftbroker.raft.command.Entry;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.BacklogRange;
import org.raftbroker.storage.EvictedRange;
import org.raftbroker.storage.OriginState;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.SubjectState;
import org.raftbroker.storage.rocksdb.RocksShardStore;

/**
 * A minimal reference model of the public API, without a store. It predicts the responses to each
 * entry, and the resulting replica state. Shares no code with the {@link Applier}.
 */
final class ShardModel {
  private static final class SubjectModel {
    long head;
    int checksum;
    long lastMessageId;
    final TreeMap<Long, MessageResponse> messages = new TreeMap<>();
    final Set<Long> reserved = new HashSet<>();
    final Map<String, Key> keys = new HashMap<>();
    final TreeMap<Long, Long> indexById = new TreeMap<>();
    long archivedId;
    long archivedMessages;
    boolean exists;
    SubjectSettings settings = SubjectSettings.DEFAULT;
    long firstId = 1;
    long removedId;
    long agingId;
    long evictedId;
    long archiveRemovedId;
    final TreeMap<Long, Integer> unarchivedBytesById = new TreeMap<>();

    /** The ranges that the archive must contain, by first ID. */
    final TreeMap<Long, EvictedRange> evicted = new TreeMap<>();

    /** IDs of messages that may still exist, expired or not. */
    final TreeSet<Long> kept = new TreeSet<>();

    /** Returns the ID up to which the store needs no messages. */
    long removableId(boolean awaitsArchive) {
      return Math.max(awaitsArchive ? Math.min(firstId - 1, archivedId) : firstId - 1, evictedId);
    }

    void keepFrom(long id) {
      firstId = Math.max(firstId, id);
      kept.headSet(firstId).clear();
    }

    void obeyMaxMessages() {
      while (settings.maxMessages() > 0 && kept.size() > settings.maxMessages()) {
        keepFrom(kept.first() + 1);
      }
    }
  }

  /** Messages that were logically deleted or evicted before the current entry. */
  private record Unreadable(long toId, List<Long> ids, boolean isAll) {}

  /**
   * The expiry record of a message or an evicted range. It is kept until it is due, even if the
   * message is removed earlier.
   */
  private record Expiry(long millis, int subjectInOrder, long id, boolean isRange) {}

  private record Key(long id, NewMessage first, long freeAtMillis) {}

  private static final class OriginModel {
    long last;
    long lastMillis;
    final Map<Long, Outcome> responses = new HashMap<>();
  }

  private final Map<Subject, SubjectModel> subjects = new LinkedHashMap<>();
  private final Map<Long, OriginModel> origins = new HashMap<>();
  private final Map<Subject, Unreadable> unreadable = new LinkedHashMap<>();
  private final TreeSet<Expiry> expiries =
      new TreeSet<>(
          Comparator.comparingLong(Expiry::millis)
              .thenComparingLong(Expiry::subjectInOrder)
              .thenComparingLong(Expiry::id));
  private long nowMillis;
  private long logIndex;
  private boolean archiving;
  private int level = FeatureLevel.FIRST;
  private final List<ByteString> mapVersions = new ArrayList<>();

  /** Returns the next sequence number expected from a producer session. */
  long nextSequence(long origin) {
    OriginModel known = origins.get(origin);
    return known == null ? 1 : known.last + 1;
  }

  /** Returns whether archived messages stay in the store until they are evicted. */
  boolean isTiered() {
    return archiving && level >= FeatureLevel.ISOLATION;
  }

  private boolean defersRemovals() {
    return archiving && level >= FeatureLevel.RECOVERY;
  }

  private boolean removesLocally() {
    return !archiving || isTiered();
  }

  /** Returns whether purges enforce the maximum age, instead of expiration times. */
  private boolean purgesByAge() {
    return level >= FeatureLevel.ISOLATION;
  }

  /** Applies an entry. An eviction or a level change must be the only command in its entry. */
  List<Outcome> apply(Entry entry) {
    nowMillis = Math.max(nowMillis, entry.leaderTimeMillis());
    logIndex = entry.logIndex();
    // Expire only sessions that were already idle and have no submission in this entry.
    Set<Long> silent = new HashSet<>();
    origins.forEach((id, origin) -> {
      if (nowMillis - origin.lastMillis > 3_600_000) {
        silent.add(id);
      }
    });
    // Messages that an entry logically deletes are physically removed by later entries.
    unreadable.clear();
    subjects.forEach((name, subject) -> {
      long toId = subject.removableId(defersRemovals());
      if (subject.removedId < toId) {
        List<Long> ids = List.copyOf(subject.messages.headMap(toId, true).keySet());
        unreadable.put(name, new Unreadable(toId, ids, toId >= subject.head));
      }
    });
    boolean newcomer = false;
    boolean swept = false;
    List<Outcome> outcomes = new ArrayList<>();
    for (Submission submission : entry.submissions()) {
      long id = submission.origin();
      if (id != Submission.NO_ORIGIN) {
        OriginModel origin = origins.get(id);
        newcomer |= origin == null;
        long last = origin == null ? 0 : origin.last;
        if (submission.sequence() != last + 1) {
          Outcome response =
              origin == null || submission.sequence() <= last - 8
                  ? null
                  : origin.responses.get(submission.sequence());
          outcomes.add(response == null ? Outcome.OUT_OF_ORDER : response);
          continue;
        }
      }
      Outcome outcome = apply(submission.command(), swept);
      swept |= proto(submission.command()).hasExpire();
      outcomes.add(outcome);
      if (id != Submission.NO_ORIGIN) {
        OriginModel origin = origins.computeIfAbsent(id, o -> new OriginModel());
        origin.last = submission.sequence();
        origin.lastMillis = nowMillis;
        origin.responses.put(origin.last, outcome);
        silent.remove(id);
      }
    }
    if (newcomer) {
      silent.forEach(origins::remove);
    }
    return outcomes;
  }

  private Outcome apply(Command command, boolean swept) {
    if (command instanceof AppendBatch batch) {
      long[] ids = new long[batch.messages().size()];
      List<Integer> reused = new ArrayList<>();
      for (int i = 0; i < ids.length; i++) {
        NewMessage message = batch.messages().get(i);
        Key known = known(message);
        ids[i] = known == null ? append(message) : known.id;
        if (known != null && !sameContent(known.first, message)) {
          reused.add(i);
        }
      }
      return new Outcome(ids, reused.stream().mapToInt(Integer::intValue).toArray());
    }
    if (proto(command).hasReserveIds()) {
      SubjectModel subject = living(Subject.accepted(proto(command).getReserveIds().getSubject()));
      for (int i = 0; i < proto(command).getReserveIds().getCount(); i++) {
        subject.reserved.add(++subject.head);
        subject.indexById.put(subject.head, logIndex);
      }
      return new Outcome(new long[] {subject.head}, new int[0]);
    }
    if (command instanceof SubjectCommand administration) {
      return new Outcome(new long[] {administer(administration)}, new int[0]);
    }
    if (proto(command).hasReplaceClusterMap()) {
      boolean fits =
          proto(command).getReplaceClusterMap().getBasedOnVersion() == mapVersions.size();
      if (fits) {
        mapVersions.add(proto(command).getReplaceClusterMap().getMap());
      }
      return new Outcome(new long[] {fits ? mapVersions.size() : 0}, new int[0]);
    }
    if (proto(command).hasRaiseLevel()) {
      level = proto(command).getRaiseLevel().getLevel();
      return new Outcome(new long[] {level}, new int[0]);
    }
    if (proto(command).hasEvict()) {
      evict(proto(command).getEvict());
    } else if (proto(command).hasOpenArchive()) {
      archiving |= subjects.isEmpty();
    } else if (proto(command).hasMarkArchived()) {
      markArchived(proto(command).getMarkArchived().getUpToIndex());
    } else if (proto(command).hasMarkRemoved()) {
      SubjectModel subject =
          subjects.get(Subject.accepted(proto(command).getMarkRemoved().getSubject()));
      if (subject != null && archiving) {
        long toId = Math.min(proto(command).getMarkRemoved().getUpToId(), subject.firstId - 1);
        subject.archiveRemovedId = Math.max(subject.archiveRemovedId, toId);
        subject.evicted.values().removeIf(range -> range.toId() <= toId);
        if (!isTiered()) {
          subject.removedId = subject.archiveRemovedId;
        }
      }
    } else if (!swept && removesLocally()) {
      expire(proto(command).getExpire().getMaxRows());
    }
    return Outcome.NO_IDS;
  }

  private static LogSubmission proto(Command command) {
    return command instanceof Command.ProtoCommand one
        ? one.proto()
        : LogSubmission.getDefaultInstance();
  }

  private long administer(SubjectCommand command) {
    SubjectModel known = subjects.get(command.subject());
    boolean exists = known != null && known.exists;
    if (proto(command).hasCreateSubject()) {
      if (exists) {
        return 0;
      }
      SubjectModel created =
          living(Subject.accepted(proto(command).getCreateSubject().getSubject()));
      created.settings =
          CommandCodec.settings(proto(command).getCreateSubject().getSettings())
              .appliedTo(SubjectSettings.DEFAULT);
      return created.head + 1;
    }
    if (known == null || !exists) {
      return 0;
    }
    if (proto(command).hasUpdateSubject()) {
      int maxAge = known.settings.maxAgeSeconds();
      known.settings =
          CommandCodec.settings(proto(command).getUpdateSubject().getSettings())
              .appliedTo(known.settings);
      int newMaxAge = known.settings.maxAgeSeconds();
      if (newMaxAge == 0) {
        known.agingId = 0;
      } else if (maxAge == 0 || newMaxAge < maxAge) {
        known.agingId = known.head;
      }
      known.obeyMaxMessages();
      return known.head + 1;
    }
    if (proto(command).hasPurgeSubject()) {
      known.keepFrom(Math.min(proto(command).getPurgeSubject().getUpToId(), known.head) + 1);
      if ((purgesByAge() ? known.head : known.agingId) < known.firstId) {
        known.agingId = 0;
      }
      return known.firstId;
    }
    known.keepFrom(known.head + 1);
    known.settings = SubjectSettings.DEFAULT;
    known.agingId = 0;
    known.exists = false;
    return known.head + 1;
  }

  private SubjectModel living(Subject name) {
    SubjectModel subject = subject(name);
    subject.exists = true;
    return subject;
  }

  private void markArchived(long upToIndex) {
    if (!archiving || upToIndex >= logIndex) {
      return;
    }
    for (SubjectModel subject : subjects.values()) {
      subject.indexById.headMap(Long.MAX_VALUE).entrySet().stream()
          .filter(id -> id.getValue() <= upToIndex)
          .forEach(id -> {
            subject.archivedId = Math.max(subject.archivedId, id.getKey());
            if (!isTiered()) {
              subject.messages.remove(id.getKey());
            }
            if (subject.unarchivedBytesById.remove(id.getKey()) != null) {
              subject.archivedMessages++;
            }
          });
    }
  }

  private void evict(LogEvict evict) {
    Subject name = Subject.accepted(evict.getSubject());
    SubjectModel subject = subjects.getOrDefault(name, new SubjectModel());
    long nextId = subject.removableId(defersRemovals()) + 1;
    // A purge may have overtaken the start of the eviction.
    if (Math.max(evict.getFromId(), subject.firstId) != nextId
        || evict.getToId() < nextId
        || evict.getToId() > subject.archivedId) {
      return;
    }
    subject.evictedId = evict.getToId();
    for (LogEvictedRange range : evict.getRangesList()) {
      long endMillis = range.getExpiresByMillis();
      if (range.getToId() < nextId || endMillis <= nowMillis) {
        continue;
      }
      long fromId = Math.max(nextId, range.getFromId());
      Map.Entry<Long, EvictedRange> last = subject.evicted.lastEntry();
      if (last != null
          && last.getValue().toId() == fromId - 1
          && last.getValue().expiresByMillis() == endMillis) {
        fromId = last.getKey();
      }
      subject.evicted.put(
          fromId, new EvictedRange(fromId, range.getToId(), endMillis, endMillis, false));
      expiries.add(new Expiry(endMillis, inOrder(name), fromId, true));
    }
  }

  private int inOrder(Subject name) {
    return List.copyOf(subjects.keySet()).indexOf(name);
  }

  private @Nullable Key known(NewMessage message) {
    SubjectModel subject = subjects.get(message.subject());
    if (subject == null || message.idempotency() == null) {
      return null;
    }
    Key key = subject.keys.get(message.idempotency().key());
    return key == null || key.freeAtMillis <= nowMillis ? null : key;
  }

  private static boolean sameContent(NewMessage one, NewMessage other) {
    return one.body().equals(other.body())
        && one.headers().equals(other.headers())
        && one.expirationSeconds() == other.expirationSeconds();
  }

  private long append(NewMessage message) {
    SubjectModel subject = living(message.subject());
    long id = ++subject.head;
    CRC32C crc = new CRC32C();
    crc.update(ByteBuffer.allocate(12).putInt(subject.checksum).putLong(id).array());
    crc.update(message.body().toByteArray());
    subject.checksum = (int) crc.getValue();
    long lifeSeconds =
        message.expirationSeconds() == 0
            ? subject.settings.defaultExpirationSeconds()
            : message.expirationSeconds();
    long maxAge = subject.settings.maxAgeSeconds();
    if (maxAge > 0 && purgesByAge()) {
      subject.agingId = subject.agingId == 0 ? id : subject.agingId;
    } else if (maxAge > 0 && (lifeSeconds == 0 || lifeSeconds > maxAge)) {
      lifeSeconds = maxAge;
    }
    long expiresAt = lifeSeconds == 0 ? 0 : nowMillis + 1_000L * lifeSeconds;
    if (expiresAt != 0 && removesLocally()) {
      expiries.add(new Expiry(expiresAt, inOrder(message.subject()), id, false));
    }
    MessageResponse stored =
        MessageResponse.newBuilder()
            .setBody(message.body())
            .setId(id)
            .setSubject(message.subject().name())
            .setPublishedAtMillis(nowMillis)
            .setExpiresAtMillis(expiresAt)
            .putAllHeaders(message.headers())
            .setPreviousId(subject.lastMessageId)
            .setChecksum(subject.checksum)
            .build();
    subject.messages.put(id, stored);
    subject.unarchivedBytesById.put(id, stored.getSerializedSize());
    subject.lastMessageId = id;
    subject.kept.add(id);
    subject.obeyMaxMessages();
    subject.indexById.put(id, logIndex);
    if (message.idempotency() != null) {
      long freeAt = nowMillis + 1_000L * message.idempotency().windowSeconds();
      subject.keys.put(message.idempotency().key(), new Key(id, message, freeAt));
    }
    return id;
  }

  private void expire(int maxRows) {
    List<SubjectModel> inOrderOfFirstUse = List.copyOf(subjects.values());
    List<Expiry> due = expiries.stream().filter(e -> e.millis <= nowMillis).limit(maxRows).toList();
    List<Runnable> removals = new ArrayList<>();
    long left = maxRows;
    for (Map.Entry<Subject, Unreadable> each : unreadable.entrySet()) {
      List<Long> ids = each.getValue().ids;
      int count = each.getValue().isAll ? ids.size() : (int) Math.min(left, ids.size());
      long toId = count < ids.size() ? ids.get(count) - 1 : each.getValue().toId;
      if (left > 0) {
        left -= each.getValue().isAll ? 1 : Math.max(1, count);
        removals.add(() -> {
          SubjectModel subject = subject(each.getKey());
          subject.removedId = toId;
          subject.messages.headMap(toId, true).clear();
        });
      }
    }
    for (Expiry expiry : due) {
      expiries.remove(expiry);
      SubjectModel subject = inOrderOfFirstUse.get(expiry.subjectInOrder);
      (expiry.isRange ? subject.evicted : subject.messages).remove(expiry.id);
    }
    removals.forEach(Runnable::run);
  }

  private SubjectModel subject(Subject name) {
    return subjects.computeIfAbsent(name, n -> new SubjectModel());
  }

  /** Asserts that the store's readable state matches the model. */
  void assertHeldBy(RocksShardStore store, List<Subject> names) {
    assertThat(store.view().lastTimeMillis()).isEqualTo(nowMillis);
    assertThat(store.subjects())
        .isEqualTo(subjects.values().stream().filter(one -> one.exists).count());
    assertThat(store.reader().clusterMap().version()).isEqualTo(mapVersions.size());
    if (!mapVersions.isEmpty()) {
      assertThat(ByteString.copyFrom(store.reader().clusterMap().content()))
          .isEqualTo(mapVersions.getLast());
    }
    for (Subject name : names) {
      SubjectModel subject = subjects.getOrDefault(name, new SubjectModel());
      ShardReader reader = store.reader();
      assertThat(reader.head(name)).isEqualTo(subject.head);
      List<StoredMessage> messages = reader.read(name, 1, Integer.MAX_VALUE);
      assertThat(messages.stream().map(ShardModel::parsed).toList())
          .isEqualTo(List.copyOf(subject.messages.tailMap(subject.firstId).values()));
      List<StoredMessage> stored = reader.stored(name, 1, Integer.MAX_VALUE);
      assertThat(stored.stream().map(ShardModel::parsed).toList())
          .isEqualTo(List.copyOf(subject.messages.values()));
      for (long id = 1; id <= subject.head + 1; id++) {
        assertThat(reader.isReserved(name, id))
            .as("%s#%d is reserved", name, id)
            .isEqualTo(subject.reserved.contains(id));
      }
      SubjectState state = store.view().subject(name);
      assertThat(state == null ? 0 : state.stored().messages()).isEqualTo(stored.size());
      assertThat(state == null ? 0 : state.stored().bytes())
          .isEqualTo(stored.stream().mapToLong(m -> m.frame().length).sum());
      assertThat(state != null && !state.isDeleted()).isEqualTo(subject.exists);
      assertThat(reader.settings(name)).isEqualTo(subject.settings);
      assertThat(reader.firstId(name)).isEqualTo(subject.firstId);
      assertThat(state == null ? 0 : state.kept().messages()).isEqualTo(subject.kept.size());
      assertThat(state == null ? 0 : state.kept().removedId()).isEqualTo(subject.removedId);
      assertThat(store.view().agingId(name)).isEqualTo(subject.agingId);
      assertThat(reader.removalsDue(9).stream().anyMatch(due -> due.subject().equals(name)))
          .isEqualTo(subject.removedId < subject.removableId(defersRemovals()));
      assertThat(reader.evictedId(name))
          .isEqualTo(isTiered() ? subject.evictedId : subject.archivedId);
      assertThat(reader.evictedRanges(name, 1, Integer.MAX_VALUE))
          .isEqualTo(List.copyOf(subject.evicted.values()));
      if (archiving) {
        assertThat(
                reader.archiveRemovalsDue(null, Long.MAX_VALUE, 9).stream()
                    .anyMatch(due -> due.subject().equals(name)))
            .isEqualTo(subject.archiveRemovedId < subject.firstId - 1);
      }
      assertMaxAgeIsEnforceable(reader, name, subject);
      assertThat(state == null ? 0 : state.archived().messages())
          .isEqualTo(subject.archivedMessages);
    }
    assertBacklog(store, names);
    assertThat(store.view().origins().keySet()).isEqualTo(origins.keySet());
    origins.forEach((id, expected) -> {
      OriginState origin = store.view().origins().getOrDefault(id, OriginState.NEW);
      assertThat(origin.lastSequence()).isEqualTo(expected.last);
      assertThat(origin.lastTimeMillis()).isEqualTo(expected.lastMillis);
      for (long sequence = 1; sequence <= expected.last; sequence++) {
        assertThat(origin.outcome(sequence))
            .isEqualTo(sequence > expected.last - 8 ? expected.responses.get(sequence) : null);
      }
    });
  }

  /**
   * Checks that a leader would find the subject, and purge exactly the messages that are too old.
   */
  private void assertMaxAgeIsEnforceable(ShardReader reader, Subject name, SubjectModel subject) {
    if (!purgesByAge() || subject.settings.maxAgeSeconds() == 0 || subject.kept.isEmpty()) {
      return;
    }
    assertThat(reader.aging(0, 9)).anyMatch(aging -> aging.subject().equals(name));
    long cutoffMillis = nowMillis - 1_000L * subject.settings.maxAgeSeconds();
    long keptFromId = reader.firstIdAtOrAfter(name, cutoffMillis);
    assertThat(subject.messages.tailMap(subject.firstId).values())
        .allMatch(message ->
            (message.getId() < keptFromId) == (message.getPublishedAtMillis() < cutoffMillis));
  }

  /** Checks that the backlog contains every unarchived ID exactly once. */
  private void assertBacklog(RocksShardStore store, List<Subject> names) {
    Map<Subject, List<Long>> idsBySubject = new HashMap<>();
    long messages = 0;
    for (BacklogRange run : store.reader().backlog(-1, Long.MAX_VALUE, Long.MAX_VALUE)) {
      messages += run.messages();
      for (long id = run.fromId(); id <= run.toId(); id++) {
        idsBySubject.computeIfAbsent(run.subject(), s -> new ArrayList<>()).add(id);
        SubjectModel subject = subjects.getOrDefault(run.subject(), new SubjectModel());
        assertThat(run.logIndex()).isEqualTo(subject.indexById.get(id));
        assertThat(run.isReserved()).isEqualTo(subject.reserved.contains(id));
      }
    }
    for (Subject name : names) {
      SubjectModel subject = subjects.getOrDefault(name, new SubjectModel());
      assertThat(idsBySubject.getOrDefault(name, List.of()))
          .isEqualTo(
              archiving
                  ? List.copyOf(subject.indexById.tailMap(subject.archivedId, false).keySet())
                  : List.of());
    }
    ArchiveState archive = store.reader().archive();
    assertThat(archive.backlogMessages()).isEqualTo(messages);
    assertThat(archive.backlogIds())
        .isEqualTo(idsBySubject.values().stream().mapToLong(List::size).sum());
    assertThat(archive.backlogBytes())
        .isEqualTo(
            archiving
                ? subjects.values().stream()
                    .flatMap(subject -> subject.unarchivedBytesById.values().stream())
                    .mapToLong(Integer::longValue)
                    .sum()
                : 0);
  }

  private static MessageResponse parsed(StoredMessage message) {
    try {
      return MessageResponse.parseFrom(ByteString.copyFrom(message.frame()));
    } catch (InvalidProtocolBufferException e) {
      throw new AssertionError("not a MessageResponse", e);
    }
  }
}
