package org.raftbroker.raft;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;

/**
 * Asks a shard's replicas on other nodes. A query goes to the replica that answered last and, if it
 * does not answer, to the next one. After trying every replica, it starts over until a time limit,
 * because elections and restarts are short. If a replica refuses because of the query itself, that
 * refusal is the answer. Any thread; never blocks.
 */
final class OtherReplicas {
  /** An election takes a few of these pauses. */
  static final Duration PAUSE = Duration.ofMillis(50);

  private final int shard;
  private final ReplicatedShard.Shared shared;

  // The member that answered last. Only a preference, so concurrent writes do no harm.
  private volatile @Nullable String preferred;

  OtherReplicas(int shard, ReplicatedShard.Shared shared) {
    this.shard = shard;
    this.shared = shared;
  }

  boolean exist() {
    return !members().isEmpty();
  }

  private List<String> members() {
    return shared.directory().others(shard, shared.selfId());
  }

  /** Asks the replicas until one answers; fails with a {@link BrokerException}. */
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

  /** One query and the replicas left to try, one after the other. */
  private final class Asking<T extends @Nullable Object> {
    private final Function<ShardQueries, CompletableFuture<T>> query;

    // No new round begins after this time; the last query may end later.
    private final long deadlineNanos =
        shared.timer().nanoTime()
            + TimeUnit.MILLISECONDS.toNanos(shared.leaderlessPatienceMillis());

    private List<String> left = inTurn();
    private @Nullable Throwable lastFailure;

    Asking(Function<ShardQueries, CompletableFuture<T>> query) {
      this.query = query;
    }

    CompletableFuture<T> askNext() {
      if (left.isEmpty()) {
        return shared.timer().nanoTime() - deadlineNanos > 0
            ? CompletableFuture.failedFuture(noAnswer())
            : shared.timer().after(PAUSE).thenCompose(over -> startOver());
      }
      String member = left.get(0);
      left = left.subList(1, left.size());
      return ask(member)
          .whenComplete(
              (answer, failure) -> {
                if (failure == null) {
                  preferred = member;
                } else if (member.equals(preferred)) {
                  preferred = null;
                }
              })
          .exceptionallyCompose(this::goOn);
    }

    private CompletableFuture<T> ask(String member) {
      try {
        return query.apply(shared.peers().replica(member, shard));
      } catch (RuntimeException e) {
        return CompletableFuture.failedFuture(e); // unreachable: treated like a missing answer
      }
    }

    private CompletableFuture<T> goOn(Throwable failure) {
      Throwable cause = failure instanceof CompletionException ? failure.getCause() : failure;
      if (cause instanceof BrokerException refusal && !isOfTheReplica(refusal.reason())) {
        return CompletableFuture.failedFuture(refusal);
      }
      lastFailure = cause;
      return askNext();
    }

    private CompletableFuture<T> startOver() {
      left = inTurn();
      return askNext();
    }

    private BrokerException noAnswer() {
      Throwable last = lastFailure;
      return new BrokerException(
          Reason.NO_QUORUM,
          String.format(
              "no replica of shard %s answered within %s ms, and this node has none that serves;"
                  + " asked %s%s; retry later",
              shard,
              shared.leaderlessPatienceMillis(),
              shared.directory().replicas(shard),
              last == null ? "" : ", last failure: " + last.getMessage()));
    }
  }

  /** Returns whether the reason lies in the replica, so that another one may answer. */
  private static boolean isOfTheReplica(Reason reason) {
    return reason.isOutage() || reason == Reason.SHUTTING_DOWN;
  }
}
