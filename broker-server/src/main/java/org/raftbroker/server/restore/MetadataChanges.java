package org.raftbroker.server.restore;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.raftbroker.group.Cursor;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.log.LogDeadLetter;
import org.raftbroker.proto.log.LogMetadataPage.Row;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.GroupChanges;
import org.raftbroker.storage.GroupChanges.CursorKey;
import org.raftbroker.storage.SubjectState;

/**
 * The changes to a shard's metadata that no delta contains yet, within a memory limit. Replaying
 * them over a scan that began later gives the exact state after the last entry (a fuzzy checkpoint
 * with a redo log). The apply thread adds changes; any thread may take them.
 */
final class MetadataChanges {
  /** Heap usage of a change, excluding its subject name and content. */
  private static final int CHANGE_BYTES = 144;

  private final long maxBytes;

  // Guarded by this.
  private Set<Subject> subjects = new LinkedHashSet<>();
  private Map<CursorKey, byte[]> cursors = new LinkedHashMap<>();
  private List<Row> rows = new ArrayList<>();
  private long subjectBytes;
  private long rowBytes;
  private long logMillis;
  private long logIndex = -1;
  private long awaitedIndex = Long.MAX_VALUE;
  private CompletableFuture<Void> awaited = new CompletableFuture<>();
  private boolean hasDeletions;
  private boolean isIncomplete;

  MetadataChanges(long maxBytes) {
    this.maxBytes = maxBytes;
  }

  synchronized void add(Changes changes) {
    onReached(changes.logIndex());
    if (isIncomplete) {
      return;
    }
    logMillis = changes.timeMillis();
    changes.subjects().forEach((subject, state) -> addSubject(changes, subject, state));
    GroupChanges groups = changes.groups();
    groups.cursors().forEach(this::addCursor);
    groups.timers().forEach(this::addTimer);
    groups.deadLetters().forEach(this::addDeadLetter);
    groups.resent().forEach(this::addResent);
    hasDeletions |= groups.mayDeleteBodies() || !changes.kept().forgotten().isEmpty();
    if (subjectBytes + rowBytes > maxBytes) {
      abandon();
    }
  }

  /** Records that all entries up to an index were added, or were applied before any scan. */
  synchronized void onReached(long index) {
    logIndex = Math.max(logIndex, index);
    if (logIndex >= awaitedIndex) {
      awaited.complete(null);
    }
  }

  /** Returns a future that completes once an entry was added. Replaces the previous future. */
  synchronized CompletableFuture<Void> await(long index) {
    awaitedIndex = index;
    awaited = new CompletableFuture<>();
    onReached(logIndex);
    return awaited;
  }

  /** Records only the name, because the row is needed once per delta and takes a read. */
  private void addSubject(Changes changes, Subject subject, SubjectState state) {
    boolean mayHaveOtherRow =
        changes.tier().evicted().containsKey(subject)
            || state.firstId() > 1
            || (state.expiringId() != 0 && state.stored().messages() == 0);
    if (mayHaveOtherRow && subjects.add(subject)) {
      subjectBytes += CHANGE_BYTES + subject.name().length();
    }
  }

  private void addCursor(CursorKey key, Cursor cursor) {
    byte[] value = cursor.encode();
    byte[] before = cursors.put(key, value);
    rowBytes +=
        value.length
            + (before == null ? CHANGE_BYTES + key.subject().name().length() : -before.length);
  }

  private void addTimer(GroupChanges.TimerChange change) {
    Cursor.Open timer = change.timer();
    Row.Builder row =
        MetadataPages.timerRow(
            change.key().subject(), timer == null ? Cursor.Open.untried(1) : timer);
    if (change.isDeleted()) {
      row.setDeletedToId(timer == null ? Long.MAX_VALUE : timer.id());
    }
    addRow(row, change.key().epoch());
  }

  private void addDeadLetter(GroupChanges.DeadLetterKey key, Optional<LogDeadLetter> letter) {
    hasDeletions |= letter.isEmpty();
    addRow(
        letter
            .map(MetadataPages::deadLetterRow)
            .orElseGet(() -> deletion(key.subject(), key.id(), key.id())),
        key.groupId());
  }

  private void addResent(GroupChanges.Resent change) {
    StoredMessage message = change.message();
    addRow(
        message == null
            ? deletion(change.key().subject(), change.fromId(), change.toId()).setResent(true)
            : MetadataPages.resentRow(message),
        change.key().epoch());
  }

  private static Row.Builder deletion(Subject subject, long fromId, long toId) {
    return Row.newBuilder()
        .setSubject(subject.name())
        .setDeadLetter(LogDeadLetter.newBuilder().setId(fromId))
        .setDeletedToId(toId);
  }

  private void addRow(Row.Builder builder, long owner) {
    Row row = builder.setOwner(owner).build();
    rows.add(row);
    rowBytes += CHANGE_BYTES + row.getSerializedSize();
  }

  /** Frees the memory, and ignores further changes. */
  synchronized void abandon() {
    isIncomplete = true;
    subjects = Set.of();
    cursors = Map.of();
    rows = List.of();
  }

  /** Returns whether no change has been dropped so far. */
  synchronized boolean isComplete() {
    return !isIncomplete;
  }

  synchronized boolean isHalfFull() {
    return !isIncomplete && subjectBytes + rowBytes > maxBytes / 2;
  }

  /** Returns whether any change has deleted a body or a subject, which earlier pages still have. */
  synchronized boolean hasDeletions() {
    return hasDeletions;
  }

  /** Returns the log time of the last entry, or 0 if there was none. */
  synchronized long logMillis() {
    return logMillis;
  }

  /** Removes and returns the subjects whose rows may have changed. */
  synchronized Set<Subject> takeSubjects() {
    Set<Subject> taken = subjects;
    subjects = new LinkedHashSet<>();
    subjectBytes = 0;
    return taken;
  }

  /** Removes and returns the changed rows of groups, in an order in which they can be replayed. */
  synchronized Stream<Row> takeRows() {
    Stream<Row> taken =
        Stream.concat(cursors.entrySet().stream().map(MetadataChanges::toRow), rows.stream());
    cursors = new LinkedHashMap<>();
    rows = new ArrayList<>();
    rowBytes = 0;
    return taken;
  }

  private static Row toRow(Map.Entry<CursorKey, byte[]> cursor) {
    return MetadataPages.cursorRow(cursor.getKey().subject(), Cursor.decode(cursor.getValue()))
        .setOwner(cursor.getKey().epoch())
        .build();
  }
}
