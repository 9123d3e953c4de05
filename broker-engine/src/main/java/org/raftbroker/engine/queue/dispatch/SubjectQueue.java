package org.raftbroker.engine.queue.dispatch;

import java.util.HashSet;
import java.util.NavigableSet;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.SubjectState;

/**
 * One subject of a group while it has work: which of its messages may go to a worker next, and
 * since when. Its cursor is ahead of the store by the steps that are not committed yet. Only
 * touched on the dispatcher's thread.
 */
abstract sealed class SubjectQueue permits OrderedQueue, UnorderedQueue {
  /** Heap of a queue and its places in the scheduler, with a name of usual length. */
  private static final int HEAP_BYTES = 640;

  /** An id that may be leased from a time on, in milliseconds since the Unix epoch; 0: any time. */
  record Next(long id, long dueMillis) {}

  final Subject subject;
  final Cursor cursor;
  final ReadAhead ahead = new ReadAhead();

  /** Its place in the scheduler, which alone writes it. */
  final Placement placement = new Placement();

  // Ids that a worker holds, or whose settlement is not committed yet.
  private final Set<Long> taken = new HashSet<>(2);
  private long lastMessageId;
  private long firstKeptId;
  // No message that is still unread was due before this time.
  private long sinceMillis;
  private int pins;
  private boolean awaitsCommit;
  private boolean hasSkipped;
  private boolean blocked;
  private boolean begun;
  private boolean dropped;

  static final class Placement {
    int bucket;

    /** The line that it waits in, if any. The next two fields must not change meanwhile. */
    @Nullable NavigableSet<SubjectQueue> line;

    long dueMillis;
    long sequence;
    MemoryBudget.@Nullable Account account;
    int countedBytes;
  }

  SubjectQueue(Subject subject, Cursor cursor) {
    this.subject = subject;
    this.cursor = cursor;
    this.begun = cursor.isStarted();
  }

  static SubjectQueue of(Group group, Subject subject, Cursor cursor, long nowMillis) {
    return group.isOrdered()
        ? new OrderedQueue(subject, cursor)
        : new UnorderedQueue(group, subject, cursor, nowMillis);
  }

  /**
   * Returns the id with which the next batch begins; null if none can until something else happens.
   */
  abstract @Nullable Next next(long nowMillis);

  /** Returns since when the result of {@link #next} has been due, as far as it is known. */
  long dueSince(Next next) {
    return Math.max(next.dueMillis, sinceMillis);
  }

  /** Records that no unread message was due before a time. Returns whether that is news. */
  boolean learnSince(long millis) {
    boolean isLater = millis > sinceMillis;
    sinceMillis = Math.max(sinceMillis, millis);
    return isLater;
  }

  /** Learns what was published or removed. Either can make a message due now. */
  void learn(SubjectState state, long nowMillis) {
    lastMessageId = Math.max(lastMessageId, state.head().messageId());
    firstKeptId = Math.max(firstKeptId, state.firstId());
    sinceMillis = Math.min(sinceMillis, nowMillis);
    ahead.dropBefore(firstKeptId);
  }

  /** Returns the id of the group's last message, as far as the dispatcher has learned. */
  long head() {
    return cursor.head(lastMessageId);
  }

  long firstKeptId() {
    return firstKeptId;
  }

  boolean isRemoved(long id) {
    return cursor.isRemoved(id, firstKeptId);
  }

  /** Returns whether an id may join a batch, or be claimed for one, whatever the time. */
  boolean isFree(long id) {
    return id <= head() && cursor.unsettled(id) != null && !taken.contains(id);
  }

  /**
   * Holds back an id that {@link #next} returned. The store does not need to know: it finds the
   * same reason again.
   */
  abstract void delay(long id, long dueMillis);

  /** Keeps an id from other batches until it is given back. */
  void take(long id) {
    taken.add(id);
  }

  boolean isTaken(long id) {
    return taken.contains(id);
  }

  boolean hasTakenIds() {
    return !taken.isEmpty();
  }

  /** Returns a taken id, whether it is settled now or not. */
  void giveBack(long id) {
    taken.remove(id);
  }

  /** Returns the time before which the log allows no attempt of an unsettled id. */
  long dueMillis(long id) {
    Cursor.Open open = cursor.unsettled(id);
    return open == null || isRemoved(id) ? 0 : open.dueMillis();
  }

  int heapBytes() {
    return HEAP_BYTES + cursor.openBytes() + ahead.heapBytes();
  }

  /** Returns whether the store has all that this queue knows. */
  boolean mayBeForgotten() {
    return taken.isEmpty() && pins == 0 && !blocked;
  }

  /** Keeps it in memory while a step is not committed: the store would give an older cursor. */
  void pin() {
    pins++;
  }

  void unpin() {
    pins--;
    awaitsCommit &= pins > 0;
    hasSkipped &= pins > 0;
  }

  /** Records that one of its uncommitted steps is a skip. */
  void skipped() {
    hasSkipped = pins > 0;
  }

  boolean hasUncommittedSkip() {
    return hasSkipped;
  }

  /** Allows no lease until its steps are committed. */
  void awaitCommit() {
    awaitsCommit = pins > 0;
  }

  /** Allows no lease, and keeps it in memory, while a read is in progress. */
  void block() {
    blocked = true;
  }

  void unblock() {
    blocked = false;
  }

  boolean isBlocked() {
    return blocked || awaitsCommit || dropped;
  }

  /** Records that it has left the scheduler. It is never leased from again. */
  void drop() {
    dropped = true;
  }

  boolean isDropped() {
    return dropped;
  }

  /** Records that the ids before the group's start are skipped. */
  void begin() {
    begun = true;
  }

  boolean hasBegun() {
    return begun;
  }
}
