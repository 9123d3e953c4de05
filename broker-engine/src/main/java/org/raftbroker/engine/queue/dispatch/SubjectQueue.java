package org.raftbroker.engine.queue.dispatch;

import java.util.Collections;
import java.util.HashSet;
import java.util.NavigableSet;
import java.util.Set;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.SubjectState;

/**
 * A group's in-memory state for a subject with pending work: which message may be delivered next,
 * and when it became due. The in-memory cursor includes uncommitted updates, so it may be ahead of
 * the stored cursor. Confined to the dispatcher's thread.
 */
abstract sealed class SubjectQueue permits OrderedQueue, UnorderedQueue {
  /** Heap usage of a queue and its scheduler entries, with a typical subject name. */
  private static final int HEAP_BYTES = 640;

  /** The due time of work that does not have to wait. */
  static final long IMMEDIATELY = 0;

  /** The first kept ID until {@link #learn} has been called. IDs start at 1. */
  static final long NOT_LEARNED = 0;

  /** What a queue needs the dispatcher to do next. */
  sealed interface Next {
    /** Returns the earliest time to do it, in milliseconds since the Unix epoch. */
    long dueMillis();
  }

  /** Lease a batch that starts at this ID. */
  record Delivery(long id, long dueMillis) implements Next {}

  /** Let {@link Deferrals} move messages between the cursor and its timers. */
  record TimerWork(long dueMillis) implements Next {}

  final Subject subject;
  final Cursor cursor;
  final ReadAhead ahead = new ReadAhead();

  /** The queue's position in the scheduler. Written only by the scheduler. */
  final Placement placement = new Placement();

  /**
   * How far uncommitted updates have extended the cursor's reach. Written only by {@link Cursors}.
   */
  long uncommittedReach;

  // IDs that a worker holds, or whose settlement is not committed yet.
  private final Set<Long> taken = new HashSet<>(2);
  private long lastMessageId;
  private long firstKeptId = NOT_LEARNED;
  // A lower bound on the due times of the unread messages.
  private long sinceMillis;
  private int pins;
  private boolean awaitsCommit;
  private boolean hasSkipped;
  private boolean blocked;
  private boolean begun;
  private boolean dropped;
  private boolean rewound;

  static final class Placement {
    int bucket;

    /**
     * The wait list that contains this queue, if any. The next two fields must not change while the
     * queue is listed.
     */
    @Nullable NavigableSet<SubjectQueue> line;

    /** An upper bound on the due time in the index, which saves an eviction a lookup. */
    long indexedMillis = Long.MAX_VALUE;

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

  static SubjectQueue of(
      Group group, Subject subject, Cursor cursor, long nowMillis, BooleanSupplier mayDefer) {
    return group.isOrdered()
        ? new OrderedQueue(subject, cursor)
        : new UnorderedQueue(group, subject, cursor, nowMillis, mayDefer);
  }

  /** Returns the next work, or null if there is none until the state changes. */
  abstract @Nullable Next next(long nowMillis);

  /** Returns the best estimate of when the message returned by {@link #next} became due. */
  long dueSince(Next next) {
    return Math.max(next.dueMillis(), sinceMillis);
  }

  /**
   * Records a lower bound on the due times of the unread messages. Returns whether the bound
   * changed.
   */
  boolean learnSince(long millis) {
    boolean isLater = millis > sinceMillis;
    sinceMillis = Math.max(sinceMillis, millis);
    return isLater;
  }

  /** Updates the queue after a publish or removal. Either can make a message due now. */
  void learn(SubjectState state, long nowMillis) {
    lastMessageId = Math.max(lastMessageId, state.head().messageId());
    firstKeptId = Math.max(firstKeptId, state.firstId());
    sinceMillis = Math.min(sinceMillis, nowMillis);
    ahead.dropBefore(firstKeptId);
  }

  /** Returns the highest message ID in this subject that the dispatcher has seen for the group. */
  long head() {
    return cursor.head(lastMessageId);
  }

  long firstKeptId() {
    return firstKeptId;
  }

  boolean isRemoved(long id) {
    return cursor.isRemoved(id, firstKeptId);
  }

  /** Returns whether an ID may be added to a reclaimed batch. */
  boolean isFree(long id) {
    return id <= head() && cursor.unsettled(id) != null && !taken.contains(id);
  }

  /** Returns whether an ID may be added to a new batch. The due time is not checked. */
  boolean mayGrant(long id) {
    return isFree(id);
  }

  /**
   * Delays an ID that {@link #next} returned. The delay is not persisted, because it can be derived
   * from the store again.
   */
  abstract void delay(long id, long dueMillis);

  /** Marks an ID as taken, which excludes it from other batches until it is requeued. */
  void take(long id) {
    taken.add(id);
  }

  boolean isTaken(long id) {
    return taken.contains(id);
  }

  Set<Long> takenIds() {
    return Collections.unmodifiableSet(taken);
  }

  /** Returns whether the in-flight limit holds back messages of this subject. */
  boolean isAtLimit() {
    return false;
  }

  /** Returns whether a new message may be granted as soon as the cursor updates are committed. */
  boolean awaitsReach() {
    return false;
  }

  boolean hasTakenIds() {
    return !taken.isEmpty();
  }

  /** Releases a taken ID, whether or not it was settled. */
  void requeue(long id) {
    taken.remove(id);
  }

  /** Returns the earliest time at which the log allows another attempt for an unsettled ID. */
  long dueMillis(long id) {
    Cursor.Open open = cursor.unsettled(id);
    return open == null || isRemoved(id) ? IMMEDIATELY : open.dueMillis();
  }

  /** Returns whether the log's last record for an ID is the lease of a {@code Pull} call. */
  boolean wasPulled(long id) {
    Cursor.Open open = cursor.unsettled(id);
    return open != null && LeaseKind.of(open.token()) == LeaseKind.PULLED;
  }

  /**
   * Asserts the invariants that hold between dispatcher tasks.
   *
   * @return true, so that the call can be an {@code assert} statement
   */
  boolean checkInvariants(Group group) {
    assert pins > 0 || uncommittedReach == 0 : "a committed update still extends the reach";
    return cursor.checkInvariants(group);
  }

  int heapBytes() {
    return HEAP_BYTES + cursor.openBytes() + ahead.heapBytes();
  }

  /** Returns whether all of this queue's state is persisted in the store. */
  boolean mayBeForgotten() {
    return taken.isEmpty() && pins == 0 && !blocked;
  }

  /**
   * Pins the queue in memory while a cursor update is uncommitted, because the store would return a
   * stale cursor.
   */
  void pin() {
    pins++;
  }

  void unpin() {
    pins--;
    awaitsCommit &= pins > 0;
    hasSkipped &= pins > 0;
  }

  /** Records that one of the queue's uncommitted cursor updates is a skip. */
  void skipped() {
    hasSkipped = pins > 0;
  }

  boolean hasUncommittedSkip() {
    return hasSkipped;
  }

  /** Prevents new leases until the queue's cursor updates are committed. */
  void awaitCommit() {
    awaitsCommit = pins > 0;
  }

  /** Prevents new leases and pins the queue in memory while a read is in flight. */
  void block() {
    blocked = true;
  }

  void unblock() {
    blocked = false;
  }

  boolean awaitsCommit() {
    return awaitsCommit;
  }

  boolean isBlocked() {
    return blocked || awaitsCommit || dropped;
  }

  /** Marks the queue as removed from the scheduler. It grants no further leases. */
  void drop() {
    dropped = true;
  }

  boolean isDropped() {
    return dropped;
  }

  /** Records that a seek or resend may have reopened settled messages. */
  void markRewound() {
    rewound = true;
  }

  boolean wasRewound() {
    return rewound;
  }

  /** Records that the IDs before the group's start are skipped. */
  void begin() {
    begun = true;
  }

  boolean hasStarted() {
    return begun;
  }
}
