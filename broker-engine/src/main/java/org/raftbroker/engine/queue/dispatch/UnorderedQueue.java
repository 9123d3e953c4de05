package org.raftbroker.engine.queue.dispatch;

import java.util.Comparator;
import java.util.PriorityQueue;
import java.util.Queue;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.message.Subject;

/**
 * A subject with many batches at a time. Messages that have returned and are due go before new
 * ones.
 */
final class UnorderedQueue extends SubjectQueue {
  /** Heap of an entry of {@link #returned}. */
  private static final int NEXT_BYTES = 40;

  /** The heap of a few unsettled ids, which is a part of every queue's share. */
  private static final int USUAL_BYTES = 128;

  private final Group group;

  // Unsettled ids below newId that no batch has. Entries that a batch or a claim has made obsolete
  // are
  // removed when they reach the front.
  private final Queue<Next> returned =
      new PriorityQueue<>(1, Comparator.comparingLong(Next::dueMillis).thenComparingLong(Next::id));

  // The lowest id that was never considered.
  private long newId;

  UnorderedQueue(Group group, Subject subject, Cursor cursor) {
    super(subject, cursor);
    this.group = group;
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
      cursor.open(newId).forEach(open -> returned.add(new Next(open.id(), open.dueMillis())));
      learnHead(cursor.passedId());
      newId = cursor.passedId() + 1;
    }
    while (isTaken(newId)) {
      newId++;
    }
  }

  @Override
  int extraBytes() {
    return Math.max(0, cursor.openBytes() + NEXT_BYTES * returned.size() - USUAL_BYTES);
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
  void giveBack(long id) {
    super.giveBack(id);
    if (id < newId && cursor.unsettled(id) != null) {
      returned.add(new Next(id, dueMillis(id)));
    }
  }
}
