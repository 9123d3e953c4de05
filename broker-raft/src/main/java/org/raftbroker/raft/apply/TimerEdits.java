package org.raftbroker.raft.apply;

import java.util.EnumMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableSet;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Cursor.Open;
import org.raftbroker.group.Group;
import org.raftbroker.group.Timers.Order;
import org.raftbroker.storage.GroupChanges.CursorKey;
import org.raftbroker.storage.GroupChanges.TimerChange;
import org.raftbroker.storage.ShardView;

/**
 * One cursor's timers, overlaid with the changes of the entry being applied. Keeps the cursor's
 * {@link Timers} summary exact.
 */
final class TimerEdits {
  private final ShardView view;
  private final Group group;
  private final CursorKey key;
  private final List<TimerChange> changes;
  private final NavigableSet<Open> addedById = new TreeSet<>(Order.BY_ID);
  private final NavigableSet<Open> addedByDueTime = new TreeSet<>(Order.BY_DUE_TIME);
  private final Set<Long> removedIds = new HashSet<>();
  // The first stored timer in each order, as of the last search. Later searches continue from it.
  private final Map<Order, Optional<Open>> firstStored = new EnumMap<>(Order.class);
  private boolean isCleared;

  TimerEdits(ShardView view, Group group, CursorKey key, List<TimerChange> changes) {
    this.view = view;
    this.group = group;
    this.key = key;
    this.changes = changes;
  }

  @Nullable Open get(long id) {
    Open added = addedById.ceiling(Open.untried(id));
    if (added != null && added.id() == id) {
      return added;
    }
    return isCleared || removedIds.contains(id) ? null : view.timer(group, key.subject(), id);
  }

  void add(Cursor cursor, Open timer) {
    addedById.add(timer);
    addedByDueTime.add(timer);
    changes.add(new TimerChange(key, timer, false));
    cursor.setTimers(cursor.timers().with(timer));
  }

  void remove(Cursor cursor, Open timer) {
    addedById.remove(timer);
    addedByDueTime.remove(timer);
    removedIds.add(timer.id());
    changes.add(new TimerChange(key, timer, true));
    cursor.setTimers(cursor.timers().without(timer, order -> successor(order, timer)));
  }

  void clear(Cursor cursor) {
    addedById.clear();
    addedByDueTime.clear();
    isCleared = true;
    changes.add(new TimerChange(key, null, true));
    cursor.setTimers(cursor.timers().cleared());
  }

  /** Returns the timer that becomes the first in an order when the first is removed. */
  private Open successor(Order order, Open timer) {
    Optional<Open> stored =
        isCleared
            ? Optional.empty()
            : firstStored.computeIfAbsent(order, absent -> storedAfter(order, timer));
    while (stored.isPresent() && removedIds.contains(stored.get().id())) {
      stored = storedAfter(order, stored.get());
    }
    firstStored.put(order, stored);
    Open added = (order == Order.BY_ID ? addedById : addedByDueTime).higher(timer);
    return Stream.concat(stored.stream(), Stream.ofNullable(added)).min(order).orElseThrow();
  }

  private Optional<Open> storedAfter(Order order, Open timer) {
    Open from = Open.untried(timer.id() + 1).dueAt(timer.dueMillis());
    return view.timers(group, key.subject(), order, from, 1).stream().findFirst();
  }
}
