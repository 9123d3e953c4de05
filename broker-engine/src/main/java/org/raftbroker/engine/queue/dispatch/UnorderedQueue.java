package org.raftbroker.engine.queue.dispatch;

import java.util.Comparator;
import java.util.List;
import java.util.PriorityQueue;
import java.util.Queue;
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
  /** Heap usage of an entry of {@link #returned}. */
  private static final int NEXT_BYTES = 40;

  /**
   * The size threshold for a large cursor, measured as the heap usage of its unsettled IDs. Reading
   * and writing a large cursor costs several times as much as a message.
   */
  private static final int LARGE_CURSOR_BYTES = 1024;

  private final Group group;

  private final long loadedMillis;
  // Unsettled IDs below newId that are not in any batch. Entries that a batch or a claim has made
  // obsolete are removed when they reach the front.
  private final Queue<Next> returned =
      new PriorityQueue<>(1, Comparator.comparingLong(Next::dueMillis).thenComparingLong(Next::id));

  // The lowest ID that has not been considered for delivery yet.
  private long newId;

  UnorderedQueue(Group group, Subject subject, Cursor cursor, long nowMillis) {
    super(subject, cursor);
    this.group = group;
    this.loadedMillis = nowMillis;
  }

  @Override
  @Nullable Next next(long nowMillis) {
    passKnownIds();
    Next first = returned.peek();
    while (first != null && (!isFree(first.id()) || first.dueMillis() < dueMillis(first.id()))) {
      returned.remove();
      first = returned.peek();
    }
    boolean isDue = first != null && first.dueMillis() <= nowMillis;
    return !isDue && isFree(newId) ? new Next(newId, 0) : first;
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
