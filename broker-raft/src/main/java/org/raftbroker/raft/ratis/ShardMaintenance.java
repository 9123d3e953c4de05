package org.raftbroker.raft.ratis;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;
import org.apache.ratis.protocol.RaftPeerId;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.Layout;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.ReplicatedShards;
import org.raftbroker.raft.Splitter;
import org.raftbroker.raft.health.Disk;
import org.raftbroker.raft.placement.ClusterMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the regular work of shards: {@link Leadership}, {@link Removal}, {@link AgeLimit}, {@link
 * SplitUpkeep}, {@link LogCompaction} and {@link ReplicaMoves}. Each kind has a thread of its own,
 * so that one that waits for the disk or the log holds up no other.
 */
final class ShardMaintenance implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(ShardMaintenance.class);

  private static final long PERIOD_MILLIS = 1_000;

  /** Shorter, because a snapshot keeps the files that a compaction has replaced. */
  private static final long SNAPSHOT_PERIOD_MILLIS = 250;

  private static final int MAX_STEPS_AT_A_TIME = 4;

  /** A step calls other nodes, and cannot be interrupted meanwhile. */
  private static final int MAX_STEP_SECONDS = 30;

  private final ReplicatedShard.Shared shared;
  private final RaftConfig config;
  private final Disk disk;
  private final Supplier<@Nullable ClusterMap> wanted;
  private final List<Parts> byShard;
  private final List<ExecutorService> threads = new ArrayList<>();
  private final ExecutorService steps;
  private final ReplicaMoves moves;
  private volatile boolean asksForLeadership = true;

  private record Parts(
      RatisReplica replica,
      ReplicatedShard shard,
      Leadership leadership,
      AgeLimit ageLimit,
      SplitUpkeep splits,
      LogCompaction compaction) {}

  private interface Work {
    void run(Parts parts)
        throws IOException, InterruptedException, ExecutionException, TimeoutException;
  }

  private interface Step {
    boolean isBehindAfter(Parts parts)
        throws InterruptedException, ExecutionException, TimeoutException;
  }

  ShardMaintenance(
      ReplicatedShard.Shared shared,
      RaftConfig config,
      Disk disk,
      List<RatisReplica> replicas,
      ReplicatedShards shards,
      Supplier<@Nullable ClusterMap> wanted) {
    this.shared = shared;
    this.config = config;
    this.disk = disk;
    this.wanted = wanted;
    this.steps =
        Executors.newFixedThreadPool(MAX_STEPS_AT_A_TIME, RatisNode.daemon("replica-moves"));
    this.moves =
        new ReplicaMoves(
            RaftPeerId.valueOf(shared.selfId()),
            replicas,
            Layout.of(shards.layout().first()),
            wanted,
            steps);
    ExecutorService handOvers = Executors.newCachedThreadPool(RatisNode.daemon("hand-over"));
    threads.add(handOvers);
    threads.add(steps);
    this.byShard =
        shards.map(
            shard -> {
              RatisReplica replica = replicas.get(shard.number());
              return new Parts(
                  replica,
                  shard,
                  new Leadership(
                      replica, shard, shared.peers(), () -> isPreferred(replica), handOvers),
                  new AgeLimit(shard, shared.clockMillis()),
                  new SplitUpkeep(replica, new Splitter(shard, shards)),
                  new LogCompaction(replica, disk));
            });
  }

  void start() {
    repeat("leadership", Leadership.PERIOD_MILLIS, each(parts -> parts.leadership.check()));
    repeat("shard-maintenance", PERIOD_MILLIS, each(this::maintain));
    repeat("removal", PERIOD_MILLIS, () -> inTurns(this::remove));
    repeat("splits", PERIOD_MILLIS, () -> inTurns(parts -> parts.splits.step(wanted.get())));
    repeat("snapshots", SNAPSHOT_PERIOD_MILLIS, this::limitLogs);
    repeat("compactions", PERIOD_MILLIS, each(parts -> parts.compaction.compactStore()));
  }

  private void repeat(String name, long periodMillis, Runnable work) {
    ScheduledExecutorService thread =
        Executors.newSingleThreadScheduledExecutor(RatisNode.daemon(name));
    threads.add(thread);
    var unused =
        thread.scheduleWithFixedDelay(work, periodMillis, periodMillis, TimeUnit.MILLISECONDS);
  }

  void stopAskingForLeadership() {
    asksForLeadership = false;
  }

  private Runnable each(Work work) {
    return () -> byShard.forEach(parts -> run(work, parts));
  }

  private static void run(Work work, Parts parts) {
    try {
      if (!Thread.currentThread().isInterrupted()) {
        work.run(parts);
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    } catch (RuntimeException | IOException | ExecutionException | TimeoutException e) {
      log.atDebug()
          .setCause(e)
          .addKeyValue("shard", parts.replica.number)
          .log("maintenance failed; retrying");
    }
  }

  private void maintain(Parts parts)
      throws InterruptedException, ExecutionException, TimeoutException {
    parts.replica.log.leaderlessMillis(); // measures the time only if called regularly
    moves.reconcile(parts.replica.number);
    if (parts.replica.isIntact() && parts.replica.log.leads()) {
      parts.ageLimit.enforce();
    }
  }

  /** Divides disk and memory for logs among the replicas that are here; other shards need none. */
  private void limitLogs() {
    int here = (int) Math.max(1, byShard.stream().filter(parts -> parts.replica.isHere()).count());
    RaftConfig share =
        config.within(
            disk.budget().logBytes(here), RaftSettings.snapshotEveryEntries(config, here));
    each(parts -> parts.compaction.limitLog(share)).run();
  }

  private boolean remove(Parts parts)
      throws InterruptedException, ExecutionException, TimeoutException {
    return parts.replica.removal.removeSome(parts.shard, shared.clockMillis().getAsLong());
  }

  /** Lets the shards take steps in turn, until none of them is behind. */
  private void inTurns(Step step) {
    AtomicBoolean isBehind = new AtomicBoolean(true);
    while (isBehind.getAndSet(false)) {
      each(parts -> isBehind.compareAndSet(false, step.isBehindAfter(parts))).run();
    }
  }

  /**
   * Returns whether this node is the preferred leader: the one in the cluster map, or, before there
   * is a map, one of the voters, which thus share the shards.
   */
  private boolean isPreferred(RatisReplica replica) {
    ClusterMap map = wanted.get();
    List<String> placement = map == null ? List.of() : map.placement(replica.number);
    List<String> members = placement.isEmpty() ? replica.group.voters() : placement;
    return asksForLeadership
        && !members.isEmpty()
        && members
            .get(placement.isEmpty() ? replica.number % members.size() : 0)
            .equals(shared.selfId());
  }

  /**
   * Returns when no step is in progress any more. While Ratis closes a replica, a step would take
   * it for a failed one and remove it, although Ratis still applies entries to it.
   */
  @Override
  public void close() {
    threads.forEach(ExecutorService::shutdownNow);
    try {
      if (!steps.awaitTermination(MAX_STEP_SECONDS, TimeUnit.SECONDS)) {
        log.atWarn().log("a replica is still being moved; closing anyway");
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}
