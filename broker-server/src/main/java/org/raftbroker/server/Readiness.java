package org.raftbroker.server;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.health.Condition;
import org.raftbroker.cluster.health.NodeHealth;
import org.raftbroker.cluster.health.ObservedNode;
import org.raftbroker.cluster.health.ObservedShard;
import org.raftbroker.message.BrokerException;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.Shard;
import org.raftbroker.raft.consensus.ReplicaStatus;
import org.raftbroker.raft.ratis.RatisNode;
import org.raftbroker.server.cluster.ClusterClock;
import org.raftbroker.server.cluster.CurrentMap;
import org.raftbroker.server.grpc.GrpcServer;
import org.raftbroker.server.membership.Membership;
import org.raftbroker.storage.rocksdb.DeletionDeadline;
import org.raftbroker.time.BackgroundTask;
import org.raftbroker.time.BackgroundTasks;
import org.raftbroker.time.Scheduler;
import org.raftbroker.tls.NodeCredentials;

/**
 * Observes the node's components for {@link NodeHealth}, and reports the result to gRPC health
 * checks. Thread-safe.
 */
final class Readiness {
  private static final Duration PERIOD = Duration.ofMillis(500);

  private static final Duration EXPEDITED_PERIOD = Duration.ofMillis(20);

  /**
   * How long a node that can already serve one shard waits for the remaining shards to elect
   * leaders.
   */
  private static final Duration LEADER_WAIT = Duration.ofSeconds(30);

  private static final Set<ReplicaStatus.Role> VOTING =
      Set.of(ReplicaStatus.Role.LEADER, ReplicaStatus.Role.FOLLOWER, ReplicaStatus.Role.CANDIDATE);

  private final NodeCredentials own;
  private final CurrentMap map;
  private final Membership membership;
  private final ClusterClock clock;
  private final RatisNode ratis;
  private final DeletionDeadline deletionDeadline;
  private final ControlPlane controlPlane;
  private final Security security;
  private final @Nullable SharedStorage sharedStorage;
  private final WarmUp warmUp;
  private final GrpcServer grpc;
  private final Scheduler maintenance;
  private final CatchUp catchUp;

  private volatile boolean started;
  private volatile boolean wasReady;
  private volatile long servedNothingNanos;
  private volatile boolean stopping;

  Readiness(
      Networking network,
      Replication replication,
      ControlPlane controlPlane,
      Security security,
      WarmUp warmUp,
      GrpcServer grpc,
      Scheduler maintenance) {
    this.own = network.own;
    this.map = network.map;
    this.membership = network.membership;
    this.clock = replication.clock;
    this.ratis = replication.ratis;
    this.deletionDeadline = replication.stores.deletionDeadline();
    this.controlPlane = controlPlane;
    this.security = security;
    this.sharedStorage = replication.sharedStorage;
    this.warmUp = warmUp;
    this.grpc = grpc;
    this.maintenance = maintenance;
    this.catchUp = new CatchUp(ratis.shards(), this::lacksVote);
    this.servedNothingNanos = maintenance.nanoTime();
  }

  /** Starts the periodic check. Call after all other components have started. */
  void start() {
    maintenance.repeat("readiness", Duration.ZERO, PERIOD, this::check);
    started = true;
  }

  /** Reports from now on that the node is not ready. */
  void stop() {
    stopping = true;
  }

  private synchronized boolean check() {
    catchUp.check(wasReady);
    NodeHealth now = health();
    if (now.has(Condition.Type.WARMING_UP)) {
      warmUp.begin(maintenance);
    }
    wasReady = now.isReady();
    grpc.serving(now.isReady());
    return now.isReady();
  }

  /**
   * Waits until the started node is ready or the timeout expires. While waiting, runs the startup
   * steps without their usual delays, which add up to a second. For single-node clusters only,
   * because running without delays would flood peers with calls.
   */
  NodeHealth expedite(Duration waitTime) throws InterruptedException {
    controlPlane.discovery().skipListening();
    CountDownLatch ready = new CountDownLatch(1);
    // This task is short-lived, so keep it out of the node's task registry. Persistent failures are
    // reported by the periodic tasks.
    BackgroundTask startup = new BackgroundTasks(maintenance::nanoTime).register("startup");
    Scheduler.Timer steps =
        maintenance.every(
            Duration.ZERO,
            EXPEDITED_PERIOD,
            () -> {
              startup.run(controlPlane::step);
              if (check()) {
                ready.countDown();
              }
            });
    var _ = ready.await(waitTime.toNanos(), TimeUnit.NANOSECONDS);
    steps.cancel();
    return health();
  }

  /** Observes the node and returns its health. Thread-safe and non-blocking. */
  NodeHealth health() {
    List<ObservedShard> shards = ratis.shards().all().stream().map(this::observe).toList();
    if (shards.stream().noneMatch(ObservedShard::isServed)) {
      servedNothingNanos = maintenance.nanoTime();
    }
    return NodeHealth.of(
        new ObservedNode(
            componentConditions(),
            shards,
            map.isKnown() ? map.map() : null,
            membership.addresses().unreachable(),
            !wasReady && maintenance.nanoTime() - servedNothingNanos <= LEADER_WAIT.toNanos()));
  }

  private List<Condition> componentConditions() {
    List<Condition> all = new ArrayList<>();
    add(all, Condition.Type.STOPPING, stopping ? "the node is stopping" : null);
    add(all, Condition.Type.STARTING, started ? null : "the node is starting");
    add(all, Condition.Type.WARMING_UP, warmUp.isOver() ? null : "the node is warming up");
    add(all, Condition.Type.NOT_JOINED, controlPlane.waitsFor());
    add(all, Condition.Type.SECURITY, security.problem());
    add(
        all,
        clock.isReady() ? Condition.Type.CLOCK_SKEW : Condition.Type.CLOCK_UNUSABLE,
        clock.problem());
    add(all, Condition.Type.SLOW_DISK, ratis.slowDisk());
    add(all, Condition.Type.STALLED_CLIENT, grpc.responses().problem());
    add(all, Condition.Type.ERASURE_OVERDUE, deletionDeadline.problem(clock.millis()));
    add(all, Condition.Type.UPGRADE, controlPlane.upgradeProblem());
    if (sharedStorage != null) {
      sharedStorage.historyCondition().ifPresent(all::add);
      sharedStorage
          .problems()
          .forEach(problem -> add(all, Condition.Type.ARCHIVE_DEGRADED, problem));
    } else if (!map.map().archiveId().isEmpty()) {
      add(
          all,
          Condition.Type.ARCHIVE_DISABLED,
          "the cluster uses Cassandra and PostgreSQL; restart this node with archive.enabled");
    }
    membership
        .addresses()
        .duplicates()
        .values()
        .forEach(node -> add(all, Condition.Type.DUPLICATE_NODE, node));
    own.foreignNodes().forEach(node -> add(all, Condition.Type.FOREIGN_NODE, node));
    maintenance
        .tasks()
        .problems()
        .forEach(problem -> add(all, Condition.Type.TASK_FAILING, problem));
    return all;
  }

  private static void add(List<Condition> all, Condition.Type type, @Nullable String message) {
    if (message != null) {
      all.add(new Condition(type, message));
    }
  }

  private ObservedShard observe(ReplicatedShard shard) {
    BrokerException error = shard.admission().publishError();
    return new ObservedShard(
        shard.number(),
        problem(shard),
        shard.status().isLeaderless(),
        catchUp.isBehind(shard),
        error == null ? null : error.getMessage(),
        ratis.servingVoters(shard.number()));
  }

  private @Nullable String problem(ReplicatedShard shard) {
    String impairment =
        shard.status().impairment(); // check before replica(), which may block on the disk
    if (impairment != null) {
      return impairment;
    }
    ReplicaStatus status = shard.status().replica();
    if (status.problem() != null) {
      return "is out of service: " + status.problem();
    }
    if (status.role() == ReplicaStatus.Role.LEARNER) {
      return null; // other nodes serve the shard meanwhile
    }
    if (status.leaderId() == null) {
      // Stay ready during an election, which only delays requests. Failing the readiness probe
      // would take all nodes out of service simultaneously.
      return wasReady && shard.status().toleratesElection() ? null : "has no leader";
    }
    return !status.isAbsent() && shard.admission().awaitsArchiveInitialization()
        ? "is not open yet: its leader is still reading the catalog"
        : null;
  }

  /**
   * Returns whether this node is assigned a replica of the shard but is not a voter yet. Also
   * returns true until this node has received the cluster map.
   */
  private boolean lacksVote(Shard shard) {
    return !map.isKnown()
        || (map.map().likelyPlacement(shard.number(), map.first()).contains(own.id())
            && !VOTING.contains(shard.status().replica().role()));
  }
}
