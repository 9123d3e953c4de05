package org.raftbroker.raft.control;

import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.split.SplitController;
import org.raftbroker.cluster.split.SplitController.Action;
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

  SplitDriver(ManagedReplica replica, Splitter splitter) {
    this.replica = replica;
    this.splitter = splitter;
    this.controller = new SplitController(replica.number, replica, System::nanoTime);
  }

  /** Runs the next step of a split, and returns whether more work can be done immediately. */
  boolean step(@Nullable ClusterMap map)
      throws InterruptedException, ExecutionException, TimeoutException {
    Action action = map == null ? Action.NONE : controller.decide(map, splitter.shards().layout());
    RocksShardStore store = replica.store();
    if (action != Action.NONE && store != null) {
      store.flushIfWorthwhile();
    }
    if (action == Action.SPLIT && map != null) {
      splitter
          .splitIfNext(map.targetShards(), replica.voters.addresses(map.placement(replica.number)))
          .get(ENTRY_SECONDS, TimeUnit.SECONDS);
    }
    boolean hasPruned = splitter.pruneSome().get(ENTRY_SECONDS, TimeUnit.SECONDS);
    controller.checkProgress(
        splitter.shard().leads() && replica.reader.split().isPruning(), hasPruned);
    return hasPruned;
  }
}
