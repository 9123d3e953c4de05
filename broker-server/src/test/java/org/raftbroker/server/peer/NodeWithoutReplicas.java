package org.raftbroker.server.peer;

import java.nio.file.Path;
import java.time.Duration;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.List;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.engine.TestShard;
import org.raftbroker.engine.subscription.CursorDelivery;
import org.raftbroker.engine.subscription.DeliveryConfig;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.Shards;
import org.raftbroker.raft.command.Command.AppendBatch;
import org.raftbroker.raft.consensus.ReplicaDirectory;
import org.raftbroker.server.grpc.TestNode;
import org.raftbroker.server.membership.StaticMembership;
import org.raftbroker.server.transport.EventLoops;
import org.raftbroker.time.SystemScheduler;

/**
 * A node that has no serving replica until a test enables its local replica. It uses real shards,
 * feeds and delivery, and real connections to the nodes with replicas.
 */
final class NodeWithoutReplicas implements AutoCloseable {
  static final long TIMEOUT_MILLIS = 3_000;

  final PeerConnections peers;
  final PeerFeeds followers;
  final Shards shards;
  final CursorDelivery delivery;
  private final EventLoops loops = new EventLoops(1);
  private final List<TestShard> own = new ArrayList<>();

  private static Member self(String id, List<Member> members) {
    return members.stream().filter(m -> m.id().equals(id)).findFirst().orElseThrow();
  }

  /**
   * Starts the node.
   *
   * @param replicas IDs of the members with replicas
   */
  NodeWithoutReplicas(
      Path directory, String id, List<Member> members, List<String> replicas, int shardCount) {
    ReplicaDirectory placed = shard -> replicas;
    peers =
        new PeerConnections(
            StaticMembership.of(self(id, members), members),
            TestNode.CREDENTIALS,
            PeerConfig.DEFAULT,
            loops);
    followers = new PeerFeeds(placed, peers, loops);
    var cluster = new TestShard.Cluster(id, peers, replicas, TIMEOUT_MILLIS);
    for (int number = 0; number < shardCount; number++) {
      own.add(TestShard.follower(directory.resolve(id + "-" + number), number, cluster));
    }
    shards = TestShard.combine(own);
    delivery =
        new CursorDelivery(
            shards,
            followers,
            DeliveryConfig.DEFAULT,
            InstantSource.system(),
            SystemScheduler.create("timer", 1),
            (messages, bytes) -> {});
    own.forEach(replica -> replica.deliverTo(delivery));
    delivery.start();
  }

  /** Applies messages to the local replica, even if it is not serving reads. */
  void apply(Subject subject, List<NewMessage> messages) {
    own.get(shards.of(subject).number()).apply(new AppendBatch(messages));
  }

  /** Keeps this node's own replica from reaching the commit index. */
  void lag(Subject subject) {
    own.get(shards.of(subject).number()).isLagging = true;
  }

  /** Sets whether the local replica serves reads. */
  void serve(Subject subject, boolean serves) {
    int shard = shards.of(subject).number();
    own.get(shard).isServing = serves;
    delivery.onReplicaChanged(shard);
  }

  @Override
  public void close() {
    followers.close();
    peers.close();
    delivery.close();
    own.forEach(TestShard::close);
    loops.close(Duration.ofSeconds(5));
  }
}
