package org.raftbroker.simulation;

import static java.time.Duration.ofSeconds;
import static java.util.Objects.requireNonNull;

import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.sql.Connection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.queue.GroupService;
import org.raftbroker.engine.queue.LeaderRouter;
import org.raftbroker.engine.queue.dispatch.Dispatchers;
import org.raftbroker.engine.queue.dispatch.GroupErrors;
import org.raftbroker.engine.queue.dispatch.Link;
import org.raftbroker.engine.queue.dispatch.RemoteDispatchers;
import org.raftbroker.engine.retention.RetentionPolicies;
import org.raftbroker.engine.retention.Sweepers;
import org.raftbroker.engine.subscription.CursorDelivery;
import org.raftbroker.engine.subscription.DeliveryConfig;
import org.raftbroker.engine.subscription.Feeds;
import org.raftbroker.engine.subscription.pattern.PatternDelivery;
import org.raftbroker.engine.subscription.pattern.PatternReader;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.Layout;
import org.raftbroker.proto.peer.Attach;
import org.raftbroker.proto.peer.DispatchRequest;
import org.raftbroker.proto.peer.DispatchResponse;
import org.raftbroker.proto.peer.GroupRequest;
import org.raftbroker.proto.peer.GroupResponse;
import org.raftbroker.proto.peer.MatchRequest;
import org.raftbroker.proto.peer.MatchResponse;
import org.raftbroker.raft.ApplyListener;
import org.raftbroker.raft.Peers;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.ReplicatedShards;
import org.raftbroker.raft.Shards;
import org.raftbroker.raft.Splitter;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.raft.read.ShardQueries;
import org.raftbroker.raft.write.CommitObserver;
import org.raftbroker.raft.write.GroupCommitConfig;
import org.raftbroker.storage.Outcome;
import org.raftbroker.time.Scheduler;

/** The real components of one node process, wired as in {@code BrokerNode}. */
final class Engine
    implements Peers, RemoteDispatchers, PatternDelivery.RemoteReplicas, CommitObserver {
  /** A heap budget so small that 1,000 subjects exceed each group's memory limits. */
  private static final long GROUP_HEAP_BYTES = 64 * 1024;

  private static final long LEADERLESS_MILLIS = 5_000;

  final SimulatedProcess process;
  final Layout firstLayout;
  final ReplicatedShards shards;
  final GroupService groups;
  final RetentionPolicies retention;
  final CursorDelivery delivery;
  final PatternDelivery patterns;

  private final Cluster cluster;
  private final Node node;
  final Dispatchers dispatchers;
  private final PatternReader matches;
  private final Sweepers sweepers;

  Engine(Cluster cluster, Node node) {
    this.cluster = cluster;
    this.node = node;
    this.process = node.process();
    Scheduler scheduler = process.main;
    Scheduler timer = scheduler.fork("commit-timer", 1);
    Scheduler diskReads = scheduler.fork("disk-reads", 2);
    var shared =
        new ReplicatedShard.Context(
            node.id,
            GroupCommitConfig.DEFAULT,
            this,
            this,
            timer,
            diskReads,
            node::millis,
            LEADERLESS_MILLIS,
            cluster.tier == null ? null : cluster.tier.forShards(timer),
            shard -> Node.IDS);
    int known = cluster.first.count();
    for (int shard = known; shard < node.replicas.size(); shard++) {
      known = node.replicas.get(shard).serves() ? shard + 1 : known;
    }
    firstLayout = cluster.first.atLeast(known);
    shards =
        new ReplicatedShards(
            firstLayout,
            number -> {
              SimulatedRaft.Replica replica = node.replicas.get(number);
              return new ReplicatedShard(number, replica, replica.reader(), replica, shared);
            });
    // Use a no-op remote feed, because any missing local replica is about to be created.
    Feeds feeds = (shard, subject, fromId, receiver) -> () -> {};
    delivery =
        new CursorDelivery(
            shards, feeds, DeliveryConfig.DEFAULT, node, scheduler, (messages, bytes) -> {});
    shards.afterSplits(delivery::onSplit);
    matches = new PatternReader(shards, scheduler);
    patterns = new PatternDelivery(shards, matches, this, node, scheduler, (messages, bytes) -> {});
    dispatchers = new Dispatchers(shards, node, scheduler, GROUP_HEAP_BYTES, 16 << 20);
    LeaderRouter leaders = new LeaderRouter(node.id, shards, dispatchers, this, scheduler);
    groups = new GroupService(leaders, node);
    retention = new RetentionPolicies(node.id, shards, leaders::ask, scheduler);
    sweepers = new Sweepers(shards, node, scheduler);
  }

  void start() {
    node.replicas.stream()
        .filter(SimulatedRaft.Replica::serves)
        .forEach(
            replica -> replica.start(ApplyListener.all(delivery, dispatchers, matches, sweepers)));
    delivery.start();
    dispatchers.start();
    shards.watch(shard -> groups.startRepairs(shard.number()));
    shards.watch(shard -> retention.startRepairs(shard.number()));
    sweepers.start();
    Optional.ofNullable(cluster.tier)
        .ifPresent(tier -> shards.watch(shard -> tier.start(node, shard)));
    process.main.every(ofSeconds(1), ofSeconds(1), this::removeExpired);
    process.main.every(ofSeconds(1), ofSeconds(1), this::split);
    process.main.every(ofSeconds(1), ofSeconds(1), this::finalizeUpgrade);
  }

  /**
   * Starts a split even if replicas are down or lagging. This simulates a failure just after a
   * split starts.
   */
  private void split() {
    if (cluster.world.chance(0.5)) {
      shards.extendTo(cluster.shards()); // simulates a cluster map update
    }
    for (ReplicatedShard shard : shards.all()) {
      Splitter splitter = new Splitter(shard, shards);
      var _ = splitter.splitIfNext(cluster.targetShards, Map.of());
      var _ = splitter.pruneSome();
    }
  }

  private void finalizeUpgrade() {
    for (ReplicatedShard shard : shards.all()) {
      if (cluster.world.nanos() >= cluster.finalizeAtNanos
          && shard.status().leads()
          && shard.reader().level() < FeatureLevel.supported()) {
        var _ = shard.writer().propose(Command.raiseLevel(FeatureLevel.supported()));
      }
    }
  }

  private void removeExpired() {
    for (ReplicatedShard shard : shards.all()) {
      if (shard.status().leads() && shard.reader().hasRemovable(node.millis())) {
        var _ = shard.writer().propose(Command.expire(100));
      }
    }
  }

  /** Returns the components whose memory is checked. */
  List<Object> parts() {
    return List.of(shards, delivery, matches, patterns, dispatchers, groups, sweepers);
  }

  /** Returns a router that opens all links through {@link #attach}, so the checker sees them. */
  LeaderRouter observedLeaders() {
    return new LeaderRouter("a worker at " + node.id, shards, dispatchers, this, process.main);
  }

  @Override
  public Link attach(String memberId, Attach attach, Consumer<DispatchResponse> frames) {
    return new RemoteLink(cluster.node(memberId).engine(), attach, frames);
  }

  private final class RemoteLink implements Link {
    private final Network.Connection connection;
    private final Node node;
    private final int shard;
    private @Nullable Link atLeader;

    RemoteLink(Engine leader, Attach attach, Consumer<DispatchResponse> frames) {
      this.node = leader.node;
      this.shard = attach.getShard();
      var broken =
          DispatchResponse.newBuilder()
              .setRefusal(GroupErrors.noLeader(attach.getShard(), "the connection broke").toProto())
              .build();
      connection =
          cluster.network.new Connection(process, leader.process, () -> frames.accept(broken));
      connection.onEndAtServer(() -> {
        if (atLeader != null) {
          atLeader.close();
        }
      });
      connection.toServer(() ->
          atLeader =
              leader.dispatchers.attach(
                  attach,
                  frame -> {
                    cluster.checker.dispatched(leader.node, attach, frame);
                    connection.toClient(() -> frames.accept(frame));
                  }));
    }

    @Override
    public void send(DispatchRequest request) {
      connection.toServer(() -> {
        cluster.checker.arrived(node, shard, request);
        requireNonNull(atLeader).send(request);
      });
    }

    @Override
    public void close() {
      connection.toServer(connection::close);
    }
  }

  @Override
  public CompletableFuture<GroupResponse> askLeader(String memberId, GroupRequest request) {
    return call(memberId, other -> other.dispatchers.get(request.getShard()).ask(request));
  }

  @Override
  public CompletableFuture<List<Outcome>> forward(
      String memberId, int shard, List<Submission> submissions) {
    return call(
        memberId,
        other -> Shards.get(other.shards.all(), shard).writer().submitForwarded(submissions));
  }

  @Override
  public ShardQueries replica(String memberId, int shard) {
    return (ShardQueries)
        Proxy.newProxyInstance(
            getClass().getClassLoader(),
            new Class<?>[] {ShardQueries.class},
            (proxy, method, arguments) ->
                call(memberId, other -> other.response(shard, method, arguments))
                    .thenCompose(response -> {
                      shards.extendTo(response.shards);
                      return response.result;
                    }));
  }

  private record Response(CompletableFuture<?> result, int shards) {}

  private CompletableFuture<Response> response(int shard, Method query, Object[] arguments) {
    try {
      var result =
          (CompletableFuture<?>) query.invoke(Shards.get(shards.all(), shard).local(), arguments);
      return result.handle((value, failure) -> new Response(result, shards.layout().count()));
    } catch (ReflectiveOperationException e) {
      throw new Violation("a query throws", e);
    }
  }

  private <T> CompletableFuture<T> call(
      String memberId, Function<Engine, CompletableFuture<T>> call) {
    Engine other = cluster.node(memberId).engine();
    return cluster.network.call(
        process, other.process, () -> CompletableFuture.completedFuture(other).thenCompose(call));
  }

  @Override
  public List<String> members(int shard) {
    return Node.IDS.stream().filter(id -> !id.equals(node.id)).toList();
  }

  @Override
  public CompletableFuture<MatchResponse> read(String memberId, MatchRequest request) {
    return call(memberId, other -> other.matches.read(request));
  }

  @Override
  public void onCommitted(int shard, int messages, int bytes, long nanos) {}

  @Override
  public void onRetry(int shard, String cause) {}
}
