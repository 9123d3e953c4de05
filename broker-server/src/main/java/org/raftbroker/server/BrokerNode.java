package org.raftbroker.server;

import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.address.AddressBook;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.cluster.health.NodeHealth;
import org.raftbroker.cluster.metadata.LegacyCluster;
import org.raftbroker.config.Address;
import org.raftbroker.config.MemoryPlan;
import org.raftbroker.engine.queue.GroupService;
import org.raftbroker.engine.queue.LeaderRouter;
import org.raftbroker.engine.queue.dispatch.Dispatchers;
import org.raftbroker.engine.retention.RetentionPolicies;
import org.raftbroker.engine.retention.Sweepers;
import org.raftbroker.engine.subscription.CursorDelivery;
import org.raftbroker.engine.subscription.pattern.PatternDelivery;
import org.raftbroker.engine.subscription.pattern.PatternReader;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.raft.ApplyListener;
import org.raftbroker.raft.ReplicaDirectory;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.health.DiskBudget;
import org.raftbroker.raft.ratis.RatisNode;
import org.raftbroker.raft.replica.DataDirectory;
import org.raftbroker.server.cluster.ClusterClock;
import org.raftbroker.server.cluster.CurrentMap;
import org.raftbroker.server.cluster.PlacedReplicas;
import org.raftbroker.server.config.ClusterConfig;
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
import org.raftbroker.server.logging.LogQueue;
import org.raftbroker.server.membership.Membership;
import org.raftbroker.server.metrics.BrokerMetrics;
import org.raftbroker.server.peer.PeerBroadcast;
import org.raftbroker.server.peer.PeerConfig;
import org.raftbroker.server.peer.PeerConnections;
import org.raftbroker.server.peer.PeerCredentials;
import org.raftbroker.server.peer.PeerFeeds;
import org.raftbroker.server.peer.PeerMatches;
import org.raftbroker.server.peer.PeerService;
import org.raftbroker.server.restore.ClusterRecovery;
import org.raftbroker.server.restore.Restore;
import org.raftbroker.server.tracing.Tracing;
import org.raftbroker.server.transport.ConnectionLimit;
import org.raftbroker.server.transport.EventLoops;
import org.raftbroker.server.transport.PortTls;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.rocksdb.RocksStores;
import org.raftbroker.time.FairLimiter;
import org.raftbroker.time.Scheduler;
import org.raftbroker.time.SystemScheduler;
import org.raftbroker.tls.NodeCertificates;
import org.raftbroker.tls.NodeCredentials;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A broker node, which creates and wires all components. The thread that owns the node calls {@link
 * #start} and {@link #stop} once each.
 */
public final class BrokerNode {
  private static final Logger log = LoggerFactory.getLogger(BrokerNode.class);

  private static final Duration TASK_LOG_PERIOD = Duration.ofMillis(500);
  private static final Duration RAFT_PORTS_PERIOD = Duration.ofSeconds(5);

  private final NodeConfig config;
  private final BrokerMetrics metrics = new BrokerMetrics();
  private final NodeCredentials own;
  private final EventLoops loops;
  private final ClusterClock clock;
  private final CurrentMap map;
  private final RocksStores stores;
  private final @Nullable SharedStorage sharedStorage;
  private final Membership membership;
  private final PeerConnections peers;
  private final RatisNode ratis;
  private final PeerFeeds feeds;
  private final CursorDelivery delivery;
  private final PatternReader matches;
  private final PatternDelivery patterns;
  private final Dispatchers dispatchers;
  private final GroupService groups;
  private final RetentionPolicies retention;
  private final Sweepers sweepers;
  private final ApplyListener applied;
  private final ControlPlane controlPlane;
  private final Security security;
  private final PeerService peerService;
  private final @Nullable Tracing tracing;
  private final GrpcServer grpc;
  private final @Nullable Console console;
  private final HttpFront http;
  private final Scheduler scheduler = SystemScheduler.create("timer", 1);

  /**
   * Runs the periodic checks. Each check has its own thread, because it may block on disk or
   * network I/O.
   */
  private final Scheduler maintenance = scheduler.fork("maintenance", 13);

  private final Scheduler lookups = scheduler.fork("dns", 4);
  private final Int32Limit int32Limit = new Int32Limit();
  private final WarmUp warmUp;
  private final Readiness readiness;

  /**
   * Opens the data directory and the stores, without starting any component.
   *
   * @throws IOException if the data directory cannot be used; the message says why
   */
  public BrokerNode(NodeConfig config, String version, Supplier<LogQueue.Count> droppedLogLines)
      throws IOException {
    this.config = config;
    metrics.watchLog(droppedLogLines);

    Member self = config.self();
    ClusterConfig cluster = config.cluster();
    boolean archived = config.archive().enabled();
    NodeCredentials named = config.security().credentials(cluster.name(), self.id());
    NodeCertificates certificates = named.certificates();
    DataDirectory data =
        DataDirectory.open(
            config.node().dataDir(),
            cluster.name(),
            self.id(),
            cluster.shards(),
            archived,
            config.disk());
    own = named.withClusterId(data::clusterId);
    map = new CurrentMap(ControlPlane.firstMap(config));
    membership = MembershipProvider.of(config, self.withDisk(data.disk()), own, map);
    PeerCredentials credentials =
        new PeerCredentials(
            own,
            cluster.shards(),
            archived,
            () ->
                !LegacyCluster.UNIFORM_ARCHIVE.appliesAt(
                    map.isKnown() ? map.map().levels().level() : data.level()));
    loops = new EventLoops(Math.min(256, Runtime.getRuntime().availableProcessors()));
    RocksStores.loadLibrary(config.node().dataDir());
    DiskBudget budget = data.budget();
    MemoryPlan memory = config.memory();
    stores =
        new RocksStores(
            config.store(),
            cluster.shards(),
            memory.store(),
            budget.logBytes(cluster.shards()),
            budget.compactionBytes());
    sharedStorage = archived ? new SharedStorage(config, map, scheduler) : null;
    ClusterRecovery recovery =
        new ForceNewCluster(config)
            .recovery(sharedStorage == null ? null : sharedStorage.databases());
    recovery.applyIfRequested(data, stores);
    peers = new PeerConnections(membership, credentials, PeerConfig.DEFAULT, loops);
    clock =
        new ClusterClock(
            InstantSource.system(),
            scheduler::nanoTime,
            () -> currentMembers(),
            id -> peers.readClock(id, false),
            this::newestEntryMillis,
            data.clusterTimeFile());
    if (config.node().trustClock()) {
      clock.trustClocks();
    }
    ReplicaDirectory directory = new PlacedReplicas(map, archived);
    ratis =
        new RatisNode(
            raftSettings(config, membership.addresses(), own),
            data,
            stores,
            directory,
            peers,
            metrics,
            scheduler,
            clock::millis,
            clock::stampMillis,
            sharedStorage == null ? null : sharedStorage.forShards());
    peers.reportShardsTo(ratis.shards()::extendTo);

    feeds = new PeerFeeds(directory, peers, loops);
    delivery =
        new CursorDelivery(ratis.shards(), feeds, config.delivery(), clock, scheduler, metrics);
    ratis.shards().afterSplits(delivery::onSplit);
    matches = new PatternReader(ratis.shards(), scheduler);
    patterns =
        new PatternDelivery(
            ratis.shards(), matches, new PeerMatches(directory, peers), clock, scheduler, metrics);

    dispatchers =
        new Dispatchers(ratis.shards(), clock, scheduler, memory.groups(), memory.payloads());
    LeaderRouter leaders =
        new LeaderRouter(self.id(), ratis.shards(), dispatchers, peers, scheduler);
    groups = new GroupService(leaders, clock);
    retention = new RetentionPolicies(self.id(), ratis.shards(), leaders::ask, scheduler);
    sweepers = new Sweepers(ratis.shards(), clock, scheduler);
    ApplyListener tier = sharedStorage == null ? ApplyListener.all() : sharedStorage;
    applied = ApplyListener.all(delivery, dispatchers, matches, sweepers, int32Limit, tier);
    controlPlane =
        new ControlPlane(
            config,
            version,
            map,
            ratis,
            own,
            peers,
            membership,
            sharedStorage,
            new Restore(recovery, data, stores, scheduler::nanoTime),
            maintenance,
            clock,
            applied);
    security =
        new Security(
            config.security(),
            own,
            controlPlane.editor(),
            ratis.shards(),
            groups,
            clock::wallTime,
            new SystemScheduler(loops.next(), scheduler.tasks()));
    ratis.shards().watch(shard -> shard.useTenants(() -> security.policy.get().tenants()));
    dispatchers.useDeadLetterQuota(security.quotas::storeDeadLetter);
    PeerBroadcast broadcast = new PeerBroadcast(delivery, patterns, peers, clock);
    peerService =
        new PeerService(
            ratis.forwardedSubmissions(),
            ratis.shards().map(ReplicatedShard::local),
            ratis.shards(),
            broadcast,
            dispatchers,
            matches,
            loops);
    tracing =
        config
            .tracing()
            .endpoint()
            .map(collector -> new Tracing(collector, cluster.name(), self.id(), version))
            .orElse(null);
    FairLimiter pending =
        FairLimiter.shared(Math.min(config.groupCommit().maxPendingBytes(), budget.pendingBytes()));
    grpc =
        new GrpcServer(
            config.listen().grpc(),
            config.limits(),
            config.memory(),
            loops,
            brokerService(broadcast, pending),
            adminService(version),
            peerService,
            controlPlane.service(),
            credentials,
            security.access,
            metrics);
    warmUp =
        new WarmUp(
            config.node().warmUp(),
            ratis.shards(),
            new WarmUpServer(
                config,
                own,
                stores,
                peers,
                membership,
                delivery,
                broadcast,
                groups,
                security.access,
                loops),
            scheduler::nanoTime);
    readiness =
        new Readiness(
            own,
            map,
            membership,
            clock,
            ratis,
            stores.deletionDeadline(),
            controlPlane,
            security,
            sharedStorage,
            warmUp,
            grpc,
            maintenance);
    ratis.deferLeadershipUntil(warmUp::allowsLeadership);
    console = config.console().enabled() ? console(config, own) : null;
    http =
        new HttpFront(
            config.listen().http(),
            HttpLimits.DEFAULT,
            metrics,
            this::health,
            console == null ? Pages.NONE : console,
            certificates == null
                ? null
                : new HttpSecurity(PortTls.http(certificates), security.access));
    exportMetrics(budget, pending);
  }

  private BrokerService brokerService(PeerBroadcast broadcast, FairLimiter pending) {
    return new BrokerService(
        membership,
        ratis.shards(),
        delivery,
        broadcast,
        groups,
        config.limits(),
        pending,
        security.quotas,
        loops,
        metrics,
        tracing == null ? MessageTracer.NONE : tracing);
  }

  private AdminService adminService(String version) {
    return new AdminService(
        new AdminService.Build(config.cluster().name(), version, Instant.now()),
        membership,
        ratis.shards(),
        new ClusterAdmin(map, controlPlane.editor(), peers, clock::acceptJump),
        new AccessAdmin(security.policy, peers),
        new BackupAdmin(ratis.backups(), controlPlane.editor(), clock),
        new StorageAdmin(ratis.shards(), sharedStorage),
        groups,
        retention,
        security.quotas,
        delivery,
        this::health,
        metrics::activity,
        ratis::spareDiskBytes);
  }

  private void exportMetrics(DiskBudget budget, FairLimiter pending) {
    NodeCertificates certificates = own.certificates();
    metrics.watch(ratis.shards());
    metrics.watch(delivery);
    metrics.watch(dispatchers);
    metrics.watchPatterns(patterns::subscriptions);
    metrics.watch(membership);
    metrics.watchHealth(this::health);
    metrics.watchForeignNodes(() -> own.foreignNodes().size());
    metrics.watch(scheduler.tasks());
    metrics.watch(config.node().dataDir(), budget.reserveBytes());
    metrics.watchBackup(() -> map.map().backupMillis());
    metrics.watchUpgrade(
        () -> map.isKnown() ? map.map().levels().level() : 0,
        () -> map.map().levels().finalizeAtMillis());
    metrics.watchArchive(
        () -> sharedStorage == null ? List.of() : sharedStorage.shards(),
        () -> sharedStorage != null && sharedStorage.isUnderReplicated());
    metrics.watchInt32Limit(int32Limit::approaches);
    metrics.watchRetention(sweepers::isPaused);
    metrics.watchErasure(
        stores.deletionDeadline()::inForce,
        () -> stores.deletionDeadline().overdue(clock.millis()));
    metrics.watchClock(clock::skewMillis);
    metrics.watchCertificate(() -> certificates == null ? Instant.MAX : certificates.expires());
    watch("grpc", grpc.connections());
    watch("http", http.connections());
    metrics.watchUnread(grpc.responses()::bytes);
    metrics.watchWaitingPublishes(pending::waiting);
  }

  private void watch(String port, ConnectionLimit connections) {
    metrics.watchConnections(port, connections::connections, connections::rejected);
  }

  /** Returns the other members, excluding initial members that have been removed. */
  private List<String> currentMembers() {
    return peers.peers().stream()
        .filter(id -> !map.isKnown() || map.map().member(id) != null)
        .toList();
  }

  /** Returns the timestamp of the newest log entry in this node's replicas; 0 if there is none. */
  private long newestEntryMillis() {
    return ratis.shards().all().stream()
        .mapToLong(shard -> shard.reader().ifServed(ShardReader::lastTimeMillis).orElse(0L))
        .max()
        .orElse(0);
  }

  private Console console(NodeConfig config, NodeCredentials own) {
    return new Console(
        config.console(),
        config.listen().http(),
        own.certificates() != null,
        HttpLimits.DEFAULT.responseTimeout(),
        new LocalNodeClient(
            own, config.listen().grpc(), config.limits().maxTransportBytes(), loops),
        peers::ask);
  }

  private static RatisNode.Settings raftSettings(
      NodeConfig config, AddressBook addresses, NodeCredentials own) {
    Address bind = config.listen().raft();
    return new RatisNode.Settings(
        config.cluster().name(),
        own,
        own.id(),
        addresses,
        bind.host(),
        bind.port(),
        config.cluster().shards(),
        config.raft(),
        config.groupCommit());
  }

  /**
   * Starts all components. The node is ready once it has caught up with the shards that have
   * leaders.
   */
  public void start() throws IOException {
    http.start();
    clock.start(maintenance);
    ratis.start(applied);
    if (sharedStorage != null) {
      sharedStorage.start(
          ratis, controlPlane.editor(), clock::millis, stores.deletionDeadline()::inForce, metrics);
    }
    delivery.start();
    dispatchers.start();
    ratis.shards().watch(shard -> groups.startRepairs(shard.number()));
    ratis.shards().watch(shard -> retention.startRepairs(shard.number()));
    sweepers.start();
    grpc.start();
    // This call waits a few seconds for other nodes that are also starting. Leader elections
    // proceed in the meantime.
    membership.start(maintenance);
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
   * requests. Returns within about {@code shutdown.timeout}.
   */
  public void stop() throws IOException, InterruptedException {
    log.atInfo().addKeyValue("node", config.node().id()).log("node stopping");
    long deadline = scheduler.nanoTime() + config.shutdown().timeout().toNanos();
    readiness.stop();
    scheduler.tasks().close();
    maintenance.close();
    lookups.close();
    grpc.serving(false);

    if (sharedStorage != null) {
      sharedStorage.stopArchiving();
    }
    ratis.handOver();
    warmUp.close();
    delivery.endAll(
        new BrokerException(
            Reason.SHUTTING_DOWN,
            "this node is stopping; resume on another node after the last ID received"));
    patterns.endAll(
        new BrokerException(
            Reason.SHUTTING_DOWN,
            "this node is stopping; resume on another node from the last position"));
    peerService.endStreams();
    if (!grpc.close(Duration.ofNanos(Math.max(0, deadline - scheduler.nanoTime())))) {
      log.atWarn().log("some calls were still running after shutdown.timeout and were cancelled");
    }
    if (tracing != null) {
      tracing.close();
    }
    if (console != null) {
      console.close();
    }
    ratis.drain(Duration.ofSeconds(1));
    dispatchers.close();
    sweepers.close();
    matches.close();
    scheduler.close();
    feeds.close();
    peers.close();
    ratis.close();
    delivery.close();
    stores.close();
    if (sharedStorage != null) {
      sharedStorage.close();
    }
    loops.close(Duration.ofSeconds(1));
    if (controlPlane.join().wasRemoved()) {
      membership.leave(); // tell the other nodes not to wait for this node
    }
    membership.close();
    http.close();
    metrics.close();
    log.atInfo().addKeyValue("node", config.node().id()).log("node stopped");
  }
}
