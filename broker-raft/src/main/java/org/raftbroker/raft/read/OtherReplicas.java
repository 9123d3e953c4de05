package org.raftbroker.raft.read;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Failures;
import org.raftbroker.message.Reason;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.Incarnation;

/**
 * Queries a shard's remote replicas. A query goes to the replica that responded most recently, and
 * fails over to the next replica if there is no response. After trying every replica, it starts
 * over until a deadline, because elections and restarts are brief. An error caused by the query
 * itself is returned to the caller. Thread-safe; never blocks.
 */
public final class OtherReplicas {
  /** The delay between retries. A leader election typically completes within a few retries. */
  static final Duration PAUSE = Duration.ofMillis(50);

  /**
   * The archive state until a replica reports it. It rejects no writes, leaving that decision to
   * the leader.
   */
  private static final ArchiveState UNKNOWN = new ArchiveState(Incarnation.NONE, true);

  private final int shard;
  private final ReadContext context;
  private final RefreshingCache<Integer, ArchiveState> archiveState;

  // The member that responded most recently. Only a hint, so races are harmless.
  private volatile @Nullable String preferred;

  public OtherReplicas(int shard, ReadContext context) {
    this.shard = shard;
    this.context = context;
    this.archiveState =
        new RefreshingCache<>(
            context.timer(), 1, UNKNOWN, number -> ask(ShardQueries::readArchiveState));
  }

  /** Returns whether another node is known to have a replica. */
  public boolean exist() {
    return !members().isEmpty();
  }

  /** Returns the archive state that a replica last reported, and refreshes it in the background. */
  public ArchiveState archiveState() {
    return archiveState.get(shard);
  }

  private List<String> members() {
    return context.directory().others(shard, context.selfId());
  }

  /** Tries the replicas until one responds. Fails with a {@link BrokerException}. */
  <T extends @Nullable Object> CompletableFuture<T> ask(
      Function<ShardQueries, CompletableFuture<T>> query) {
    return new Asking<>(query).askNext();
  }

  private List<String> inTurn() {
    List<String> members = members();
    String first = preferred;
    if (first != null && members.remove(first)) {
      members.add(0, first);
    }
    return members;
  }

  /** The state of one query, including the replicas that remain to be tried. */
  private final class Asking<T extends @Nullable Object> {
    private final Function<ShardQueries, CompletableFuture<T>> query;

    // The deadline for starting another pass over the replicas. A query that is in flight may
    // finish after this deadline.
    private final long deadlineNanos =
        context.timer().nanoTime()
            + TimeUnit.MILLISECONDS.toNanos(context.leaderlessTimeoutMillis());

    private List<String> left = inTurn();
    private @Nullable Throwable lastFailure;

    Asking(Function<ShardQueries, CompletableFuture<T>> query) {
      this.query = query;
    }

    CompletableFuture<T> askNext() {
      if (left.isEmpty()) {
        return context.timer().nanoTime() - deadlineNanos > 0
            ? CompletableFuture.failedFuture(noResponse())
            : context.timer().after(PAUSE).thenCompose(over -> startOver());
      }
      String member = left.get(0);
      left = left.subList(1, left.size());
      return ask(member)
          .whenComplete((response, failure) -> {
            if (failure == null) {
              preferred = member;
            } else if (member.equals(preferred)) {
              preferred = null;
            }
          })
          .exceptionallyCompose(this::resume);
    }

    private CompletableFuture<T> ask(String member) {
      try {
        return query.apply(context.clients().replica(member, shard));
      } catch (RuntimeException e) {
        return CompletableFuture.failedFuture(e); // unreachable: treated as no response
      }
    }

    private CompletableFuture<T> resume(Throwable failure) {
      Throwable cause = Failures.unwrap(failure);
      if (cause instanceof BrokerException rejection && !isReplicaError(rejection.reason())) {
        return CompletableFuture.failedFuture(rejection);
      }
      lastFailure = cause;
      return askNext();
    }

    private CompletableFuture<T> startOver() {
      left = inTurn();
      return askNext();
    }

    private BrokerException noResponse() {
      Throwable last = lastFailure;
      return new BrokerException(
          Reason.NO_QUORUM,
          String.format(
              "no replica of shard %s responded within %s ms, and this node has no serving"
                  + " replica; tried %s%s; retry later",
              shard,
              context.leaderlessTimeoutMillis(),
              context.directory().replicas(shard),
              last == null ? "" : ", last failure: " + last.getMessage()));
    }
  }

  /** Returns whether the error is specific to the replica, so that another replica may succeed. */
  private static boolean isReplicaError(Reason reason) {
    return reason.isOutage() || reason == Reason.SHUTTING_DOWN;
  }
}
