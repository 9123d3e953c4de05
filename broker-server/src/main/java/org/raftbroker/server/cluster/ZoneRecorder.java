package org.raftbroker.server.cluster;

import java.io.IOException;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.metadata.ClusterMember;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.time.Scheduler;

/**
 * Determines this node's availability zone, and records it in the cluster map. Until the lookup has
 * succeeded, the node keeps its recorded zone, so that an outage moves no replicas. Steps run one
 * at a time; {@link #zoneIn} is thread-safe.
 */
public final class ZoneRecorder {
  private static final Duration PERIOD = Duration.ofSeconds(2);
  private static final long CHANGE_SECONDS = 15;

  private final ClusterMember self;
  private final @Nullable Lookup lookup;
  private final MapEditor editor;

  private volatile @Nullable String zone;
  private volatile boolean attempted;

  /** Asks the platform for the zone, which is empty if there is none. May block. */
  public interface Lookup {
    String zone() throws IOException;
  }

  /** Creates the task without starting it. A configured zone takes precedence over the lookup. */
  public ZoneRecorder(
      ClusterMember self, String configured, @Nullable Lookup lookup, MapEditor editor) {
    this.self = self;
    this.lookup = lookup;
    this.editor = editor;
    this.zone = configured.isEmpty() && lookup != null ? null : configured;
  }

  public void start(Scheduler maintenance) {
    if (zone == null) {
      maintenance.repeat("zone", Duration.ZERO, PERIOD, this::step);
    }
  }

  /**
   * Returns the zone with which this node registers.
   *
   * @throws BrokerException if the node is new and its first lookup is still running. It would
   *     otherwise be assigned replicas that soon move again
   */
  String zoneIn(ClusterMap map) {
    ClusterMember known = map.member(self.id());
    if (known == null && zone == null && !attempted) {
      throw new BrokerException(Reason.CONFLICT, "this node is still looking up its zone");
    }
    return Objects.requireNonNullElse(zone, known == null ? "" : known.zone());
  }

  void step() throws IOException, InterruptedException, ExecutionException, TimeoutException {
    try {
      if (zone == null && lookup != null) {
        zone = lookup.zone();
      }
    } finally {
      attempted = true;
    }
    CurrentMap.Versioned known = editor.current().get();
    if (known.version() > 0 && !withZone(known.map()).equals(known.map())) {
      editor.change(this::withZone).get(CHANGE_SECONDS, TimeUnit.SECONDS);
    }
  }

  private ClusterMap withZone(ClusterMap map) {
    ClusterMember known = map.member(self.id());
    // A node whose disk was replaced must not overwrite the zone of its successor.
    return known == null || !known.disk().equals(self.disk())
        ? map
        : map.withMember(known.withZone(zoneIn(map)));
  }
}
