package org.raftbroker.engine.queue.dispatch;

import java.util.Comparator;
import java.util.List;
import java.util.PriorityQueue;
import java.util.Queue;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.stream.Collectors;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.SubjectState;

/**
 * An unordered group's queue for one subject, which may have many batches in flight. Each unsettled
 * ID is in one of four states:
 *
 * <ul>
 *   <li><em>New:</em> it is at or above {@link #newId}, and has not been taken.
 *   <li><em>Taken:</em> this leader has leased it, or its settlement is not committed yet.
 *   <li><em>Returned:</em> it is in {@link #returned}, and waits for its delivery time, its next
 *       attempt, or the end of an earlier leader's durable lease.
 *   <li><em>Deferred:</em> it has a timer in the store, and uses no memory; see {@link Deferrals}.
 * </ul>
 *
 * <p>One limit bounds the queue. The cursor has {@link Cursor#MAX_OPEN} slots for unsettled IDs, so
 * it can only refer to IDs up to its <em>reach</em>: the highest ID whose settlement leaves a slot
 * for every unsettled ID before it. For example, if IDs up to 100 are settled except for 7, the
 * reach is 100 + 1024 - 1. Settling or deferring message 7 frees its slot, and so extends the reach
 * by one.
 *
 * <p>The leader extends the reach in memory before the log commits the update. Everything that it
 * starts, such as a lease, must stay within the <em>committed</em> reach, because the next leader
 * may know no more than that. A lease that a worker already holds is honoured up to the full reach.
 */
final class UnorderedQueue extends SubjectQueue {
  /** Heap usage of an entry of {@link #returned}. */
  private static final int DELIVERY_BYTES = 40;

  /**
   * The size threshold for a large cursor, measured as the heap usage of its unsettled IDs. Reading
   * and writing a large cursor costs several times as much as a message.
   */
  private static final int LARGE_CURSOR_BYTES = 1024;

  final TimerReads timerReads;

  private final Group group;
  private final long loadedMillis;
  private final BooleanSupplier mayDefer;

  // May also contain obsolete entries, which are removed when they reach the front.
  private final Queue<Delivery> returned =
      new PriorityQueue<>(
          1, Comparator.comparingLong(Delivery::dueMillis).thenComparingLong(Delivery::id));

  private long newId;

  /**
   * @param mayDefer whether the shard's feature level has timers
   */
  UnorderedQueue(
      Group group, Subject subject, Cursor cursor, long nowMillis, BooleanSupplier mayDefer) {
    super(subject, cursor);
    this.group = group;
    this.loadedMillis = nowMillis;
    this.mayDefer = mayDefer;
    this.timerReads = new TimerReads(cursor.timers().nextDueMillis());
  }

  // -- choosing the next work

  /** Prefers due redeliveries, then due timers, and then new messages. */
  @Override
  @Nullable Next next(long nowMillis) {
    advanceNewId();
    Delivery redelivery = firstReturned();
    if (redelivery != null && redelivery.dueMillis() <= nowMillis) {
      return redelivery;
    }
    if (timerReads.isDue(nowMillis) && (freeSlots() > 0 || hasDeferrable(nowMillis))) {
      return new TimerWork(timerReads.dueMillis());
    }
    if (mayGrant(newId)) {
      return new Delivery(newId, IMMEDIATELY);
    }
    boolean hasNewMessage = newId <= head();
    if (hasNewMessage && hasDeferrable(nowMillis)) {
      return new TimerWork(IMMEDIATELY); // defers messages, which brings the new one within reach
    }
    return firstInFuture(redelivery, nowMillis);
  }

  /** Ignores timers that are already due, because they wait for a slot rather than for a time. */
  private @Nullable Next firstInFuture(@Nullable Delivery redelivery, long nowMillis) {
    long redeliveryMillis = redelivery == null ? TimerReads.NEVER : redelivery.dueMillis();
    return !timerReads.isDue(nowMillis) && timerReads.dueMillis() < redeliveryMillis
        ? new TimerWork(timerReads.dueMillis())
        : redelivery;
  }

  /** Moves {@link #newId} past the IDs that the cursor or a batch already knows. */
  private void advanceNewId() {
    if (newId <= cursor.passedId()) {
      cursor.open(newId).forEach(open -> addReturned(open.id()));
      newId = cursor.passedId() + 1;
    }
    while (isTaken(newId)) {
      newId++;
    }
  }

  private void addReturned(long id) {
    returned.add(new Delivery(id, dueMillis(id)));
  }

  private @Nullable Delivery firstReturned() {
    while (!returned.isEmpty() && isObsolete(returned.element())) {
      returned.remove();
    }
    return returned.peek();
  }

  /** Returns whether an entry's message has since been taken, settled, deferred or delayed. */
  private boolean isObsolete(Delivery entry) {
    return !isFree(entry.id()) || entry.dueMillis() < dueMillis(entry.id());
  }

  /**
   * Returns the due time used for scheduling. For a large cursor, all messages that were due when
   * the cursor was loaded are prioritized, to avoid loading and storing the cursor once per
   * message.
   */
  @Override
  long dueSince(Next next) {
    boolean wasDueWhenLoaded = next.dueMillis() != IMMEDIATELY && next.dueMillis() <= loadedMillis;
    return wasDueWhenLoaded && cursor.openBytes() >= LARGE_CURSOR_BYTES
        ? IMMEDIATELY
        : super.dueSince(next);
  }

  /**
   * Returns the highest known message ID. Also considers the cursor, which may refer to a message
   * that the dispatcher has not been notified of yet.
   */
  @Override
  long head() {
    return Math.max(super.head(), cursor.passedId());
  }

  // -- capacity

  private long reach() {
    return cursor.reach(group);
  }

  private long committedReach() {
    return reach() - uncommittedReach;
  }

  /** Applies to new leases. */
  @Override
  boolean mayGrant(long id) {
    return isFree(id) && id <= committedReach();
  }

  /** Applies to leases that a worker reclaims. */
  @Override
  boolean isFree(long id) {
    return super.isFree(id) && id <= reach();
  }

  @Override
  boolean awaitsReach() {
    return newId > committedReach() && isFree(newId);
  }

  /** Returns how many timers may be resumed. Each takes a slot, which shortens the reach. */
  int freeSlots() {
    return (int) Math.max(0, committedReach() - highestIdInUse());
  }

  /** Returns whether there is a slot to resume a message that a worker already holds. */
  boolean hasSlotForLease() {
    return reach() > highestIdInUse();
  }

  /** Returns the ID that must stay within reach, so that no settlement is rejected. */
  private long highestIdInUse() {
    long highestId = Math.max(cursor.passedId(), newId - 1);
    for (long id : takenIds()) {
      highestId = Math.max(highestId, id);
    }
    return highestId;
  }

  @Override
  boolean isAtLimit() {
    return takenIds().size() >= Cursor.MAX_OPEN;
  }

  // -- timers

  /** Returns whether the shard's feature level has timers. */
  boolean mayDefer() {
    return mayDefer.getAsBoolean();
  }

  /** Returns the open IDs that are neither due nor leased. Only returned IDs can qualify. */
  Stream<Cursor.Open> deferrable(long nowMillis) {
    return returned.isEmpty() || !mayDefer()
        ? Stream.empty()
        : cursor
            .open(firstKeptId())
            .filter(open -> open.dueMillis() > nowMillis && !isLeased(open));
  }

  private boolean hasDeferrable(long nowMillis) {
    return deferrable(nowMillis).findAny().isPresent();
  }

  private boolean isLeased(Cursor.Open open) {
    return open.hasDurableLease() || isTaken(open.id());
  }

  /**
   * Adopts the timers of the stored cursor. A new message may have been leased before the state
   * machine deferred it; such a message is reopened.
   */
  void adoptTimers(Cursor stored) {
    List<Long> leased = takenIds().stream().filter(id -> id > cursor.passedId()).toList();
    cursor.follow(stored);
    leased.forEach(id -> cursor.resume(Cursor.Open.untried(id)));
    // The timer of a removed message is resumed at once, so that its ID can be skipped.
    timerReads.scheduleAt(
        isRemoved(stored.timers().firstId()) ? IMMEDIATELY : stored.timers().nextDueMillis());
  }

  /** Changes a message from deferred to returned. */
  void resume(Cursor.Open timer) {
    cursor.resume(timer);
    addReturned(timer.id());
  }

  // -- reacting to changes

  @Override
  void learn(SubjectState state, long nowMillis) {
    boolean losesUnsettledIds = state.firstId() > Math.max(firstKeptId(), cursor.firstId());
    if (mayHaveTimersBelow(state.firstId())) {
      timerReads.scheduleNow(); // a large removal leaves its timers to the leader
    }
    super.learn(state, nowMillis);
    if (losesUnsettledIds) {
      makeRemovedIdsDue();
    }
  }

  private boolean mayHaveTimersBelow(long firstId) {
    if (!timerReads.isScheduled()) {
      return false;
    }
    // The cursor's summary of its timers is current only when the queue has just been loaded.
    boolean isJustLoaded = firstKeptId() == NOT_LEARNED;
    return firstId > (isJustLoaded ? cursor.timers().firstId() : firstKeptId());
  }

  /** Lets the dispatcher skip removed IDs now, rather than after their delays. */
  private void makeRemovedIdsDue() {
    List<Delivery> removed = returned.stream().filter(entry -> isRemoved(entry.id())).toList();
    returned.removeIf(entry -> isRemoved(entry.id()));
    removed.forEach(entry -> returned.add(new Delivery(entry.id(), IMMEDIATELY)));
  }

  @Override
  void delay(long id, long dueMillis) {
    returned.removeIf(entry -> entry.id() == id);
    returned.add(new Delivery(id, dueMillis));
    newId = Math.max(newId, id + 1);
  }

  @Override
  void requeue(long id) {
    super.requeue(id);
    if (id < newId && cursor.unsettled(id) != null) {
      addReturned(id);
    }
  }

  @Override
  int heapBytes() {
    return super.heapBytes() + DELIVERY_BYTES * returned.size();
  }

  @Override
  boolean checkInvariants(Group group) {
    Set<Long> returnedIds =
        returned.stream()
            .filter(entry -> !isObsolete(entry))
            .map(Delivery::id)
            .collect(Collectors.toSet());
    assert LongStream.concat(
                cursor.open(1).mapToLong(Cursor.Open::id),
                LongStream.range(cursor.passedId() + 1, newId))
            .allMatch(id -> id >= newId || isTaken(id) || returnedIds.contains(id))
        : "an unsettled message of " + subject + " is neither new, taken nor returned";
    return super.checkInvariants(group);
  }
}
