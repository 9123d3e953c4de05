package org.raftbroker.server;

import io.grpc.ManagedChannel;
import java.io.IOException;
import java.net.InetAddress;
import java.time.Duration;
import org.raftbroker.config.Address;
import org.raftbroker.engine.policy.Policy;
import org.raftbroker.engine.quota.Quotas;
import org.raftbroker.proto.admin.AccessPolicy;
import org.raftbroker.server.access.Access;
import org.raftbroker.server.config.NodeConfig;
import org.raftbroker.server.grpc.GrpcServer;
import org.raftbroker.server.grpc.broker.BrokerService;
import org.raftbroker.server.grpc.broker.MessageTracer;
import org.raftbroker.server.metrics.BrokerMetrics;
import org.raftbroker.server.transport.EventLoops;
import org.raftbroker.server.transport.PortTls;
import org.raftbroker.storage.rocksdb.RocksStores;
import org.raftbroker.time.FairLimiter;
import org.raftbroker.time.SystemScheduler;
import org.raftbroker.tls.NodeCredentials;

/** Serves a {@link ScratchShard} on a loopback port, with the node's TLS and authentication. */
record WarmUpServer(
    NodeConfig config, Networking network, RocksStores stores, Messaging messaging, Access access)
    implements WarmUp.Sandbox {
  @Override
  public void serve(WarmUp.Client client) throws IOException, InterruptedException {
    NodeCredentials own = network.own;
    EventLoops loops = network.loops;
    try (var unexported = new BrokerMetrics();
        var scratch =
            new ScratchShard(own.id(), stores, config.node().dataDir().resolve("warm-up"))) {
      Policy noTenants = new Policy(AccessPolicy.getDefaultInstance());
      BrokerService broker =
          new BrokerService(
              network.membership,
              scratch.start(network.peers, unexported),
              messaging.delivery,
              messaging.broadcast,
              messaging.groups,
              config.limits(),
              FairLimiter.shared(config.groupCommit().maxPendingBytes()),
              new Quotas(() -> noTenants, new SystemScheduler(loops.next())),
              loops,
              unexported,
              MessageTracer.NONE);
      String host = InetAddress.getLoopbackAddress().getHostAddress();
      GrpcServer server =
          new GrpcServer(
              new Address(host, 0),
              config.limits(),
              config.memory(),
              loops,
              broker,
              own.certificates(),
              access,
              unexported);
      server.start();
      ManagedChannel channel =
          loops.connect(PortTls.toPeer(own, own.id(), new Address(host, server.port()))).build();
      try {
        client.run(channel);
      } finally {
        channel.shutdownNow();
        server.close(Duration.ofSeconds(1));
      }
    }
  }
}
