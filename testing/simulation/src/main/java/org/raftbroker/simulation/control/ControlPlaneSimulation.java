package org.raftbroker.simulation.control;

import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.placement.ClusterChange;
import org.raftbroker.cluster.placement.Placement;
import org.raftbroker.cluster.placement.Rebalance;
import org.raftbroker.cluster.replica.ReplicaAction;
import org.raftbroker.cluster.replica.ReplicaState;
import org.raftbroker.cluster.upgrade.Upgrade;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.server.membership.MemberView;
import org.raftbroker.server.membership.Presence;
import org.raftbroker.simulation.Violation;
import org.raftbroker.simulation.World;

/**
 * Injects a random mix of faults and operator commands into a {@link ModelCluster}, and checks that
 * it converges once the faults stop.
 */
public final class ControlPlaneSimulation {
  private static final Duration FAULT_PHASE = Duration.ofMinutes(4);
  private static final Duration MAX_FAULT = Duration.ofMinutes(2);

  /** Exceeds the longest backoff of a preferred leader. */
  private static final Duration CONVERGENCE_TIMEOUT = Duration.ofMinutes(20);

  private static final int MAX_NODES = 7;
  private static final int MAX_SHARDS = 4;

  /** Events that stop the whole cluster, and so leave little time for anything else. */
  private static final Set<Event> RARE = Set.of(Event.LOST_INITIAL_DISKS, Event.ALL_NEW_ADDRESSES);

  private final World world;
  private final ModelCluster cluster;
  private final HealthChecker health;
  private int addressChanges;

  // Only a quorum that faults have destroyed may be recovered. Otherwise a recovery would hide
  // controller bugs.
  private boolean mayNeedRecovery;

  private enum Event {
    CRASH,
    PARTITION,
    ONE_WAY_PARTITION,
    DNS_OUTAGE,
    NEW_ADDRESS,
    ALL_NEW_ADDRESSES,
    REPLACED_DISK_RETURNS,
    SCALE_DOWN,
    DRAIN_BY_OLD_VERSION,
    LOST_DISK,
    LOST_INITIAL_DISKS,
    SLOW_DISK,
    FULL_DISK,
    SMALL_DISK,
    HALF_FULL_DISK,
    CORRUPTION,
    WRITE_FAILURE,
    CLOCK_JUMP,
    JOIN,
    UPGRADE,
    DRAIN,
    ACTIVATE,
    REMOVE,
    MOVE,
    PAUSE,
    SPLIT,
    REPLICATION_FACTOR,
    FINALIZE
  }

  public ControlPlaneSimulation(World world) {
    this.world = world;
    this.cluster = new ModelCluster(world);
    this.health = new HealthChecker(cluster);
  }

  /** Returns all events that can be injected, all local actions and all catch-up paths. */
  public static List<Enum<?>> paths() {
    return Stream.<Enum<?>[]>of(
            Event.values(), ReplicaAction.Local.values(), ModelLog.Path.values())
        .<Enum<?>>flatMap(Stream::of)
        .toList();
  }

  /** Runs the simulation. Throws a {@link Violation} if an invariant does not hold. */
  public void run() {
    repeat(ModelCluster.TICK, cluster::tick);
    world.after(ModelCluster.TICK.dividedBy(2), () -> repeat(Duration.ofSeconds(2), health::check));
    // Each seed omits some event types, so that the others combine more often (Groce et al., Swarm
    // Testing, 2012).
    List<Event> events =
        Stream.of(Event.values())
            .filter(event -> event == Event.JOIN || world.chance(RARE.contains(event) ? 0.1 : 0.6))
            .toList();
    while (world.nanos() < FAULT_PHASE.toNanos()) {
      world.run(world.between(0, world.chance(0.5) ? 2_000 : 15_000));
      inject(world.anyOf(events), world.anyOf(cluster.nodes));
    }
    world.run(MAX_FAULT);
    cluster.nodes.forEach(node -> node.diskBytes = ModelNode.AMPLE_BYTES);
    cluster.nodes.stream()
        .filter(node -> node.supportedLevel < FeatureLevel.supported())
        .forEach(this::upgrade);
    if (!world.runUntil(MAX_FAULT, this::hasConverged)) {
      repeat(MAX_FAULT, () -> cluster.groups.forEach(this::enlargeIndispensableDisks));
      if (mayNeedRecovery && (hasLostQuorum() || cluster.groups.isEmpty())) {
        cluster.recover();
      }
    }
    boolean converges = world.runUntil(CONVERGENCE_TIMEOUT, this::hasConverged);
    Violation.unless(
        converges,
        "the cluster does not converge",
        cluster.pendingWork(),
        health.problems,
        cluster.map.placements());
  }

  /** Only an operator can help a replica that lacks room while the quorum depends on it. */
  private void enlargeIndispensableDisks(ModelGroup group) {
    if (!group.hasQuorum(one -> one.state == ReplicaState.VOTER && !one.lacksRoom())) {
      for (ModelNode node : cluster.nodes) {
        if (group.isVoter(node.id) && node.replica(group.shard).lacksRoom()) {
          world.trace(node.id, "gets a larger disk");
          node.isHalfFull = false;
        }
      }
    }
  }

  private void repeat(Duration period, Runnable task) {
    task.run();
    world.after(period, () -> repeat(period, task));
  }

  private boolean hasConverged() {
    ClusterMap map = cluster.map;
    return cluster.pendingWork().isEmpty()
        && map.levels().level() == FeatureLevel.supported()
        && cluster.groups.stream()
            .allMatch(group -> group.replica(map.placement(group.shard).get(0)).leads())
        && health.problems.isEmpty()
        && map.activeMembers().stream().map(cluster::node).allMatch(this::seesAllMembers)
        && Rebalance.next(map, 1, Set.of(), shard -> Set.copyOf(map.placement(shard))).equals(map);
  }

  private boolean seesAllMembers(ModelNode node) {
    return node.process.membership.members().stream()
        .filter(view -> view.presence() == Presence.UP)
        .map(MemberView::id)
        .toList()
        .containsAll(cluster.map.activeMembers());
  }

  private boolean hasLostQuorum() {
    return cluster.groups.stream().anyMatch(group -> !group.hasQuorum(ModelReplica::canVote));
  }

  private void inject(Event event, ModelNode node) {
    int shard = world.random.nextInt(cluster.map.placements().size());
    world.trace(event, node.replica(shard));
    world.cover(event);
    switch (event) {
      case CRASH -> crash(node);
      case PARTITION -> temporarily(() -> node.isIsolated = true, () -> node.isIsolated = false);
      case ONE_WAY_PARTITION -> {
        double share = world.anyOf(List.of(0.5, 1.0));
        List<ModelNode> targets =
            cluster.nodes.stream().filter(other -> world.chance(share)).toList();
        temporarily(() -> node.blocked.addAll(targets), node.blocked::clear);
      }
      case DNS_OUTAGE ->
          temporarily(
              () -> cluster.network.isDnsDown = true, () -> cluster.network.isDnsDown = false);
      case NEW_ADDRESS -> changeAddress(node);
      case ALL_NEW_ADDRESSES -> cluster.nodes.forEach(this::changeAddress);
      case REPLACED_DISK_RETURNS ->
          temporarily(
              () -> cluster.network.runsReplacedDisk = true,
              () -> cluster.network.runsReplacedDisk = false);
      case SCALE_DOWN -> {
        crash(node);
        temporarily(
            () -> cluster.scaledAway.add(node.id), () -> cluster.scaledAway.remove(node.id));
      }
      case DRAIN_BY_OLD_VERSION -> drainUnchecked(node.id);
      case LOST_DISK -> loseDisk(node);
      case LOST_INITIAL_DISKS -> cluster.initialMembers.forEach(id -> loseDisk(cluster.node(id)));
      case SLOW_DISK ->
          temporarily(
              () -> node.diskMillis = world.chance(0.5) ? 500 : ModelNode.STALL_MILLIS,
              () -> node.diskMillis = 0);
      case FULL_DISK ->
          temporarily(
              () -> node.diskBytes = node.usedBytes(),
              () -> node.diskBytes = ModelNode.AMPLE_BYTES);
      case SMALL_DISK -> node.diskBytes = node.usedBytes() + ModelReplica.BYTES / 2;
      case HALF_FULL_DISK -> node.isHalfFull = true;
      case CORRUPTION -> corrupt(node.replica(shard));
      case WRITE_FAILURE -> node.replica(shard).fail();
      case CLOCK_JUMP -> jumpClocks(world.chance(0.5) ? List.of(node) : cluster.nodes);
      case JOIN -> {
        if (cluster.nodes.size() < MAX_NODES) {
          cluster.addNode(FeatureLevel.supported());
        }
      }
      case UPGRADE -> upgrade(node);
      case DRAIN -> command(map -> ClusterChange.drain(map, node.id));
      case ACTIVATE -> command(map -> ClusterChange.activate(map, node.id));
      case REMOVE -> command(map -> ClusterChange.remove(map, node.id));
      case MOVE ->
          command(
              map -> ClusterChange.move(map, shard, world.anyOf(map.placement(shard)), node.id));
      case PAUSE ->
          temporarily(
              () -> command(map -> map.withPaused(true)),
              () -> cluster.changeMap(map -> map.withPaused(false)));
      case SPLIT ->
          command(map ->
              ClusterChange.split(
                  map, cluster.layout().first(), Math.min(MAX_SHARDS, cluster.layout().doubled())));
      case REPLICATION_FACTOR ->
          command(map -> ClusterChange.setReplicas(map, world.anyOf(List.of(1, 3, 3, 5, 5))));
      case FINALIZE -> command(Upgrade::finalized);
    }
  }

  private void temporarily(Runnable fault, Runnable repair) {
    fault.run();
    world.after(
        world.between(500, world.chance(0.85) ? 10_000 : (double) MAX_FAULT.toMillis()), repair);
  }

  private void crash(ModelNode node) {
    temporarily(() -> node.isUp = false, node::restart);
  }

  /** Restarts a node with a new IP address, and possibly a new host name. */
  private void changeAddress(ModelNode node) {
    crash(node);
    node.ip = "10.0.1." + ++addressChanges;
    if (world.chance(0.7)) {
      node.host = node.id + "-" + addressChanges;
    }
  }

  /** Drains a member as versions before 1.3 do, regardless of the replication factor. */
  private void drainUnchecked(String id) {
    temporarily(
        () ->
            command(map -> {
              ClusterMap drained =
                  ClusterChange.drain(map.withReplicas(1), id).withReplicas(map.replicas());
              boolean leadsMap = world.chance(0.5);
              return leadsMap ? drained.withPlacements(Placement.of(drained)) : drained;
            }),
        () ->
            cluster.changeMap(
                map -> map.member(id) == null ? map : ClusterChange.activate(map, id)));
  }

  private void upgrade(ModelNode node) {
    node.supportedLevel = FeatureLevel.supported();
    crash(node);
  }

  private void loseDisk(ModelNode node) {
    crash(node);
    node.loseDisk();
    mayNeedRecovery |= hasLostQuorum();
  }

  private void corrupt(ModelReplica replica) {
    if (replica.isOnDisk) {
      replica.state = ReplicaState.QUARANTINED;
      mayNeedRecovery |= hasLostQuorum();
    }
  }

  private void jumpClocks(List<ModelNode> nodes) {
    long millis = Duration.ofDays(world.anyOf(List.of(-400, 1, 400))).toMillis();
    nodes.forEach(
        node -> temporarily(() -> node.clockErrorMillis = millis, () -> node.clockErrorMillis = 0));
  }

  private void command(UnaryOperator<ClusterMap> change) {
    try {
      if (cluster.isWritable()) {
        cluster.changeMap(change);
      }
    } catch (BrokerException rejection) {
      world.trace(rejection);
    }
  }
}
