package org.raftbroker.server.grpc;

import static org.awaitility.Awaitility.await;

import io.grpc.ManagedChannel;
import io.grpc.netty.NettyChannelBuilder;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.cluster.health.NodeHealth;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.config.Address;
import org.raftbroker.config.MemoryPlan;
import org.raftbroker.engine.TestShard;
import org.raftbroker.engine.policy.Policy;
import org.raftbroker.engine.queue.GroupService;
import org.raftbroker.engine.queue.LeaderRouter;
import org.raftbroker.engine.queue.dispatch.Dispatchers;
import org.raftbroker.engine.quota.Quotas;
import org.raftbroker.engine.retention.RetentionPolicies;
import org.raftbroker.engine.subscription.CursorDelivery;
import org.raftbroker.engine.subscription.DeliveryConfig;
import org.raftbroker.engine.subscription.pattern.PatternDelivery;
import org.raftbroker.engine.subscription.pattern.PatternReader;
import org.raftbroker.localservers.PortBlock;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.admin.AccessPolicy;
import org.raftbroker.proto.admin.Activity;
import org.raftbroker.proto.admin.Tenant;
import org.raftbroker.proto.admin.TrafficDescription;
import org.raftbroker.proto.cluster.BootstrapResponse;
import org.raftbroker.proto.cluster.ClockReading;
import org.raftbroker.proto.cluster.DiskReport;
import org.raftbroker.raft.ApplyListener;
import org.raftbroker.raft.ReplicatedShards;
import org.raftbroker.raft.Shard;
import org.raftbroker.raft.Shards;
import org.raftbroker.raft.command.Command.AppendBatch;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.raft.write.ForwardedSubmissions;
import org.raftbroker.server.access.Access;
import org.raftbroker.server.access.CurrentPolicy;
import org.raftbroker.server.access.Tokens;
import org.raftbroker.server.cluster.ClusterService;
import org.raftbroker.server.cluster.CurrentMap;
import org.raftbroker.server.cluster.MapEditor;
import org.raftbroker.server.grpc.admin.AccessAdmin;
import org.raftbroker.server.grpc.admin.AdminService;
import org.raftbroker.server.grpc.admin.BackupAdmin;
import org.raftbroker.server.grpc.admin.ClusterAdmin;
import org.raftbroker.server.grpc.admin.StorageAdmin;
import org.raftbroker.server.grpc.broker.BrokerService;
import org.raftbroker.server.grpc.broker.MessageTracer;
import org.raftbroker.server.grpc.call.LimitsConfig;
import org.raftbroker.server.membership.StaticMembership;
import org.raftbroker.server.peer.PeerBroadcast;
import org.raftbroker.server.peer.PeerConfig;
import org.raftbroker.server.peer.PeerConnections;
import org.raftbroker.server.peer.PeerCredentials;
import org.raftbroker.server.peer.PeerMatches;
import org.raftbroker.server.peer.PeerService;
import org.raftbroker.server.transport.EventLoops;
import org.raftbroker.storage.Outcome;
import org.raftbroker.time.FairLimiter;
import org.raftbroker.time.SystemScheduler;
import org.raftbroker.tls.NodeCredentials;

/**
 * The gRPC side of a node: the real server, delivery and peer connections, with real stores. Its
 * shards have no other replicas.
 */
public final class TestNode implements AutoCloseable {
  public static final PeerCredentials CREDENTIALS =
      new PeerCredentials(new NodeCredentials("test", "n1", null), 1, false);

  private static final int SHARDS = 3;

  public final EventLoops loops = new EventLoops(2);
  public final FairLimiter pending = FairLimiter.shared(16 << 20);
  public final RecordedRequests requests = new RecordedRequests();
  public final List<TestShard> replicas = new ArrayList<>();
  public final CursorDelivery delivery;
  public final PeerConnections peers;
  public final PeerService peerService;
  public final GrpcServer server;
  final MapEditor editor;
  private final TestShard unused;
  private final int port;
  private final ManagedChannel channel;
  private volatile Policy tenants = new Policy(AccessPolicy.getDefaultInstance());

  /** Starts a single-node cluster with default limits. */
  public static TestNode alone(Path directory) {
    return alone(directory, LimitsConfig.DEFAULT);
  }

  public static TestNode alone(Path directory, LimitsConfig limits) {
    return new TestNode(
        directory, "n1", List.of(member("n1")), limits, PeerConfig.DEFAULT, SHARDS, false);
  }

  /** Starts a node with one shard, which also serves group requests. */
  public static TestNode withGroups(Path directory) {
    return new TestNode(
        directory, "n1", List.of(member("n1")), LimitsConfig.DEFAULT, PeerConfig.DEFAULT, 1, false);
  }

  /** Starts a node that requires API keys. It has one shard, which also serves group requests. */
  static TestNode secured(Path directory) {
    return new TestNode(
        directory, "n1", List.of(member("n1")), LimitsConfig.DEFAULT, PeerConfig.DEFAULT, 1, true);
  }

  /** Starts one member of a multi-node cluster. */
  public static TestNode of(Path directory, String id, List<Member> members, PeerConfig config) {
    return new TestNode(directory, id, members, LimitsConfig.DEFAULT, config, SHARDS, false);
  }

  private TestNode(
      Path directory,
      String id,
      List<Member> members,
      LimitsConfig limits,
      PeerConfig peerConfig,
      int shardCount,
      boolean isSecured) {
    for (int number = 0; number < shardCount; number++) {
      replicas.add(
          new TestShard(directory.resolve(id + "-" + number), number, InstantSource.system()));
    }
    Member self = members.stream().filter(m -> m.id().equals(id)).findFirst().orElseThrow();
    this.port = self.grpc().port();
    var credentials =
        new PeerCredentials(new NodeCredentials(CREDENTIALS.node().cluster(), id, null), 1, false);
    var membership = StaticMembership.of(self, members);
    var shards = TestShard.combine(replicas);
    this.peers = new PeerConnections(membership, credentials, peerConfig, loops);
    this.delivery =
        new CursorDelivery(
            shards,
            TestShard.NO_FEEDS,
            DeliveryConfig.DEFAULT,
            InstantSource.system(),
            SystemScheduler.create("timer", 1),
            (messages, bytes) -> {});
    delivery.start();
    unused = new TestShard(directory.resolve(id + "-unused"));
    // With several shards, group requests are only validated, not served.
    var scheduler = new SystemScheduler(loops.next());
    var served = shardCount == 1 ? replicas.get(0).shards : unused.shards;
    var dispatchers = new Dispatchers(served, InstantSource.system(), scheduler, 1 << 20, 24 << 20);
    var matches =
        new PatternReader(
            new ReplicatedShards(shards.layout(), n -> replicas.get(n).shard), scheduler);
    ApplyListener readers = ApplyListener.all(delivery, matches);
    ApplyListener listener = shardCount == 1 ? ApplyListener.all(readers, dispatchers) : readers;
    replicas.forEach(replica -> replica.deliverTo(listener));
    var leaders = new LeaderRouter(id, shards, dispatchers, peers, scheduler);
    var groups = new GroupService(leaders, InstantSource.system());
    var patterns =
        new PatternDelivery(
            shards,
            matches,
            new PeerMatches(shard -> List.of(), peers),
            InstantSource.system(),
            SystemScheduler.create("timer", 1),
            (messages, bytes) -> {});
    var broadcast = new PeerBroadcast(delivery, patterns, peers, InstantSource.system());
    this.peerService =
        new PeerService(
            applying(shards),
            shards.all().stream().map(Shard::reads).toList(),
            shards,
            broadcast,
            dispatchers,
            matches,
            loops);
    var map = new CurrentMap(ClusterMap.of(1, replicas.size(), List.of()));
    this.editor = new MapEditor(map, shards.get(CurrentMap.SHARD)::submit);
    var policy = new CurrentPolicy(editor);
    if (isSecured) {
      editor.change(same -> same).join();
      policy.confirm();
      await().until(policy::isConfirmed);
    }
    var quotas = new Quotas(() -> tenants, scheduler);
    InstantSource clock = InstantSource.system();
    this.server =
        new GrpcServer(
            membership.self().grpc(),
            limits,
            MemoryPlan.of(224 << 20, 224 << 20, 60 << 20, false),
            loops,
            new BrokerService(
                membership,
                shards,
                delivery,
                broadcast,
                groups,
                limits,
                pending,
                quotas,
                loops,
                requests,
                MessageTracer.NONE),
            new AdminService(
                new AdminService.Build("test", "0.0", Instant.EPOCH),
                membership,
                shards,
                new ClusterAdmin(map, editor, peers, () -> {}),
                new AccessAdmin(policy, peers),
                new BackupAdmin(new NoReplicas(), editor, clock),
                new StorageAdmin(shards, null),
                groups,
                new RetentionPolicies(id, shards, leaders::ask, scheduler),
                quotas,
                delivery,
                () -> new NodeHealth(List.of()),
                Activity::getDefaultInstance,
                TrafficDescription::getDefaultInstance,
                () -> 0),
            peerService,
            new ClusterService(
                BootstrapResponse::getDefaultInstance,
                map,
                contact -> {},
                request -> ClockReading.getDefaultInstance(),
                new ClusterService.RecoveryCalls(
                    DiskReport::getDefaultInstance, plan -> {}, Runnable::run)),
            credentials,
            new Access(isSecured, policy, new Tokens(List.of(), clock), clock),
            requests);
    try {
      server.start();
    } catch (IOException e) {
      throw new IllegalStateException(e);
    }
    server.serving(true);
    this.channel = newChannel();
  }

  /** Returns a member with a free port. */
  public static Member member(String id) {
    Address address = new Address("127.0.0.1", PortBlock.onePort());
    return new Member(id, address, address, address);
  }

  /** Suspends publishing on all shards, and returns this node. */
  public TestNode holdPublishes() {
    replicas.forEach(TestShard::holdPublishes);
    return this;
  }

  public void releasePublishes() {
    replicas.forEach(TestShard::releasePublishes);
  }

  public void setTenants(Tenant... all) {
    tenants = new Policy(AccessPolicy.newBuilder().addAllTenants(List.of(all)).build());
  }

  public int heldMessages() {
    return replicas.stream().mapToInt(TestShard::heldMessages).sum();
  }

  public int port() {
    return port;
  }

  /** Returns the test's shared channel. Use {@link #newChannel} for a separate connection. */
  public ManagedChannel channel() {
    return channel;
  }

  public ManagedChannel newChannel() {
    return NettyChannelBuilder.forAddress("127.0.0.1", port())
        .usePlaintext()
        .disableRetry()
        .maxInboundMessageSize(64 << 20)
        .build();
  }

  public BrokerGrpc.BrokerBlockingStub broker() {
    return BrokerGrpc.newBlockingStub(channel).withDeadlineAfter(20, TimeUnit.SECONDS);
  }

  public BrokerGrpc.BrokerStub asyncBroker() {
    return BrokerGrpc.newStub(channel);
  }

  @Override
  public void close() {
    try {
      channel.shutdownNow();
      peers.close();
      server.close(Duration.ofMillis(100));
      delivery.close();
      replicas.forEach(TestShard::close);
      unused.close();
      loops.close(Duration.ofSeconds(5));
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IllegalStateException(e);
    }
  }

  /** Returns a stub for the leader's group commit, which applies forwarded submissions. */
  private static ForwardedSubmissions applying(Shards shards) {
    return (number, submissions) -> {
      List<CompletableFuture<Outcome>> outcomes = new ArrayList<>();
      for (Submission submission : submissions) {
        AppendBatch batch = (AppendBatch) submission.command();
        outcomes.add(shards.all().get(number).publish(batch.messages()));
      }
      return CompletableFuture.allOf(outcomes.toArray(new CompletableFuture<?>[0]))
          .thenApply(done ->
              IntStream.range(0, outcomes.size()).mapToObj(i -> outcomes.get(i).join()).toList());
    };
  }
}
