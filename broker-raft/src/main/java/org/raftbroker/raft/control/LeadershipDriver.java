package org.raftbroker.raft.control;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BooleanSupplier;
import org.raftbroker.cluster.leadership.LeadershipController;
import org.raftbroker.cluster.leadership.LeadershipController.Transfer;
import org.raftbroker.cluster.leadership.ShardHealth;
import org.raftbroker.cluster.leadership.ShardHealth.Cause;
import org.raftbroker.cluster.leadership.ShardHealth.HandOver;
import org.raftbroker.raft.Peers;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.time.ProgressDeadline;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * Executes the decisions of a {@link LeadershipController}.
 *
 * <p>One thread calls {@link #check}, which does not block. Transfers run on other threads.
 */
final class LeadershipDriver {
  private static final Logger log = LoggerFactory.getLogger(LeadershipDriver.class);

  /** A transfer that fails after this time has timed out rather than been rejected. */
  private static final long REJECTION_MILLIS = 500;

  private static final long REACH_MILLIS = 1_000;

  /**
   * The fallback timeout for a leadership transfer. Ratis aborts a transfer after one second, but
   * does not always report its completion.
   */
  private static final long MAX_TRANSFER_SECONDS = 5;

  private final ManagedReplica replica;
  private final ReplicatedShard shard;
  private final Peers peers;
  private final BooleanSupplier isPreferred;
  private final Executor handOvers;

  private volatile String lastError = "no transfer target is responding on its gRPC port";

  // Accessed only by check().
  private final ProgressDeadline deadline = new ProgressDeadline(System::nanoTime);
  private final LeadershipController controller = new LeadershipController();
  private CompletableFuture<Transfer> transfer =
      CompletableFuture.completedFuture(Transfer.FINISHED);

  LeadershipDriver(
      ManagedReplica replica,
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
    boolean isLeader = replica.isLeader();
    if (isLeader) {
      controller
          .lead(health, replica.health.isStalled(), transfer.getNow(Transfer.RUNNING))
          .ifPresent(this::startTransfer);
    }
    replica.health.setWantsToLead(!isLeader && mayLead(health) && isPreferred.getAsBoolean());
    replica.health.setHeartbeatsSuspended(controller.suspendsHeartbeats());
    shard.probeLeader();
    if (isLeader && health.handOver().isPresent()) {
      deadline.check(0, "the leadership transfer keeps failing: " + lastError);
    } else {
      deadline.reset();
    }
  }

  private boolean mayLead(ShardHealth health) {
    boolean isHealthy =
        replica.serves()
            && replica.raft.leaderId() != null
            && replica.impairment() == null
            && !health.leader().isLow();
    return controller.follow(isHealthy, replica.appliedIndex(), replica.raft.committedIndex());
  }

  private void startTransfer(HandOver wanted) {
    transfer =
        CompletableFuture.supplyAsync(() -> handOver(wanted), handOvers)
            .exceptionally(failure -> failed(wanted, failure));
  }

  /** Transfers leadership to the first successor that accepts. */
  private Transfer handOver(HandOver wanted) {
    Transfer result = Transfer.FINISHED;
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
      if (failure == null || !replica.isLeader()) {
        log.atLevel(wanted.cause() == Cause.NOT_PREFERRED ? Level.INFO : Level.WARN)
            .addKeyValue("shard", replica.number)
            .addKeyValue("to", successor)
            .addKeyValue("cause", wanted.cause())
            .log("leadership transferred");
        return Transfer.FINISHED;
      }
      long tookMillis = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - beganNanos);
      if (tookMillis > REJECTION_MILLIS) {
        result = Transfer.TIMED_OUT;
      }
      failed(wanted, failure);
    }
    return result;
  }

  private Transfer failed(HandOver wanted, Throwable failure) {
    lastError = failure.toString();
    log.atLevel(wanted.cause() == Cause.NOT_PREFERRED ? Level.DEBUG : Level.INFO)
        .addKeyValue("shard", replica.number)
        .addKeyValue("cause", wanted.cause())
        .addKeyValue("why", failure.getMessage())
        .log("leadership transfer failed; retrying");
    return Transfer.FINISHED;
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
