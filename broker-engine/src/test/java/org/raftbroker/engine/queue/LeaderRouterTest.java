package org.raftbroker.engine.queue;

import static java.util.concurrent.CompletableFuture.completedFuture;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.raftbroker.engine.TestShard;
import org.raftbroker.engine.queue.dispatch.Dispatchers;
import org.raftbroker.engine.queue.dispatch.Link;
import org.raftbroker.engine.queue.dispatch.RemoteDispatchers;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.proto.peer.Attach;
import org.raftbroker.proto.peer.DispatchResponse;
import org.raftbroker.proto.peer.GroupRequest;
import org.raftbroker.proto.peer.GroupResponse;
import org.raftbroker.raft.Peers;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.raft.consensus.ReplicaStatus;
import org.raftbroker.raft.read.ShardQueries;
import org.raftbroker.storage.Outcome;

class LeaderRouterTest {
  @TempDir Path directory;

  @ParameterizedTest
  @EnumSource(names = {"NO_QUORUM", "TIMED_OUT", "REPLICA_UNAVAILABLE"})
  void retriesAfterAnOutage(Reason reason) {
    assertThat(askLeaderThatRejectsOnce(reason).hasRefusal()).isFalse();
  }

  @ParameterizedTest
  @EnumSource(names = {"GROUP_NOT_FOUND", "DISK_FULL", "CONFLICT"})
  void propagatesNonRetryableErrors(Reason reason) {
    assertThatThrownBy(() -> askLeaderThatRejectsOnce(reason))
        .extracting(BrokerException::reasonOf)
        .isEqualTo(reason);
  }

  @Test
  void nodeWithoutAReplicaSearchesForTheLeader() {
    var cluster = new TestShard.Cluster("n2", new AcceptsProbes(), List.of("n1"), 200);
    try (TestShard n2 = TestShard.follower(directory, 0, cluster);
        Dispatchers own = new Dispatchers(n2.shards, n2, n2.timer, 1 << 20, 24 << 20)) {
      n2.status = () -> ReplicaStatus.absent(0, null);
      var router = new LeaderRouter("n2", n2.shards, own, n2, n2.timer);

      await().until(() -> "n1".equals(router.of(0)));
    }
  }

  private GroupResponse askLeaderThatRejectsOnce(Reason reason) {
    try (TestShard n1 = new TestShard(directory);
        Dispatchers own = new Dispatchers(n1.shards, n1, n1.timer, 1 << 20, 24 << 20)) {

      return new LeaderRouter("n2", n1.shards, own, new RejectsOnce(reason), n1.timer)
          .ask(0, GroupRequest.newBuilder())
          .join();
    }
  }

  private static final class RejectsOnce implements RemoteDispatchers {
    private final Reason reason;
    private final AtomicBoolean hasRejected = new AtomicBoolean();

    RejectsOnce(Reason reason) {
      this.reason = reason;
    }

    @Override
    public CompletableFuture<GroupResponse> askLeader(String memberId, GroupRequest request) {
      GroupResponse.Builder response = GroupResponse.newBuilder();
      return completedFuture(
          hasRejected.getAndSet(true)
              ? response.build()
              : response.setRefusal(new BrokerException(reason, "refused").toProto()).build());
    }

    @Override
    public Link attach(String memberId, Attach attach, Consumer<DispatchResponse> frames) {
      throw new UnsupportedOperationException();
    }
  }

  private static final class AcceptsProbes implements Peers {
    @Override
    public CompletableFuture<List<Outcome>> forward(
        String memberId, int shard, List<Submission> submissions) {
      return completedFuture(List.of());
    }

    @Override
    public ShardQueries replica(String memberId, int shard) {
      throw new UnsupportedOperationException();
    }
  }
}
