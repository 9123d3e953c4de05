package org.raftbroker.storage.rocksdb;

import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Parser;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListMap;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Group;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.PatternIndex;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.proto.log.LogDeadLetter;
import org.raftbroker.proto.log.LogGroup;
import org.raftbroker.storage.GroupChanges;
import org.raftbroker.storage.GroupChanges.DeadLetterKey;
import org.raftbroker.storage.GroupChanges.ReasonKey;
import org.raftbroker.storage.GroupChanges.Resent;
import org.raftbroker.storage.GroupChanges.WorkerKey;
import org.raftbroker.storage.GroupReader.Failure;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * Stores groups and their workers, failure reasons and dead letters. The groups are also kept in
 * memory, because each publish needs them. Only the apply thread writes; any thread may read.
 */
final class GroupRows {
  /** The number of pattern comparisons that cost about as much as one group update. */
  private static final int COMPARISONS_PER_UPDATE = 16;

  /** Maximum number of dead-letter bytes to measure exactly. The rest is estimated. */
  private static final long MAX_MEASURED_BYTES = 16 << 20;

  private final Database db;

  // Cached dead-letter sizes, by prefix and range. The whole map is replaced when dead letters
  // change, so that a slow measurement cannot store an outdated result.
  private volatile Map<List<Object>, Long> measured = new ConcurrentHashMap<>();
  private final NavigableMap<String, Group> byName = new ConcurrentSkipListMap<>();
  // Group names indexed by subject pattern. Copy-on-write.
  private volatile PatternIndex<String> namesBySubject;

  GroupRows(Database db) {
    this.db = db;
    db.scan(
        db.rows,
        Rows.numbers(Rows.GROUP),
        Rows.after(Rows.GROUP),
        row -> {
          Group group = Group.of(parse(LogGroup.parser(), row.value()));
          byName.put(group.name(), group);
          return true;
        });
    namesBySubject = index();
  }

  private PatternIndex<String> index() {
    PatternIndex<String> index = new PatternIndex<>();
    byName.forEach((name, group) -> group.patterns().forEach(pattern -> index.add(pattern, name)));
    return index;
  }

  @Nullable Group group(String name) {
    return byName.get(name);
  }

  List<Group> groups(String afterName, int limit) {
    return byName.tailMap(afterName, false).values().stream().limit(limit).toList();
  }

  /** Returns the groups that match a subject, in the same order on every replica. */
  List<Group> of(Subject subject) {
    PatternIndex<String> index = namesBySubject;
    if (index.isEmpty()) {
      return List.of();
    }
    Set<String> names = new LinkedHashSet<>(2);
    index.forEachMatch(subject, names::add);
    List<Group> found = new ArrayList<>(names.size());
    for (String name : names) {
      Optional.ofNullable(byName.get(name)).ifPresent(found::add);
    }
    return found;
  }

  /** Implements {@code GroupReader.fanOut}. */
  int fanOut(Subject subject) {
    PatternIndex<String> index = namesBySubject;
    if (index.isEmpty()) {
      return 0;
    }
    int[] matches = {0};
    int compared = index.forEachMatch(subject, name -> matches[0]++);
    return matches[0] + (compared - matches[0]) / COMPARISONS_PER_UPDATE;
  }

  /** Implements {@code GroupReader.deadLetterBytes}. */
  long deadLetterBytes(String prefix, HashRange range) {
    return measured.computeIfAbsent(
        List.of(prefix, range), key -> measureDeadLetters(prefix, range));
  }

  private long measureDeadLetters(String prefix, HashRange range) {
    long bytes = 0;
    for (Group group : byName.values()) {
      if (group.patterns().stream()
          .map(SubjectPattern::prefix)
          .noneMatch(own -> own.startsWith(prefix) || prefix.startsWith(own))) {
        continue;
      }
      if (group.progress().deadLetters() > 0) {
        bytes = addBytes(bytes, Rows.numbersAndText(prefix, Rows.DEAD_LETTER, group.id()), range);
        bytes = addBytes(bytes, Rows.numbersAndText(prefix, Rows.DEAD_CONTENT, group.id()), range);
      }
      bytes = addBytes(bytes, Rows.numbersAndText(prefix, Rows.RESENT, group.epoch()), range);
    }
    return bytes;
  }

  /** Returns {@code sum} plus the size of the rows with a key prefix. */
  private long addBytes(long sum, byte[] keyPrefix, HashRange range) {
    byte[] end = Rows.afterPrefix(keyPrefix);
    if (sum >= MAX_MEASURED_BYTES) {
      return sum + db.bytes(db.rows, keyPrefix, end);
    }
    long[] bytes = {sum};
    db.scan(
        db.rows,
        keyPrefix,
        end,
        row -> {
          if (bytes[0] >= MAX_MEASURED_BYTES) {
            bytes[0] += db.bytes(db.rows, row.key(), end);
            return false;
          }
          if (range.contains(subjectOf(row.key()))) {
            bytes[0] += (long) row.key().length + row.value().length;
          }
          return true;
        });
    return bytes[0];
  }

  private static Subject subjectOf(byte[] messageKey) {
    return Subject.accepted(
        Rows.text(Arrays.copyOf(messageKey, messageKey.length - Long.BYTES - 1), 1));
  }

  List<Group> searching() {
    return byName.values().stream().filter(group -> group.progress().isSearching()).toList();
  }

  /** Updates the in-memory groups after an entry's batch has been written. */
  void remember(GroupChanges changes) {
    boolean hasOtherPatterns = !changes.endedGroups().isEmpty();
    for (Map.Entry<String, Optional<Group>> changed : changes.groups().entrySet()) {
      if (changed.getValue().isPresent()) {
        hasOtherPatterns |= byName.put(changed.getKey(), changed.getValue().get()) == null;
      } else {
        byName.remove(changed.getKey());
      }
    }
    if (hasOtherPatterns) {
      namesBySubject = index();
    }
    if (!changes.deadLetters().isEmpty()
        || !changes.resent().isEmpty()
        || !changes.endedEpochs().isEmpty()
        || !changes.endedGroups().isEmpty()) {
      measured = new ConcurrentHashMap<>();
    }
  }

  Map<Long, Long> workers(Group group) {
    Map<Long, Long> generations = new HashMap<>();
    db.scan(
        db.rows,
        Rows.numbers(Rows.WORKER, group.epoch()),
        Rows.after(Rows.WORKER, group.epoch()),
        row -> {
          generations.put(Rows.number(row.key(), 1), Rows.valueOf(row.value()));
          return true;
        });
    return generations;
  }

  @Nullable StoredMessage resent(Group group, Subject subject, long fromId, long toId) {
    Database.Row row =
        db.first(
            db.rows,
            messageKey(Rows.RESENT, group.epoch(), subject.name(), fromId),
            messageKey(Rows.RESENT, group.epoch(), subject.name(), toId + 1));
    return row == null ? null : StoredMessage.ofFrame(subject, row.value());
  }

  List<Failure> failures(
      Group group, String afterSubject, long afterId, int limit, HashRange range) {
    return db.list(
        db.rows,
        messageKey(Rows.REASON, group.epoch(), afterSubject, afterId + 1),
        Rows.after(Rows.REASON, group.epoch()),
        limit,
        row -> {
          int idAt = row.key().length - Long.BYTES;
          Subject subject = subjectOf(row.key());
          return range.contains(subject)
              ? new Failure(
                  subject,
                  ByteBuffer.wrap(row.key()).getLong(idAt),
                  new String(row.value(), StandardCharsets.UTF_8))
              : null;
        });
  }

  String lastFailure(Group group, Subject subject, long id) {
    byte[] row = db.get(messageKey(Rows.REASON, group.epoch(), subject.name(), id));
    return row == null ? "" : new String(row, StandardCharsets.UTF_8);
  }

  @Nullable LogDeadLetter deadLetter(Group group, Subject subject, long id) {
    byte[] letter = db.get(messageKey(Rows.DEAD_LETTER, group.id(), subject.name(), id));
    byte[] content =
        letter == null
            ? null
            : db.get(messageKey(Rows.DEAD_CONTENT, group.id(), subject.name(), id));
    return letter == null || content == null
        ? null
        : parse(LogDeadLetter.parser(), content).toBuilder()
            .mergeFrom(parse(LogDeadLetter.parser(), letter))
            .build();
  }

  List<LogDeadLetter> deadLetters(
      Group group, String afterSubject, long afterId, int limit, HashRange range) {
    return db.list(
        db.rows,
        messageKey(Rows.DEAD_LETTER, group.id(), afterSubject, afterId + 1),
        Rows.after(Rows.DEAD_LETTER, group.id()),
        limit,
        row -> {
          LogDeadLetter letter = parse(LogDeadLetter.parser(), row.value());
          return range.contains(Subject.accepted(letter.getSubject())) ? letter : null;
        });
  }

  void write(WriteBatch batch, GroupChanges changes) throws RocksDBException {
    for (Map.Entry<String, Optional<Group>> changed : changes.groups().entrySet()) {
      write(
          batch,
          groupKey(changed.getKey()),
          changed.getValue().map(group -> group.toProto().toByteArray()));
    }
    for (GroupChanges.ReasonRange range : changes.deletedReasons()) {
      batch.deleteRange(
          messageKey(Rows.REASON, range.epoch(), range.subject().name(), range.fromId()),
          messageKey(Rows.REASON, range.epoch(), range.subject().name(), range.toId() + 1));
    }
    for (Map.Entry<ReasonKey, Optional<String>> changed : changes.reasons().entrySet()) {
      ReasonKey key = changed.getKey();
      write(
          batch,
          messageKey(Rows.REASON, key.epoch(), key.subject().name(), key.id()),
          changed.getValue().map(reason -> reason.getBytes(StandardCharsets.UTF_8)));
    }
    for (Map.Entry<WorkerKey, Optional<Long>> changed : changes.workers().entrySet()) {
      WorkerKey key = changed.getKey();
      write(
          batch,
          Rows.numbers(Rows.WORKER, key.epoch(), key.session()),
          changed.getValue().map(Rows::value));
    }
    for (Resent resent : changes.resent()) {
      write(batch, resent);
    }
    for (long epoch : changes.endedEpochs()) {
      deleteAll(batch, Rows.REASON, epoch);
      deleteAll(batch, Rows.WORKER, epoch);
      deleteAll(batch, Rows.RESENT, epoch);
    }

    for (Map.Entry<DeadLetterKey, Optional<LogDeadLetter>> changed :
        changes.deadLetters().entrySet()) {
      DeadLetterKey key = changed.getKey();
      // Store the metadata and the content in separate rows, so that listings do not read message
      // bodies.
      write(
          batch,
          messageKey(Rows.DEAD_LETTER, key.groupId(), key.subject().name(), key.id()),
          changed
              .getValue()
              .map(letter -> letter.toBuilder().clearBody().clearHeaders().build().toByteArray()));
      write(
          batch,
          messageKey(Rows.DEAD_CONTENT, key.groupId(), key.subject().name(), key.id()),
          changed
              .getValue()
              .map(letter ->
                  LogDeadLetter.newBuilder()
                      .setBody(letter.getBody())
                      .putAllHeaders(letter.getHeadersMap())
                      .build()
                      .toByteArray()));
    }

    for (long groupId : changes.endedGroups()) {
      deleteAll(batch, Rows.DEAD_LETTER, groupId);
      deleteAll(batch, Rows.DEAD_CONTENT, groupId);
    }
  }

  /** Returns the approximate size of the dead letters that the changes will delete. */
  long deletedBytes(GroupChanges changes) {
    long bytes = 0;
    for (Map.Entry<DeadLetterKey, Optional<LogDeadLetter>> changed :
        changes.deadLetters().entrySet()) {
      DeadLetterKey key = changed.getKey();
      byte[] content =
          changed.getValue().isPresent()
              ? null
              : db.get(
                  messageKey(Rows.DEAD_CONTENT, key.groupId(), key.subject().name(), key.id()));
      bytes += content == null ? 0 : content.length;
    }
    for (long groupId : changes.endedGroups()) {
      bytes +=
          db.bytes(
              db.rows,
              Rows.numbers(Rows.DEAD_CONTENT, groupId),
              Rows.after(Rows.DEAD_CONTENT, groupId));
    }
    return bytes;
  }

  private static void write(WriteBatch batch, byte[] key, Optional<byte[]> value)
      throws RocksDBException {
    if (value.isPresent()) {
      batch.put(key, value.get());
    } else {
      batch.delete(key);
    }
  }

  private static void write(WriteBatch batch, Resent resent) throws RocksDBException {
    long epoch = resent.key().epoch();
    String subject = resent.key().subject().name();
    byte[] first = messageKey(Rows.RESENT, epoch, subject, resent.fromId());
    if (resent.fromId() == resent.toId()) {
      write(batch, first, Optional.ofNullable(resent.message()).map(StoredMessage::frame));
    } else {
      batch.deleteRange(first, messageKey(Rows.RESENT, epoch, subject, resent.toId() + 1));
    }
  }

  private static void deleteAll(WriteBatch batch, byte tag, long number) throws RocksDBException {
    batch.deleteRange(Rows.numbers(tag, number), Rows.after(tag, number));
  }

  private static byte[] groupKey(String name) {
    return Rows.numbersAndText(name, Rows.GROUP);
  }

  private static byte[] messageKey(byte tag, long owner, String subject, long id) {
    byte[] beginning = Rows.numbersAndText(subject + '\0', tag, owner);
    return ByteBuffer.allocate(beginning.length + 8).put(beginning).putLong(id).array();
  }

  static <T> T parse(Parser<T> parser, byte[] row) {
    try {
      return parser.parseFrom(row);
    } catch (InvalidProtocolBufferException e) {
      throw new IllegalStateException("cannot decode a group row", e);
    }
  }
}
