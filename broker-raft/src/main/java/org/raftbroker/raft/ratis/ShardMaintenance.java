package org.raftbroker.raft.ratis;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;
import org.apache.ratis.protocol.RaftPeerId;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.message.Layout;
import org.raftbroker.raft.RaftConfig;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.ReplicatedShards;
import org.raftbroker.raft.Splitter;
import org.raftbroker.raft.health.Disk;
import org.raftbroker.raft.retention.ExpiryTask;
import org.raftbroker.raft.retention.MaxAgeTask;
import org.raftbroker.time.BackgroundTask;
import org.raftbroker.time.Scheduler;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs periodic shard maintenance: {@link Leadership}, {@link ExpiryTask}, {@link MaxAgeTask},
 * {@link SplitController}, {@link LogCompaction} and {@link ReplicaMoves}. Each task type has a
 * dedicated thread, so that a task that is blocked on the disk or the log does not delay the
 * others.
 */
final class ShardMaintenance implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(ShardMaintenance.class);

  private static final long PERIOD_MILLIS = 1_000;

  /** The timeout for tasks that block only on the Raft log. It covers one pass over all shards. */
  private static final Duration STEP_TIMEOUT = Duration.ofMinutes(2);

  /** The timeout for tasks that write or copy large files. */
  private static final Duration FILE_TIMEOUT = Duration.ofMinutes(30);

  /**
   * The interval between snapshot checks. It is shorter than the other task intervals, because an
   * old snapshot pins files that compaction has replaced.
   */
  private static final long SNAPSHOT_PERIOD_MILLIS = 250;

  private static final int MAX_STEPS_AT_A_TIME = 4;

  /**
   * Maximum wait for a running replica move at shutdown. A move cannot be interrupted while it
   * calls other nodes.
   */
  private static final int MAX_STEP_SECONDS = 30;

  private final ReplicatedShard.Context shared;
  private final RaftConfig config;
  private final Disk disk;
  private final Supplier<@Nullable ClusterMap> wanted;
  private final List<Parts> byShard;
  private final ReplicatedShards shards;
  private final List<Scheduler> timers = new ArrayList<>();
  private final List<ExecutorService> threads = new ArrayList<>();
  private final ExecutorService steps;

  private volatile boolean asksForLeadership = true;

  private record Parts(
      RatisReplica replica,
      ReplicatedShard shard,
      Leadership leadership,
      MaxAgeTask maxAge,
      SplitController splits,
      LogCompaction compaction,
      ReplicaMoves moves) {}

  private interface Work {
    void run(Parts parts)
        throws IOException, InterruptedException, ExecutionException, TimeoutException;
  }

  private interface Step {
    boolean isBehindAfter(Parts parts)
        throws IOException, InterruptedException, ExecutionException, TimeoutException;
  }

  ShardMaintenance(
      ReplicatedShard.Context shared,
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
    this.shards = shards;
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
                  new MaxAgeTask(shard, shared.clockMillis()),
                  new SplitController(replica, new Splitter(shard, shards)),
                  new LogCompaction(replica, disk),
                  new ReplicaMoves(
                      RaftPeerId.valueOf(shared.selfId()),
                      replica,
                      replicas,
                      Layout.of(shards.layout().first()),
                      wanted,
                      steps,
                      shared
                          .timer()
                          .tasks()
                          .register("replica-moves", shard.number())
                          .withTimeout(FILE_TIMEOUT)));
            });
  }

  void start() {
    repeat(
        "leadership",
        Leadership.PERIOD_MILLIS,
        STEP_TIMEOUT,
        once(parts -> parts.leadership.check()));
    repeat("shard-maintenance", PERIOD_MILLIS, STEP_TIMEOUT, once(ShardMaintenance::maintain));
    repeat("removal", PERIOD_MILLIS, STEP_TIMEOUT, this::remove);
    repeat(
        "max-age",
        PERIOD_MILLIS,
        STEP_TIMEOUT,
        parts -> parts.replica.isIntact() && parts.maxAge.step());
    repeat("splits", PERIOD_MILLIS, STEP_TIMEOUT, parts -> parts.splits.step(wanted.get()));
    repeat("snapshots", SNAPSHOT_PERIOD_MILLIS, FILE_TIMEOUT, once(this::limitLog));
    repeat(
        "compactions", PERIOD_MILLIS, FILE_TIMEOUT, once(parts -> parts.compaction.compactStore()));
  }

  private void repeat(String name, long periodMillis, Duration timeout, Step step) {
    Scheduler thread = shared.timer().fork(name, 1);
    timers.add(thread);
    List<BackgroundTask> tasks =
        shards.map(shard -> thread.tasks().register(name, shard.number()).withTimeout(timeout));
    Duration period = Duration.ofMillis(periodMillis);
    thread.every(period, period, () -> runRoundRobin(tasks, step));
  }

  void stopAskingForLeadership() {
    asksForLeadership = false;
  }

  private static Step once(Work work) {
    return parts -> {
      work.run(parts);
      return false;
    };
  }

  private static void maintain(Parts parts) {
    // Called for its side effect: the time without a leader is tracked only if it is polled
    // regularly.
    parts.replica.log.leaderlessMillis();
    parts.moves.reconcile();
  }

  /**
   * Divides the log's disk and memory budgets among the local replicas. Shards without a local
   * replica need no budget.
   */
  private void limitLog(Parts parts) throws IOException {
    int here = (int) Math.max(1, byShard.stream().filter(each -> each.replica.isPresent()).count());
    RaftConfig share =
        config.within(
            disk.budget().logBytes(here), RaftSettings.snapshotEveryEntries(config, here));
    parts.compaction.limitLog(share);
  }

  private boolean remove(Parts parts)
      throws InterruptedException, ExecutionException, TimeoutException {
    return parts.replica.removal.removeSome(parts.shard, shared.clockMillis().getAsLong());
  }

  /** Runs a task's steps round-robin across the shards until no shard has work left. */
  private void runRoundRobin(List<BackgroundTask> tasks, Step step) {
    AtomicBoolean isBehind = new AtomicBoolean(true);
    while (isBehind.getAndSet(false)) {
      for (int shard = 0;
          shard < tasks.size() && !Thread.currentThread().isInterrupted();
          shard++) {
        Parts parts = byShard.get(shard);
        tasks.get(shard).run(() -> isBehind.compareAndSet(false, step.isBehindAfter(parts)));
      }
    }
  }

  /**
   * Returns whether this node is the preferred leader according to the cluster map. Before a map
   * exists, leadership is spread across the voters.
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
   * Waits for running steps to finish. Otherwise a step could mistake a replica that Ratis is
   * closing for a failed replica, and remove it while Ratis is still applying entries.
   */
  @Override
  public void close() {
    timers.forEach(Scheduler::close);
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
