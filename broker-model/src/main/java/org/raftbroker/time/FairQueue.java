package org.raftbroker.time;

import java.util.ArrayDeque;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Queue;
import org.jspecify.annotations.Nullable;

/** A FIFO queue per key, served round-robin. Not thread-safe. */
public final class FairQueue<T> {
  // The non-empty queues, in serving order.
  private final Map<String, Queue<T>> queues = new LinkedHashMap<>();

  public void add(String key, T item) {
    queues.computeIfAbsent(key, absent -> new ArrayDeque<>()).add(item);
  }

  /**
   * Removes and returns the oldest item of the next key in round-robin order, or returns null if
   * all queues are empty.
   */
  public @Nullable T poll() {
    if (queues.isEmpty()) {
      return null;
    }
    String key = queues.keySet().iterator().next();
    Queue<T> queue = Objects.requireNonNull(queues.remove(key));
    T item = queue.remove();
    if (!queue.isEmpty()) {
      queues.put(key, queue);
    }
    return item;
  }

  public void clear() {
    queues.clear();
  }
}
