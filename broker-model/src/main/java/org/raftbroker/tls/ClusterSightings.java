package org.raftbroker.tls;

import java.time.Duration;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.LongSupplier;

/**
 * The cluster IDs that authenticated nodes recently presented on any port. From these IDs, an empty
 * node learns that its cluster already exists, and a node with data learns that two clusters share
 * one name. Thread-safe.
 */
public final class ClusterSightings {
  /**
   * How long a recorded cluster ID is kept. Running nodes contact each other several times within
   * this period.
   */
  private static final Duration LIFETIME = Duration.ofSeconds(30);

  /**
   * Maximum number of tracked nodes. Bounds memory usage in a cluster without certificates, where
   * callers can claim any name.
   */
  private static final int MAX_NODES = 256;

  private final LongSupplier nanoClock;
  private final Map<String, Sighting> byNode = new ConcurrentHashMap<>();

  private record Sighting(String clusterId, long nanos) {}

  public ClusterSightings(LongSupplier nanoClock) {
    this.nanoClock = nanoClock;
  }

  /** Records a node's cluster ID, which is empty if the node has no data. */
  public void record(String nodeId, String clusterId) {
    if (clusterId.isEmpty()) {
      byNode.remove(nodeId);
    } else if (byNode.size() < MAX_NODES || byNode.containsKey(nodeId)) {
      byNode.put(nodeId, new Sighting(clusterId, nanoClock.getAsLong()));
    }
  }

  /** Returns the recently seen cluster IDs, keyed by node ID. */
  public SortedMap<String, String> recent() {
    byNode.values().removeIf(seen -> nanoClock.getAsLong() - seen.nanos > LIFETIME.toNanos());
    SortedMap<String, String> recent = new TreeMap<>();
    byNode.forEach((node, seen) -> recent.put(node, seen.clusterId));
    return recent;
  }
}
