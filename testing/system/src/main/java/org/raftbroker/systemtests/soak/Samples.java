package org.raftbroker.systemtests.soak;

import java.io.PrintStream;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;

/** Per-node resource usage, sampled at roughly equal intervals. Not thread-safe. */
public final class Samples {
  /**
   * The minimum sample count. Ten samples per quarter of the run are enough to average out
   * compactions and snapshots.
   */
  private static final int ENOUGH = 40;

  private static final double MAX_GROWTH = 1.1;

  private final Map<Resource, SortedMap<String, List<Double>>> values =
      new EnumMap<>(Resource.class);

  public void add(Resource resource, String node, double value) {
    of(resource).computeIfAbsent(node, name -> new ArrayList<>()).add(value);
  }

  /** Returns a resource's samples, keyed by node name. */
  SortedMap<String, List<Double>> of(Resource resource) {
    return values.computeIfAbsent(resource, absent -> new TreeMap<>());
  }

  /** Returns whether every node has enough samples to detect growth. */
  public boolean areEnough() {
    return !values.isEmpty()
        && values.values().stream()
            .flatMap(byNode -> byNode.values().stream())
            .allMatch(all -> all.size() >= ENOUGH);
  }

  /**
   * Prints the means of the second and the last quarter, and returns whether any resource's usage
   * has grown by more than a tenth. The first quarter of the run is warm-up. Returns false if there
   * are too few samples.
   */
  public boolean showGrowth(PrintStream out) {
    boolean grown = false;
    for (Resource resource : Resource.values()) {
      for (var node : of(resource).entrySet()) {
        List<Double> all = node.getValue();
        if (all.size() < ENOUGH) {
          out.printf("growth is not checked: %d samples, and %d are needed%n", all.size(), ENOUGH);
          return false;
        }
        double second = mean(all, 2);
        double last = mean(all, 4);
        boolean grows = last > second * MAX_GROWTH;
        out.printf(
            "%s %-14s second quarter %6.1f, last %6.1f (%+.0f %%)%s%n",
            node.getKey(),
            resource.title,
            second,
            last,
            100 * (last / second - 1),
            grows ? " GROWS" : "");
        grown |= grows;
      }
    }
    return grown;
  }

  private static double mean(List<Double> all, int quarter) {
    return all.subList((quarter - 1) * all.size() / 4, quarter * all.size() / 4).stream()
        .mapToDouble(Double::doubleValue)
        .average()
        .orElseThrow();
  }
}
