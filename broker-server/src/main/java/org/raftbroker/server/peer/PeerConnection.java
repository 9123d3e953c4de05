package org.raftbroker.server.peer;

import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.ConnectivityState;
import io.grpc.Context;
import io.grpc.ForwardingClientCall.SimpleForwardingClientCall;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.StreamObserver;
import io.netty.channel.ChannelOption;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.config.Address;
import org.raftbroker.proto.cluster.ClusterGrpc;
import org.raftbroker.proto.peer.PeerGrpc;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.server.transport.EventLoops;
import org.raftbroker.server.transport.PortTls;
import org.raftbroker.storage.Outcome;

/**
 * The connection to one peer. The first call opens it; after a disconnect, the next call
 * reconnects. Calls never wait for an unreachable peer; they fail fast. Thread-safe.
 */
final class PeerConnection {
  /**
   * Maximum response size. Large enough for a maximum-size batch of messages, one more maximum-size
   * message, and their framing.
   */
  private static final int MAX_RESPONSE_BYTES = 32 << 20;

  private static final int CONNECT_TIMEOUT_MILLIS = 1_000;

  /** An idle connection is pinged after this time, and closed if it does not respond in time. */
  private static final long KEEP_ALIVE_SECONDS = 10;

  private static final long KEEP_ALIVE_TIMEOUT_SECONDS = 3;

  private final Member peer;
  private final Address endpoint;
  private final PeerCredentials credentials;
  private final PeerConfig config;
  private final EventLoops loops;
  private final ManagedChannel channel;
  private final Map<StreamKey, ForwardStream> streams = new ConcurrentHashMap<>();

  private final AtomicLong lastReconnectNanos = new AtomicLong(System.nanoTime());

  // Guarded by this.
  private @Nullable LinkStream links;

  /** Leader probes use their own stream, so that they do not queue behind large submissions. */
  private record StreamKey(int shard, boolean isProbe) {}

  PeerConnection(
      Member peer,
      Address endpoint,
      PeerCredentials credentials,
      PeerConfig config,
      EventLoops loops) {
    this.peer = peer;
    this.endpoint = endpoint;
    this.credentials = credentials;
    this.config = config;
    this.loops = loops;
    this.channel =
        loops
            .connect(PortTls.toPeer(credentials.node(), peer.id(), endpoint))
            .overrideAuthority(peer.grpc().toString())
            .disableRetry()
            .maxInboundMessageSize(MAX_RESPONSE_BYTES)
            .withOption(ChannelOption.CONNECT_TIMEOUT_MILLIS, CONNECT_TIMEOUT_MILLIS)
            .keepAliveTime(KEEP_ALIVE_SECONDS, TimeUnit.SECONDS)
            .keepAliveTimeout(KEEP_ALIVE_TIMEOUT_SECONDS, TimeUnit.SECONDS)
            .build();
  }

  /** Returns whether this connection uses the member's current address. */
  boolean hasAddressOf(Member member) {
    return peer.grpc().equals(member.grpc());
  }

  boolean connectsTo(Address other) {
    return endpoint.equals(other);
  }

  CompletableFuture<List<Outcome>> forward(int shard, List<Submission> submissions) {
    StreamKey key = new StreamKey(shard, submissions.isEmpty());
    ForwardStream stream = streams.get(key);
    if (stream == null || stream.hasEnded()) {
      stream =
          streams.compute(key, (same, now) -> now == null || now.hasEnded() ? open(shard) : now);
    }
    return stream.forward(submissions);
  }

  synchronized LinkStream links() {
    if (links == null || links.hasEnded()) {
      links = new LinkStream(peer.id(), call(PeerGrpc.getLinkMethod())).start();
    }
    return links;
  }

  /** Returns an unstarted call. */
  <Q, A> ClientCall<Q, A> call(MethodDescriptor<Q, A> method) {
    return call(method, CallOptions.DEFAULT);
  }

  /**
   * Creates a call outside of the caller's gRPC context. Otherwise, if the caller is handling a
   * client request, gRPC would cancel this call when that request is cancelled.
   */
  private <Q, A> ClientCall<Q, A> call(MethodDescriptor<Q, A> method, CallOptions options) {
    resetBackoff();
    Context caller = Context.ROOT.attach();
    try {
      return new SimpleForwardingClientCall<>(channel.newCall(method, options)) {
        @Override
        public void start(Listener<A> listener, Metadata headers) {
          credentials.addTo(headers); // per call, because the cluster ID may have become known
          // The bootstrap response identifies the callee, which gives a better error message.
          if (!method.equals(ClusterGrpc.getBootstrapMethod())) {
            headers.put(PeerCredentials.CALLEE, peer.id());
          }
          super.start(listener, headers);
        }
      };
    } finally {
      Context.ROOT.detach(caller);
    }
  }

  /** Calls a unary method. Fails if the response does not arrive in time. */
  <Q, A> CompletableFuture<A> ask(MethodDescriptor<Q, A> method, Q query, CallOptions options) {
    CompletableFuture<A> response = new CompletableFuture<>();
    ClientCalls.asyncUnaryCall(call(method, options), query, new Completed<>(response));
    return response;
  }

  void close() {
    streams.values().forEach(stream -> stream.cancel("this node is stopping"));
    channel.shutdownNow();
  }

  private ForwardStream open(int shard) {
    ForwardStream stream =
        new ForwardStream(
            peer.id(),
            shard,
            call(PeerGrpc.getForwardMethod()),
            loops.next(),
            config.forwardTimeout());
    stream.start();
    return stream;
  }

  /**
   * Resets gRPC's reconnect backoff, which can grow to minutes, whereas a peer may restart within a
   * second.
   */
  private void resetBackoff() {
    if (channel.getState(false) != ConnectivityState.TRANSIENT_FAILURE) {
      return;
    }
    long last = lastReconnectNanos.get();
    long now = System.nanoTime();
    if (now - last >= config.reconnectInterval().toNanos()
        && lastReconnectNanos.compareAndSet(last, now)) {
      channel.resetConnectBackoff();
    }
  }

  private record Completed<A>(CompletableFuture<A> future) implements StreamObserver<A> {
    @Override
    public void onNext(A response) {
      future.complete(response);
    }

    @Override
    public void onError(Throwable failure) {
      future.completeExceptionally(failure);
    }

    @Override
    public void onCompleted() {
      future.completeExceptionally(new PeerException("the peer ended the call without a response"));
    }
  }
}
