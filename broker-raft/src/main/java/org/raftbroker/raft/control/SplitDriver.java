package org.raftbroker.raft.control;

import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.split.SplitController;
import org.raftbroker.cluster.split.SplitController.Action;
import org.raftbroker.message.Layout;
import org.raftbroker.raft.Splitter;
import org.raftbroker.storage.rocksdb.RocksShardStore;

/**
 * Executes the decisions of a {@link SplitController}. One thread calls {@link #step}, which
 * blocks.
 */
final class SplitDriver {
  private static final long ENTRY_SECONDS = 10;

  private final ManagedReplica replica;
  private final Splitter splitter;
  private final SplitController controller;

  SplitDriver(ManagedReplica replica, Splitter splitter, LongSupplier nanoClock) {
    this.replica = replica;
    this.splitter = splitter;
    this.controller = new SplitController(replica.number(), nanoClock);
  }

  /** Runs the next step of a split, and returns whether more work can be done immediately. */
  boolean step(@Nullable ClusterMap map)
      throws InterruptedException, ExecutionException, TimeoutException {
    Action action = map == null ? Action.NONE : decide(map);
    RocksShardStore store = replica.store();
    if (action != Action.NONE && store != null) {
      store.flushIfWorthwhile();
    }
    if (action == Action.SPLIT && map != null) {
      splitter
          .splitIfNext(
              map.targetShards(), replica.voters().addresses(map.placement(replica.number())))
          .get(ENTRY_SECONDS, TimeUnit.SECONDS);
    }
    boolean hasPruned = splitter.pruneSome().get(ENTRY_SECONDS, TimeUnit.SECONDS);
    controller.checkProgress(
        replica.leads(),
        splitter.shard().status().leads() && replica.reader().split().isPruning(),
        hasPruned);
    return hasPruned;
  }

  private Action decide(ClusterMap map) {
    Layout layout = splitter.shards().layout();
    return replica.leads() && controller.isNext(map, layout)
        ? controller.decide(map, layout, replica.observe(), replica.voters().describeStable())
        : controller.decide(map, layout, null, null);
  }
}
