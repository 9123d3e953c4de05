package org.raftbroker.raft.ratis;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import org.apache.ratis.server.protocol.TermIndex;
import org.raftbroker.message.HashRange;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.ReplicatedShards;
import org.raftbroker.raft.command.Command.SplitShard;
import org.raftbroker.raft.command.Entry;
import org.raftbroker.storage.rocksdb.RocksShardStore;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Creates the local replicas of child shards. Each replica of the parent copies its own store at
 * the split entry, so the new shard has all its replicas from the start, and no data crosses the
 * network. CockroachDB and YugabyteDB split ranges in the same way. The copy consists of hard
 * links.
 *
 * <p>The new replica is durable before the split entry is written to the parent's store. If the
 * node crashes before the new replica exists, the entry is therefore applied again. Thread-safe.
 */
final class ReplicaCloner {
  private static final Logger log = LoggerFactory.getLogger(ReplicaCloner.class);

  /**
   * How long to try triggering the child shard's first election. After that, the normal election
   * timeout applies.
   */
  private static final long CAMPAIGN_MILLIS = 1_500;

  private final DataDirectory data;
  private final ReplicatedShard.Context shared;
  private final Executor campaigns;
  private final Node node;

  // Guarded by this, which also protects the staging directory.
  private boolean isClosed;

  /** The node's shards. */
  interface Node {
    ReplicatedShards shards();

    RatisReplica replica(int shard);

    void start(RatisReplica replica);
  }

  ReplicaCloner(DataDirectory data, ReplicatedShard.Context shared, Node node) {
    this.data = data;
    this.shared = shared;
    this.node = node;
    this.campaigns = task -> RatisNode.daemon("campaign").newThread(task).start();
  }

  /**
   * Registers the splits implied by a store's hash range. Must be called before the store is read.
   */
  void learn(HashRange stored) {
    if (stored.modulus() > node.shards().layout().first()) {
      node.shards().extendTo(stored.number() % (stored.modulus() / 2) + stored.modulus() / 2 + 1);
    }
  }

  /**
   * Creates and starts the child shard's replica, if this node should host it. Runs on the parent's
   * apply thread, before the split entry is written to the parent's store.
   */
  void makeChild(RatisReplica parent, RocksShardStore store, Entry entry, SplitShard split) {
    long beganNanos = System.nanoTime();
    int child = split.range().child().number();
    try {
      // Do not clone from a learner. The learner may be on a replacement disk, and this node may
      // already have voted in the child shard with its previous disk.
      if (parent.isArriving() || !split.voters().containsKey(shared.selfId())) {
        var unused = data.bootstrap().claim(child, Map.of());
      } else if (stageAndStart(parent, store, entry, split) && parent.log.leads()) {
        campaigns.execute(() -> campaign(node.replica(child), split, entry));
      }
    } catch (IOException e) {
      throw new UncheckedIOException("cannot create shard " + child, e);
    }
    node.shards().extendTo(child + 1);
    log.atInfo()
        .addKeyValue("shard", parent.number)
        .addKeyValue("newShard", child)
        .addKeyValue("millis", TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - beganNanos))
        .log("shard split");
  }

  private synchronized boolean stageAndStart(
      RatisReplica parent, RocksShardStore store, Entry entry, SplitShard split)
      throws IOException {
    int child = split.range().child().number();
    if (data.bootstrap().hasChildReplica(child)) {
      return false;
    }
    try (StagedReplica staged = StagedReplica.splitFrom(data, parent.stores, store, entry)) {
      staged.writeSnapshot();
    }
    if (!data.bootstrap().claim(child, split.voters())) {
      SnapshotDirectory.deleteTree(data.staged(child));
      return false;
    }
    // Starting a replica during shutdown would deadlock Ratis. In that case, the child replica
    // starts when the node restarts.
    if (!isClosed) {
      parent.peers.learnUnknown(split.voters());
      node.shards().prepare(child + 1);
      node.start(node.replica(child));
    }
    return !isClosed;
  }

  /**
   * Records that a child replica will be copied from other nodes instead of cloned from its parent.
   * Returns false if it has just been cloned.
   */
  synchronized boolean skipCloning(int child) throws IOException {
    return data.bootstrap().claim(child, Map.of()) || !node.replica(child).isPresent();
  }

  /**
   * Triggers the child shard's first election as soon as this replica can win, because publishes
   * are blocked until there is a leader.
   */
  private void campaign(RatisReplica child, SplitShard split, Entry entry) {
    Set<String> running = new HashSet<>(Set.of(shared.selfId()));
    BooleanSupplier hasMajority =
        () -> {
          split.voters().keySet().stream()
              .filter(id -> !running.contains(id) && runs(id, child.number))
              .forEach(running::add);
          return running.size() > split.voters().size() / 2;
        };
    try {
      if (RaftGroupHandle.await(hasMajority, CAMPAIGN_MILLIS)) {
        child.group.campaign(TermIndex.valueOf(entry.term(), entry.logIndex()));
      }
    } catch (IOException e) {
      log.atDebug()
          .setCause(e)
          .addKeyValue("shard", child.number)
          .log("cannot start an early election");
    }
  }

  private boolean runs(String memberId, int shard) {
    try {
      var state = shared.peers().replica(memberId, shard).raftState();
      return state.orTimeout(100, TimeUnit.MILLISECONDS).handle((is, why) -> why == null).join();
    } catch (RuntimeException unreachable) {
      return false;
    }
  }

  /**
   * Deletes the staging files left by restores and splits, unless a replica has yet to start from
   * them.
   */
  synchronized void clearStaging() throws IOException {
    if (data.bootstrap().pending().isEmpty()) {
      SnapshotDirectory.deleteTree(data.staging());
    }
  }

  /** Prevents further replicas from starting. */
  synchronized void close() {
    isClosed = true;
  }
}
