package org.raftbroker.server.cluster;

import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.message.Layout;

/**
 * The newest cluster map that this node knows. The version never decreases. Until a map is
 * received, this holds a provisional map derived from the configuration, with version 0.
 * Thread-safe and non-blocking.
 */
public final class CurrentMap {
  /** The shard that stores the cluster map. It exists in every cluster. */
  public static final int SHARD = 0;

  private final List<Consumer<ClusterMap>> watchers = new CopyOnWriteArrayList<>();
  private final Set<Waiting> waiting = ConcurrentHashMap.newKeySet();
  private final Layout first;
  private volatile Versioned current;

  /** A map and its version, which is 0 for the provisional map. */
  public record Versioned(long version, ClusterMap map) {}

  private record Waiting(long after, CompletableFuture<Versioned> response) {}

  public CurrentMap(ClusterMap expected) {
    this.current = new Versioned(0, expected);
    this.first = Layout.of(expected.placements().size());
  }

  /** Returns the cluster's initial shard layout. */
  public Layout first() {
    return first;
  }

  /**
   * Registers a watcher, which is called on the thread that delivers a map. The watcher must not
   * block.
   */
  public void watch(Consumer<ClusterMap> watcher) {
    watchers.add(watcher);
  }

  public Versioned get() {
    return current;
  }

  public ClusterMap map() {
    return current.map;
  }

  /** Returns whether the map comes from the cluster rather than the configuration. */
  public boolean isKnown() {
    return current.version > 0;
  }

  /** Adopts a map, unless its version is already known. */
  public void offer(long version, ClusterMap map) {
    Versioned known = new Versioned(version, map);
    synchronized (this) {
      if (version <= current.version) {
        return;
      }
      watchers.forEach(watcher -> watcher.accept(map));
      current = known;
    }
    for (Waiting one : waiting) {
      if (version > one.after) {
        one.response.complete(known);
      }
    }
  }

  /** Completes with a map newer than {@code version}, or with the current map after the timeout. */
  CompletableFuture<Versioned> newerThan(long version, long timeoutMillis) {
    Waiting one = new Waiting(version, new CompletableFuture<>());
    waiting.add(one);
    Versioned now = current;
    if (now.version > version) {
      one.response.complete(now);
    }
    return one.response
        .completeOnTimeout(now, timeoutMillis, TimeUnit.MILLISECONDS)
        .whenComplete((done, failure) -> waiting.remove(one));
  }
}
