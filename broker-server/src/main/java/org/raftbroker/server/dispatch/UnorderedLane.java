package org.raftbroker.server.dispatch;

import java.util.Comparator;
import java.util.PriorityQueue;
import java.util.Queue;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.message.Subject;

/**
 * A subject with many runs at a time. Messages that have returned and are due go before new ones.
 */
final class UnorderedLane extends Lane {
  private final Group group;

  // Unsettled ids below newId that no run has. Entries that a run or a claim has made obsolete are
  // removed when they reach the front.
  private final Queue<Next> returned =
      new PriorityQueue<>(1, Comparator.comparingLong(Next::dueMillis).thenComparingLong(Next::id));

  // The lowest id that was never considered.
  private long newId;

  UnorderedLane(Group group, Subject subject, Cursor cursor) {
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
      cursor
          .open()
          .tailMap(newId, true)
          .forEach((id, open) -> returned.add(new Next(id, open.dueMillis())));
      head = Math.max(head, cursor.passedId());
      newId = cursor.passedId() + 1;
    }
    while (taken.contains(newId)) {
      newId++;
    }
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
