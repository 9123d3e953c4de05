package org.raftbroker.simulation;

import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.Layout;
import org.raftbroker.storage.rocksdb.RocksShardStore;
import org.raftbroker.storage.rocksdb.RocksStores;
import org.raftbroker.storage.rocksdb.StoreConfig;

/** A simulated network of three nodes, each with a replica of every shard. */
final class Cluster implements AutoCloseable {
  private static final int MAX_SHARDS = 4;

  final World world;
  final Network network;
  final Checker checker;
  final StreamChecker streams;
  final List<Node> nodes = new ArrayList<>();
  final List<SimulatedRaft> logs = new ArrayList<>();
  final Layout first;

  /** The simulated database tier, or null with embedded storage. */
  final @Nullable SimulatedTier tier;

  /** When the shards are raised to the latest feature level; in some seeds, amid the faults. */
  final long finalizeAtNanos;

  /** The target shard count, as in the cluster map. */
  int targetShards;

  /** Runs when a split is first applied. */
  Runnable onSplit = () -> {};

  /** Whether the journal is so short that a reader's position can be truncated. */
  final boolean hasShortJournal;

  private final Queue<SimulatedRaft> pendingShardLogs = new ArrayDeque<>();
  private final Path directory;
  private final RocksStores stores;

  /** Opens the stores in an empty directory. */
  Cluster(World world, Path directory, boolean hasArchive) {
    this.world = world;
    this.tier = hasArchive ? new SimulatedTier(world) : null;
    this.network = new Network(world);
    this.checker = new Checker(world);
    this.streams = new StreamChecker(checker);
    int shards = world.chance(0.3) ? 2 : 1;
    this.first = Layout.of(shards);
    this.targetShards = shards;
    this.directory = directory;
    this.finalizeAtNanos = world.chance(0.25) ? world.between(10_000, 30_000).toNanos() : 0;
    this.hasShortJournal = world.chance(0.3);
    long journalBytes = hasShortJournal ? 2_000 : 1 << 20;
    world.trace("shards", shards, "journal", journalBytes);
    this.stores =
        new RocksStores(
            StoreConfig.DEFAULT, Node.IDS.size() * shards, 32 << 20, journalBytes, Long.MAX_VALUE);
    Node.IDS.forEach(id -> nodes.add(new Node(this, id)));
    for (int shard = 0; shard < MAX_SHARDS; shard++) {
      SimulatedRaft log = new SimulatedRaft(this, shard);
      (shard < shards ? logs : pendingShardLogs).add(log);
      for (Node node : nodes) {
        SimulatedRaft.Replica replica = log.new Replica(node);
        replica.store = shard < shards ? stores.open(home(node, shard)) : null;
        node.replicas.add(replica);
      }
    }
  }

  private Path home(Node node, int shard) {
    return directory.resolve(node.id + "-" + shard);
  }

  int shards() {
    return logs.size();
  }

  /** Simulates {@code brokerctl cluster split}, without its precondition checks. */
  void doubleShards() {
    targetShards = Math.min(MAX_SHARDS, first.atLeast(shards()).doubled());
    world.trace("shards are split into", targetShards);
  }

  /** Returns the Raft log for the next shard created by a split. */
  SimulatedRaft splitOff() {
    logs.add(pendingShardLogs.remove());
    onSplit.run();
    return logs.getLast();
  }

  RocksShardStore copy(RocksShardStore parent, Node node, int shard) {
    parent.checkpoint(home(node, shard));
    return stores.open(home(node, shard));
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
    nodes.forEach(node -> node.stores().forEach(RocksShardStore::close));
    stores.close();
  }
}
