package org.raftbroker.engine.queue.dispatch;

import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.message.Subject;

/**
 * A subject queue with one batch in flight at a time. The next batch starts only after the previous
 * batch's settlements are committed. Otherwise, a new leader could deliver a message after its
 * successor.
 */
final class OrderedQueue extends SubjectQueue {
  private @Nullable Delivery delayed;

  OrderedQueue(Subject subject, Cursor cursor) {
    super(subject, cursor);
  }

  @Override
  @Nullable Next next(long nowMillis) {
    long id = cursor.firstId();
    if (hasTakenIds() || cursor.isStopped() || id > head()) {
      return null;
    }
    return delayed != null && delayed.id() == id && !isRemoved(id)
        ? new Delivery(id, Math.max(dueMillis(id), delayed.dueMillis()))
        : new Delivery(id, dueMillis(id));
  }

  @Override
  void delay(long id, long dueMillis) {
    delayed = new Delivery(id, dueMillis);
  }
}
