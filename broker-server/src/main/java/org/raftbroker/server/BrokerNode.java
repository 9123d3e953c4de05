package org.raftbroker.server;

import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.raftbroker.cluster.health.NodeHealth;
import org.raftbroker.raft.ratis.RatisNode;
import org.raftbroker.raft.replica.DataDirectory;
import org.raftbroker.server.cluster.CurrentMap;
import org.raftbroker.server.config.ClusterConfig;
import org.raftbroker.server.config.NodeConfig;
import org.raftbroker.server.logging.LogQueue;
import org.raftbroker.server.metrics.BrokerMetrics;
import org.raftbroker.time.Scheduler;
import org.raftbroker.time.SystemScheduler;
import org.raftbroker.tls.NodeCredentials;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A broker node, which creates its subsystems, each from the earlier ones, and starts and stops
 * them. The thread that owns the node calls {@link #start} and {@link #stop} once each.
 */
public final class BrokerNode {
  private static final Logger log = LoggerFactory.getLogger(BrokerNode.class);

  private static final Duration TASK_LOG_PERIOD = Duration.ofMillis(500);
  private static final Duration RAFT_PORTS_PERIOD = Duration.ofSeconds(5);

  private final NodeConfig config;
  private final BrokerMetrics metrics = new BrokerMetrics();
  private final Networking network;
  private final Replication replication;
  private final Messaging messaging;
  private final ControlPlane controlPlane;
  private final Security security;
  private final Endpoints endpoints;
  private final Scheduler scheduler = SystemScheduler.create("timer", 1);

  /**
   * Runs the periodic checks. There is about one thread per check, because a check may block on
   * disk or network I/O.
   */
  private final Scheduler maintenance = scheduler.fork("maintenance", 13);

  private final Scheduler lookups = scheduler.fork("dns", 4);

  private final WarmUp warmUp;
  private final Readiness readiness;

  /**
   * Opens the data directory and the stores, and applies a forced recovery if one was requested.
   * Starts no component.
   *
   * @throws IOException if the data directory cannot be used; the message says why
   */
  public BrokerNode(NodeConfig config, String version, Supplier<LogQueue.Count> droppedLogLines)
      throws IOException {
    this.config = config;
    metrics.watchLog(droppedLogLines);

    ClusterConfig cluster = config.cluster();
    String selfId = config.self().id();
    NodeCredentials named = config.security().credentials(cluster.name(), selfId);
    DataDirectory data =
        DataDirectory.open(
            config.node().dataDir(),
            cluster.name(),
            selfId,
            cluster.shards(),
            config.archive().enabled(),
            config.disk());

    network = new Networking(config, named, data);
    replication = new Replication(config, data, network, metrics, scheduler);
    messaging = new Messaging(config, network, replication, metrics, scheduler);
    controlPlane =
        new ControlPlane(config, version, network, replication, maintenance, messaging.applied);
    security =
        new Security(
            config.security(),
            network.own,
            controlPlane.editor(),
            replication.shards(),
            messaging.groups,
            replication.clock::wallTime,
            new SystemScheduler(network.loops.next(), scheduler.tasks()));
    messaging.enforce(security);
    endpoints =
        new Endpoints(
            config,
            version,
            network,
            replication,
            messaging,
            controlPlane,
            security,
            metrics,
            this::health);
    warmUp =
        new WarmUp(
            config.node().warmUp(),
            replication.shards(),
            new WarmUpServer(config, network, replication.stores, messaging, security.access),
            scheduler::nanoTime);
    replication.ratis.deferLeadershipUntil(warmUp::allowsLeadership);
    readiness =
        new Readiness(
            network, replication, controlPlane, security, warmUp, endpoints.grpc, maintenance);
    exportMetrics();
  }

  private void exportMetrics() {
    network.exportTo(metrics);
    replication.exportTo(metrics);
    messaging.exportTo(metrics);
    endpoints.exportTo(metrics);
    metrics.watchHealth(this::health);
    metrics.watch(scheduler.tasks());
    metrics.watch(config.node().dataDir(), replication.budget.reserveBytes());
  }

  /**
   * Starts all components. The node is ready once it has caught up with the shards that have
   * leaders.
   */
  public void start() throws IOException {
    RatisNode ratis = replication.ratis;
    endpoints.http.start();
    replication.clock.start(maintenance);
    ratis.start(messaging.applied);
    if (replication.sharedStorage != null) {
      replication.sharedStorage.start(
          ratis,
          controlPlane.editor(),
          replication.clock::millis,
          replication.stores.deletionDeadline()::inForce,
          metrics);
    }
    messaging.start();
    endpoints.grpc.start();
    // This call waits a few seconds for other nodes that are also starting. Leader elections
    // proceed in the meantime.
    network.membership.start(maintenance);
    controlPlane.start(maintenance, lookups);
    security.start(
        maintenance, () -> ratis.shards().all().get(CurrentMap.SHARD).reader().clusterMap());
    maintenance.repeat("raft-ports", RAFT_PORTS_PERIOD, RAFT_PORTS_PERIOD, ratis::checkPeerPorts);
    scheduler.every(TASK_LOG_PERIOD, TASK_LOG_PERIOD, scheduler.tasks()::logProblems);
    readiness.start();
    log.atInfo()
        .addKeyValue("node", config.node().id())
        .addKeyValue("cluster", config.cluster().name())
        .addKeyValue("shards", ratis.shards().layout().count())
        .addKeyValue("grpc", config.listen().grpc())
        .addKeyValue("raft", config.listen().raft())
        .addKeyValue("http", config.listen().http())
        .log("node started");
  }

  /**
   * Returns a future that completes with an error message if this node must stop because its
   * version is too old for the cluster.
   */
  CompletableFuture<String> tooOld() {
    return controlPlane.join().tooOld();
  }

  Readiness readiness() {
    return readiness;
  }

  private NodeHealth health() {
    return readiness.health();
  }

  /**
   * Stops the node gracefully: it reports that it is not ready, transfers leadership, ends
   * subscriptions with a status that tells clients to resume on another node, and completes pending
   * requests. Requests get until {@code shutdown.timeout}, and the remaining steps take a few
   * seconds at most.
   */
  public void stop() throws IOException, InterruptedException {
    log.atInfo().addKeyValue("node", config.node().id()).log("node stopping");
    long deadline = scheduler.nanoTime() + config.shutdown().timeout().toNanos();

    // Stop attracting work, and let other nodes lead while this node can still replicate.
    readiness.stop();
    scheduler.tasks().close();
    maintenance.close();
    lookups.close();
    endpoints.grpc.serving(false);
    SharedStorage sharedStorage = replication.sharedStorage;
    if (sharedStorage != null) {
      sharedStorage.stopArchiving();
    }
    replication.ratis.handOver();
    warmUp.close();

    // Finish the accepted requests, which still need Raft and the peer connections.
    messaging.endSubscriptions();
    endpoints.endCalls(Duration.ofNanos(Math.max(0, deadline - scheduler.nanoTime())));
    replication.ratis.drain(Duration.ofSeconds(1));

    // Close each component after those that use it.
    messaging.stopBackgroundWork();
    scheduler.close();
    messaging.feeds.close();
    network.peers.close();
    replication.ratis.close();
    messaging.delivery.close();
    replication.stores.close();
    if (sharedStorage != null) {
      sharedStorage.close();
    }
    network.loops.close(Duration.ofSeconds(1));
    if (controlPlane.join().wasRemoved()) {
      network.membership.leave(); // tell the other nodes not to wait for this node
    }
    network.membership.close();
    endpoints.http.close();
    metrics.close();
    log.atInfo().addKeyValue("node", config.node().id()).log("node stopped");
  }
}
