package org.raftbroker.simulation.control;

import java.time.Duration;
import java.util.List;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.placement.ClusterChange;
import org.raftbroker.cluster.placement.Rebalance;
import org.raftbroker.cluster.replica.ReplicaState;
import org.raftbroker.cluster.upgrade.Upgrade;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.FeatureLevel;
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

  private static final Duration MAX_UNREPORTED_STALL = Duration.ofSeconds(80);
  private static final int MAX_NODES = 7;
  private static final int MAX_SHARDS = 4;

  private final World world;
  private final ModelCluster cluster;
  private List<String> pendingWork = List.of();
  private long explainedMillis;

  // Only a quorum that faults have destroyed may be recovered. Otherwise a recovery would hide
  // controller bugs.
  private boolean mayNeedRecovery;

  private enum Event {
    CRASH,
    PARTITION,
    LOST_DISK,
    LOST_INITIAL_DISKS,
    SLOW_DISK,
    FULL_DISK,
    SMALL_DISK,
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
  }

  /** Runs the simulation. Throws a {@link Violation} if an invariant does not hold. */
  public void run() {
    tick();
    // Each seed omits some event types, so that the others combine more often (Groce et al., Swarm
    // Testing, 2012).
    List<Event> events =
        Stream.of(Event.values())
            .filter(
                event ->
                    event == Event.JOIN
                        || world.chance(event == Event.LOST_INITIAL_DISKS ? 0.1 : 0.6))
            .toList();
    while (world.nanos() < FAULT_PHASE.toNanos()) {
      world.run(world.between(0, world.chance(0.5) ? 2_000 : 15_000));
      inject(world.anyOf(events), world.anyOf(cluster.nodes));
    }
    world.run(MAX_FAULT);
    cluster.nodes.forEach(node -> node.freeBytes = ModelNode.AMPLE_BYTES);
    cluster.nodes.stream()
        .filter(node -> node.supportedLevel < FeatureLevel.supported())
        .forEach(this::upgrade);
    if (!world.runUntil(MAX_FAULT, this::hasConverged)
        && mayNeedRecovery
        && (hasLostQuorum() || cluster.groups.isEmpty())) {
      cluster.recover();
    }
    boolean converges = world.runUntil(CONVERGENCE_TIMEOUT, this::hasConverged);
    Violation.unless(
        converges, "the cluster does not converge", pendingWork, cluster.map.placements());
  }

  private void tick() {
    cluster.tick();
    List<String> before = pendingWork;
    pendingWork = cluster.pendingWork();
    if (pendingWork.isEmpty()
        || !pendingWork.equals(before)
        || cluster.nodes.stream().anyMatch(ModelNode::reportsProblem)
        || cluster.groups.stream().anyMatch(group -> group.leader == null)) {
      explainedMillis = world.millis();
    }
    Violation.unless(
        world.millis() - explainedMillis < MAX_UNREPORTED_STALL.toMillis(),
        "a stuck cluster reports no problem",
        pendingWork);
    world.after(ModelCluster.TICK, this::tick);
  }

  private boolean hasConverged() {
    ClusterMap map = cluster.map;
    return cluster.pendingWork().isEmpty()
        && map.levels().level() == FeatureLevel.supported()
        && cluster.groups.stream()
            .allMatch(group -> group.replica(map.placement(group.shard).get(0)).leads())
        && cluster.nodes.stream().noneMatch(ModelNode::reportsProblem)
        && Rebalance.next(map, 1, shard -> true).equals(map);
  }

  private boolean hasLostQuorum() {
    return cluster.groups.stream().anyMatch(group -> !group.hasQuorum(ModelReplica::canVote));
  }

  private void inject(Event event, ModelNode node) {
    int shard = world.random.nextInt(cluster.map.placements().size());
    world.trace(event, node.replica(shard));
    switch (event) {
      case CRASH -> crash(node);
      case PARTITION -> temporarily(() -> node.isIsolated = true, () -> node.isIsolated = false);
      case LOST_DISK -> loseDisk(node);
      case LOST_INITIAL_DISKS -> cluster.initialMembers.forEach(id -> loseDisk(cluster.node(id)));
      case SLOW_DISK ->
          temporarily(
              () -> node.diskMillis = world.chance(0.5) ? 500 : ModelNode.STALL_MILLIS,
              () -> node.diskMillis = 0);
      case FULL_DISK ->
          temporarily(() -> node.freeBytes = 0, () -> node.freeBytes = ModelNode.AMPLE_BYTES);
      case SMALL_DISK -> node.freeBytes = ModelReplica.BYTES / 2;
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
          command(
              map ->
                  ClusterChange.split(
                      map,
                      cluster.layout().first(),
                      Math.min(MAX_SHARDS, cluster.layout().doubled())));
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
    if (replica.isOnDisk()) {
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
