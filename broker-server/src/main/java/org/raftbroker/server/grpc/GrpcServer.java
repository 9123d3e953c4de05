package org.raftbroker.server.grpc;

import io.grpc.BindableService;
import io.grpc.Server;
import io.grpc.ServerInterceptors;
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
import java.util.concurrent.TimeUnit;
import org.raftbroker.config.Address;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.server.access.Access;
import org.raftbroker.server.cluster.ClusterService;
import org.raftbroker.server.peer.PeerCredentials;
import org.raftbroker.server.peer.PeerService;
import org.raftbroker.server.transport.CallBudget;
import org.raftbroker.server.transport.ConnectionLimit;
import org.raftbroker.server.transport.EventLoops;
import org.raftbroker.server.transport.PortTls;
import org.raftbroker.tls.NodeCertificates;

/**
 * The node's gRPC port. It serves the public service, administration, other nodes, health and
 * reflection, and sets the limits that gRPC leaves open by default.
 */
public final class GrpcServer {
  static final int MAX_METADATA_BYTES = 8 * 1024;

  /** An idle connection is pinged after this time, and closed if it does not answer in time. */
  private static final long KEEP_ALIVE_SECONDS = 30;

  private static final long KEEP_ALIVE_TIMEOUT_SECONDS = 10;

  /**
   * Clients may ping every 3 s, with or without calls, as Envoy does to notice a frozen node. Those
   * that keep pinging more often are disconnected. Network delays can shorten the time between two
   * pings, so a third is tolerated.
   */
  private static final long MIN_CLIENT_PING_SECONDS = 2;

  /** How long the calls of a connection may still take after its {@code maxConnectionAge}. */
  private static final long CONNECTION_AGE_GRACE_SECONDS = 60;

  private static final int RESET_WINDOW_SECONDS = 10;

  private final BrokerService broker;
  private final HealthStatusManager health = new HealthStatusManager();
  private final Server server;
  private final ConnectionLimit connections = ConnectionLimit.ofThisProcess(GrpcServer::use);

  public GrpcServer(
      Address listen,
      LimitsConfig limits,
      EventLoops loops,
      BrokerService broker,
      AdminService admin,
      PeerService peers,
      ClusterService cluster,
      PeerCredentials credentials,
      Access access,
      RequestObserver observer) {
    this.broker = broker;
    NodeCertificates certificates = credentials.node().certificates();
    CallBudget budget = new CallBudget();
    ClientCertificates ofClients = new ClientCertificates(certificates);
    Authentication clients = new Authentication(access, ofClients, connections, loops, observer);
    PeersOnly nodes = new PeersOnly(credentials, observer);
    NettyServerBuilder builder =
        loops
            .serve(
                NettyServerBuilder.forAddress(new InetSocketAddress(listen.host(), listen.port())),
                connections,
                budget)
            .addService(ServerInterceptors.intercept(broker.definition(), clients))
            .addService(
                ServerInterceptors.intercept(admin.definition(limits, loops, observer), clients))
            .addService(ServerInterceptors.intercept(peers.definition(), nodes))
            .addService(ServerInterceptors.intercept(cluster, nodes))
            .addService(ServerInterceptors.intercept(health.getHealthService(), clients.orProxy()))
            .addService(
                ServerInterceptors.intercept(ProtoReflectionServiceV1.newInstance(), clients))
            .addService(ServerInterceptors.intercept(reflectionForOlderTools(), clients))
            .addTransportFilter(StreamLimit.counting())
            .addTransportFilter(broker.unread().counting());
    budget.watch(builder);
    builder.addTransportFilter(ofClients); // after the budget's, to which it reports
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

  public ConnectionLimit connections() {
    return connections;
  }

  private static ConnectionLimit.Use use(Channel connection) {
    Http2ConnectionHandler http2 = connection.pipeline().get(Http2ConnectionHandler.class);
    if (http2 == null || http2.connection().remote().lastStreamCreated() == 0) {
      return ConnectionLimit.Use.NEVER;
    }
    return http2.connection().numActiveStreams() == 0
        ? ConnectionLimit.Use.NOT_NOW
        : ConnectionLimit.Use.NOW;
  }

  /** Sets what the health service reports for the whole node and for the public service. */
  public void serving(boolean serving) {
    ServingStatus status = serving ? ServingStatus.SERVING : ServingStatus.NOT_SERVING;
    health.setStatus(HealthStatusManager.SERVICE_NAME_ALL_SERVICES, status);
    health.setStatus(BrokerGrpc.SERVICE_NAME, status);
  }

  /**
   * Reports the node as not healthy and refuses new connections and calls. Publish streams end with
   * SHUTTING_DOWN after their messages are answered, workers' streams at once. Other running calls
   * continue; {@link #close} waits for them.
   */
  public void drain() {
    health.enterTerminalState();
    server.shutdown();
    broker.endStreams(
        new BrokerException(
            Reason.SHUTTING_DOWN, "this node is stopping; resume at another node of the cluster"));
  }

  /** Drains, and cancels calls that take longer than {@code bound}. Returns whether none did. */
  public boolean close(Duration bound) throws InterruptedException {
    drain();
    boolean ended = server.awaitTermination(bound.toNanos(), TimeUnit.NANOSECONDS);
    server.shutdownNow();
    return ended;
  }

  private static void bound(NettyServerBuilder builder, LimitsConfig limits) {
    builder
        .maxInboundMessageSize(limits.maxTransportBytes())
        .maxInboundMetadataSize(MAX_METADATA_BYTES)
        .maxConcurrentCallsPerConnection(limits.maxCallsPerConnection())
        .handshakeTimeout(limits.handshakeTimeout().toMillis(), TimeUnit.MILLISECONDS)
        .keepAliveTime(KEEP_ALIVE_SECONDS, TimeUnit.SECONDS)
        .keepAliveTimeout(KEEP_ALIVE_TIMEOUT_SECONDS, TimeUnit.SECONDS)
        .permitKeepAliveTime(MIN_CLIENT_PING_SECONDS, TimeUnit.SECONDS)
        .permitKeepAliveWithoutCalls(true)
        .maxRstFramesPerWindow(limits.maxResetsPerWindow(), RESET_WINDOW_SECONDS);
    if (!limits.maxConnectionAge().isZero()) {
      builder
          .maxConnectionAge(limits.maxConnectionAge().toMillis(), TimeUnit.MILLISECONDS)
          .maxConnectionAgeGrace(CONNECTION_AGE_GRACE_SECONDS, TimeUnit.SECONDS);
    }
  }

  @SuppressWarnings("deprecation") // v1alpha: the only reflection that older tools know
  private static BindableService reflectionForOlderTools() {
    return ProtoReflectionService.newInstance();
  }
}
