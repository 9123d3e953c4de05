package org.raftbroker.simulation;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import org.raftbroker.storage.rocksdb.RocksStores;
import org.raftbroker.storage.rocksdb.StoreConfig;

/** Three nodes that each have a replica of every shard, and the network around them. */
final class Cluster implements AutoCloseable {
  final World world;
  final Network network;
  final Checker checker;
  final List<Node> nodes = new ArrayList<>();
  final List<SimulatedRaft> logs = new ArrayList<>();

  /** Whether readers can lose their place in the journal. */
  final boolean hasShortJournal;

  private final RocksStores stores;

  /** Opens the stores in an empty directory. */
  Cluster(World world, Path directory) {
    this.world = world;
    this.network = new Network(world);
    this.checker = new Checker(world);
    int shards = world.chance(0.3) ? 2 : 1;
    this.hasShortJournal = world.chance(0.3);
    long journalBytes = hasShortJournal ? 2_000 : 1 << 20;
    world.trace("shards", shards, "journal", journalBytes);
    this.stores =
        new RocksStores(
            StoreConfig.DEFAULT, Node.IDS.size() * shards, journalBytes, Long.MAX_VALUE);
    Node.IDS.forEach(id -> nodes.add(new Node(this, id)));
    for (int shard = 0; shard < shards; shard++) {
      SimulatedRaft log = new SimulatedRaft(world, network, checker, shard);
      logs.add(log);
      for (Node node : nodes) {
        node.replicas.add(
            log.new Replica(node, stores.open(directory.resolve(node.id + "-" + shard))));
      }
    }
  }

  Node node(String id) {
    return nodes.get(Node.IDS.indexOf(id));
  }

  Engine anyEngine() {
    return world.anyOf(nodes).engine();
  }

  /** Sends a client's request to a random node. */
  <T> CompletableFuture<T> call(
      SimulatedProcess client, Function<Engine, CompletableFuture<T>> call) {
    Engine engine = anyEngine();
    return network.call(client, engine.process, () -> call.apply(engine));
  }

  @Override
  public void close() {
    nodes.forEach(node -> node.replicas.forEach(replica -> replica.store.close()));
    stores.close();
  }
}
