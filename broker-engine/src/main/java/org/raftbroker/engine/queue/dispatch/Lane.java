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
abstract sealed class Lane permits OrderedLane, UnorderedLane {
  /** An id that may be leased from a time on, in milliseconds since the Unix epoch. */
  record Next(long id, long dueMillis) {}

  final Subject subject;
  final Cursor cursor;
  final ReadAhead ahead = new ReadAhead();

  /** Ids that a worker holds, or whose settlement is not committed yet. */
  final Set<Long> taken = new HashSet<>(2);

  /** The id of the subject's last message, as far as the dispatcher has learned. */
  long head;

  /** Steps and reads in progress. The store would not give the same lane again before they end. */
  int unfinished;

  /**
   * Whether it must not be leased from, because a read or an administrator's step is in progress.
   */
  boolean isBlocked;

  /** Whether the ids before the group's start are skipped. */
  boolean hasBegun;

  /**
   * How many more messages it may handle before it must make room. A large cursor is expensive to
   * read and write, which would dominate if its lane were dropped after each message.
   */
  int credit;

  // Belong to the agenda.
  boolean isDropped;
  boolean isQueued;
  long wakeMillis;
  int countedBytes;

  Lane(Subject subject, Cursor cursor) {
    this.subject = subject;
    this.cursor = cursor;
    this.hasBegun = cursor.isStarted();
  }

  static Lane of(Group group, Subject subject, Cursor cursor) {
    return group.isOrdered()
        ? new OrderedLane(subject, cursor)
        : new UnorderedLane(group, subject, cursor);
  }

  /**
   * Returns the id with which the next run begins; null if none can until something else happens.
   */
  abstract @Nullable Next next(long nowMillis);

  /** Returns whether an id may join a run, or be claimed for one, whatever the time. */
  boolean isFree(long id) {
    return id <= head && cursor.unsettled(id) != null && !taken.contains(id);
  }

  /**
   * Holds back an id that {@link #next} returned. The store does not need to know: it finds the
   * same reason again.
   */
  abstract void delay(long id, long dueMillis);

  /** Returns a taken id, whether it is settled now or not. */
  void giveBack(long id) {
    taken.remove(id);
  }

  /** Returns the time before which the log allows no attempt of an unsettled id. */
  long dueMillis(long id) {
    Cursor.Open open = cursor.unsettled(id);
    return open == null ? 0 : open.dueMillis();
  }

  /** Returns the heap that it takes beyond {@link Dispatchers#LANE_BYTES}, in bytes. */
  int extraBytes() {
    return 0;
  }

  /** Returns whether the store has all that this lane knows. */
  boolean mayBeForgotten() {
    return taken.isEmpty() && unfinished == 0;
  }
}
