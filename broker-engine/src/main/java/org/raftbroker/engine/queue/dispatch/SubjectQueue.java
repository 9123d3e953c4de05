package org.raftbroker.engine.queue.dispatch;

import java.util.HashSet;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.message.Subject;

/**
 * One subject of a group while it has work: which of its messages may go to a worker next. Its
 * cursor is ahead of the store by the steps that are not committed yet. Only touched on the
 * dispatcher's thread.
 */
abstract sealed class SubjectQueue permits OrderedQueue, UnorderedQueue {
  /** An id that may be leased from a time on, in milliseconds since the Unix epoch. */
  record Next(long id, long dueMillis) {}

  final Subject subject;
  final Cursor cursor;
  final ReadAhead ahead = new ReadAhead();

  /** Its place in the scheduler, which alone reads and writes it. */
  final Placement placement = new Placement();

  // Ids that a worker holds, or whose settlement is not committed yet.
  private final Set<Long> taken = new HashSet<>(2);
  private long head;
  private int pins;
  private int credit;
  private boolean blocked;
  private boolean begun;
  private boolean dropped;

  static final class Placement {
    boolean isInLine;

    /** While it waits for a time, that time; otherwise 0. */
    long wakeMillis;

    int countedBytes;
  }

  SubjectQueue(Subject subject, Cursor cursor) {
    this.subject = subject;
    this.cursor = cursor;
    this.begun = cursor.isStarted();
  }

  static SubjectQueue of(Group group, Subject subject, Cursor cursor) {
    return group.isOrdered()
        ? new OrderedQueue(subject, cursor)
        : new UnorderedQueue(group, subject, cursor);
  }

  /**
   * Returns the id with which the next batch begins; null if none can until something else happens.
   */
  abstract @Nullable Next next(long nowMillis);

  /** Returns whether an id may join a batch, or be claimed for one, whatever the time. */
  boolean isFree(long id) {
    return id <= head && cursor.unsettled(id) != null && !taken.contains(id);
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
    return open == null ? 0 : open.dueMillis();
  }

  /** Returns the heap that it takes beyond {@link MemoryLimits#SUBJECT_BYTES}, in bytes. */
  int extraBytes() {
    return 0;
  }

  /** Returns whether the store has all that this queue knows. */
  boolean mayBeForgotten() {
    return taken.isEmpty() && pins == 0 && !blocked;
  }

  /** Returns the id of the subject's last message, as far as the dispatcher has learned. */
  long head() {
    return head;
  }

  void learnHead(long id) {
    head = Math.max(head, id);
  }

  /** Keeps it in memory while a step is not committed: the store would give an older cursor. */
  void pin() {
    pins++;
  }

  void unpin() {
    pins--;
  }

  /** Allows no lease, and keeps it in memory, while a read or a seek is in progress. */
  void block() {
    blocked = true;
  }

  void unblock() {
    blocked = false;
  }

  boolean isBlocked() {
    return blocked || dropped;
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

  /**
   * Lets it handle its open ids before it must make room. A large cursor is expensive to read and
   * write, which would dominate if it were dropped after each message.
   */
  void renewCredit() {
    credit = (int) cursor.unsettled(1, cursor.passedId());
  }

  void spendCredit(int messages) {
    credit = Math.max(0, credit - messages);
  }

  boolean hasCredit() {
    return credit > 0;
  }
}
