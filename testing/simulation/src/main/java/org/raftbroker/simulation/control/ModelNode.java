package org.raftbroker.simulation.control;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.bootstrap.Bootstrap;
import org.raftbroker.cluster.clock.ClockVote;
import org.raftbroker.cluster.clock.ClusterTime;
import org.raftbroker.cluster.health.Condition;
import org.raftbroker.cluster.health.ObservedNode;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.metadata.ClusterMember;
import org.raftbroker.cluster.metadata.Levels;
import org.raftbroker.cluster.replica.ReplicaState;
import org.raftbroker.cluster.upgrade.Upgrade;
import org.raftbroker.proto.cluster.BootstrapResponse;
import org.raftbroker.raft.replica.ClusterId;
import org.raftbroker.simulation.Violation;
import org.raftbroker.simulation.World;

/**
 * A model of a node. It bootstraps or joins, keeps time, and changes the cluster map while it leads
 * shard 0.
 */
final class ModelNode {
  static final long AMPLE_BYTES = 1_000_000;
  static final long RESERVE_BYTES = 100;
  static final long STALL_MILLIS = 5_000;
  private static final Duration FINALIZE_AFTER = Duration.ofSeconds(30);

  final String id;
  final ModelCluster cluster;
  private final World world;
  private final String zone;
  private final List<ModelReplica> replicas = new ArrayList<>();

  // The environment.
  boolean isUp = true;
  boolean isIsolated;
  String host;
  String ip;

  /** The nodes to which this node cannot connect, although they can connect to it. */
  final Set<ModelNode> blocked = new HashSet<>();

  long diskBytes = AMPLE_BYTES;

  /** Whether the disk has room for each of its replicas, but not for a second copy of one. */
  boolean isHalfFull;

  long diskMillis;
  long clockErrorMillis;
  int supportedLevel;

  // The disk.
  String clusterId = "";
  boolean isDecided;
  private int disk;
  private Map<String, String> firstDisks = Map.of();
  private ClusterTime time;
  private @Nullable ClusterMap storedMap;

  // The process.
  boolean isRegistered;
  ModelProcess process;

  ModelNode(ModelCluster cluster, String id, String zone, int supportedLevel) {
    this.cluster = cluster;
    this.world = cluster.world;
    this.id = id;
    this.zone = zone;
    this.supportedLevel = supportedLevel;
    this.time = ClusterTime.of(world.nanos(), world.millis());
    this.host = id;
    this.ip = "10.0.0." + id.substring(1);
    this.process = new ModelProcess(this);
  }

  ModelReplica replica(int shard) {
    while (replicas.size() <= shard) {
      replicas.add(new ModelReplica(this, replicas.size()));
    }
    return replicas.get(shard);
  }

  List<ModelReplica> replicas() {
    return cluster.groups.stream().map(group -> replica(group.shard)).toList();
  }

  boolean isReachable() {
    return isUp && !isIsolated;
  }

  boolean hasLinkTo(ModelNode other) {
    return isReachable() && other.isReachable() && !blocked.contains(other);
  }

  /** Returns whether a call arrives, which needs both a link and the right address. */
  boolean reaches(ModelNode other) {
    return other == this ? isReachable() : hasLinkTo(other) && process.finds(other);
  }

  boolean isImpaired() {
    return isStalled() || !cluster.nodes.stream().allMatch(this::reaches);
  }

  boolean leadsMap() {
    return isRegistered && replica(0).leads();
  }

  long usedBytes() {
    long bytes = 0;
    for (ModelReplica replica : replicas) {
      bytes += replica.usedBytes();
    }
    return bytes;
  }

  long freeBytes() {
    long totalBytes = diskBytes;
    if (isHalfFull) {
      long held = replicas().stream().filter(one -> one.state != ReplicaState.ABSENT).count();
      totalBytes = Math.min(totalBytes, held * ModelReplica.BYTES + ModelReplica.BYTES / 2);
    }
    return Math.max(0, totalBytes - usedBytes());
  }

  boolean isLow() {
    return freeBytes() < RESERVE_BYTES;
  }

  boolean isStalled() {
    return diskMillis >= STALL_MILLIS;
  }

  ClusterMember member() {
    String address = host + ":1";
    return new ClusterMember(
            id, address, address, address, id + "-disk" + disk, ClusterMember.State.ACTIVE)
        .withZone(zone)
        .withMemoryBytes(1L << 30)
        .withProgram("", supportedLevel);
  }

  void restart() {
    isUp = true;
    isRegistered = false;
    process = new ModelProcess(this);
    if (storedMap != null && storedMap.id().equals(clusterId) && replica(0).isOnDisk) {
      process.addresses.recall(ModelProcess.members(storedMap));
    }
    clockErrorMillis = 0;
    time =
        ClusterTime.of(world.nanos(), world.millis())
            .restartFrom(time.millis(), time.offsetMillis());
    replicas.forEach(ModelReplica::restartProcess);
  }

  void loseDisk() {
    disk++;
    clusterId = "";
    isDecided = false;
    firstDisks = Map.of();
    replicas.forEach(replica -> replica.erase(ReplicaState.ABSENT));
    replicas.clear();
  }

  @Nullable ClusterMap mapToFollow() {
    ClusterMap map = process.map.map();
    return clusterId.isEmpty() || !map.id().equals(clusterId)
        ? null
        : map.withShards(cluster.layout());
  }

  List<String> placement(int shard) {
    ClusterMap desired = mapToFollow();
    return desired == null ? List.of() : desired.placement(shard);
  }

  /** Returns whether the local parent replica has yet to apply the split that creates a shard. */
  boolean awaitsClone(int shard) {
    ModelCluster.Split split = cluster.splits.get(shard);
    return split != null
        && !replica(shard).isClaimed
        && List.of(ReplicaState.VOTER, ReplicaState.FAILED).contains(replica(split.parent()).state);
  }

  void tick() {
    keepTime();
    if (isReachable() && !isDecided) {
      bootstrapOrJoin();
    }
    if (isReachable() && isDecided && world.chance(0.3)) {
      watchMap();
    }
    cluster.splits.forEach((child, split) -> {
      ModelReplica parent = replica(split.parent());
      if (!replica(child).isClaimed
          && parent.state != ReplicaState.FAILED
          && parent.appliedIndex() >= split.index()) {
        replica(child).isClaimed = true;
        if (parent.state == ReplicaState.VOTER && split.voters().contains(id)) {
          replica(child).startAsVoter(split.index());
        }
      }
    });
    replicas().forEach(replica -> replica.log.purge());
    replicas().forEach(ModelReplica::checkLeadership);
    if (leadsMap() && world.chance(0.25)) {
      cluster.changeMap(latest -> upgrade(latest.withShards(cluster.layout())));
    }
    if (world.chance(0.25)) {
      cluster.network.gossip(this);
      process.step();
    }
  }

  private ClusterMap upgrade(ClusterMap latest) {
    Levels levels = latest.levels();
    return levels.level() < levels.target()
            && cluster.groups.stream().allMatch(group -> group.leader != null)
        ? latest.withLevels(levels.reached(levels.target()))
        : Upgrade.timed(latest, FINALIZE_AFTER, time.millis());
  }

  private void keepTime() {
    List<Long> offsets =
        cluster.nodes.stream()
            .filter(other -> other != this && isReachable() && other.isReachable())
            .map(other -> other.clockErrorMillis - clockErrorMillis)
            .toList();
    long own = world.millis() + clockErrorMillis;
    time = time.advance(world.nanos(), own + ClockVote.correction(offsets, time.millis() - own));
    time = time.continueFrom(time.millis());
    Violation.unless(
        ClockVote.agree(time.millis(), world.millis()),
        "the cluster time follows a wrong clock",
        id);
  }

  private void watchMap() {
    ModelReplica keeper = replica(0);
    if (cluster.isWritable() && keeper.state == ReplicaState.VOTER && keeper.hearsLeader()) {
      storedMap = cluster.map;
      process.map.offer(cluster.mapVersion, cluster.map);
    } else {
      cluster.nodes.stream()
          .filter(this::reaches)
          .map(other -> other.process.map.get())
          .forEach(known -> process.map.offer(known.version(), known.map()));
    }
    if (!isRegistered
        && cluster.isWritable()
        && keeper.reachesLeader()
        && supportedLevel >= cluster.map.levels().target()
        && !(clusterId.isEmpty() && cluster.map.id().isEmpty())) {
      cluster.changeMap(latest -> Bootstrap.register(latest, member(), clusterId));
      clusterId = cluster.map.id();
      isRegistered = true;
      process.map.offer(cluster.mapVersion, cluster.map);
    }
  }

  private void bootstrapOrJoin() {
    if (!cluster.initialMembers.contains(id)) {
      isDecided = true;
      return;
    }
    SortedMap<String, @Nullable BootstrapResponse> responses = new TreeMap<>();
    var discovery = new Bootstrap.Discovery(new TreeSet<>(), new TreeSet<>(), world.chance(0.2));
    for (ModelNode other : cluster.nodes) {
      if (cluster.initialMembers.contains(other.id)) {
        responses.put(other.id, other.isReachable() ? other.bootstrapResponse() : null);
      } else if (!other.isReachable()) {
        discovery.unreachable().add(other.id);
      } else if (!other.clusterId.isEmpty()) {
        discovery.withData().add(other.id);
      }
    }
    responses.remove(id);
    Bootstrap.Decision decision = Bootstrap.decide(bootstrapResponse(), responses, discovery);
    isDecided = !(decision instanceof Bootstrap.Wait);
    if (isDecided) {
      world.trace(id, decision);
    }
    if (decision instanceof Bootstrap.Begin begin) {
      firstDisks = begin.firstDisks();
      cluster.bootstrap(this, ClusterId.of(begin.firstDisks()));
    }
  }

  BootstrapResponse bootstrapResponse() {
    return BootstrapResponse.newBuilder()
        .setMemberId(id)
        .setDisk(process.addresses.self().disk())
        .putAllMember(process.addresses.self().toTexts())
        .addAllFirstMembers(cluster.initialMembers)
        .setBootstrapped(isDecided)
        .setJoining(isDecided && clusterId.isEmpty())
        .putAllFirstDisks(firstDisks)
        .build();
  }

  ObservedNode observe() {
    List<Condition> reported = new ArrayList<>();
    if (!isRegistered || process.map.map().member(id) == null) {
      reported.add(new Condition(Condition.Type.NOT_JOINED, "not registered"));
    }
    Stream.concat(
            process.tasks.problems().stream(),
            replicas().stream().flatMap(replica -> replica.taskProblems().stream()))
        .forEach(problem -> reported.add(new Condition(Condition.Type.TASK_FAILING, problem)));
    return new ObservedNode(
        reported,
        replicas().stream().map(ModelReplica::observeShard).toList(),
        mapToFollow(),
        process.addresses.unreachable(),
        false);
  }
}
