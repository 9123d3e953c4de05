package org.raftbroker.server;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.util.List;
import java.util.SortedMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.address.AddressBook;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.metadata.ClusterMember;
import org.raftbroker.cluster.placement.Placement;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.proto.cluster.BootstrapResponse;
import org.raftbroker.proto.cluster.MapVersion;
import org.raftbroker.raft.ApplyListener;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.ratis.RatisNode;
import org.raftbroker.server.cluster.ClusterClock;
import org.raftbroker.server.cluster.ClusterDiscovery;
import org.raftbroker.server.cluster.ClusterJoin;
import org.raftbroker.server.cluster.ClusterService;
import org.raftbroker.server.cluster.CurrentMap;
import org.raftbroker.server.cluster.MapEditor;
import org.raftbroker.server.cluster.MapWatcher;
import org.raftbroker.server.cluster.PlacementDriver;
import org.raftbroker.server.cluster.SplitRecorder;
import org.raftbroker.server.cluster.UpgradeDriver;
import org.raftbroker.server.cluster.ZoneRecorder;
import org.raftbroker.server.config.ClusterConfig;
import org.raftbroker.server.config.NodeConfig;
import org.raftbroker.server.membership.MemberView;
import org.raftbroker.server.membership.Membership;
import org.raftbroker.server.membership.kubernetes.KubernetesConfig;
import org.raftbroker.server.membership.kubernetes.ZoneLabel;
import org.raftbroker.server.peer.PeerConnections;
import org.raftbroker.server.restore.RecoveryPlans;
import org.raftbroker.server.restore.Restore;
import org.raftbroker.storage.StoreException;
import org.raftbroker.storage.VersionedMap;
import org.raftbroker.time.Scheduler;
import org.raftbroker.tls.NodeCredentials;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * This node's control plane. It registers the node in the cluster map, watches the map, and moves
 * local replicas accordingly. While this node leads the shard that stores the map, it also places
 * all replicas and finalizes upgrades. The thread that owns the node calls {@link #start}; the
 * other methods are thread-safe.
 */
final class ControlPlane {
  private static final Logger log = LoggerFactory.getLogger(ControlPlane.class);

  /** The system property through which the launcher passes {@code BROKER_MEMORY}, in bytes. */
  private static final String MEMORY_PROPERTY = "raftbroker.memoryBytes";

  private final NodeConfig config;
  private final RatisNode ratis;
  private final AddressBook addresses;
  private final MapEditor editor;
  private final MapWatcher follower;
  private final Restore restore;
  private final NodeCredentials credentials;
  private final ClusterDiscovery discovery;
  private final ZoneRecorder zone;
  private final ClusterJoin join;
  private final PlacementDriver placement;
  private final UpgradeDriver upgrade;
  private final SplitRecorder splits;
  private final ClusterService service;

  // Accessed only by the threads that deliver new maps, one at a time.
  private int warnedOfReplicas;
  private boolean warnedOfMembers;

  /**
   * Creates the control plane without starting it. {@code listener} is attached to the replicas
   * assigned to this node.
   */
  ControlPlane(
      NodeConfig config,
      String version,
      Networking network,
      Replication replication,
      Scheduler maintenance,
      ApplyListener listener) {
    CurrentMap map = network.map;
    PeerConnections peers = network.peers;
    Membership membership = network.membership;
    SharedStorage sharedStorage = replication.sharedStorage;
    ClusterClock clock = replication.clock;
    this.config = config;
    this.ratis = replication.ratis;
    this.addresses = membership.addresses();
    this.credentials = network.own;
    Member self = membership.self();
    map.watch(ratis::follow);
    map.watch(this::compareWithConfiguration);
    ReplicatedShard keeper = ratis.shards().all().get(CurrentMap.SHARD);
    editor = new MapEditor(map, keeper::submit);
    follower =
        new MapWatcher(
            map,
            () ->
                keeper.status().hasLeaderContact()
                    ? keeper.reader().clusterMap()
                    : VersionedMap.NONE,
            peers::peers,
            (peer, after) -> peers.awaitMap(peer, after).thenApply(this::unlessForeign));
    placement =
        new PlacementDriver(
            config.placement(), editor, keeper.status()::leads, ratis::settledVoters, membership);
    upgrade =
        new UpgradeDriver(
            config.upgrade(),
            editor,
            () -> keeper.status().leads() && clock.isConfirmed() && !isOpening(),
            ratis.shards(),
            level -> {
              if (sharedStorage != null && !keeper.reader().retention().isDrill()) {
                sharedStorage.raiseLevel(level, editor);
              }
            },
            level ->
                sharedStorage != null
                    && sharedStorage.isBelow(level)
                    && !keeper.reader().retention().isDrill(),
            clock,
            maintenance::nanoTime);
    splits = new SplitRecorder(editor, ratis.shards());
    this.restore = replication.restore;
    discovery =
        new ClusterDiscovery(
            config.cluster().members().stream().map(Member::id).toList(),
            credentials,
            membership,
            peers);
    zone =
        new ZoneRecorder(
            clusterMember(self), config.node().zone(), zoneLookup(config.kubernetes()), editor);
    join =
        new ClusterJoin(
            disk(listener),
            clusterMember(self)
                .withProgram(version, FeatureLevel.supported())
                .withArchive(sharedStorage != null)
                .withMemoryBytes(Long.getLong(MEMORY_PROPERTY, 0)),
            zone,
            () -> bootstrapResponse(self),
            discovery,
            editor);
    ForceNewCluster force = new ForceNewCluster(config);
    service =
        new ClusterService(
            () -> bootstrapResponse(self),
            map,
            membership.addresses()::announced,
            clock::reading,
            new ClusterService.RecoveryCalls(
                () ->
                    force.inspect(
                        membership.members().stream().map(MemberView::member).toList(),
                        ratis.shards()),
                force::schedule,
                maintenance));
  }

  /**
   * Returns whether any local shard is still reading the catalog. The shard's feature level cannot
   * be raised until that read has finished.
   */
  private boolean isOpening() {
    return ratis.shards().all().stream()
        .anyMatch(shard ->
            shard.status().servesLocally() && shard.admission().awaitsArchiveInitialization());
  }

  /** Returns the map that a new cluster starts with. */
  static ClusterMap firstMap(NodeConfig config) {
    ClusterMap empty =
        ClusterMap.of(
            config.cluster().replicas(),
            config.cluster().shards(),
            config.cluster().members().stream().map(ControlPlane::clusterMember).toList());
    return empty.withPlacements(Placement.of(empty));
  }

  private static ZoneRecorder.@Nullable Lookup zoneLookup(KubernetesConfig kubernetes) {
    return kubernetes.enabled() && !kubernetes.nodeName().isEmpty()
        ? new ZoneLabel(kubernetes)::read
        : null;
  }

  private static ClusterMember clusterMember(Member member) {
    return new ClusterMember(
        member.id(),
        member.grpc().toString(),
        member.raft().toString(),
        member.http().toString(),
        member.disk(),
        ClusterMember.State.ACTIVE);
  }

  private void compareWithConfiguration(ClusterMap known) {
    if (!warnedOfMembers
        && known.members().size() > 1
        && config.cluster().members().stream()
            .allMatch(member -> member.id().equals(credentials.id()))) {
      warnedOfMembers = true;
      log.atWarn()
          .log(
              "the cluster has grown; add the other members to this node's cluster.members, so that it waits for them if it loses its disk while they are down");
    }
    if (known.replicas() != config.cluster().replicas() && known.replicas() != warnedOfReplicas) {
      warnedOfReplicas = known.replicas();
      log.atWarn()
          .addKeyValue("configured", config.cluster().replicas())
          .addKeyValue("inEffect", known.replicas())
          .log(
              "cluster.replicas applies only to a bootstrap or restore; update the setting, or run 'brokerctl cluster replicas'");
    }
  }

  private BootstrapResponse bootstrapResponse(Member self) {
    ClusterConfig cluster = config.cluster();
    boolean isUndecided = ratis.isUndecided();
    return BootstrapResponse.newBuilder()
        .setRestorePoint(isUndecided ? restore.proposal() : ratis.restorePoint())
        .setMemberId(self.id())
        .setDisk(self.disk())
        .putAllMember(self.toTexts())
        .setBootstrapped(!isUndecided) // if true, this node may have voted
        .setJoining(!isUndecided && ratis.clusterId().isEmpty())
        .putAllFirstDisks(ratis.firstDisks())
        .setShards(cluster.shards())
        .setReplicas(cluster.replicas())
        .addAllFirstMembers(cluster.members().stream().map(Member::id).sorted().toList())
        .setSupportedLevel(FeatureLevel.supported())
        .build();
  }

  /**
   * Discards the response if its map belongs to another cluster. A node with an empty disk may
   * relay such a map.
   */
  private MapVersion unlessForeign(MapVersion response) {
    String own = ratis.clusterId();
    String other = response.getMap().getClusterId();
    return own.isEmpty() || other.isEmpty() || own.equals(other)
        ? response
        : MapVersion.getDefaultInstance();
  }

  private ClusterJoin.Disk disk(ApplyListener listener) {
    return new ClusterJoin.Disk() {
      @Override
      public boolean isUndecided() {
        return ratis.isUndecided();
      }

      @Override
      public boolean isEmpty() {
        return ratis.isEmpty();
      }

      @Override
      public void chooseRestorePoint(List<String> others) throws IOException {
        restore.propose(others);
      }

      @Override
      public boolean restore(String point) throws IOException {
        return restore.stage(point);
      }

      @Override
      public void bootstrap(SortedMap<String, String> firstDisks, String restorePoint)
          throws IOException {
        // Use the initial voters rather than the current cluster map, which the other nodes may
        // have changed during the restore.
        ratis.bootstrap(firstDisks, restore.initialVoters(restorePoint), restorePoint, listener);
      }

      @Override
      public boolean hasUsedDatabases() {
        return restore.hasUsedDatabases();
      }

      @Override
      public ClusterMap afterRecovery(ClusterMap map) {
        return RecoveryPlans.decode(ratis.restorePoint())
            .filter(plan -> !plan.getClusterId().isEmpty() && !plan.getClusterId().equals(map.id()))
            .map(plan ->
                RecoveryPlans.clusterMap(plan, ratis.shards().layout(), map.replicas())
                    .inheriting(map))
            .orElse(map);
      }

      @Override
      public void join() throws IOException {
        ratis.join();
      }

      @Override
      public String clusterId() {
        return ratis.clusterId();
      }

      @Override
      public void belongsTo(ClusterMap map) throws IOException {
        ratis.belongsTo(map);
      }
    };
  }

  /**
   * Returns a human-readable reason why this node has not joined the cluster, or null if nothing
   * prevents it from joining.
   */
  @Nullable String waitsFor() {
    if (join.isAloneInNewCluster() && !credentials.foreignNodes().isEmpty()) {
      return "this node bootstrapped a new cluster, but members of an earlier cluster have appeared; restart it with an empty directory (node.dataDir) to join them, or stop them";
    }
    String restoring = restore.progress();
    return restoring == null ? join.waitsFor() : restoring;
  }

  /**
   * Returns a human-readable reason why an upgrade is stuck, or null if this node is not aware of a
   * problem.
   */
  @Nullable String upgradeProblem() {
    return upgrade.problem();
  }

  void start(Scheduler maintenance, Executor lookups) {
    recallStoredMembers();
    if (config.restore().hasSource() && !ratis.isUndecided() && ratis.restorePoint().isEmpty()) {
      log.atWarn()
          .log(
              "the restore settings have no effect, because this disk already belongs to a"
                  + " cluster");
    }
    follower.start(maintenance);
    discovery.start(maintenance, lookups);
    zone.start(maintenance);
    join.start(maintenance);
    placement.start(maintenance);
    upgrade.start(maintenance);
    splits.start(maintenance);
  }

  /** Tells the address book which disks to expect before the map's shard has a leader. */
  private void recallStoredMembers() {
    try {
      VersionedMap stored = ratis.shards().all().get(CurrentMap.SHARD).reader().clusterMap();
      ClusterMap map = ClusterMap.decode(ByteString.copyFrom(stored.content()));
      if (map.id().equals(ratis.clusterId())) {
        addresses.recall(map.members().values().stream().map(Member::of).toList());
      }
    } catch (StoreException e) {
      log.atDebug().setCause(e).log("this node has no readable copy of the cluster map");
    }
  }

  /** Immediately runs the next iteration of the tasks scheduled by {@link #start}. May block. */
  void step() throws InterruptedException, ExecutionException, TimeoutException, IOException {
    placement.reconcile();
    join.step();
    upgrade.step();
  }

  MapEditor editor() {
    return editor;
  }

  ClusterService service() {
    return service;
  }

  ClusterDiscovery discovery() {
    return discovery;
  }

  ClusterJoin join() {
    return join;
  }
}
