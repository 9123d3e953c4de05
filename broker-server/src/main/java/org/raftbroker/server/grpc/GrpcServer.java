package org.raftbroker.server.grpc;

import io.grpc.BindableService;
import io.grpc.Server;
import io.grpc.ServerInterceptors;
import io.grpc.ServerServiceDefinition;
import io.grpc.health.v1.HealthCheckResponse.ServingStatus;
import io.grpc.netty.NettyServerBuilder;
import io.grpc.protobuf.services.HealthStatusManager;
import io.grpc.protobuf.services.ProtoReflectionService;
import io.grpc.protobuf.services.ProtoReflectionServiceV1;
import io.netty.channel.Channel;
import io.netty.handler.codec.http2.Http2ConnectionHandler;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.config.Address;
import org.raftbroker.config.MemoryPlan;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.server.access.Access;
import org.raftbroker.server.cluster.ClusterService;
import org.raftbroker.server.grpc.admin.AdminService;
import org.raftbroker.server.grpc.broker.BrokerService;
import org.raftbroker.server.grpc.call.Authentication;
import org.raftbroker.server.grpc.call.ClientCertificates;
import org.raftbroker.server.grpc.call.ErrorStatus;
import org.raftbroker.server.grpc.call.HealthWatch;
import org.raftbroker.server.grpc.call.LimitsConfig;
import org.raftbroker.server.grpc.call.PeersOnly;
import org.raftbroker.server.grpc.call.ProxyRateLimits;
import org.raftbroker.server.grpc.call.RequestMarshaller;
import org.raftbroker.server.grpc.call.RequestObserver;
import org.raftbroker.server.grpc.call.ServiceBinding;
import org.raftbroker.server.grpc.call.StreamLimit;
import org.raftbroker.server.peer.PeerCredentials;
import org.raftbroker.server.peer.PeerService;
import org.raftbroker.server.transport.CallBudget;
import org.raftbroker.server.transport.ConnectionLimit;
import org.raftbroker.server.transport.EventLoops;
import org.raftbroker.server.transport.PortTls;
import org.raftbroker.server.transport.ResponseBudget;
import org.raftbroker.tls.NodeCertificates;

/**
 * The node's gRPC port. It hosts the public, admin, peer, health and reflection services, and
 * limits the resources that gRPC leaves unbounded by default.
 */
public final class GrpcServer {

  /** An idle connection is pinged after this time, and closed if it does not respond in time. */
  private static final long KEEP_ALIVE_SECONDS = 30;

  private static final long KEEP_ALIVE_TIMEOUT_SECONDS = 10;

  /**
   * The minimum ping interval; clients that repeatedly ping faster are disconnected. Envoy pings
   * every 3 s, even without active calls, to detect a frozen node. The limit is a third lower to
   * allow for network jitter.
   */
  private static final long MIN_CLIENT_PING_SECONDS = 2;

  /** The grace period for a connection's calls after it reaches {@code maxConnectionAge}. */
  private static final long CONNECTION_AGE_GRACE_SECONDS = 60;

  private final BrokerService broker;
  private final HealthStatusManager health = new HealthStatusManager();
  private final Server server;
  private final CallBudget budget;
  private final ConnectionLimit connections;

  public GrpcServer(
      Address listen,
      LimitsConfig limits,
      MemoryPlan memory,
      EventLoops loops,
      BrokerService broker,
      AdminService admin,
      PeerService peers,
      ClusterService cluster,
      PeerCredentials credentials,
      Access access,
      RequestObserver observer) {
    this(
        listen,
        limits,
        memory,
        loops,
        broker,
        List.of(admin.definition(limits, loops, observer)),
        Stream.of(peers.definition(), cluster.bindService())
            .map(service ->
                ServerInterceptors.intercept(service, new PeersOnly(credentials, observer)))
            .toList(),
        credentials.node().certificates(),
        access,
        observer);
  }

  /** Creates a server without the admin and peer services. */
  public GrpcServer(
      Address listen,
      LimitsConfig limits,
      MemoryPlan memory,
      EventLoops loops,
      BrokerService broker,
      @Nullable NodeCertificates certificates,
      Access access,
      RequestObserver observer) {
    this(
        listen,
        limits,
        memory,
        loops,
        broker,
        List.of(),
        List.of(),
        certificates,
        access,
        observer);
  }

  private GrpcServer(
      Address listen,
      LimitsConfig limits,
      MemoryPlan memory,
      EventLoops loops,
      BrokerService broker,
      List<ServerServiceDefinition> forClients,
      List<ServerServiceDefinition> forPeers,
      @Nullable NodeCertificates certificates,
      Access access,
      RequestObserver observer) {
    this.broker = broker;
    this.budget =
        new CallBudget(
            loops,
            memory.calls(),
            memory.responses(),
            limits.maxRequestBytes(),
            cause -> ErrorStatus.of(cause).proto());
    this.connections = ConnectionLimit.ofThisProcess(memory.connections(), GrpcServer::isIdle);
    ClientCertificates ofClients = new ClientCertificates(certificates);
    Authentication clients =
        new Authentication(access, ofClients, connections, new ProxyRateLimits(), loops, observer);
    Function<BindableService, ServerServiceDefinition> standard =
        service -> {
          ServerServiceDefinition definition = service.bindService();
          var binding =
              new ServiceBinding(definition.getServiceDescriptor(), limits, loops, observer);
          definition.getMethods().forEach(binding::standard);
          return binding.build();
        };
    NettyServerBuilder builder =
        loops
            .serve(
                NettyServerBuilder.forAddress(new InetSocketAddress(listen.host(), listen.port())),
                connections,
                budget)
            .addService(ServerInterceptors.intercept(broker.definition(), clients))
            .addServices(forPeers)
            .addService(
                ServerInterceptors.intercept(
                    standard.apply(health.getHealthService()),
                    new HealthWatch(loops),
                    clients.orProxy()))
            .addService(
                ServerInterceptors.intercept(
                    standard.apply(ProtoReflectionServiceV1.newInstance()), clients))
            .addService(
                ServerInterceptors.intercept(standard.apply(reflectionForOlderTools()), clients))
            .addTransportFilter(StreamLimit.counting())
            .decompressorRegistry(RequestMarshaller.DEFERRED_GZIP);
    forClients.forEach(
        service -> builder.addService(ServerInterceptors.intercept(service, clients)));
    budget.watch(builder, limits.maxResetsPerWindow());
    builder.addTransportFilter(ofClients); // must be added after the budget filter, which it calls
    if (certificates != null) {
      builder.sslContext(PortTls.grpc(certificates));
    }
    bound(builder, limits);
    this.server = builder.build();
    serving(false);
  }

  public void start() throws IOException {
    server.start();
  }

  /** Returns the port of the started server. */
  public int port() {
    return server.getPort();
  }

  public ConnectionLimit connections() {
    return connections;
  }

  public ResponseBudget responses() {
    return budget.responses();
  }

  private static boolean isIdle(Channel connection) {
    Http2ConnectionHandler http2 = connection.pipeline().get(Http2ConnectionHandler.class);
    return http2 == null || http2.connection().numActiveStreams() == 0;
  }

  /** Sets what the health service reports for the whole node and for the public service. */
  public void serving(boolean serving) {
    ServingStatus status = serving ? ServingStatus.SERVING : ServingStatus.NOT_SERVING;
    health.setStatus(HealthStatusManager.SERVICE_NAME_ALL_SERVICES, status);
    health.setStatus(BrokerGrpc.SERVICE_NAME, status);
  }

  /**
   * Reports the node as unhealthy and rejects new connections and calls. Publish streams end with
   * SHUTTING_DOWN once their in-flight messages have responses, and worker streams end immediately.
   * Other running calls continue; {@link #close} waits for them.
   */
  public void drain() {
    health.enterTerminalState();
    server.shutdown();
    broker.endStreams(
        new BrokerException(
            Reason.SHUTTING_DOWN, "this node is stopping; resume on another node of the cluster"));
  }

  /**
   * Drains the server, and cancels calls that take longer than {@code bound}. Returns whether all
   * calls finished in time.
   */
  public boolean close(Duration bound) throws InterruptedException {
    drain();
    boolean ended = server.awaitTermination(bound.toNanos(), TimeUnit.NANOSECONDS);
    // Connections close asynchronously, and would accept calls until then.
    server.shutdownNow().awaitTermination(1, TimeUnit.SECONDS);
    return ended;
  }

  private static void bound(NettyServerBuilder builder, LimitsConfig limits) {
    builder
        .maxInboundMessageSize(limits.maxTransportBytes())
        .maxInboundMetadataSize(LimitsConfig.MAX_METADATA_BYTES)
        .maxConcurrentCallsPerConnection(limits.maxCallsPerConnection())
        .handshakeTimeout(limits.handshakeTimeout().toMillis(), TimeUnit.MILLISECONDS)
        .keepAliveTime(KEEP_ALIVE_SECONDS, TimeUnit.SECONDS)
        .keepAliveTimeout(KEEP_ALIVE_TIMEOUT_SECONDS, TimeUnit.SECONDS)
        .permitKeepAliveTime(MIN_CLIENT_PING_SECONDS, TimeUnit.SECONDS)
        .permitKeepAliveWithoutCalls(true);
    if (!limits.maxConnectionAge().isZero()) {
      builder
          .maxConnectionAge(limits.maxConnectionAge().toMillis(), TimeUnit.MILLISECONDS)
          .maxConnectionAgeGrace(CONNECTION_AGE_GRACE_SECONDS, TimeUnit.SECONDS);
    }
  }

  @SuppressWarnings("deprecation") // older tools support only v1alpha reflection
  private static BindableService reflectionForOlderTools() {
    return ProtoReflectionService.newInstance();
  }
}
