package org.raftbroker.server;

import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.health.NodeHealth;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.ReplicatedShards;
import org.raftbroker.server.config.NodeConfig;
import org.raftbroker.server.console.Console;
import org.raftbroker.server.console.LocalNodeClient;
import org.raftbroker.server.grpc.GrpcServer;
import org.raftbroker.server.grpc.admin.AccessAdmin;
import org.raftbroker.server.grpc.admin.AdminService;
import org.raftbroker.server.grpc.admin.BackupAdmin;
import org.raftbroker.server.grpc.admin.ClusterAdmin;
import org.raftbroker.server.grpc.admin.StorageAdmin;
import org.raftbroker.server.grpc.broker.BrokerService;
import org.raftbroker.server.grpc.broker.MessageTracer;
import org.raftbroker.server.http.HttpFront;
import org.raftbroker.server.http.HttpLimits;
import org.raftbroker.server.http.HttpSecurity;
import org.raftbroker.server.http.Pages;
import org.raftbroker.server.metrics.BrokerMetrics;
import org.raftbroker.server.peer.PeerService;
import org.raftbroker.server.tracing.Tracing;
import org.raftbroker.server.transport.EventLoops;
import org.raftbroker.server.transport.PortTls;
import org.raftbroker.time.FairLimiter;
import org.raftbroker.tls.NodeCertificates;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * This node's gRPC and HTTP servers, and the services that they expose to clients, operators and
 * peers.
 */
final class Endpoints {
  private static final Logger log = LoggerFactory.getLogger(Endpoints.class);

  final GrpcServer grpc;
  final HttpFront http;

  private final FairLimiter pending;
  private final PeerService peerService;
  private final @Nullable Tracing tracing;
  private final @Nullable Console console;

  Endpoints(
      NodeConfig config,
      String version,
      Networking network,
      Replication replication,
      Messaging messaging,
      ControlPlane controlPlane,
      Security security,
      BrokerMetrics metrics,
      Supplier<NodeHealth> health)
      throws IOException {
    ReplicatedShards shards = replication.shards();
    String cluster = config.cluster().name();
    tracing =
        config
            .tracing()
            .endpoint()
            .map(collector -> new Tracing(collector, cluster, config.self().id(), version))
            .orElse(null);
    pending =
        FairLimiter.shared(
            Math.min(config.groupCommit().maxPendingBytes(), replication.budget.pendingBytes()));

    var broker =
        new BrokerService(
            network.membership,
            shards,
            messaging.delivery,
            messaging.broadcast,
            messaging.groups,
            config.limits(),
            pending,
            security.quotas,
            network.loops,
            metrics,
            tracing == null ? MessageTracer.NONE : tracing);
    var admin =
        new AdminService(
            new AdminService.Build(cluster, version, Instant.now()),
            network.membership,
            shards,
            new ClusterAdmin(
                network.map, controlPlane.editor(), network.peers, replication.clock::acceptJump),
            new AccessAdmin(security.policy, network.peers),
            new BackupAdmin(replication.ratis.backups(), controlPlane.editor(), replication.clock),
            new StorageAdmin(shards, replication.sharedStorage),
            messaging.groups,
            messaging.retention,
            security.quotas,
            messaging.delivery,
            health,
            metrics::activity,
            metrics::traffic,
            replication.ratis::spareDiskBytes);
    peerService = peerService(replication, messaging, network.loops);
    grpc =
        new GrpcServer(
            config.listen().grpc(),
            config.limits(),
            config.memory(),
            network.loops,
            broker,
            admin,
            peerService,
            controlPlane.service(),
            network.credentials,
            security.access,
            metrics);

    NodeCertificates certificates = network.own.certificates();
    console = config.console().enabled() ? console(config, network) : null;
    http =
        new HttpFront(
            config.listen().http(),
            HttpLimits.DEFAULT,
            metrics,
            health,
            console == null ? Pages.NONE : console,
            certificates == null
                ? null
                : new HttpSecurity(PortTls.http(certificates), security.access));
  }

  private static PeerService peerService(
      Replication replication, Messaging messaging, EventLoops loops) {
    return new PeerService(
        replication.ratis.forwardedSubmissions(),
        replication.shards().map(ReplicatedShard::local),
        replication.shards(),
        messaging.broadcast,
        messaging.dispatchers,
        messaging.matches,
        loops);
  }

  private static Console console(NodeConfig config, Networking network) {
    return new Console(
        config.console(),
        config.listen().http(),
        network.own.certificates() != null,
        HttpLimits.DEFAULT.responseTimeout(),
        new LocalNodeClient(
            network.own,
            config.listen().grpc(),
            config.limits().maxTransportBytes(),
            network.loops),
        network.peers::ask);
  }

  void exportTo(BrokerMetrics metrics) {
    metrics.watchConnections("grpc", grpc.connections()::connections, grpc.connections()::rejected);
    metrics.watchConnections("http", http.connections()::connections, http.connections()::rejected);
    metrics.watchUnread(grpc.responses()::bytes);
    metrics.watchWaitingPublishes(pending::waiting);
  }

  /**
   * Completes or cancels the gRPC calls. The HTTP server keeps reporting health until it is closed.
   */
  void endCalls(Duration timeout) throws InterruptedException {
    peerService.endStreams();
    if (!grpc.close(timeout)) {
      log.atWarn().log("some calls were still running after shutdown.timeout and were cancelled");
    }
    if (tracing != null) {
      tracing.close();
    }
    if (console != null) {
      console.close();
    }
  }
}
