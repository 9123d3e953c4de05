package org.raftbroker.server;

import java.io.IOException;
import java.time.InstantSource;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.address.AddressBook;
import org.raftbroker.config.Address;
import org.raftbroker.raft.ReplicatedShards;
import org.raftbroker.raft.consensus.ReplicaDirectory;
import org.raftbroker.raft.health.DiskBudget;
import org.raftbroker.raft.ratis.RatisNode;
import org.raftbroker.raft.replica.DataDirectory;
import org.raftbroker.server.cluster.ClusterClock;
import org.raftbroker.server.cluster.PlacedReplicas;
import org.raftbroker.server.config.NodeConfig;
import org.raftbroker.server.metrics.BrokerMetrics;
import org.raftbroker.server.restore.ClusterRecovery;
import org.raftbroker.server.restore.Restore;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.rocksdb.RocksStores;
import org.raftbroker.time.Scheduler;
import org.raftbroker.tls.NodeCredentials;

/** This node's shards, and what they need: the stores, the databases, Raft and the cluster time. */
final class Replication {
  final DiskBudget budget;
  final RocksStores stores;
  final @Nullable SharedStorage sharedStorage;
  final ClusterClock clock;
  final ReplicaDirectory directory;
  final RatisNode ratis;
  final Restore restore;

  /** Opens the stores, and applies a forced recovery if one was requested. */
  Replication(
      NodeConfig config,
      DataDirectory data,
      Networking network,
      BrokerMetrics metrics,
      Scheduler scheduler)
      throws IOException {
    int shards = config.cluster().shards();
    RocksStores.loadLibrary(config.node().dataDir());
    budget = data.budget();
    stores =
        new RocksStores(
            config.store(),
            shards,
            config.memory().store(),
            budget.logBytes(shards),
            budget.compactionBytes());
    sharedStorage =
        config.archive().enabled() ? new SharedStorage(config, network.map, scheduler) : null;
    ClusterRecovery recovery =
        new ForceNewCluster(config)
            .recovery(sharedStorage == null ? null : sharedStorage.databases());
    recovery.applyIfRequested(data, stores);

    clock =
        new ClusterClock(
            InstantSource.system(),
            scheduler::nanoTime,
            network::currentMembers,
            id -> network.peers.readClock(id, false),
            this::newestEntryMillis,
            data.clusterTimeFile());
    if (config.node().trustClock()) {
      clock.trustClocks();
    }

    directory = new PlacedReplicas(network.map, config.archive().enabled());
    ratis =
        new RatisNode(
            raftSettings(config, network.membership.addresses(), network.own),
            data,
            stores,
            directory,
            network.peers,
            metrics,
            scheduler,
            clock::millis,
            clock::stampMillis,
            sharedStorage == null ? null : sharedStorage.forShards());
    network.peers.reportShardsTo(ratis.shards()::extendTo);
    restore = new Restore(recovery, data, stores, scheduler::nanoTime);
  }

  ReplicatedShards shards() {
    return ratis.shards();
  }

  /** Returns the timestamp of the newest log entry in this node's replicas; 0 if there is none. */
  private long newestEntryMillis() {
    return ratis.shards().all().stream()
        .mapToLong(shard -> shard.reader().ifServed(ShardReader::lastTimeMillis).orElse(0L))
        .max()
        .orElse(0);
  }

  private static RatisNode.Settings raftSettings(
      NodeConfig config, AddressBook addresses, NodeCredentials own) {
    Address bind = config.listen().raft();
    return new RatisNode.Settings(
        config.cluster().name(),
        own,
        own.id(),
        addresses,
        bind.host(),
        bind.port(),
        config.cluster().shards(),
        config.raft(),
        config.groupCommit());
  }

  void exportTo(BrokerMetrics metrics) {
    metrics.watch(shards());
    metrics.watchArchive(
        () -> sharedStorage == null ? List.of() : sharedStorage.shards(),
        () -> sharedStorage != null && sharedStorage.isUnderReplicated());
    metrics.watchErasure(
        stores.deletionDeadline()::inForce,
        () -> stores.deletionDeadline().overdue(clock.millis()));
    metrics.watchClock(clock::skewMillis);
  }
}
