package org.raftbroker.cluster.traffic;

import java.util.HashMap;
import java.util.Map;
import java.util.stream.Stream;
import org.raftbroker.proto.admin.TrafficRate;

/**
 * Counts the traffic of the busiest names among any number of names. It keeps every name that has
 * more than 1/{@link #KEPT} of the load, and never counts too much. This is Space-Saving (Metwally,
 * Agrawal and El Abbadi, 2005), with evictions in batches. Not thread-safe.
 */
final class HeavyHitters {
  static final int KEPT = 128;

  private final Map<String, Counter> counters = new HashMap<>();

  /** The highest load that an evicted name may have had. */
  private double evictedLoad;

  private static final class Counter {
    /** The load that the name may have had before this counter was created. */
    final double missedLoad;

    double messages;
    double bytes;

    Counter(double missedLoad) {
      this.missedLoad = missedLoad;
    }

    double maxLoad() {
      return missedLoad + Traffic.load(messages, bytes);
    }
  }

  void add(String name, double messages, double bytes) {
    Counter counter = counters.get(name);
    if (counter == null) {
      if (counters.size() == 2 * KEPT) {
        evict();
      }
      counter = new Counter(evictedLoad);
      counters.put(name, counter);
    }
    counter.messages += messages;
    counter.bytes += bytes;
  }

  private void evict() {
    evictedLoad =
        counters.values().stream().mapToDouble(Counter::maxLoad).sorted().toArray()[KEPT - 1];
    counters.values().removeIf(counter -> counter.maxLoad() <= evictedLoad);
  }

  /** Returns the counts, divided by a duration. */
  Stream<TrafficRate> rates(double seconds) {
    return counters.entrySet().stream()
        .map(each ->
            Traffic.rate(
                each.getKey(),
                each.getValue().messages / seconds,
                each.getValue().bytes / seconds));
  }
}
