package org.raftbroker.engine.queue.dispatch;

import java.util.Comparator;
import java.util.List;
import java.util.PriorityQueue;
import java.util.Queue;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.SubjectState;

/**
 * A subject queue with multiple batches in flight. Due redeliveries take priority over new
 * messages.
 */
final class UnorderedQueue extends SubjectQueue {
  /** The ID that {@link #next} returns when {@link Deferrals} has work to do. */
  static final long TIMERS = 0;

  /** Heap usage of an entry of {@link #returned}. */
  private static final int NEXT_BYTES = 40;

  /**
   * The size threshold for a large cursor, measured as the heap usage of its unsettled IDs. Reading
   * and writing a large cursor costs several times as much as a message.
   */
  private static final int LARGE_CURSOR_BYTES = 1024;

  private final Group group;

  private final long loadedMillis;
  private final BooleanSupplier mayDefer;
  // Unsettled IDs below newId that are not in any batch. Entries that a batch or a claim has made
  // obsolete are removed when they reach the front.
  private final Queue<Next> returned =
      new PriorityQueue<>(1, Comparator.comparingLong(Next::dueMillis).thenComparingLong(Next::id));

  // The lowest ID that has not been considered for delivery yet.
  private long newId;

  /** When to read the timers next. */
  long timersDueMillis;

  /** The number of uncommitted {@code RESUME} steps, whose timers are still in the store. */
  int resuming;

  UnorderedQueue(
      Group group, Subject subject, Cursor cursor, long nowMillis, BooleanSupplier mayDefer) {
    super(subject, cursor);
    this.group = group;
    this.loadedMillis = nowMillis;
    this.mayDefer = mayDefer;
    this.timersDueMillis = cursor.timers().nextDueMillis();
  }

  @Override
  @Nullable Next next(long nowMillis) {
    passKnownIds();
    Next first = returned.peek();
    while (first != null && (!isFree(first.id()) || first.dueMillis() < dueMillis(first.id()))) {
      returned.remove();
      first = returned.peek();
    }
    if (first != null && first.dueMillis() <= nowMillis) {
      return first;
    }
    long timerMillis = resuming > 0 ? Long.MAX_VALUE : timersDueMillis;
    if (timerMillis <= nowMillis && canMakeRoom(nowMillis)) {
      return new Next(TIMERS, timerMillis);
    }
    if (mayGrant(newId)) {
      return new Next(newId, 0);
    }
    if (newId <= head() && deferrable(nowMillis).findAny().isPresent()) {
      return new Next(TIMERS, 0);
    }
    boolean isTimerFirst =
        timerMillis > nowMillis
            && timerMillis < (first == null ? Long.MAX_VALUE : first.dueMillis());
    return isTimerFirst ? new Next(TIMERS, timerMillis) : first;
  }

  private boolean canMakeRoom(long nowMillis) {
    return committedFreeSlots() > 0 || deferrable(nowMillis).findAny().isPresent();
  }

  /** Returns how many IDs can be resumed without pushing a leased ID out of the cursor's reach. */
  int freeSlots() {
    long lastId = Math.max(cursor.passedId(), newId - 1);
    for (long id : takenIds()) {
      lastId = Math.max(lastId, id);
    }
    return (int) Math.max(0, cursor.reach(group) - lastId);
  }

  /** Like {@link #freeSlots}, but excludes the slots that uncommitted updates have freed. */
  int committedFreeSlots() {
    return (int) Math.max(0, freeSlots() - uncommittedReach);
  }

  boolean mayDefer() {
    return mayDefer.getAsBoolean();
  }

  /** Returns the open IDs that are neither due nor leased. */
  Stream<Cursor.Open> deferrable(long nowMillis) {
    return returned.isEmpty() || !mayDefer()
        ? Stream.empty()
        : cursor
            .open(firstKeptId())
            .filter(
                open -> open.dueMillis() > nowMillis && open.token() == 0 && !isTaken(open.id()));
  }

  /** Adopts the timers of the stored cursor. Leased messages stay open. */
  void follow(Cursor stored) {
    List<Long> leased = takenIds().stream().filter(id -> id > cursor.passedId()).toList();
    cursor.follow(stored);
    leased.forEach(id -> cursor.resume(Cursor.Open.untried(id)));
    timersDueMillis = isRemoved(stored.timers().firstId()) ? 0 : stored.timers().nextDueMillis();
  }

  /** Reopens the ID of a timer. */
  void resume(Cursor.Open timer) {
    cursor.resume(timer);
    returned.add(new Next(timer.id(), dueMillis(timer.id())));
  }

  @Override
  boolean isAtLimit() {
    return takenIds().size() >= Cursor.MAX_OPEN;
  }

  @Override
  boolean awaitsReach() {
    return uncommittedReach > 0 && isFree(newId) && !mayGrant(newId);
  }

  private void passKnownIds() {
    if (newId <= cursor.passedId()) {
      cursor.open(newId).forEach(open -> returned.add(new Next(open.id(), dueMillis(open.id()))));
      newId = cursor.passedId() + 1;
    }
    while (isTaken(newId)) {
      newId++;
    }
  }

  @Override
  int heapBytes() {
    return super.heapBytes() + NEXT_BYTES * returned.size();
  }

  /**
   * Returns the due time used for scheduling. For a large cursor, all messages that were due when
   * the cursor was loaded are prioritized, to avoid loading and storing the cursor once per
   * message.
   */
  @Override
  long dueSince(Next next) {
    boolean goesFirst =
        cursor.openBytes() >= LARGE_CURSOR_BYTES
            && next.dueMillis() > 0
            && next.dueMillis() <= loadedMillis;
    return goesFirst ? 0 : super.dueSince(next);
  }

  @Override
  void learn(SubjectState state, long nowMillis) {
    boolean hasLostMessages = state.firstId() > Math.max(firstKeptId(), cursor.firstId());
    if (state.firstId() > Math.max(1, firstKeptId())
        && timersDueMillis != Long.MAX_VALUE
        && (firstKeptId() > 0 || state.firstId() > cursor.timers().firstId())) {
      timersDueMillis = 0; // the removal may have left timers behind
    }
    super.learn(state, nowMillis);
    if (hasLostMessages) {
      List<Next> removed = returned.stream().filter(next -> isRemoved(next.id())).toList();
      returned.removeIf(next -> isRemoved(next.id()));
      removed.forEach(next -> returned.add(new Next(next.id(), 0)));
    }
  }

  /**
   * Returns the highest known message ID. Also considers the cursor, which may refer to a message
   * that the dispatcher has not been notified of yet.
   */
  @Override
  long head() {
    return Math.max(super.head(), cursor.passedId());
  }

  @Override
  boolean isFree(long id) {
    return super.isFree(id) && id <= cursor.reach(group);
  }

  /** Stays within the committed reach, because the next leader would reject a lease beyond it. */
  @Override
  boolean mayGrant(long id) {
    return isFree(id) && id <= cursor.reach(group) - uncommittedReach;
  }

  @Override
  void delay(long id, long dueMillis) {
    returned.removeIf(next -> next.id() == id);
    returned.add(new Next(id, dueMillis));
    newId = Math.max(newId, id + 1);
  }

  @Override
  void requeue(long id) {
    super.requeue(id);
    if (id < newId && cursor.unsettled(id) != null) {
      returned.add(new Next(id, dueMillis(id)));
    }
  }
}
