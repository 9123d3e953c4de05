package org.raftbroker.group;

import java.util.Comparator;
import java.util.function.Function;

/**
 * A cursor's summary of its timers. A <em>timer</em> is a pair of rows that holds the delivery
 * state of a delayed or retrying message in an unordered group, so that the message takes no slot
 * in the {@link Cursor}.
 *
 * @param failed the number of timers whose message has failed
 * @param firstId the lowest ID that has a timer
 * @param lastId the highest ID that has ever had a timer
 * @param nextDueMillis the earliest due time
 * @param nextId the lowest ID that is due at {@code nextDueMillis}
 */
public record Timers(
    long count, long failed, long firstId, long lastId, long nextDueMillis, long nextId) {
  public static final Timers NONE = new Timers(0, 0, Long.MAX_VALUE, 0, Long.MAX_VALUE, 0);

  /** The two orders in which timers are stored. */
  public enum Order implements Comparator<Cursor.Open> {
    BY_ID,
    BY_DUE_TIME;

    @Override
    public int compare(Cursor.Open one, Cursor.Open other) {
      int byTime = this == BY_ID ? 0 : Long.compare(one.dueMillis(), other.dueMillis());
      return byTime != 0 ? byTime : Long.compare(one.id(), other.id());
    }
  }

  /**
   * Returns the position of the first timer. Scans start there, which skips the tombstones of
   * earlier timers.
   */
  public Cursor.Open first(Order order) {
    return order == Order.BY_ID
        ? Cursor.Open.untried(firstId)
        : Cursor.Open.untried(nextId).dueAt(nextDueMillis);
  }

  public Timers with(Cursor.Open timer) {
    Cursor.Open next = first(Order.BY_DUE_TIME);
    next = Order.BY_DUE_TIME.compare(timer, next) < 0 ? timer : next;
    return new Timers(
        count + 1,
        failed + (timer.hasFailed() ? 1 : 0),
        Math.min(firstId, timer.id()),
        Math.max(lastId, timer.id()),
        next.dueMillis(),
        next.id());
  }

  /**
   * Returns the summary without a timer. {@code successor} finds the timer that follows it in an
   * order.
   */
  public Timers without(Cursor.Open timer, Function<Order, Cursor.Open> successor) {
    if (count == 1) {
      return cleared();
    }
    Cursor.Open next =
        timer.id() == nextId ? successor.apply(Order.BY_DUE_TIME) : first(Order.BY_DUE_TIME);
    return new Timers(
        count - 1,
        failed - (timer.hasFailed() ? 1 : 0),
        timer.id() == firstId ? successor.apply(Order.BY_ID).id() : firstId,
        lastId,
        next.dueMillis(),
        next.id());
  }

  public Timers cleared() {
    return new Timers(0, 0, NONE.firstId, lastId, NONE.nextDueMillis, 0);
  }
}
