package org.raftbroker.engine.queue;

import static java.util.concurrent.CompletableFuture.failedFuture;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicIntegerArray;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.queue.dispatch.Dispatchers;
import org.raftbroker.engine.queue.dispatch.GroupErrors;
import org.raftbroker.engine.queue.dispatch.Link;
import org.raftbroker.engine.queue.dispatch.RemoteDispatchers;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Layout;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.peer.Attach;
import org.raftbroker.proto.peer.DispatchResponse;
import org.raftbroker.proto.peer.GroupRequest;
import org.raftbroker.proto.peer.GroupResponse;
import org.raftbroker.raft.Shard;
import org.raftbroker.raft.Shards;
import org.raftbroker.time.Scheduler;

/**
 * Routes requests to the local or remote dispatcher on each shard's leader. Thread-safe and
 * non-blocking.
 *
 * @param turns round-robin counters, into which groups are hashed so that they need no cleanup
 */
public record LeaderRouter(
    String selfId,
    Shards shards,
    Dispatchers own,
    RemoteDispatchers peers,
    Scheduler scheduler,
    AtomicIntegerArray turns) {
  /** The request timeout, which is longer than a leader election. */
  private static final Duration TIMEOUT = Duration.ofSeconds(5);

  private static final Duration RETRY = Duration.ofMillis(50);

  private static final int COUNTERS = 1021;

  public LeaderRouter(
      String selfId, Shards shards, Dispatchers own, RemoteDispatchers peers, Scheduler scheduler) {
    this(selfId, shards, own, peers, scheduler, new AtomicIntegerArray(COUNTERS));
  }

  /** Returns the shard that a group's next call serves first. */
  int nextShard(long groupId, int shardCount) {
    return Math.floorMod(turns.getAndIncrement(Math.floorMod(groupId, COUNTERS)), shardCount);
  }

  int count() {
    return shards.all().size();
  }

  static int shardOf(String subject, Layout layout) {
    return layout.count() == 1 ? 0 : layout.shardOf(Subject.accepted(subject));
  }

  /** Returns a shard's leader, or null if it is unknown. */
  @Nullable String of(int shard) {
    Shard wanted = shards.get(shard);
    // Fall back to a status request. On a node without a local replica, nothing else triggers
    // leader discovery.
    return wanted.status().servesLocally() || wanted.status().leaderId() != null
        ? wanted.status().leaderId()
        : wanted.status().replica().leaderId();
  }

  /** Records that a member may no longer be a shard's leader. */
  void suspect(int shard, String memberId) {
    shards.get(shard).status().verifyLeader(memberId);
  }

  Link attach(String memberId, Attach attach, Consumer<DispatchResponse> frames) {
    return memberId.equals(selfId)
        ? own.attach(attach, frames)
        : peers.attach(memberId, attach, frames);
  }

  /**
   * Sends a request to a shard's leader. It is retried during an election, and may therefore take
   * effect twice. Fails with a {@link BrokerException}.
   */
  public CompletableFuture<GroupResponse> ask(int shard, GroupRequest.Builder request) {
    CompletableFuture<GroupResponse> response = new CompletableFuture<>();
    ask(request.setShard(shard).build(), scheduler.nanoTime() + TIMEOUT.toNanos(), response);
    return response;
  }

  /**
   * Sends a request to a shard's leader, and fails unless the shard's hash range matches the given
   * layout.
   */
  CompletableFuture<GroupResponse> ask(int shard, Layout layout, GroupRequest.Builder request) {
    return ask(shard, request.setModulus(layout.range(shard).modulus()));
  }

  /** Sends a request to the leader of a subject's shard, following any concurrent split. */
  CompletableFuture<GroupResponse> ask(Subject subject, GroupRequest.Builder request) {
    Layout layout = shards.layout();
    int shard = layout.shardOf(subject);
    return ask(shard, layout, request)
        .exceptionallyCompose(failure ->
            shards.layout().range(shard).equals(layout.range(shard))
                ? failedFuture(failure)
                : ask(subject, request));
  }

  private boolean isOutdated(GroupRequest request) {
    return request.getModulus() != 0
        && request.getModulus() != shards.layout().range(request.getShard()).modulus();
  }

  private void ask(
      GroupRequest request, long deadlineNanos, CompletableFuture<GroupResponse> response) {
    String leader = of(request.getShard());
    var _ =
        askOnce(leader, request)
            .whenComplete((found, failure) -> {
              if (failure == null && !found.hasRefusal()) {
                response.complete(found);
                return;
              }
              BrokerException rejection =
                  failure == null
                      ? BrokerException.of(found.getRefusal())
                      : BrokerException.of(failure, Reason.REPLICA_UNAVAILABLE);
              if (!rejection.reason().isOutage()
                  || isOutdated(request)
                  || scheduler.nanoTime() - deadlineNanos > 0) {
                response.completeExceptionally(rejection);
                return;
              }
              if (leader != null) {
                suspect(request.getShard(), leader);
              }
              scheduler.schedule(RETRY, () -> ask(request, deadlineNanos, response));
            });
  }

  private CompletableFuture<GroupResponse> askOnce(@Nullable String leader, GroupRequest request) {
    if (leader == null) {
      return failedFuture(
          GroupErrors.noLeader(
              request.getShard(), "too few of its replicas are up or reachable from this node"));
    }
    return leader.equals(selfId)
        ? own.get(request.getShard()).ask(request)
        : peers.askLeader(leader, request);
  }
}
