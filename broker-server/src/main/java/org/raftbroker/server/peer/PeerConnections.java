package org.raftbroker.server.peer;

import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.MethodDescriptor;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.function.IntConsumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.config.Address;
import org.raftbroker.engine.queue.dispatch.Link;
import org.raftbroker.engine.queue.dispatch.RemoteDispatchers;
import org.raftbroker.proto.BroadcastResponse;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.cluster.AwaitMapRequest;
import org.raftbroker.proto.cluster.BootstrapRequest;
import org.raftbroker.proto.cluster.BootstrapResponse;
import org.raftbroker.proto.cluster.ClockReading;
import org.raftbroker.proto.cluster.ClusterGrpc;
import org.raftbroker.proto.cluster.MapVersion;
import org.raftbroker.proto.cluster.ReadClockRequest;
import org.raftbroker.proto.peer.Attach;
import org.raftbroker.proto.peer.DispatchResponse;
import org.raftbroker.proto.peer.GroupRequest;
import org.raftbroker.proto.peer.GroupResponse;
import org.raftbroker.proto.peer.PeerGrpc;
import org.raftbroker.raft.Peers;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.raft.read.ShardQueries;
import org.raftbroker.server.membership.MemberChange;
import org.raftbroker.server.membership.MemberView;
import org.raftbroker.server.membership.Membership;
import org.raftbroker.server.membership.Presence;
import org.raftbroker.server.transport.EventLoops;
import org.raftbroker.storage.Outcome;

/** This node's connections to the other members. Thread-safe and non-blocking. */
public final class PeerConnections implements Peers, RemoteDispatchers {
  /** The timeout for queries to which a peer responds immediately, unlike long polls. */
  private static final Duration RESPONSE_TIMEOUT = Duration.ofSeconds(1);

  /**
   * The timeout for a cluster map long poll. The peer responds within 5 s, and the remaining time
   * allows for connecting.
   */
  private static final Duration AWAIT_MAP_TIMEOUT = Duration.ofSeconds(8);

  /** The timeout for a probe, which may include a TLS handshake with a busy node. */
  private static final Duration PROBE_TIMEOUT = Duration.ofSeconds(3);

  private final Membership membership;
  private final PeerCredentials credentials;
  private final PeerConfig config;
  private final EventLoops loops;
  private final Map<String, PeerConnection> connectionById = new ConcurrentHashMap<>();
  private volatile boolean closed;
  private volatile IntConsumer shardCounts = count -> {};

  public PeerConnections(
      Membership membership, PeerCredentials credentials, PeerConfig config, EventLoops loops) {
    this.membership = membership;
    this.credentials = credentials;
    this.config = config;
    this.loops = loops;
    membership.watch(this::onChange);
  }

  private void onChange(MemberChange change) {
    closeIf(
        change.now().id(),
        known ->
            change.kind() == MemberChange.Kind.FORGOTTEN
                || !known.hasAddressOf(change.now().member()));
  }

  /** Closes an outdated connection. The next call connects to the member's current address. */
  private void closeIf(String memberId, Predicate<PeerConnection> isOutdated) {
    PeerConnection known = connectionById.get(memberId);
    if (known != null && isOutdated.test(known) && connectionById.remove(memberId, known)) {
      known.close();
    }
  }

  @Override
  public CompletableFuture<List<Outcome>> forward(
      String memberId, int shard, List<Submission> submissions) {
    PeerConnection connection = to(memberId);
    return connection == null
        ? CompletableFuture.failedFuture(unreachable(memberId))
        : connection.forward(shard, submissions);
  }

  @Override
  public ShardQueries replica(String memberId, int shard) {
    if (to(memberId) == null) {
      throw unreachable(memberId);
    }
    return new PeerReplica(
        shard,
        query ->
            ask(memberId, PeerGrpc.getAskMethod(), query, config.readTimeout())
                .thenApply(result -> {
                  shardCounts.accept(result.getShards());
                  return result;
                }));
  }

  /**
   * Registers a listener that receives the shard count reported in each replica response. The
   * listener is called before the response is used.
   */
  public void reportShardsTo(IntConsumer listener) {
    shardCounts = listener;
  }

  /** Returns an unstarted call; null if the member is unknown or this node is stopping. */
  <Q, A> @Nullable ClientCall<Q, A> call(String memberId, MethodDescriptor<Q, A> method) {
    PeerConnection connection = to(memberId);
    return connection == null ? null : connection.call(method);
  }

  /** Returns the current {@link LinkStream} to a member. */
  public LinkStream links(String memberId) {
    PeerConnection connection = to(memberId);
    return connection == null ? new LinkStream(memberId, null).start() : connection.links();
  }

  @Override
  public Link attach(String memberId, Attach attach, Consumer<DispatchResponse> frames) {
    return links(memberId).attach(attach, frames);
  }

  @Override
  public CompletableFuture<GroupResponse> askLeader(String memberId, GroupRequest query) {
    return ask(memberId, PeerGrpc.getAskLeaderMethod(), query, config.readTimeout());
  }

  /** Closes every connection. Pending calls fail. */
  public void close() {
    closed = true;
    connectionById.values().forEach(PeerConnection::close);
  }

  /** Returns the IDs of all other members, excluding members that have left. */
  public List<String> peers() {
    return membership.members().stream()
        .filter(view -> view.presence() != Presence.LEFT)
        .map(MemberView::id)
        .filter(id -> !id.equals(selfId()))
        .toList();
  }

  String selfId() {
    return membership.self().id();
  }

  /** Delivers an ephemeral message to a peer's subscriptions and returns how many received it. */
  CompletableFuture<Integer> deliver(String memberId, PublishRequest message) {
    return ask(memberId, PeerGrpc.getDeliverBroadcastMethod(), message, RESPONSE_TIMEOUT)
        .thenApply(BroadcastResponse::getReached);
  }

  /** Asks a member whether the cluster is new. */
  public CompletableFuture<BootstrapResponse> bootstrap(String memberId) {
    return ask(
        memberId,
        ClusterGrpc.getBootstrapMethod(),
        BootstrapRequest.getDefaultInstance(),
        RESPONSE_TIMEOUT);
  }

  /**
   * Asks the node at a member's current or alternative address for its identity. If this node has
   * cluster data, also sends its own addresses.
   */
  public CompletableFuture<BootstrapResponse> probe(Member target) {
    BootstrapRequest.Builder request = BootstrapRequest.newBuilder();
    if (!credentials.node().clusterId().get().isEmpty()) {
      request.putAllMember(membership.self().toTexts());
    }
    CallOptions options = CallOptions.DEFAULT.withDeadlineAfter(PROBE_TIMEOUT);
    Member current = membership.member(target.id());
    if (current == null || !current.grpc().equals(target.grpc())) {
      PeerConnection trial = connect(target);
      return trial
          .ask(ClusterGrpc.getBootstrapMethod(), request.build(), options)
          .whenComplete((response, failure) -> trial.close());
    }
    Address endpoint = membership.addresses().endpoint(target.grpc());
    closeIf(target.id(), known -> !known.hasAddressOf(target) || !known.connectsTo(endpoint));
    return ask(target.id(), ClusterGrpc.getBootstrapMethod(), request.build(), options);
  }

  /** Returns why a member is unreachable, or null if it is not known to be. */
  public @Nullable String outage(String memberId) {
    return membership.addresses().unreachable().get(memberId);
  }

  /**
   * Long-polls for a newer cluster map. Returns the current map if there is no change within a few
   * seconds.
   */
  public CompletableFuture<MapVersion> awaitMap(String memberId, long afterVersion) {
    return ask(
        memberId,
        ClusterGrpc.getAwaitMapMethod(),
        AwaitMapRequest.newBuilder().setAfterVersion(afterVersion).build(),
        AWAIT_MAP_TIMEOUT);
  }

  /**
   * Like {@link #awaitMap}, but waits for a connection instead of failing fast, because the last
   * attempt to connect may have failed long ago, while the member was starting.
   */
  public CompletableFuture<MapVersion> awaitMapOnceConnected(String memberId, long afterVersion) {
    return ask(
        memberId,
        ClusterGrpc.getAwaitMapMethod(),
        AwaitMapRequest.newBuilder().setAfterVersion(afterVersion).build(),
        CallOptions.DEFAULT.withWaitForReady().withDeadlineAfter(AWAIT_MAP_TIMEOUT));
  }

  /** Reads a member's clock, and optionally tells the member to accept a clock jump. */
  public CompletableFuture<ClockReading> readClock(String memberId, boolean acceptJump) {
    return ask(
        memberId,
        ClusterGrpc.getReadClockMethod(),
        ReadClockRequest.newBuilder().setAcceptJump(acceptJump).build(),
        RESPONSE_TIMEOUT);
  }

  private <Q, A> CompletableFuture<A> ask(
      String memberId, MethodDescriptor<Q, A> method, Q query, Duration timeout) {
    return ask(memberId, method, query, CallOptions.DEFAULT.withDeadlineAfter(timeout));
  }

  /** Calls a unary method. The options must have a deadline. */
  public <Q, A> CompletableFuture<A> ask(
      String memberId, MethodDescriptor<Q, A> method, Q query, CallOptions options) {
    PeerConnection connection = to(memberId);
    return connection == null
        ? CompletableFuture.failedFuture(unreachable(memberId))
        : connection.ask(method, query, options);
  }

  private PeerException unreachable(String memberId) {
    return new PeerException("no route to member " + memberId + (closed ? ": stopping" : ""));
  }

  private @Nullable PeerConnection to(String memberId) {
    PeerConnection known = connectionById.get(memberId);
    if (known != null || closed) {
      return closed ? null : known;
    }
    Member member = membership.member(memberId);
    return member == null ? null : connectionById.computeIfAbsent(memberId, id -> connect(member));
  }

  private PeerConnection connect(Member member) {
    return new PeerConnection(
        member, membership.addresses().endpoint(member.grpc()), credentials, config, loops);
  }
}
