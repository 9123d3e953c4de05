package org.raftbroker.raft.ratis;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.apache.ratis.protocol.RaftPeerId;
import org.jspecify.annotations.Nullable;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.command.Command.Expire;
import org.raftbroker.raft.command.Command.ReplaceClusterMap;
import org.raftbroker.raft.placement.ClusterMap;
import org.raftbroker.storage.StoreException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * The regular work of shards, once a second. The leader proposes to remove what has expired or
 * become unreadable. Every replica takes its snapshots, on a second thread. Replicas arrive and
 * leave ({@link ReplicaMoves}). Leaders are spread: each shard has a preferred leader, which asks
 * for leadership after it has followed for a while.
 *
 * <p>The preferred leader asks, rather than the current one offering, because only the preferred
 * one knows that it is healthy and not about to stop.
 */
final class ShardMaintenance implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(ShardMaintenance.class);

  private static final long PERIOD_MILLIS = 1_000;

  /** Rows that one entry removes; they take the apply thread some milliseconds at most. */
  private static final int EXPIRE_ROWS = 2_000;

  private static final int EXPIRE_ENTRIES_PER_PERIOD = 20;

  /** In periods: the preferred leader has then caught up, and an election is over. */
  private static final int PATIENCE = 3;

  /** The same after a request that timed out, during which the leader accepted no messages. */
  private static final int PATIENCE_AFTER_TIMEOUT = 15;

  private static final int MAX_STEPS_AT_A_TIME = 4;

  /** A step calls other nodes, and cannot be interrupted meanwhile. */
  private static final int MAX_STEP_SECONDS = 30;

  /** A version that no cluster map has, so that none is replaced. */
  private static final long NO_VERSION = -1;

  private final RaftPeerId self;
  private final RaftConfig config;
  private final List<RatisReplica> replicas;
  private final List<ReplicatedShard> shards;
  private final LongSupplier clockMillis;
  private final ScheduledExecutorService thread =
      Executors.newSingleThreadScheduledExecutor(RatisNode.daemon("shard-maintenance"));
  private final ScheduledExecutorService snapshots =
      Executors.newSingleThreadScheduledExecutor(RatisNode.daemon("snapshots"));
  private final int[] patience;
  private final long[] committedBefore;
  private final ReplicaMoves moves;
  private final Supplier<@Nullable ClusterMap> wanted;
  private final ExecutorService steps;
  private final List<AgeLimit> ageLimits;
  private volatile boolean asksForLeadership = true;

  ShardMaintenance(
      String selfId,
      RaftConfig config,
      List<RatisReplica> replicas,
      List<ReplicatedShard> shards,
      Supplier<@Nullable ClusterMap> wanted,
      LongSupplier clockMillis) {
    this.self = RaftPeerId.valueOf(selfId);
    this.config = config;
    this.replicas = replicas;
    this.shards = shards;
    this.clockMillis = clockMillis;
    this.wanted = wanted;
    this.steps =
        Executors.newFixedThreadPool(
            Math.min(shards.size(), MAX_STEPS_AT_A_TIME), RatisNode.daemon("replica-moves"));
    this.moves = new ReplicaMoves(self, replicas, wanted, steps);
    this.ageLimits = shards.stream().map(shard -> new AgeLimit(shard, clockMillis)).toList();
    this.committedBefore = new long[shards.size()];
    this.patience = new int[shards.size()];
    Arrays.fill(patience, PATIENCE);
  }

  private interface Work {
    void run(int shard)
        throws IOException, InterruptedException, ExecutionException, TimeoutException;
  }

  void start() {
    repeat(thread, this::maintain);
    repeat(snapshots, this::limitLog);
  }

  private void repeat(ScheduledExecutorService executor, Work work) {
    var unused =
        executor.scheduleWithFixedDelay(
            () -> forEachShard(work), PERIOD_MILLIS, PERIOD_MILLIS, TimeUnit.MILLISECONDS);
  }

  void stopAskingForLeadership() {
    asksForLeadership = false;
  }

  private void forEachShard(Work work) {
    for (int shard = 0; shard < shards.size(); shard++) {
      try {
        work.run(shard);
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        return;
      } catch (RuntimeException | IOException | ExecutionException | TimeoutException e) {
        log.atDebug().setCause(e).addKeyValue("shard", shard).log("maintenance failed; retrying");
      }
    }
  }

  private void maintain(int shard)
      throws IOException, InterruptedException, ExecutionException, TimeoutException {
    RatisReplica replica = replicas.get(shard);
    replica.log.leaderlessMillis(); // measures the time only if called regularly
    moves.reconcile(shard);
    if (replica.isOutOfService() || replica.isQuarantined()) {
      return;
    }
    if (replica.log.leads()) {
      expire(shard);
      ageLimits.get(shard).enforce();
    }
    askForLeadership(shard, replica);
  }

  private void limitLog(int shard) throws IOException {
    replicas
        .get(shard)
        .snapshotIfDue(
            config.snapshotEveryBytes(),
            RaftSettings.snapshotEveryEntries(config, shards.size()),
            config.keepEntries());
    replicas.get(shard).dropSomeLog();
  }

  private void expire(int shard) throws InterruptedException, ExecutionException, TimeoutException {
    for (int i = 0; i < EXPIRE_ENTRIES_PER_PERIOD && hasRemovable(shard); i++) {
      shards.get(shard).propose(new Expire(EXPIRE_ROWS)).get(5, TimeUnit.SECONDS);
    }
  }

  private boolean hasRemovable(int shard) {
    try {
      return shards.get(shard).reader().hasRemovable(clockMillis.getAsLong());
    } catch (StoreException e) {
      return false; // not serving: nothing can be removed
    }
  }

  private void askForLeadership(int shard, RatisReplica replica) {
    String leader = replica.log.leaderId();
    boolean keepsUp = replica.appliedIndex() >= committedBefore[shard];
    committedBefore[shard] = replica.group.committedIndex();
    boolean preferred = preferredLeader(shard, replica).equals(self.toString());
    if (!preferred || !asksForLeadership || leader == null || leader.equals(self.toString())) {
      patience[shard] = PATIENCE;
      return;
    }
    // A new leader serves only after it has applied everything that was committed before. A replica
    // that has just arrived may have a complete log long before its store has caught up.
    if (--patience[shard] > 0 || !keepsUp) {
      return;
    }
    long askedNanos = System.nanoTime();
    try {
      replica.voters.transferLeadership(RaftPeerId.valueOf(leader), self, PERIOD_MILLIS);
      patience[shard] = PATIENCE;
      log.atInfo()
          .addKeyValue("shard", shard)
          .addKeyValue("from", leader)
          .log("asked for leadership");
    } catch (IOException e) {
      boolean atOnce = System.nanoTime() - askedNanos < PERIOD_MILLIS * 1_000_000 / 2;
      patience[shard] = atOnce ? PATIENCE : PATIENCE_AFTER_TIMEOUT;
      log.atLevel(atOnce ? Level.DEBUG : Level.INFO)
          .addKeyValue("shard", shard)
          .addKeyValue("from", leader)
          .addKeyValue("why", e.getMessage())
          .log("leadership not handed over; asking again later");
      if (!atOnce) {
        writeEntry(shard);
      }
    }
  }

  /**
   * Writes an entry that changes nothing. Ratis hands over only to a follower that has acknowledged
   * the leader's newest entry. A follower that restarted with all entries never does so while the
   * shard is idle.
   */
  private void writeEntry(int shard) {
    var unused = shards.get(shard).submit(new ReplaceClusterMap(NO_VERSION, ByteString.EMPTY));
  }

  /**
   * Returns the preferred leader: the one in the cluster map, or, before there is a map, one of the
   * voters, which thus share the shards.
   */
  private String preferredLeader(int shard, RatisReplica replica) {
    ClusterMap map = wanted.get();
    if (map != null && !map.placement(shard).isEmpty()) {
      return map.placement(shard).get(0);
    }
    List<String> members = replica.group.voters();
    return members.isEmpty() ? "" : members.get(shard % members.size());
  }

  /**
   * Returns when no step is in progress any more. While Ratis closes a replica, a step would take
   * it for a failed one and remove it, although Ratis still applies entries to it.
   */
  @Override
  public void close() {
    thread.shutdownNow();
    snapshots.shutdownNow();
    steps.shutdownNow();
    try {
      if (!steps.awaitTermination(MAX_STEP_SECONDS, TimeUnit.SECONDS)) {
        log.atWarn().log("a replica is still being moved; closing anyway");
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}
