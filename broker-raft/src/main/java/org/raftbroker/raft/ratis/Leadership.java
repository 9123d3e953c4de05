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
 * Moves a shard's leadership to where it belongs. A leader hands over when {@link ShardHealth} says
 * so. The preferred leader asks to lead once it has been well for a while; only it knows that it is
 * not about to stop.
 *
 * <p>One thread calls {@link #check}, which does not block. Hand-overs run on other threads.
 */
final class Leadership {
  private static final Logger log = LoggerFactory.getLogger(Leadership.class);

  static final long PERIOD_MILLIS = 250;

  /** The preferred leader follows this long before it asks; an election is then over. */
  private static final long FOLLOW_MILLIS = 2_000;

  /** After it had to give way, it must be well for so long; this doubles each time. */
  private static final long FIRST_REST_MILLIS = 10_000;

  private static final long MAX_REST_MILLIS = 16 * 60_000;

  private static final long RETRY_MILLIS = 1_000;

  /** A hand-over that timed out has held up publishes, so one that can wait does. */
  private static final long RETRY_AFTER_TIMEOUT_MILLIS = 15_000;

  /** A hand-over needs locks of Ratis that a hanging disk may hold. So it gets only this long. */
  private static final long MUTE_AFTER_MILLIS = 1_500;

  private static final long REACH_MILLIS = 1_000;

  /** Ratis ends a hand-over after a second; this is for one whose end it never reports. */
  private static final long MAX_TRANSFER_SECONDS = 5;

  private final RatisReplica replica;
  private final ReplicatedShard shard;
  private final Peers peers;
  private final BooleanSupplier isPreferred;
  private final Executor handOvers;

  private volatile String lastError = "no successor responds at its gRPC port";

  // Only touched by check.
  private final ProgressDeadline deadline = new ProgressDeadline(System::nanoTime);
  private long wellMillis;
  private long restMillis = FOLLOW_MILLIS;
  private boolean gaveWay;
  private long stalledMillis;
  private long committedBefore;
  private Cause cause = Cause.NOT_PREFERRED;
  // Completes, after a hand-over, with the time from which on the next one for its cause may begin.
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

  /** Checks the replica, and acts on what it finds. Call it once in each period. */
  void check() throws TimeoutException {
    ShardHealth health = replica.health.check();
    if (replica.group.isLeader()) {
      lead(health);
    } else {
      follow(health);
    }
    shard.probeLeader();
    if (replica.group.isLeader() && health.handOver().isPresent()) {
      deadline.check(0, "the leadership transfer does not succeed: " + lastError);
    } else {
      deadline.reset();
    }
  }

  private void follow(ShardHealth health) {
    if (gaveWay) {
      gaveWay = false;
      restMillis = Math.max(FIRST_REST_MILLIS, Math.min(2 * restMillis, MAX_REST_MILLIS));
    }
    replica.health.isMuted = false;
    stalledMillis = 0;
    boolean isWell =
        replica.serves()
            && replica.group.leaderId() != null
            && replica.health.impairment() == null
            && !health.leader().isLow();
    wellMillis = isWell ? wellMillis + PERIOD_MILLIS : 0;
    // A new leader serves only after it has applied everything that was committed before. A replica
    // that has just arrived may have a complete log long before its store has caught up.
    boolean keepsUp = replica.appliedIndex() >= committedBefore;
    committedBefore = replica.group.committedIndex();
    replica.health.wantsToLead = wellMillis >= restMillis && keepsUp && isPreferred.getAsBoolean();
  }

  private void lead(ShardHealth health) {
    wellMillis = 0;
    replica.health.wantsToLead = false;
    if (!replica.health.isStalled()) {
      stalledMillis = 0;
      replica.health.isMuted = false;
    }
    if (nextNanos.isDone()) { // a hand-over in progress may succeed although its cause is gone
      gaveWay = replica.health.isMuted;
    }
    health.handOver().ifPresent(this::begin);
  }

  private void begin(HandOver wanted) {
    gaveWay |= wanted.cause() != Cause.NOT_PREFERRED;
    if (wanted.cause() == Cause.SLOW && replica.health.isStalled()) {
      stalledMillis += PERIOD_MILLIS;
      replica.health.isMuted = stalledMillis > MUTE_AFTER_MILLIS;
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

  /** Hands over to the first successor that takes it; returns the pause before another try. */
  private long handOver(HandOver wanted) {
    long pauseMillis = RETRY_MILLIS;
    for (String successor : wanted.successors()) {
      if (!reaches(successor)) {
        continue;
      }
      long beganNanos = System.nanoTime();
      // Ratis hands over only to a follower that has acknowledged the leader's newest entry. One
      // that restarted with all entries never does so while the shard is idle.
      var unused = shard.writeEmptyEntry();
      Throwable failure =
          replica
              .transferLeadership(successor)
              .orTimeout(MAX_TRANSFER_SECONDS, TimeUnit.SECONDS)
              .handle((leader, why) -> why)
              .join();
      // With a hanging disk, this replica steps down, but does not learn who has won.
      if (failure == null || !replica.group.isLeader()) {
        log.atLevel(wanted.cause() == Cause.NOT_PREFERRED ? Level.INFO : Level.WARN)
            .addKeyValue("shard", replica.number)
            .addKeyValue("to", successor)
            .addKeyValue("cause", wanted.cause())
            .log("leadership handed over");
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
        .log("leadership not handed over; retrying");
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
      log.atDebug().setCause(e).addKeyValue("member", memberId).log("successor does not answer");
      return false;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return false;
    }
  }
}
