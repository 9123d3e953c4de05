package org.raftbroker.server.access;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/** Limits the number of log lines per minute for each key, using bounded memory. Thread-safe. */
final class LogRateLimit {
  /** Maximum number of keys tracked per time window. Additional keys share a single limit. */
  static final int MAX_KEYS = 1_000;

  private static final long WINDOW_NANOS = TimeUnit.MINUTES.toNanos(1);

  private final int maxPerWindow;
  private final LongSupplier nanoTime;
  private final Map<List<String>, Long> counts = new HashMap<>();
  private long windowStartNanos;

  LogRateLimit(int maxPerWindow, LongSupplier nanoTime) {
    this.nanoTime = nanoTime;
    this.maxPerWindow = maxPerWindow;
  }

  synchronized boolean admits(String... parts) {
    long now = nanoTime.getAsLong();
    if (counts.isEmpty() || now - windowStartNanos >= WINDOW_NANOS) {
      counts.clear();
      windowStartNanos = now;
    }
    List<String> key = List.of(parts);
    boolean isTracked = counts.size() < MAX_KEYS || counts.containsKey(key);
    return counts.merge(isTracked ? key : List.of(), 1L, Long::sum) <= maxPerWindow;
  }
}
