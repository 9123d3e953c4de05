package org.raftbroker.engine.subscription;

import java.nio.file.Path;
import java.time.Duration;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Layout;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.CommitObserver;
import org.raftbroker.raft.GroupCommitConfig;
import org.raftbroker.raft.RaftState;
import org.raftbroker.raft.ReplicaDirectory;
import org.raftbroker.raft.ReplicaStatus;
import org.raftbroker.raft.ReplicatedLog;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.ReplicatedShards;
import org.raftbroker.raft.Shards;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.server.ReplicaOfOne;
import org.raftbroker.server.grpc.TestNode;
import org.raftbroker.server.membership.Member;
import org.raftbroker.server.membership.StaticMembership;
import org.raftbroker.server.peer.PeerConfig;
import org.raftbroker.server.peer.PeerConnections;
import org.raftbroker.server.peer.PeerFeeds;
import org.raftbroker.server.transport.EventLoops;
import org.raftbroker.storage.Outcome;
import org.raftbroker.time.SystemScheduler;

/**
 * A node that has no serving replica until a test gives it one. It has the real shards, feeds and
 * delivery, and real connections to the nodes with replicas.
 */
final class OutsideNode implements AutoCloseable, CommitObserver {
  static final long TIMEOUT_MILLIS = 3_000;

  final PeerConnections peers;
  final PeerFeeds followers;
  final Shards shards;
  final CursorDelivery delivery;
  private final EventLoops loops = new EventLoops(1);
  private final ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor();
  private final ExecutorService diskReads = Executors.newFixedThreadPool(2);
  private final List<OwnReplica> own = new ArrayList<>();

  private static Member self(String id, List<Member> members) {
    return members.stream().filter(m -> m.id().equals(id)).findFirst().orElseThrow();
  }

  /**
   * Starts the node.
   *
   * @param replicas IDs of the members with replicas
   */
  OutsideNode(
      Path directory, String id, List<Member> members, List<String> replicas, int shardCount) {
    ReplicaDirectory placed = shard -> replicas;
    peers =
        new PeerConnections(
            StaticMembership.of(self(id, members), members),
            TestNode.CREDENTIALS,
            PeerConfig.DEFAULT,
            loops);
    followers = new PeerFeeds(placed, peers, loops);
    ReplicatedShard.Shared shared =
        new ReplicatedShard.Shared(
            id,
            GroupCommitConfig.DEFAULT,
            peers,
            this,
            new SystemScheduler(timer),
            diskReads,
            System::currentTimeMillis,
            TIMEOUT_MILLIS,
            null,
            placed);
    List<ReplicatedShard> all = new ArrayList<>();
    for (int number = 0; number < shardCount; number++) {
      OwnReplica replica = new OwnReplica(id, number, directory.resolve(id + "-" + number));
      own.add(replica);
      all.add(new ReplicatedShard(number, replica, replica.applied.reader(), replica, shared));
    }
    shards = new ReplicatedShards(Layout.of(all.size()), all::get);
    delivery =
        new CursorDelivery(
            shards,
            followers,
            DeliveryConfig.DEFAULT,
            InstantSource.system(),
            SystemScheduler.create("timer", 1),
            (messages, bytes) -> {});
    own.forEach(replica -> replica.applied.listen(delivery));
    delivery.start();
  }

  /** Applies messages to this node's own replica, whether it serves or not. */
  void apply(Subject subject, List<NewMessage> messages) {
    own.get(shards.of(subject).number()).applied.publish(messages).join();
  }

  /** Keeps this node's own replica from reaching the commit index. */
  void lag(Subject subject) {
    own.get(shards.of(subject).number()).lags = true;
  }

  /** Sets whether this node's own replica serves. */
  void serve(Subject subject, boolean serves) {
    int shard = shards.of(subject).number();
    own.get(shard).serves = serves;
    delivery.onReplicaChanged(shard);
  }

  @Override
  public void onCommitted(int shard, int messages, int bytes, long nanos) {}

  @Override
  public void onRetry(int shard, String cause) {}

  @Override
  public void close() {
    followers.close();
    peers.close();
    delivery.close();
    own.forEach(replica -> replica.applied.close());
    timer.shutdownNow();
    diskReads.shutdownNow();
    loops.close(Duration.ofSeconds(5));
  }

  /** A replica that gets its entries from the test, not from a log. */
  private static final class OwnReplica implements ReplicatedShard.Replica, ReplicatedLog {
    private final String nodeId;
    private final ReplicaOfOne applied;
    private volatile boolean serves;
    private volatile boolean lags;

    OwnReplica(String nodeId, int number, Path directory) {
      this.nodeId = nodeId;
      this.applied = new ReplicaOfOne(number, directory, InstantSource.system());
    }

    @Override
    public boolean isNearlyFull() {
      return false;
    }

    @Override
    public @Nullable String impairment() {
      return null;
    }

    @Override
    public @Nullable BrokerException diskFull() {
      return null;
    }

    @Override
    public boolean serves() {
      return serves;
    }

    @Override
    public ReplicaStatus status() {
      return serves ? applied.status() : ReplicaStatus.absent(applied.number(), null);
    }

    @Override
    public CompletableFuture<String> transferLeadership(@Nullable String toMemberId) {
      return applied.transferLeadership(toMemberId);
    }

    @Override
    public CompletableFuture<List<Outcome>> append(List<Submission> submissions) {
      return CompletableFuture.failedFuture(new IllegalStateException("it does not lead"));
    }

    @Override
    public boolean leads() {
      return false;
    }

    @Override
    public @Nullable String leaderId() {
      return null;
    }

    @Override
    public long leaderlessMillis() {
      return 0;
    }

    /** Behaves like the only voter, so that everything it has applied is up to date. */
    @Override
    public RaftState raftState() {
      return new RaftState(1, true, 0, Set.of(nodeId), Set.of());
    }

    @Override
    public CompletableFuture<Void> applied(long index) {
      return lags ? new CompletableFuture<>() : applied.readBarrier();
    }

    @Override
    public @Nullable String problem() {
      return null;
    }
  }
}
