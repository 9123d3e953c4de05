package org.raftbroker.simulation;

import static java.util.Objects.requireNonNull;

import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.storage.rocksdb.RocksShardStore;

/** A node's stores and clock, which outlive a crash, and the {@link Engine} that runs on them. */
final class Node implements InstantSource {
  static final List<String> IDS = List.of("n1", "n2", "n3");

  final String id;
  final List<SimulatedRaft.Replica> replicas = new ArrayList<>();

  private final Cluster cluster;
  private SimulatedProcess process;
  private @Nullable Engine engine;
  private long skewMillis;

  Node(Cluster cluster, String id) {
    this.cluster = cluster;
    this.id = id;
    this.process = new SimulatedProcess(cluster.world, id);
  }

  /**
   * Returns the stores, indexed by shard. A lagging node lacks the stores created by recent splits.
   */
  List<RocksShardStore> stores() {
    return replicas.stream().flatMap(replica -> Stream.ofNullable(replica.store)).toList();
  }

  SimulatedProcess process() {
    return process;
  }

  /** Returns the engine of the current or last process. */
  Engine engine() {
    return requireNonNull(engine);
  }

  void start() {
    process = new SimulatedProcess(cluster.world, id);
    engine = new Engine(cluster, this);
    engine.start();
  }

  void setClock(Duration skew) {
    skewMillis = skew.toMillis();
  }

  @Override
  public long millis() {
    long millis = cluster.world.millis() + skewMillis;
    cluster.checker.clockShowed(millis);
    return millis;
  }

  @Override
  public Instant instant() {
    return Instant.ofEpochMilli(millis());
  }
}
