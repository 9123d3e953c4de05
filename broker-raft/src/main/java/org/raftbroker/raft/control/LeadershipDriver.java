package org.raftbroker.raft.control;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.raftbroker.cluster.leadership.LeadershipController;
import org.raftbroker.cluster.leadership.LeadershipController.Transfer;
import org.raftbroker.cluster.leadership.ServingVoters;
import org.raftbroker.cluster.leadership.ShardHealth;
import org.raftbroker.cluster.leadership.ShardHealth.Cause;
import org.raftbroker.cluster.leadership.ShardHealth.HandOver;
import org.raftbroker.cluster.replica.RaftMembership;
import org.raftbroker.time.ProgressDeadline;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * Executes the decisions of a {@link LeadershipController}.
 *
 * <p>One thread calls {@link #check}, which does not block. Transfers run on other threads.
 */
public final class LeadershipDriver {
  private static final Logger log = LoggerFactory.getLogger(LeadershipDriver.class);

  /** A transfer that fails after this time has timed out rather than been rejected. */
  private static final long REJECTION_MILLIS = 500;

  private static final long REACH_MILLIS = 1_000;

  /**
   * The fallback timeout for a leadership transfer. Ratis aborts a transfer after one second, but
   * does not always report its completion.
   */
  private static final long MAX_TRANSFER_SECONDS = 5;

  private final ControlledReplica replica;
  private final Voters voters;
  private final Function<String, CompletableFuture<?>> ping;
  private final Supplier<CompletableFuture<?>> emptyEntry;
  private final LongSupplier nanoClock;
  private final ServingVoters serving = new ServingVoters();
  private final BooleanSupplier isPreferred;
  private final Executor handOvers;

  private volatile String lastError = "no transfer target is responding on its gRPC port";

  /** Whether the last transfer was postponed, because a replica was being added. */
  private volatile boolean awaitsLearner;

  // Accessed only by check().
  private final ProgressDeadline deadline;
  private final LeadershipController controller = new LeadershipController();
  private CompletableFuture<Transfer> transfer =
      CompletableFuture.completedFuture(Transfer.FINISHED);
  private CompletableFuture<Boolean> contact = CompletableFuture.completedFuture(false);
  private boolean hasContact;

  /**
   * Creates the driver.
   *
   * @param ping calls a member's replica of the shard on its gRPC port
   * @param emptyEntry writes a no-op entry to the shard
   */
  public LeadershipDriver(
      ControlledReplica replica,
      Voters voters,
      Function<String, CompletableFuture<?>> ping,
      Supplier<CompletableFuture<?>> emptyEntry,
      BooleanSupplier isPreferred,
      Executor handOvers,
      LongSupplier nanoClock) {
    this.replica = replica;
    this.voters = voters;
    this.ping = ping;
    this.emptyEntry = emptyEntry;
    this.nanoClock = nanoClock;
    this.deadline = new ProgressDeadline(nanoClock);
    this.isPreferred = isPreferred;
    this.handOvers = handOvers;
  }

  /** Checks the replica's health and acts on the result. Must be called once per period. */
  public void check() throws TimeoutException {
    ControlledReplica.Sample sample = replica.sample();
    ShardHealth health = sample.health();
    boolean isLeader = replica.isLeader();
    if (isLeader) {
      controller
          .lead(health, sample.isStalled(), transfer.getNow(Transfer.RUNNING))
          .ifPresent(this::startTransfer);
    }
    boolean isCandidate = !isLeader && isCandidate(sample);
    replica.signal(confirmsContact(isCandidate), controller.suspendsHeartbeats());
    serving.observe(isLeader ? replica.voterIds() : List.of(), health);
    if (isLeader && health.handOver().isPresent() && !awaitsLearner) {
      deadline.check(0, "the leadership transfer keeps failing: " + lastError);
    } else {
      deadline.reset();
    }
  }

  /** See {@link ServingVoters#ids}. */
  public List<String> servingVoters() {
    return serving.ids();
  }

  private boolean isCandidate(ControlledReplica.Sample sample) {
    boolean isHealthy = sample.isFollowing() && !sample.health().leader().isLow();
    return controller.follow(
        isHealthy, isPreferred.getAsBoolean(), replica.appliedIndex(), sample.committedIndex());
  }

  /**
   * Returns whether a candidate's last call to the leader succeeded, and starts the next call. A
   * replica that receives heartbeats may still be unable to request votes.
   */
  private boolean confirmsContact(boolean isCandidate) {
    if (contact.isDone()) {
      hasContact = contact.join();
      contact =
          isCandidate
              ? CompletableFuture.supplyAsync(this::reachesLeader, handOvers)
                  .exceptionally(failure -> false)
              : CompletableFuture.completedFuture(false);
    }
    return isCandidate && hasContact;
  }

  /** Calls the leader on both its Raft port and its gRPC port. */
  private boolean reachesLeader() {
    RaftMembership group = voters.describe();
    return group != null && reaches(group.leaderId());
  }

  private void startTransfer(HandOver wanted) {
    transfer =
        CompletableFuture.supplyAsync(() -> handOver(wanted), handOvers)
            .exceptionally(failure -> failed(wanted, failure));
  }

  /** Transfers leadership to the first successor that accepts. */
  private Transfer handOver(HandOver wanted) {
    // Ratis rejects a transfer until a new replica has caught up, which can take hours.
    RaftMembership group = wanted.cause() == Cause.NOT_PREFERRED ? voters.describe() : null;
    awaitsLearner = group != null && !group.learners().isEmpty();
    if (awaitsLearner) {
      return Transfer.FINISHED;
    }
    Transfer result = Transfer.FINISHED;
    for (String successor : wanted.successors()) {
      if (!reaches(successor)) {
        continue;
      }
      long beganNanos = nanoClock.getAsLong();
      // Write a no-op entry, because Ratis transfers leadership only to a follower that has
      // acknowledged the newest entry. On an idle shard, a follower that restarted with a complete
      // log would never send that acknowledgement.
      var _ = emptyEntry.get();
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
            .addKeyValue("shard", replica.number())
            .addKeyValue("to", successor)
            .addKeyValue("cause", wanted.cause())
            .log("leadership transferred");
        return Transfer.FINISHED;
      }
      long tookMillis = TimeUnit.NANOSECONDS.toMillis(nanoClock.getAsLong() - beganNanos);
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
        .addKeyValue("shard", replica.number())
        .addKeyValue("cause", wanted.cause())
        .addKeyValue("why", failure.getMessage())
        .log("leadership transfer failed; retrying");
    return Transfer.FINISHED;
  }

  /** Returns whether this node could forward its publishes to a member. */
  private boolean reaches(String memberId) {
    try {
      var _ = ping.apply(memberId).get(REACH_MILLIS, TimeUnit.MILLISECONDS);
      return true;
    } catch (ExecutionException | TimeoutException | RuntimeException e) {
      log.atDebug()
          .setCause(e)
          .addKeyValue("member", memberId)
          .log("member is not responding; leadership stays in place");
      return false;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return false;
    }
  }
}
