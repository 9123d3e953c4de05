package org.raftbroker.raft.ratis;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BooleanSupplier;
import org.raftbroker.raft.Peers;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.health.ShardHealth;
import org.raftbroker.raft.health.ShardHealth.Cause;
import org.raftbroker.raft.health.ShardHealth.HandOver;
import org.raftbroker.time.ProgressDeadline;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * Moves a shard's leadership to the most suitable replica. A leader transfers leadership when
 * {@link ShardHealth} calls for it. The preferred leader requests leadership once it has been
 * healthy for a while. It must make the request itself, because no other replica knows whether it
 * is about to shut down.
 *
 * <p>One thread calls {@link #check}, which does not block. Transfers run on other threads.
 */
final class Leadership {
  private static final Logger log = LoggerFactory.getLogger(Leadership.class);

  static final long PERIOD_MILLIS = 250;

  /**
   * How long the preferred leader remains a follower before it requests leadership, so that any
   * election has finished.
   */
  private static final long FOLLOW_MILLIS = 2_000;

  /**
   * How long a replica that had to step down must be healthy before it requests leadership again.
   * This backoff doubles after each step-down.
   */
  private static final long FIRST_REST_MILLIS = 10_000;

  private static final long MAX_REST_MILLIS = 16 * 60_000;

  private static final long RETRY_MILLIS = 1_000;

  /**
   * The backoff before a non-urgent leadership transfer is retried after a timeout. It is long,
   * because each timed-out transfer delays publishes.
   */
  private static final long RETRY_AFTER_TIMEOUT_MILLIS = 15_000;

  /**
   * How long a leadership transfer may take before the leader suspends heartbeats to force an
   * election. A transfer needs Ratis locks, which may be held by a thread that is blocked on a hung
   * disk.
   */
  private static final long MUTE_AFTER_MILLIS = 1_500;

  private static final long REACH_MILLIS = 1_000;

  /**
   * The fallback timeout for a leadership transfer. Ratis aborts a transfer after one second, but
   * does not always report its completion.
   */
  private static final long MAX_TRANSFER_SECONDS = 5;

  private final RatisReplica replica;
  private final ReplicatedShard shard;
  private final Peers peers;
  private final BooleanSupplier isPreferred;
  private final Executor handOvers;

  private volatile String lastError = "no transfer target is responding on its gRPC port";

  // Accessed only by check().
  private final ProgressDeadline deadline = new ProgressDeadline(System::nanoTime);
  private long healthyMillis;
  private long restMillis = FOLLOW_MILLIS;
  private boolean hasYielded;
  private long stalledMillis;
  private long committedBefore;
  private Cause cause = Cause.NOT_PREFERRED;
  // Completes after a transfer, with the earliest time at which another transfer for the same cause
  // may start.
  private CompletableFuture<Long> nextNanos = CompletableFuture.completedFuture(System.nanoTime());

  Leadership(
      RatisReplica replica,
      ReplicatedShard shard,
      Peers peers,
      BooleanSupplier isPreferred,
      Executor handOvers) {
    this.replica = replica;
    this.shard = shard;
    this.peers = peers;
    this.isPreferred = isPreferred;
    this.handOvers = handOvers;
  }

  /** Checks the replica's health and acts on the result. Must be called once per period. */
  void check() throws TimeoutException {
    ShardHealth health = replica.health.check();
    if (replica.group.isLeader()) {
      lead(health);
    } else {
      follow(health);
    }
    shard.probeLeader();
    if (replica.group.isLeader() && health.handOver().isPresent()) {
      deadline.check(0, "the leadership transfer keeps failing: " + lastError);
    } else {
      deadline.reset();
    }
  }

  private void follow(ShardHealth health) {
    if (hasYielded) {
      hasYielded = false;
      restMillis = Math.max(FIRST_REST_MILLIS, Math.min(2 * restMillis, MAX_REST_MILLIS));
    }
    replica.health.setHeartbeatsSuspended(false);
    stalledMillis = 0;
    boolean isHealthy =
        replica.serves()
            && replica.group.leaderId() != null
            && replica.health.impairment() == null
            && !health.leader().isLow();
    healthyMillis = isHealthy ? healthyMillis + PERIOD_MILLIS : 0;
    // Check the applied index rather than the log, because a new leader serves only after applying
    // all committed entries. A newly added replica may have a complete log long before its store
    // has caught up.
    boolean keepsUp = replica.appliedIndex() >= committedBefore;
    committedBefore = replica.group.committedIndex();
    replica.health.setWantsToLead(
        healthyMillis >= restMillis && keepsUp && isPreferred.getAsBoolean());
  }

  private void lead(ShardHealth health) {
    healthyMillis = 0;
    replica.health.setWantsToLead(false);
    if (!replica.health.isStalled()) {
      stalledMillis = 0;
      replica.health.setHeartbeatsSuspended(false);
    }
    // Do not update hasYielded while a transfer is in progress, because the transfer may succeed
    // even after its cause has cleared.
    if (nextNanos.isDone()) {
      hasYielded = replica.health.heartbeatsSuspended();
    }
    health.handOver().ifPresent(this::begin);
  }

  private void begin(HandOver wanted) {
    hasYielded |= wanted.cause() != Cause.NOT_PREFERRED;
    if (wanted.cause() == Cause.SLOW && replica.health.isStalled()) {
      stalledMillis += PERIOD_MILLIS;
      replica.health.setHeartbeatsSuspended(stalledMillis > MUTE_AFTER_MILLIS);
    }
    if (nextNanos.isDone()
        && (wanted.cause() != cause || System.nanoTime() - nextNanos.join() >= 0)) {
      cause = wanted.cause();
      nextNanos =
          CompletableFuture.supplyAsync(() -> handOver(wanted), handOvers)
              .exceptionally(failure -> failed(wanted, failure))
              .thenApply(millis -> System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(millis));
    }
  }

  /**
   * Transfers leadership to the first successor that accepts. Returns the delay before the next
   * attempt.
   */
  private long handOver(HandOver wanted) {
    long pauseMillis = RETRY_MILLIS;
    for (String successor : wanted.successors()) {
      if (!reaches(successor)) {
        continue;
      }
      long beganNanos = System.nanoTime();
      // Write a no-op entry, because Ratis transfers leadership only to a follower that has
      // acknowledged the newest entry. On an idle shard, a follower that restarted with a complete
      // log would never send that acknowledgement.
      var unused = shard.writeEmptyEntry();
      Throwable failure =
          replica
              .transferLeadership(successor)
              .orTimeout(MAX_TRANSFER_SECONDS, TimeUnit.SECONDS)
              .handle((leader, why) -> why)
              .join();
      // Treat loss of leadership as success, because a replica with a hung disk steps down without
      // learning who won the election.
      if (failure == null || !replica.group.isLeader()) {
        log.atLevel(wanted.cause() == Cause.NOT_PREFERRED ? Level.INFO : Level.WARN)
            .addKeyValue("shard", replica.number)
            .addKeyValue("to", successor)
            .addKeyValue("cause", wanted.cause())
            .log("leadership transferred");
        return RETRY_MILLIS;
      }
      long tookMillis = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - beganNanos);
      if (tookMillis > RETRY_MILLIS / 2 && wanted.cause() == Cause.NOT_PREFERRED) {
        pauseMillis = RETRY_AFTER_TIMEOUT_MILLIS;
      }
      failed(wanted, failure);
    }
    return pauseMillis;
  }

  private long failed(HandOver wanted, Throwable failure) {
    lastError = failure.toString();
    log.atLevel(wanted.cause() == Cause.NOT_PREFERRED ? Level.DEBUG : Level.INFO)
        .addKeyValue("shard", replica.number)
        .addKeyValue("cause", wanted.cause())
        .addKeyValue("why", failure.getMessage())
        .log("leadership transfer failed; retrying");
    return RETRY_MILLIS;
  }

  /** Returns whether this node could forward its publishes to a member. */
  private boolean reaches(String memberId) {
    try {
      var unused =
          peers
              .replica(memberId, replica.number)
              .raftState()
              .get(REACH_MILLIS, TimeUnit.MILLISECONDS);
      return true;
    } catch (ExecutionException | TimeoutException | RuntimeException e) {
      log.atDebug()
          .setCause(e)
          .addKeyValue("member", memberId)
          .log("leadership transfer target is not responding");
      return false;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return false;
    }
  }
}
