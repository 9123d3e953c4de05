package org.raftbroker.raft.ratis;

import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.Collectors;
import org.apache.ratis.protocol.RaftPeer;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.raft.RaftState;
import org.raftbroker.raft.Splitter;
import org.raftbroker.storage.rocksdb.RocksShardStore;
import org.raftbroker.time.ProgressDeadline;

/**
 * Performs a replica's periodic work for splits. Before the shard is split, it flushes the write
 * buffers, so that little remains to be flushed while the split blocks publishes. On the leader, it
 * starts the {@link Splitter} once all voters can participate. One thread calls {@link #step},
 * which blocks.
 */
final class SplitController {
  /**
   * Maximum lag, in entries, at which a replica still counts as up to date. Some lag must be
   * allowed, because a busy shard commits this many entries very quickly.
   */
  private static final long MAX_LAG_ENTRIES = 1_000;

  /**
   * The time allowed for followers to learn about the upcoming split and flush their write buffers.
   */
  private static final long NOTICE_NANOS = TimeUnit.SECONDS.toNanos(2);

  private static final long ENTRY_SECONDS = 10;

  private final RatisReplica replica;
  private final Splitter splitter;
  private final ProgressDeadline deadline = new ProgressDeadline(System::nanoTime);
  private long notReadyNanos = System.nanoTime();

  SplitController(RatisReplica replica, Splitter splitter) {
    this.replica = replica;
    this.splitter = splitter;
  }

  /** Runs the next step of a split, and returns whether more work can be done immediately. */
  boolean step(@Nullable ClusterMap map)
      throws InterruptedException, ExecutionException, TimeoutException {
    RocksShardStore store = replica.reader.store();
    boolean isNext = map != null && splitter.isNext(map.targetShards());
    if (isNext && store != null) {
      store.flushIfWorthwhile();
    }
    if (map == null || !isNext || !isSettled(map.placement(replica.number))) {
      notReadyNanos = System.nanoTime();
    } else if (System.nanoTime() - notReadyNanos > NOTICE_NANOS) {
      Map<String, String> voters =
          replica.peers.of(map.placement(replica.number)).stream()
              .collect(Collectors.toMap(peer -> peer.getId().toString(), RaftPeer::getAddress));
      splitter.splitIfNext(map.targetShards(), voters).get(ENTRY_SECONDS, TimeUnit.SECONDS);
    }
    boolean hasPruned = splitter.pruneSome().get(ENTRY_SECONDS, TimeUnit.SECONDS);
    if (hasPruned || !splitter.shard().leads()) {
      deadline.reset();
    } else if (replica.reader.split().isPruning()) {
      deadline.check(0, "the cleanup after the split is waiting for the archive");
    } else if (isNext) {
      deadline.check(0, "the split is waiting until all replicas are in place and healthy");
    } else {
      deadline.reset();
    }
    return hasPruned;
  }

  private boolean isSettled(List<String> placement) {
    RaftState state = replica.isIntact() && replica.log.leads() ? replica.log.raftState() : null;
    return state != null
        && state.voters().equals(Set.copyOf(placement))
        && state.formerVoters().isEmpty()
        && replica.health.areAllVotersHealthy()
        && replica.group.largestLag(placement::contains) < MAX_LAG_ENTRIES;
  }
}
