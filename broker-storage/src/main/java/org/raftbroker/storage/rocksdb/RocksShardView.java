package org.raftbroker.storage.rocksdb;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Group;
import org.raftbroker.group.Pending;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.log.LogDeadLetter;
import org.raftbroker.storage.BacklogRange;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.GroupChanges;
import org.raftbroker.storage.KeyState;
import org.raftbroker.storage.KnownSubject;
import org.raftbroker.storage.LegacyFormat;
import org.raftbroker.storage.OriginState;
import org.raftbroker.storage.ShardView;
import org.raftbroker.storage.ShardView.ExpiringKeys;
import org.raftbroker.storage.ShardView.ExpiringMessage;
import org.raftbroker.storage.SubjectState;

/** The shard state against which the next entry is applied. Confined to the apply thread. */
final class RocksShardView extends RocksShardReader.Direct implements ShardView {
  /**
   * Maximum number of subjects from which one entry removes messages. Must be identical on all
   * replicas.
   */
  private static final int MAX_REMOVAL_SUBJECTS = 16_384;

  RocksShardView(RocksShardStore store) {
    super(store);
  }

  @Override
  public List<Subject> allSubjects(String afterName, int limit) {
    return store.db.list(
        store.db.rows,
        Rows.subjectKey(afterName + '\0'),
        Rows.after(Rows.SUBJECT),
        limit,
        row -> Subject.accepted(Rows.text(row.key(), 0)));
  }

  @Override
  public List<LogDeadLetter> allDeadLetters(
      Group group, String afterSubject, long afterId, int limit) {
    return store.groups.deadLetters(group, afterSubject, afterId, limit, HashRange.ALL);
  }

  @Override
  public @Nullable SubjectState subject(Subject subject) {
    SubjectState state = store.subjectRows.getAndCache(subject);
    return state == null ? null : converted(store, state);
  }

  @Override
  public Set<Subject> untouched(Group group, List<Subject> subjects) {
    Set<Subject> untouched = store.cursors.absent(group.epoch(), subjects);
    untouched.retainAll(store.pending.absent(group.epoch(), subjects));
    return untouched;
  }

  @Override
  public @Nullable Pending pending(Group group, Subject subject) {
    return store.pending.getAndCache(new GroupChanges.CursorKey(group.epoch(), subject));
  }

  @Override
  public Map<Long, OriginState> origins() {
    return Collections.unmodifiableMap(store.origins);
  }

  @Override
  public @Nullable KeyState key(@Nullable Subject subject, String key, long nowMillis) {
    if (store.keys.isUnused(key)) {
      return null;
    }
    KeyState known;
    if (subject == null) {
      known = store.keys.find(KeyRows.NO_SUBJECT, key);
    } else {
      SubjectState state = subject(subject);
      known = state == null ? null : store.keys.find(state.number(), key);
    }
    return known == null || known.forgottenAtMillis() <= nowMillis ? null : known;
  }

  @Override
  public List<ExpiringMessage> expiredMessages(long nowMillis, int limit) {
    Map<Long, Subject> names = new HashMap<>();
    List<ExpiringMessage> found = new ArrayList<>();
    store.db.scan(
        store.db.rows,
        store.nextExpires,
        Rows.numbers(Rows.EXPIRES, nowMillis + 1),
        row -> {
          if (found.size() >= limit || names.size() >= maxRemovalSubjects()) {
            return false;
          }
          long number = Rows.number(row.key(), 1);
          ByteBuffer value = ByteBuffer.wrap(row.value());
          return found.add(
              new ExpiringMessage(
                  names.computeIfAbsent(number, store::nameIfKnown),
                  number,
                  Rows.number(row.key(), 2),
                  Rows.number(row.key(), 0),
                  value.getInt(),
                  value.hasRemaining() ? value.getLong() : ExpiringMessage.UNKNOWN_POSITION));
        });
    return found;
  }

  private int maxRemovalSubjects() {
    return LegacyFormat.UNBOUNDED_REMOVALS.appliesAt(level())
        ? Integer.MAX_VALUE
        : MAX_REMOVAL_SUBJECTS;
  }

  @Override
  public List<ExpiringKeys> expiredKeys(long nowMillis, int limit) {
    return store.db.list(
        store.db.rows,
        store.nextForgets,
        Rows.numbers(Rows.FORGETS, nowMillis + 1),
        limit,
        row ->
            new ExpiringKeys(
                Rows.number(row.key(), 1), Rows.text(row.key(), 2), Rows.number(row.key(), 0)));
  }

  @Override
  public List<BacklogRange> backlog(long upToIndex) {
    return backlog(store, -1, run -> run.logIndex() <= upToIndex);
  }

  @Override
  public long reservedIds(Subject subject, long fromId, long toId) {
    long[] ids = {0};
    forEachReservedRange(
        store,
        subject,
        fromId,
        run -> {
          ids[0] += Math.max(0, Math.min(toId, run.toId()) - Math.max(fromId, run.fromId()) + 1);
          return run.toId() < toId;
        });
    return ids[0];
  }

  @Override
  public Changes.@Nullable SizeMark lastSizeMark(
      Subject subject, long fromId, long maxPublishedBytes) {
    SubjectState state = subject(subject);
    if (state == null) {
      return null;
    }
    Changes.SizeMark[] last = {null};
    store.db.scan(
        store.db.rows,
        Rows.numbers(Rows.SIZE_MARK, state.number(), fromId),
        Rows.after(Rows.SIZE_MARK, state.number()),
        row -> {
          long publishedBytes = Rows.valueOf(row.value());
          if (publishedBytes > maxPublishedBytes) {
            return false;
          }
          last[0] = new Changes.SizeMark(subject, Rows.number(row.key(), 1), publishedBytes);
          return true;
        });
    return last[0];
  }

  @Override
  public List<Changes.RemovedRange> unreadable(int maxMessages, long maxBytes) {
    List<Changes.RemovedRange> runs = new ArrayList<>();
    long messagesLeft = maxMessages;
    long bytesLeft = maxBytes;
    for (KnownSubject known : removalsDue(Math.min(maxMessages, maxRemovalSubjects()))) {
      if (messagesLeft <= 0 || bytesLeft <= 0) {
        break;
      }
      SubjectState state = known.state();
      if (state.removableId() >= state.lastId()) {
        // The subject retains no messages, so take the totals from its state instead of reading the
        // messages.
        runs.add(
            new Changes.RemovedRange(
                known.subject(),
                state.number(),
                state.kept().removedId() + 1,
                state.lastId(),
                state.stored().messages(),
                state.stored().bytes()));
        messagesLeft--;
        continue;
      }
      Changes.RemovedRange run = unreadable(known, messagesLeft, bytesLeft);
      messagesLeft -= Math.max(1, run.messages());
      bytesLeft -= run.bytes();
      runs.add(run);
    }
    return runs;
  }

  private Changes.RemovedRange unreadable(KnownSubject known, long maxMessages, long maxBytes) {
    long number = known.state().number();
    long fromId = known.state().kept().removedId() + 1;
    long[] toId = {known.state().removableId()};
    long[] messages = {0};
    long[] bytes = {0};
    if (toId[0]
        < fromId) { // a removal from before feature level 3, which concerns only the archive
      return new Changes.RemovedRange(known.subject(), number, fromId, fromId - 1, 0, 0);
    }
    store.db.scan(
        store.db.messages,
        Rows.messageKey(number, fromId),
        Rows.messageKey(number, toId[0] + 1),
        row -> {
          if (messages[0] == maxMessages || bytes[0] >= maxBytes) {
            toId[0] = Rows.number(row.key(), 1) - 1;
            return false;
          }
          messages[0]++;
          bytes[0] += FramePointer.frameBytes(row.value());
          return true;
        });
    return new Changes.RemovedRange(
        known.subject(), number, fromId, toId[0], messages[0], bytes[0]);
  }

  @Override
  public long agingId(Subject subject) {
    SubjectState state = subject(subject);
    byte[] value = state == null ? null : store.db.get(Rows.numbers(Rows.AGING, state.number()));
    return value == null ? 0 : Rows.valueOf(value);
  }
}
