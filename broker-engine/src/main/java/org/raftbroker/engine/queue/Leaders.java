package org.raftbroker.engine.queue;

import static java.util.concurrent.CompletableFuture.failedFuture;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.queue.dispatch.Dispatchers;
import org.raftbroker.engine.queue.dispatch.Link;
import org.raftbroker.engine.queue.dispatch.Refusals;
import org.raftbroker.engine.queue.dispatch.RemoteDispatchers;
import org.raftbroker.message.BrokerException;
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
 * Reaches the dispatcher of each shard's leader, in this node or in another. Any thread; nothing
 * blocks.
 */
public record Leaders(
    String selfId, Shards shards, Dispatchers own, RemoteDispatchers peers, Scheduler scheduler) {
  /** Longer than an election takes. */
  private static final Duration PATIENCE = Duration.ofSeconds(5);

  private static final Duration RETRY = Duration.ofMillis(50);

  int count() {
    return shards.all().size();
  }

  int shardOf(String subject) {
    return count() == 1 ? 0 : shards.of(Subject.accepted(subject)).number();
  }

  /** Returns the member that leads a shard; null while unknown. */
  @Nullable String of(int shard) {
    Shard wanted = shards.get(shard);
    // Without a replica, only the status starts a search.
    return wanted.servesHere() || wanted.leaderId() != null
        ? wanted.leaderId()
        : wanted.status().leaderId();
  }

  /** Records that a member may not lead a shard any more. */
  void doubt(int shard, String memberId) {
    shards.get(shard).doubtLeader(memberId);
  }

  Link attach(String memberId, Attach attach, Consumer<DispatchResponse> frames) {
    return memberId.equals(selfId)
        ? own.get(attach.getShard()).attach(attach, frames)
        : peers.attach(memberId, attach, frames);
  }

  /**
   * Asks the leader of a shard, and asks again during an election. So a request may take effect
   * twice. Fails with a {@link BrokerException}.
   */
  public CompletableFuture<GroupResponse> ask(int shard, GroupRequest.Builder request) {
    CompletableFuture<GroupResponse> answer = new CompletableFuture<>();
    ask(request.setShard(shard).build(), scheduler.nanoTime() + PATIENCE.toNanos(), answer);
    return answer;
  }

  private void ask(
      GroupRequest request, long deadlineNanos, CompletableFuture<GroupResponse> answer) {
    String leader = of(request.getShard());
    var unused =
        askOnce(leader, request)
            .whenComplete(
                (found, failure) -> {
                  if (failure == null && !found.hasRefusal()) {
                    answer.complete(found);
                    return;
                  }
                  BrokerException refusal =
                      failure == null
                          ? BrokerException.of(found.getRefusal())
                          : BrokerException.of(failure, Reason.REPLICA_UNAVAILABLE);
                  if (!refusal.reason().isOutage() || scheduler.nanoTime() - deadlineNanos > 0) {
                    answer.completeExceptionally(refusal);
                    return;
                  }
                  if (leader != null) {
                    doubt(request.getShard(), leader);
                  }
                  scheduler.schedule(RETRY, () -> ask(request, deadlineNanos, answer));
                });
  }

  private CompletableFuture<GroupResponse> askOnce(@Nullable String leader, GroupRequest request) {
    if (leader == null) {
      return failedFuture(
          Refusals.noLeader(
              request.getShard(), "too few of its replicas are up or reachable from this node"));
    }
    return leader.equals(selfId)
        ? own.get(request.getShard()).ask(request)
        : peers.askLeader(leader, request);
  }
}
