package org.raftbroker.simulation.control;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.UnaryOperator;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.cluster.leadership.LeadershipController;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.metadata.ClusterMember;
import org.raftbroker.cluster.metadata.Levels;
import org.raftbroker.cluster.placement.Placement;
import org.raftbroker.cluster.replica.ReplicaState;
import org.raftbroker.config.Address;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.Layout;
import org.raftbroker.simulation.Violation;
import org.raftbroker.simulation.World;

/** The nodes and Raft groups of a simulated cluster, and its committed cluster map. */
final class ModelCluster {
  static final Duration TICK = Duration.ofMillis(LeadershipController.PERIOD_MILLIS);

  final World world;
  final List<String> initialMembers = List.of("n1", "n2", "n3");
  final List<ModelNode> nodes = new ArrayList<>();
  final List<ModelGroup> groups = new ArrayList<>();
  final SortedMap<Integer, Split> splits = new TreeMap<>();
  final Set<String> scaledAway = new TreeSet<>();
  final ModelNetwork network;
  final int entriesPerTick;

  /** The number of log entries that cost as much to send as a snapshot. */
  final long entriesPerCopy;

  final long downloadBytesPerTick;
  private final int zones;
  private final ClusterMap initialMap;
  private String id = "";
  ClusterMap map;
  long mapVersion;

  // The reconciliation rounds that have yet to start in this tick.
  private final List<ModelReplica> due = new ArrayList<>();

  /** A committed split entry. */
  record Split(int parent, long index, List<String> voters) {}

  ModelCluster(World world) {
    this.world = world;
    this.network = new ModelNetwork(this);
    this.entriesPerTick = world.anyOf(List.of(1, 10, 60));
    this.entriesPerCopy = entriesPerTick * world.anyOf(List.of(5L, 20L, 200L));
    this.downloadBytesPerTick = ModelReplica.BYTES / world.anyOf(List.of(1, 4, 25));
    this.zones = 1 + world.random.nextInt(3);
    int level = FeatureLevel.supported() - world.random.nextInt(2);
    initialMembers.forEach(member -> addNode(level));
    ClusterMap unplaced =
        ClusterMap.of(
                3,
                1 + world.random.nextInt(2),
                nodes.stream().map(ModelCluster::unregistered).toList())
            .withLevels(new Levels(FeatureLevel.FIRST, level, 0, 0));
    this.initialMap = unplaced.withPlacements(Placement.of(unplaced));
    this.map = initialMap;
  }

  private static ClusterMember unregistered(ModelNode node) {
    return new ClusterMember(node.member().proto().toBuilder().clearDisk().build());
  }

  void addNode(int level) {
    nodes.add(new ModelNode(this, "n" + (nodes.size() + 1), "zone" + nodes.size() % zones, level));
  }

  ModelNode node(String nodeId) {
    return nodes.get(Integer.parseInt(nodeId.substring(1)) - 1);
  }

  Layout layout() {
    return Layout.of(initialMap.placements().size()).atLeast(groups.size());
  }

  boolean isWritable() {
    return !groups.isEmpty() && groups.get(0).leader != null;
  }

  void tick() {
    groups.forEach(ModelGroup::tick);
    List<ModelNode> running = nodes.stream().filter(node -> node.isUp).toList();
    running.forEach(ModelNode::tick);

    for (ModelNode node : running) {
      for (ModelReplica replica : node.replicas()) {
        if (!node.isStalled() && world.chance(0.4)) {
          due.add(replica);
        }
      }
    }
    Collections.shuffle(due, world.random);
    reconcileDue();
  }

  /**
   * Runs the remaining rounds. Reentrant, so that they can overtake a round that waits for a
   * response.
   */
  void reconcileDue() {
    while (!due.isEmpty()) {
      due.remove(0).reconcile();
    }
  }

  /** Checks an invariant from inside a background task, which would catch the {@link Violation}. */
  void check(boolean holds, String promise, Object detail) {
    if (!holds) {
      world.after(Duration.ZERO, () -> Violation.unless(false, promise, detail));
    }
  }

  /** Returns {@code cluster.members}, which nobody updates when a node moves. */
  List<Member> configuredMembers() {
    return initialMembers.stream()
        .map(name -> new Address(name, 1))
        .map(address -> new Member(address.host(), address, address, address))
        .toList();
  }

  void changeMap(UnaryOperator<ClusterMap> change) {
    ClusterMap next = change.apply(map);
    if (!next.equals(map)) {
      world.trace("map", next.placements(), next.activeMembers(), next.levels());
      for (String member : map.members().keySet()) {
        Violation.unless(
            node(member).supportedLevel >= next.levels().target(),
            "an upgrade excludes a member",
            member);
      }
      map = next;
      mapVersion++;
    }
  }

  void bootstrap(ModelNode node, String clusterId) {
    if (!clusterId.equals(id)) {
      Violation.unless(
          nodes.stream().allMatch(other -> other.clusterId.isEmpty()),
          "there are two cluster IDs",
          node.id);
      reset(clusterId, initialMap);
      initialMap
          .placements()
          .forEach(voters -> groups.add(new ModelGroup(this, groups.size(), voters, 0)));
    }
    node.clusterId = clusterId;
    for (int shard = 0; shard < layout().first(); shard++) {
      node.replica(shard).startAsVoter(0);
    }
  }

  private void reset(String clusterId, ClusterMap first) {
    id = clusterId;
    map = first;
    mapVersion++;
    groups.clear();
    splits.clear();
  }

  void split(ModelGroup parent) {
    world.trace("shard", parent.shard, "splits");
    splits.put(groups.size(), new Split(parent.shard, parent.committedIndex, parent.voters));
    groups.add(new ModelGroup(this, groups.size(), parent.voters, parent.committedIndex));
  }

  /**
   * Models a disaster recovery: under a new cluster ID, each shard restarts with its most recent
   * copy as the only voter.
   */
  void recover() {
    world.trace("recovery");
    Layout layout = layout();
    ClusterMap recovered =
        ClusterMap.of(
                map.replicas(), layout.count(), nodes.stream().map(ModelNode::member).toList())
            .inheriting(map)
            .withId(id + "+")
            .withTargetShards(layout.target());
    reset(recovered.id(), recovered.withPlacements(Placement.of(recovered)));
    for (int shard = 0; shard < layout.count(); shard++) {
      recoverShard(shard);
    }
    for (ModelNode node : nodes) {
      node.clusterId = id;
      node.isDecided = true;
      node.restart();
    }
  }

  private void recoverShard(int shard) {
    List<ModelReplica> copies = nodes.stream().map(node -> node.replica(shard)).toList();
    ModelReplica source = Collections.max(copies, Comparator.comparingLong(copy -> copy.lastIndex));
    long index = Math.max(0, source.lastIndex);
    copies.forEach(copy -> copy.erase(ReplicaState.ABSENT));
    source.startAsVoter(index);
    groups.add(new ModelGroup(this, shard, List.of(source.node.id), index));
  }

  /** Returns the differences between the desired and the actual replicas. */
  List<String> pendingWork() {
    if (groups.size() != map.placements().size()) {
      return List.of("the map has " + map.placements().size() + " of " + groups.size() + " shards");
    }
    List<String> work = new ArrayList<>();
    for (ModelGroup group : groups) {
      for (ModelNode node : nodes) {
        boolean isPlaced = map.isPlacedOn(group.shard, node.id);
        ModelReplica replica = node.replica(group.shard);
        // A removed replica that its node cannot delete yet does not hold up the cluster.
        boolean isLeftOver =
            !isPlaced && !map.activeMembers().contains(node.id) && node.isImpaired();
        if (group.isVoter(node.id) != isPlaced
            || (!isLeftOver
                && replica.state != (isPlaced ? ReplicaState.VOTER : ReplicaState.ABSENT))) {
          work.add(replica + " is " + replica.state + " with voters " + group.nextVoters);
        } else if (isPlaced && replica.log.needsSnapshot()) {
          work.add(replica + " needs a snapshot");
        }
      }
    }
    if (groups.size() < map.targetShards()) {
      work.add("a split is pending");
    }
    return work;
  }
}
