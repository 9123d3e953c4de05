package org.raftbroker.raft.ratis;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.address.AddressBook;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.cluster.address.Reachability;
import org.raftbroker.cluster.leadership.Health;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.replica.RaftMembership;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Layout;
import org.raftbroker.proto.cluster.HealthReport;
import org.raftbroker.proto.cluster.HealthRequest;
import org.raftbroker.raft.ApplyListener;
import org.raftbroker.raft.Peers;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.ReplicatedShards;
import org.raftbroker.raft.Shards;
import org.raftbroker.raft.SharedArchive;
import org.raftbroker.raft.backup.BackupReader;
import org.raftbroker.raft.backup.BackupSource;
import org.raftbroker.raft.command.Command.SplitShard;
import org.raftbroker.raft.command.Entry;
import org.raftbroker.raft.consensus.RaftConfig;
import org.raftbroker.raft.consensus.ReplicaDirectory;
import org.raftbroker.raft.control.ManagedReplica;
import org.raftbroker.raft.control.ShardMaintenance;
import org.raftbroker.raft.health.Disk;
import org.raftbroker.raft.replica.BootstrapRecord;
import org.raftbroker.raft.replica.DataDirectory;
import org.raftbroker.raft.replica.Scrubber;
import org.raftbroker.raft.staging.ReplicaCloner;
import org.raftbroker.raft.transfer.CatchUpThrottle;
import org.raftbroker.raft.transfer.SnapshotDownload;
import org.raftbroker.raft.transfer.SnapshotReservations;
import org.raftbroker.raft.write.CommitObserver;
import org.raftbroker.raft.write.ForwardedSubmissions;
import org.raftbroker.raft.write.GroupCommitConfig;
import org.raftbroker.storage.rocksdb.RocksStores;
import org.raftbroker.time.DaemonThreads;
import org.raftbroker.time.Scheduler;
import org.raftbroker.tls.NodeCredentials;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Hosts the replicas that the cluster map places on this node, in one Ratis server. A replica that
 * cannot start is taken out of service without affecting the others.
 *
 * <p>Only the thread that owns the node may call {@link #start} and {@link #close}.
 */
public final class RatisNode implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(RatisNode.class);

  private final DataDirectory data;
  private final BootstrapRecord bootstrap;
  private final AddressBook addresses;
  private final PeerCalls calls;
  private final AtomicReference<@Nullable ClusterMap> wanted = new AtomicReference<>();
  private final RaftServer server;
  private final Scheduler timer;
  private final Scheduler diskReads;
  private final CommitObserver observer;
  private final ExecutorService responses =
      Executors.newFixedThreadPool(2, new DaemonThreads("raft-answers"));
  final List<RatisReplica> replicas = new CopyOnWriteArrayList<>();
  private final Map<RaftGroupId, RatisReplica> replicaByGroup = new ConcurrentHashMap<>();
  private final ReplicatedShards shards;
  private final ReplicaCloner splits;
  private final SnapshotDownload.Context transfers;
  private final FirstElection firstElection;
  private final ShardMaintenance maintenance;

  private final BackupReader backups;
  final Scrubber scrub;
  private volatile ApplyListener listener = new ApplyListener() {};
  private volatile boolean closing;

  /**
   * The node's configuration.
   *
   * @param shards the initial shard count
   */
  public record Settings(
      String cluster,
      NodeCredentials credentials,
      String selfId,
      AddressBook addresses,
      String bindHost,
      int bindPort,
      int shards,
      RaftConfig raft,
      GroupCommitConfig groupCommit) {}

  /**
   * @param clockMillis the clock used for expiration
   * @param stampMillis the timestamp for entries that this node proposes; throws while the time is
   *     unknown
   * @param archive the archive, or null if messages stay in the stores
   */
  public RatisNode(
      Settings settings,
      DataDirectory data,
      RocksStores stores,
      ReplicaDirectory directory,
      Peers otherNodes,
      CommitObserver observer,
      Scheduler scheduler,
      LongSupplier clockMillis,
      LongSupplier stampMillis,
      @Nullable SharedArchive archive)
      throws IOException {
    this.data = data;
    this.timer = scheduler.fork("commit-timer", 1);
    this.diskReads = scheduler.fork("disk-reads", Scheduler.READ_THREADS);
    this.bootstrap = data.bootstrap();
    this.addresses = settings.addresses;
    bootstrap.raftAddressById().forEach(addresses::addVoter);
    Layout layout = bootstrap.layout(settings.shards);
    this.calls = new PeerCalls(addresses, settings.credentials, new ConcurrentHashMap<>());
    RaftProperties properties = RaftSettings.of(settings.raft, layout.count(), data.raft());
    this.server = newServer(settings, properties);

    long electionMillis = settings.raft.electionTimeout().toMillis();
    ReplicatedShard.Context shared =
        new ReplicatedShard.Context(
            settings.selfId,
            settings.groupCommit,
            otherNodes,
            observer,
            timer,
            diskReads,
            clockMillis,
            5 * electionMillis,
            archive,
            directory);
    this.firstElection = new FirstElection(settings.selfId, otherNodes);
    this.splits =
        new ReplicaCloner(data, stores, new RatisLogFormat(), settings.selfId, new OwnShards());
    var host =
        new ManagedReplica.Host(
            settings.selfId, data, stores, splits, timer, shared.stallMillis(), observer);
    this.observer = observer;
    Disk disk = data.diskMonitor();
    this.transfers =
        new SnapshotDownload.Context(
            calls,
            new CatchUpThrottle(settings.raft.catchUpBytesPerSecond(), timer::nanoTime),
            new SnapshotReservations(
                () -> Health.snapshotRoomBytes(disk.freeBytes(), disk.budget().reserveBytes()),
                timer::nanoTime),
            timer::nanoTime,
            download -> DaemonThreads.start("snapshot-download", download));
    this.shards =
        new ReplicatedShards(
            layout,
            number -> {
              RaftSettings.divideMemory(
                  properties, settings.raft, layout.atLeast(number + 1).range(number).modulus());
              RaftGroupHandle group = new RaftGroupHandle(settings.cluster, number, server);
              RatisVoters voters =
                  new RatisVoters(
                      group, calls, () -> likelyReplicas(number), new AtomicReference<>(""));
              RatisReplica replica =
                  new RatisReplica(
                      host, group, voters, transfers, settings.raft, stampMillis, responses);
              replicas.add(replica);
              replicaByGroup.put(group.id, replica);
              return new ReplicatedShard(number, replica.log, replica.reader(), replica, shared);
            });

    this.maintenance =
        new ShardMaintenance(
            shared,
            count ->
                settings.raft.share(
                    count,
                    data.budget().logBytes(count),
                    RaftSettings.snapshotEveryEntries(settings.raft, count)),
            replicas,
            shards,
            this::mapToFollow);

    this.backups = new BackupReader(data, stores, replicas, shards, clockMillis, scheduler);
    this.scrub =
        new Scrubber(
            settings.selfId,
            replicas,
            shards.map(shard -> shard),
            directory,
            otherNodes,
            scheduler);
  }

  /**
   * Returns the map that drives replica moves, or null if there is none. A node creates no replicas
   * until it knows its cluster's ID, because it cannot reject nodes from other clusters until then.
   */
  private @Nullable ClusterMap mapToFollow() {
    ClusterMap map = wanted.get();
    String id = clusterId();
    return map != null && !id.isEmpty() && id.equals(map.id()) && map.levels().isSupported()
        ? map.withShards(shards.layout().atLeast(replicas.size()))
        : null;
  }

  private final class OwnShards implements ReplicaCloner.Node {
    @Override
    public ReplicatedShards shards() {
      return shards;
    }

    @Override
    public boolean isPresent(int shard) {
      return replicas.get(shard).isPresent();
    }

    @Override
    public boolean isLearner(int shard) {
      return replicas.get(shard).isLearner();
    }

    @Override
    public boolean leads(int shard) {
      return replicas.get(shard).leads();
    }

    @Override
    public boolean isBefore(HashRange parent) {
      return replicas.get(parent.number()).isBefore(parent);
    }

    @Override
    public boolean mayBeBefore(HashRange parent) {
      return replicas.get(parent.number()).mayBeBefore(parent);
    }

    @Override
    public void start(int child, Map<String, String> voters) {
      voters.forEach(addresses::addVoter);
      shards.prepare(child + 1);
      replicas.get(child).start(listener);
    }

    @Override
    public void campaign(int child, SplitShard split, Entry entry) {
      firstElection.start(replicas.get(child).group, split, entry);
    }
  }

  private List<String> likelyReplicas(int shard) {
    ClusterMap map = wanted.get();
    return map == null ? List.of() : map.likelyPlacement(shard, shards.layout());
  }

  private RatisReplica replica(RaftGroupId group) {
    RatisReplica replica = replicaByGroup.get(group);
    if (replica == null) {
      throw new IllegalStateException("no shard matches Raft group " + group);
    }
    return replica;
  }

  private final class OwnReplicas implements RaftRequestHandler.Replicas {
    @Override
    public RaftRequestHandler.@Nullable Receiver receiver(RaftGroupId group) {
      RatisReplica replica = replicaByGroup.get(group);
      return closing || replica == null ? null : replica.receiver();
    }

    @Override
    public TermRecord term(RaftGroupId group) {
      return replica(group).term;
    }

    @Override
    public HealthReport health(String from, HealthRequest request) throws IOException {
      ReplicatedShard shard = Shards.get(shards.all(), request.getShard());
      RatisReplica replica = replicas.get(shard.number());
      return request.hasLeader()
          ? replica.report(from, request, shard.status().reachesLeader())
          : HealthReport.newBuilder().setReplicaBytes(replica.copyBytes()).build();
    }

    @Override
    public SnapshotSource snapshots(int shard) {
      return new SnapshotSource(replicas.get(Shards.get(shards.all(), shard).number()));
    }
  }

  private RaftServer newServer(Settings settings, RaftProperties properties) throws IOException {
    RaftTransport.Settings transport =
        new RaftTransport.Settings(
            new InetSocketAddress(settings.bindHost, settings.bindPort),
            calls,
            raft ->
                new RaftRequestHandler(
                    raft, new OwnReplicas(), id -> addresses.duplicates().containsKey(id)));
    // Give Ratis an empty directory, and add the groups one by one later. Ratis would otherwise
    // start all groups on disk together, and one failure would prevent all of them from starting.
    RaftServerConfigKeys.setStorageDir(properties, List.of(data.raft().resolve("none").toFile()));
    RaftServer built =
        RaftServer.newBuilder()
            .setServerId(RaftPeerId.valueOf(settings.selfId))
            .setStateMachineRegistry(group -> replica(group).newStateMachine())
            .setProperties(properties)
            .setParameters(transport.toParameters())
            .build();
    RaftServerConfigKeys.setStorageDir(properties, List.of(data.raft().toFile()));
    RaftSettings.assertSafe(properties);
    return built;
  }

  /**
   * Starts every replica on this disk. Returns when all are running or out of service; leaders may
   * not be elected yet.
   *
   * @throws IOException if the server cannot start, for example because its port is taken
   */
  public void start(ApplyListener listener) throws IOException {
    this.listener = listener;
    List<RatisReplica> onDisk = List.copyOf(replicas);
    shards.watch(shard -> replicas.get(shard.number()).listen(listener));
    data.diskMonitor().start(timer, observer::onDiskProbed);
    // Start replicas before the server listens, because Ratis fails a replica that receives entries
    // while it starts.
    onDisk.forEach(replica -> replica.start(listener));
    if (!isUndecided()) {
      splits.clearStaging();
    }
    backups.start();
    server.start();
    maintenance.start();
    shards.watch(shard -> scrub.start(shard.number()));
  }

  /**
   * Returns whether this disk has yet to bootstrap or join a cluster. No replica runs until {@link
   * #bootstrap} is called for a new cluster, or {@link #join} for an existing cluster.
   */
  public boolean isUndecided() {
    return bootstrap.isUndecided();
  }

  /** Returns the cluster's ID; empty until {@link #bootstrap} or {@link #belongsTo} is called. */
  public String clusterId() {
    return bootstrap.clusterId();
  }

  /**
   * Persists the cluster ID and feature level from a cluster map in which this node has registered.
   * From then on, the node rejects other clusters, and older versions reject the disk.
   */
  public void belongsTo(ClusterMap map) throws IOException {
    bootstrap.belongsTo(map.id(), map.levels().target());
  }

  /** Returns whether there is no replica on this disk. */
  public boolean isEmpty() {
    return replicas.stream().noneMatch(RatisReplica::isOnDisk);
  }

  /**
   * Returns the disk names of the cluster's initial members, or an empty map if this disk joined
   * later.
   */
  public SortedMap<String, String> firstDisks() {
    return bootstrap.firstDisks();
  }

  /**
   * Starts this node's initial replicas, as one of the initial members of a new cluster.
   *
   * @param firstDisks the disks of all initial members, as agreed among them
   * @param placements the replica placement of each shard, which must be identical on all initial
   *     members
   * @param restorePoint the recovery plan that was used to stage the replicas, or an empty string
   *     if they start without data
   */
  public void bootstrap(
      SortedMap<String, String> firstDisks,
      List<List<String>> placements,
      String restorePoint,
      ApplyListener listener)
      throws IOException {
    if (restorePoint.isEmpty()) {
      // Delete any files left by an abandoned restore.
      splits.clearStaging();
    }
    SortedMap<Integer, List<String>> here = new TreeMap<>();
    for (int shard = 0; shard < placements.size(); shard++) {
      if (placements.get(shard).contains(server.getId().toString())) {
        here.put(shard, placements.get(shard));
      }
    }
    bootstrap.bootstrap(firstDisks, here, restorePoint);
    shards.extendTo(placements.size());
    for (int shard : here.keySet()) {
      replicas.get(shard).start(listener);
    }
    splits.clearStaging();
  }

  /**
   * Returns the recovery plan from which the cluster was bootstrapped, or an empty string if there
   * is none or this disk joined later.
   */
  public String restorePoint() {
    return bootstrap.restorePoint();
  }

  public BackupSource backups() {
    return backups;
  }

  /**
   * Joins an existing cluster. This node hosts no replicas until the cluster map assigns some to
   * it.
   */
  public void join() throws IOException {
    bootstrap.join();
    splits.clearStaging();
  }

  /** Starts reconciling the replicas with the given map. Thread-safe; does not block. */
  public void follow(ClusterMap map) {
    wanted.set(map);
    shards.extendTo(map.placements().size());
  }

  /**
   * Queries the local or remote leader for a shard's voters. Thread-safe; blocks for at most a few
   * seconds.
   *
   * @return null if a membership change is in progress or the voters cannot be determined
   */
  public @Nullable Set<String> settledVoters(int shard) {
    RaftMembership group = replicas.get(shard).voters().describeStable();
    return group == null ? null : Set.copyOf(group.voters());
  }

  /**
   * Pings the Raft port of each reachable member. Followers do not call each other, so a blocked
   * port would otherwise go unnoticed until an election fails. Blocks.
   */
  public void checkPeerPorts() throws IOException {
    ClusterMap map = wanted.get();
    for (Member peer : addresses.peers()) {
      if (map != null
          && map.member(peer.id()) != null
          && addresses.reachability(peer.id()) == Reachability.REACHABLE) {
        calls.ping(peer);
      }
    }
  }

  /** Returns the serving voters of a shard that this node leads; otherwise an empty list. */
  public List<String> servingVoters(int shard) {
    return maintenance.servingVoters(shard);
  }

  public ReplicatedShards shards() {
    return shards;
  }

  /** Returns a message if this node's disk is much slower than that of a peer, or null. */
  public @Nullable String slowDisk() {
    return replicas.stream()
        .map(replica -> replica.health().slowDisk())
        .filter(Objects::nonNull)
        .findFirst()
        .orElse(null);
  }

  /** Returns the free disk space in excess of the reserve, in bytes. */
  public long spareDiskBytes() {
    return Math.max(0, data.diskMonitor().freeBytes() - data.budget().reserveBytes());
  }

  /** Returns the per-node budget for local copies of archived messages among a shard's voters. */
  public long localCopyBytes(int shard) {
    return replicas.get(shard).health().shard().localCopyBytes();
  }

  public ForwardedSubmissions forwardedSubmissions() {
    return (shard, submissions) ->
        shard >= 0 && shard < shards.all().size()
            ? shards.all().get(shard).writer().submitForwarded(submissions)
            : CompletableFuture.failedFuture(
                new IllegalArgumentException("unknown shard " + shard));
  }

  /** See {@link ShardMaintenance#deferLeadershipUntil}. */
  public void deferLeadershipUntil(BooleanSupplier condition) {
    maintenance.deferLeadershipUntil(condition);
  }

  /** See {@link ShardMaintenance#handOver}. */
  public void handOver() {
    maintenance.handOver();
  }

  /** Stops accepting publishes, and waits for in-flight publishes. */
  public void drain(Duration timeout) {
    try {
      CompletableFuture.allOf(
              shards.all().stream()
                  .map(shard -> shard.writer().close())
                  .toArray(CompletableFuture[]::new))
          .get(timeout.toMillis(), TimeUnit.MILLISECONDS);
    } catch (ExecutionException | TimeoutException e) {
      log.atWarn().setCause(e).log("publishes were still in progress at the shutdown timeout");
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  @Override
  public void close() throws IOException {
    closing = true;
    maintenance.close();
    splits.close();
    scrub.close();
    backups.close();
    server.close();
    replicas.forEach(RatisReplica::close);
    timer.close();
    diskReads.close();
    responses.shutdown();
    data.close();
  }
}
