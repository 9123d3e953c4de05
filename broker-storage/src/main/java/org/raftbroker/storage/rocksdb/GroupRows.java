package org.raftbroker.storage.rocksdb;

import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Parser;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Group;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.log.LogDeadLetter;
import org.raftbroker.proto.log.LogGroup;
import org.raftbroker.storage.GroupChanges;
import org.raftbroker.storage.GroupChanges.DeadLetterKey;
import org.raftbroker.storage.GroupChanges.ReasonKey;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * Groups, the reasons of their failures and their dead letters on disk. Nothing is kept in memory.
 * Any thread may read.
 */
record GroupRows(Database db) {
  @Nullable Group group(String name) {
    byte[] row = db.get(groupKey(name));
    return row == null ? null : Group.of(parse(LogGroup.parser(), row));
  }

  List<Group> groups(String afterName, int limit) {
    return db.list(
        db.rows,
        groupKey(afterName + '\0'),
        Rows.after(Rows.GROUP),
        limit,
        row -> Group.of(parse(LogGroup.parser(), row.value())));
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

  List<LogDeadLetter> deadLetters(Group group, String afterSubject, long afterId, int limit) {
    return db.list(
        db.rows,
        messageKey(Rows.DEAD_LETTER, group.id(), afterSubject, afterId + 1),
        Rows.after(Rows.DEAD_LETTER, group.id()),
        limit,
        row -> parse(LogDeadLetter.parser(), row.value()));
  }

  void write(WriteBatch batch, GroupChanges changes) throws RocksDBException {
    for (Map.Entry<String, Optional<Group>> changed : changes.groups().entrySet()) {
      write(
          batch,
          groupKey(changed.getKey()),
          changed.getValue().map(group -> group.toProto().toByteArray()));
    }
    for (Map.Entry<ReasonKey, Optional<String>> changed : changes.reasons().entrySet()) {
      ReasonKey key = changed.getKey();
      write(
          batch,
          messageKey(Rows.REASON, key.epoch(), key.subject().name(), key.id()),
          changed.getValue().map(reason -> reason.getBytes(StandardCharsets.UTF_8)));
    }
    for (long epoch : changes.endedEpochs()) {
      deleteAll(batch, Rows.REASON, epoch);
    }

    for (Map.Entry<DeadLetterKey, Optional<LogDeadLetter>> changed :
        changes.deadLetters().entrySet()) {
      DeadLetterKey key = changed.getKey();
      // Two rows, so that a list does not read bodies.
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
              .map(
                  letter ->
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

  /** Returns the bytes of the dead letters that changes will delete, roughly. */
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

  private static <T> T parse(Parser<T> parser, byte[] row) {
    try {
      return parser.parseFrom(row);
    } catch (InvalidProtocolBufferException e) {
      throw new IllegalStateException("a row of a group cannot be decoded", e);
    }
  }
}
