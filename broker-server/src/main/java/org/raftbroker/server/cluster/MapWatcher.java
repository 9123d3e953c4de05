package org.raftbroker.server.cluster;

import com.google.protobuf.ByteString;
import io.grpc.Status;
import io.grpc.Status.Code;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BiFunction;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.proto.cluster.MapVersion;
import org.raftbroker.storage.StoreException;
import org.raftbroker.storage.VersionedMap;
import org.raftbroker.time.Scheduler;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps {@link CurrentMap} up to date. The map is normally read from the local replica of the shard
 * that stores it. If that replica is missing or behind, the map is fetched from other nodes. The
 * background task may block.
 */
public final class MapWatcher {
  private static final Logger log = LoggerFactory.getLogger(MapWatcher.class);

  private static final long POLL_MILLIS = 200;

  /** The long-poll timeout: how long a peer may wait for a newer map before it responds. */
  static final long TIMEOUT_MILLIS = 5_000;

  private final CurrentMap current;
  private final Supplier<VersionedMap> own;
  private final Supplier<List<String>> peers;
  private final BiFunction<String, Long, CompletableFuture<MapVersion>> ask;

  // Confined to the background task.
  private final Map<String, String> lastRejectionByPeer = new HashMap<>();

  /**
   * Creates the watcher.
   *
   * @param own returns the map stored in this node's replica; {@link VersionedMap#NONE} if this
   *     node has no replica or its replica has no leader. A leaderless replica may have been
   *     removed from the voters, and then receives no more updates
   * @param ask asks a member for a map newer than the given version; must complete within a few
   *     seconds
   */
  public MapWatcher(
      CurrentMap current,
      Supplier<VersionedMap> own,
      Supplier<List<String>> peers,
      BiFunction<String, Long, CompletableFuture<MapVersion>> ask) {
    this.ask = ask;
    this.current = current;
    this.own = own;
    this.peers = peers;
  }

  public void start(Scheduler maintenance) {
    // Poll at a short interval. The local replica sends no change notifications but is cheap to
    // read, and the delay avoids flooding peers that reject calls immediately.
    maintenance.repeat("cluster-map", Duration.ZERO, Duration.ofMillis(POLL_MILLIS), this::poll);
  }

  private void poll() throws InterruptedException, ExecutionException {
    if (!readLocal()) {
      tryNextNode();
    }
  }

  /** Reads the map from the local replica. Returns whether the replica has a map. */
  private boolean readLocal() {
    VersionedMap here;
    try {
      here = own.get();
    } catch (StoreException e) {
      return false; // the local replica is missing or out of service
    }
    if (here.version() > current.get().version()) {
      current.offer(here.version(), ClusterMap.decode(ByteString.copyFrom(here.content())));
    }
    return here.version() > 0;
  }

  private void tryNextNode() throws InterruptedException, ExecutionException {
    ExecutionException lastFailure = null;
    for (String peer : inOrder()) {
      try {
        MapVersion response = awaitUnlessHere(ask.apply(peer, current.get().version()));
        if (response == null) {
          return;
        }
        if (response.hasMap()) {
          current.offer(response.getVersion(), ClusterMap.of(response.getMap()));
        }
        if (response.getVersion() > 0) {
          return; // the peer has a map, so there is no need to ask others
        }
      } catch (ExecutionException e) {
        lastFailure = e;
        warnIfRejected(peer, e.getCause());
      }
    }
    if (lastFailure != null) {
      throw lastFailure;
    }
  }

  /**
   * Waits for a peer's response, but returns null as soon as the local replica has the map again.
   * Otherwise, after an election, two followers could wait for each other and miss the updates that
   * their own replicas apply.
   */
  private @Nullable MapVersion awaitUnlessHere(CompletableFuture<MapVersion> response)
      throws InterruptedException, ExecutionException {
    while (true) {
      try {
        return response.get(POLL_MILLIS, TimeUnit.MILLISECONDS);
      } catch (TimeoutException e) {
        if (readLocal()) {
          return null;
        }
      }
    }
  }

  /**
   * Warns if the peer belongs to another cluster or has different settings, because an operator
   * must fix these errors.
   */
  private void warnIfRejected(String peer, @Nullable Throwable cause) {
    Status status = Status.fromThrowable(cause == null ? new TimeoutException() : cause);
    String why = String.valueOf(status.getDescription());
    boolean rejected =
        status.getCode() == Code.PERMISSION_DENIED || status.getCode() == Code.FAILED_PRECONDITION;
    if (rejected && !why.equals(lastRejectionByPeer.put(peer, why))) {
      log.atWarn()
          .addKeyValue("peer", peer)
          .addKeyValue("why", why)
          .log("request rejected by a member");
    }
  }

  /**
   * Returns the other members in random order, starting with members that replicate the shard that
   * stores the map.
   */
  private List<String> inOrder() {
    List<String> others = new ArrayList<>(peers.get());
    Collections.shuffle(others);
    List<String> keepers = current.map().placement(CurrentMap.SHARD);
    others.sort((a, b) -> Boolean.compare(keepers.contains(b), keepers.contains(a)));
    return others;
  }
}
