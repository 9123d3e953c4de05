package org.raftbroker.raft.control;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import java.util.function.IntFunction;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.leadership.LeadershipController;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.ReplicatedShards;
import org.raftbroker.raft.Splitter;
import org.raftbroker.raft.consensus.RaftConfig;
import org.raftbroker.raft.health.Disk;
import org.raftbroker.raft.retention.ExpiryTask;
import org.raftbroker.raft.retention.LogRollTask;
import org.raftbroker.raft.retention.MaxAgeTask;
import org.raftbroker.time.BackgroundTask;
import org.raftbroker.time.DaemonThreads;
import org.raftbroker.time.Scheduler;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs periodic shard maintenance: {@link LeadershipDriver}, {@link ExpiryTask}, {@link
 * MaxAgeTask}, {@link LogRollTask}, {@link SplitDriver}, log compaction and {@link ReplicaDriver}.
 * Each task type has a dedicated thread, so that a task that is blocked on the disk or the log does
 * not delay the others.
 */
public final class ShardMaintenance implements AutoCloseable {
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

  private static final Duration HAND_OVER_TIMEOUT = Duration.ofSeconds(3);
  private static final int MAX_STEPS_AT_A_TIME = 4;

  /**
   * Maximum wait for a running replica move at shutdown. A move cannot be interrupted while it
   * calls other nodes.
   */
  private static final int MAX_STEP_SECONDS = 30;

  private final ReplicatedShard.Context shared;
  private final IntFunction<RaftConfig> logBudget;
  private final Supplier<@Nullable ClusterMap> wanted;
  private final List<Parts> byShard;
  private final ReplicatedShards shards;
  private final List<Scheduler> timers = new ArrayList<>();
  private final List<ExecutorService> threads = new ArrayList<>();
  private final ExecutorService steps;

  private volatile BooleanSupplier asksForLeadership = () -> true;

  private record Parts(
      ManagedReplica replica,
      ReplicatedShard shard,
      LeadershipDriver leadership,
      MaxAgeTask maxAge,
      LogRollTask logRoll,
      SplitDriver splits,
      ReplicaDriver moves) {}

  private interface Work {
    void run(Parts parts)
        throws IOException, InterruptedException, ExecutionException, TimeoutException;
  }

  private interface Step {
    boolean isBehindAfter(Parts parts)
        throws IOException, InterruptedException, ExecutionException, TimeoutException;
  }

  /**
   * Creates the tasks. {@code logBudget} returns each replica's limits for a number of local
   * replicas.
   */
  public ShardMaintenance(
      ReplicatedShard.Context shared,
      IntFunction<RaftConfig> logBudget,
      List<? extends ManagedReplica> replicas,
      ReplicatedShards shards,
      Supplier<@Nullable ClusterMap> wanted) {
    this.shared = shared;
    this.logBudget = logBudget;
    this.wanted = wanted;
    this.steps =
        Executors.newFixedThreadPool(MAX_STEPS_AT_A_TIME, new DaemonThreads("replica-moves"));
    this.shards = shards;
    ExecutorService handOvers = Executors.newCachedThreadPool(new DaemonThreads("hand-over"));
    threads.add(handOvers);
    threads.add(steps);
    this.byShard =
        shards.map(shard -> {
          ManagedReplica replica = replicas.get(shard.number());
          return new Parts(
              replica,
              shard,
              new LeadershipDriver(
                  replica,
                  replica.voters(),
                  member -> shared.peers().replica(member, shard.number()).raftState(),
                  shard.writer()::writeEmptyEntry,
                  () -> isPreferred(replica),
                  handOvers,
                  shared.timer()::nanoTime),
              new MaxAgeTask(shard, shared.timer(), shared.clockMillis()),
              new LogRollTask(shard),
              new SplitDriver(replica, new Splitter(shard, shards), shared.timer()::nanoTime),
              new ReplicaDriver(
                  shared.selfId(),
                  replica,
                  replica.voters(),
                  wanted,
                  shared
                      .timer()
                      .tasks()
                      .register("replica-moves", shard.number())
                      .withTimeout(FILE_TIMEOUT),
                  shared.timer()::nanoTime));
        });
  }

  /**
   * Requests leadership only once a condition holds. Until then, replicas still take part in
   * elections and accept transfers. Call before {@link #start}.
   */
  public void deferLeadershipUntil(BooleanSupplier condition) {
    asksForLeadership = condition;
  }

  public void start() {
    repeat(
        "leadership",
        LeadershipController.PERIOD_MILLIS,
        STEP_TIMEOUT,
        once(ShardMaintenance::checkLeadership));
    repeat("shard-maintenance", PERIOD_MILLIS, STEP_TIMEOUT, once(this::maintain));
    repeat("removal", PERIOD_MILLIS, STEP_TIMEOUT, this::remove);
    repeat(
        "max-age",
        PERIOD_MILLIS,
        STEP_TIMEOUT,
        parts -> parts.replica.isIntact() && parts.maxAge.step());
    repeat("splits", PERIOD_MILLIS, STEP_TIMEOUT, parts -> parts.splits.step(wanted.get()));
    repeat("snapshots", SNAPSHOT_PERIOD_MILLIS, FILE_TIMEOUT, once(this::limitLog));
    repeat("compactions", PERIOD_MILLIS, FILE_TIMEOUT, once(this::compactStore));
  }

  private void repeat(String name, long periodMillis, Duration timeout, Step step) {
    Scheduler thread = shared.timer().fork(name, 1);
    timers.add(thread);
    List<BackgroundTask> tasks =
        shards.map(shard -> thread.tasks().register(name, shard.number()).withTimeout(timeout));
    Duration period = Duration.ofMillis(periodMillis);
    thread.every(period, period, () -> runRoundRobin(tasks, step));
  }

  /**
   * Transfers leadership of every shard that this node leads to another replica, and stops
   * requesting leadership. Returns after a few seconds at most.
   */
  public void handOver() {
    asksForLeadership = () -> false;
    List<CompletableFuture<String>> transfers =
        byShard.stream()
            .map(Parts::replica)
            .filter(replica -> replica.leads() && replica.voterIds().size() > 1)
            .map(replica -> replica.transferLeadership(null))
            .toList();
    try {
      CompletableFuture.allOf(transfers.toArray(CompletableFuture[]::new))
          .get(HAND_OVER_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS);
    } catch (ExecutionException | TimeoutException e) {
      log.atWarn()
          .addKeyValue("why", e.getCause() == null ? "timed out" : e.getCause().getMessage())
          .log("leadership of some shards was not transferred; they will elect a new leader");
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  /** See {@link LeadershipDriver#servingVoters}. */
  public List<String> servingVoters(int shard) {
    return byShard.get(shard).leadership.servingVoters();
  }

  private static void checkLeadership(Parts parts) throws TimeoutException {
    try {
      parts.leadership.check();
    } finally {
      parts.shard.status().probeLeader();
    }
  }

  private boolean isPreferred(ManagedReplica replica) {
    return asksForLeadership.getAsBoolean()
        && LeadershipController.isPreferred(
            shared.selfId(), replica.number(), placement(replica), replica.voterIds());
  }

  private List<String> placement(ManagedReplica replica) {
    ClusterMap map = wanted.get();
    return map == null ? List.of() : map.placement(replica.number());
  }

  private static Step once(Work work) {
    return parts -> {
      work.run(parts);
      return false;
    };
  }

  private void maintain(Parts parts) {
    // Called for its side effect: the time without a leader is tracked only if it is polled
    // regularly.
    parts.replica.leaderlessMillis();
    parts.moves.reconcile(steps);
  }

  /**
   * Divides the log's disk and memory budgets among the local replicas. Shards without a local
   * replica need no budget.
   */
  private void limitLog(Parts parts) throws IOException {
    int here = (int) Math.max(1, byShard.stream().filter(each -> each.replica.isPresent()).count());
    long ofOthers =
        byShard.stream()
            .filter(each -> each.replica.number() != parts.replica.number())
            .mapToLong(each -> each.replica.retainedBytes())
            .sum();
    Disk disk = parts.replica.data.diskMonitor();
    parts.replica.limitLog(
        logBudget.apply(here), disk.budget().retainedLogBytes(disk.freeBytes()) - ofOthers);
  }

  private void compactStore(Parts parts) {
    parts.replica.compactStore(shared.clockMillis().getAsLong());
  }

  private boolean remove(Parts parts)
      throws InterruptedException, ExecutionException, TimeoutException {
    boolean isBehind =
        parts
            .replica
            .expiry()
            .removeSome(parts.shard, shared.clockMillis().getAsLong(), shared.timer()::nanoTime);
    parts.logRoll.rollIfDue(parts.replica.erasedIndex(), parts.replica.appliedIndex());
    return isBehind;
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
