package org.raftbroker.raft.read;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.raft.consensus.ReplicatedLog;

/**
 * Makes a read linearizable: finds the leader's commit index with {@link ReadIndex}, and waits
 * until the local replica has applied it. Like a publish, a barrier is retried during a leader
 * election. Thread-safe; never blocks.
 */
final class ReadBarrier {
  private final int number;
  private final ReplicatedLog log;
  private final ReadContext context;
  private final BarrierBatcher barriers;

  ReadBarrier(int number, ReplicatedLog log, ReadContext context) {
    this.number = number;
    this.log = log;
    this.context = context;
    ReadIndex index =
        new ReadIndex(context.selfId(), log, member -> context.clients().replica(member, number));
    this.barriers = new BarrierBatcher(context.timer(), () -> catchUp(index));
  }

  /** Completes once the replica has applied all entries that were committed before the call. */
  CompletableFuture<Void> await() {
    long timeoutNanos = TimeUnit.MILLISECONDS.toNanos(context.leaderlessTimeoutMillis());
    return barrierWithDeadline(context.timer().nanoTime() + timeoutNanos);
  }

  private CompletableFuture<Void> barrierWithDeadline(long deadlineNanos) {
    return barriers
        .await()
        .exceptionallyCompose(failure ->
            log.problem() != null || context.timer().nanoTime() - deadlineNanos > 0
                ? CompletableFuture.failedFuture(barrierError(failure))
                : context
                    .timer()
                    .after(OtherReplicas.PAUSE)
                    .thenCompose(paused -> barrierWithDeadline(deadlineNanos)));
  }

  /**
   * Waits for the replica to reach the read index. Uses timeouts, because a barrier that never
   * completes would block all later barriers.
   */
  private CompletableFuture<Void> catchUp(ReadIndex index) {
    Duration timeout = Duration.ofMillis(context.leaderlessTimeoutMillis());
    return context
        .timer()
        .within(timeout, index.find())
        .thenCompose(committed ->
            context
                .timer()
                .within(timeout, log.applied(committed).copy())
                .exceptionally(timedOut -> {
                  throw new ReplicaLagException(timedOut);
                }));
  }

  private BrokerException barrierError(Throwable failure) {
    String problem = log.problem();
    if (problem == null && failure.getCause() instanceof ReplicaLagException) {
      problem = "this replica of shard " + number + " lags behind its leader";
    }
    return problem == null
        ? new BrokerException(
            Reason.NO_QUORUM,
            "cannot confirm the latest state with a quorum of shard " + number + "; retry later")
        : new BrokerException(Reason.REPLICA_UNAVAILABLE, problem + "; retry on another node");
  }

  /** Indicates that this replica did not apply the confirmed commit index before the timeout. */
  private static final class ReplicaLagException extends RuntimeException {
    private static final long serialVersionUID = 1;

    ReplicaLagException(Throwable cause) {
      super(cause);
    }
  }
}
