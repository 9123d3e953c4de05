package org.raftbroker.simulation.control;

import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.TimeoutException;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.leadership.Health;
import org.raftbroker.cluster.leadership.LeadershipController;
import org.raftbroker.cluster.leadership.LeadershipController.Transfer;
import org.raftbroker.cluster.leadership.ShardHealth;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.replica.ObservedReplica;
import org.raftbroker.cluster.replica.RaftMembership;
import org.raftbroker.cluster.replica.ReplicaAction;
import org.raftbroker.cluster.replica.ReplicaAction.CatchUp;
import org.raftbroker.cluster.replica.ReplicaAction.Join;
import org.raftbroker.cluster.replica.ReplicaAction.Local;
import org.raftbroker.cluster.replica.ReplicaAction.RetainVoters;
import org.raftbroker.cluster.replica.ReplicaAction.TransferLeadership;
import org.raftbroker.cluster.replica.ReplicaController;
import org.raftbroker.cluster.replica.ReplicaState;
import org.raftbroker.cluster.split.SplitController;
import org.raftbroker.simulation.Violation;
import org.raftbroker.simulation.World;

/**
 * A model of one node's replica of a shard. It runs the real controllers, and checks that their
 * actions are safe.
 */
final class ModelReplica implements ObservedReplica {
  static final long BYTES = 1_000;
  private static final long RESERVE_BYTES = 100;
  private static final long CATCH_UP_ENTRIES_PER_TICK = 400;

  final ModelNode node;
  private final int shard;
  private final World world;

  // Survives a crash.
  ReplicaState state = ReplicaState.ABSENT;
  long lastIndex = -1;
  private long appliedIndex = -1;
  private boolean isOnDisk;

  /** Whether the node has decided between cloning this shard from its parent and copying it. */
  boolean isClaimed;

  // Lost in a crash.
  private Controllers controllers;
  private boolean isRunning;
  private boolean wantsToLead;
  private Transfer transfer = Transfer.FINISHED;
  private long leaderSeenMillis;
  @Nullable String problem;

  private record Controllers(
      ReplicaController replica, LeadershipController leadership, SplitController split) {}

  ModelReplica(ModelNode node, int shard) {
    this.node = node;
    this.shard = shard;
    this.world = node.cluster.world;
    this.controllers = newControllers();
  }

  private Controllers newControllers() {
    return new Controllers(
        new ReplicaController(node.id, this, world::nanos),
        new LeadershipController(),
        new SplitController(shard, this, world::nanos));
  }

  private ModelGroup group() {
    return node.cluster.groups.get(shard);
  }

  void startAsVoter(long index) {
    state = ReplicaState.VOTER;
    lastIndex = index;
    appliedIndex = index;
    isOnDisk = true;
    isRunning = true;
    isClaimed = true;
  }

  void restartProcess() {
    controllers = newControllers();
    state = state == ReplicaState.FAILED ? ReplicaState.VOTER : state;
    isRunning = state == ReplicaState.VOTER;
    wantsToLead = false;
    problem = null;
    leaderSeenMillis = world.millis();
  }

  /** Stops the replica, as a failed write does. */
  void fail() {
    isRunning = false;
    state = state == ReplicaState.VOTER ? ReplicaState.FAILED : state;
  }

  boolean responds() {
    return isRunning && node.isReachable();
  }

  /**
   * Returns whether the replica has, or is about to have, a log with which it can vote after a
   * restart.
   */
  boolean canVote() {
    return switch (state()) {
      case VOTER, FAILED, PENDING -> true;
      case LEARNER -> isOnDisk;
      case ABSENT, QUARANTINED, DEMOTED -> false;
    };
  }

  boolean suspendsHeartbeats() {
    return controllers.leadership.suspendsHeartbeats();
  }

  void receive(long leaderIndex) {
    leaderSeenMillis = world.millis();
    if (leads()) {
      lastIndex = leaderIndex;
    }
    if (!node.isStalled()) {
      lastIndex = Math.min(leaderIndex, lastIndex + CATCH_UP_ENTRIES_PER_TICK);
      appliedIndex = Math.min(lastIndex, appliedIndex + CATCH_UP_ENTRIES_PER_TICK / 2);
    }
  }

  void checkLeadership() {
    if (leads()) {
      controllers
          .leadership
          .lead(shardHealth(), node.isStalled(), transfer)
          .ifPresent(
              wanted ->
                  transfer =
                      wanted.successors().stream().anyMatch(group()::transfer)
                          ? Transfer.FINISHED
                          : Transfer.TIMED_OUT);
      wantsToLead = false;
    } else {
      boolean isHealthy =
          state == ReplicaState.VOTER && leaderlessMillis() == 0 && node.isDiskHealthy();
      wantsToLead =
          controllers.leadership.follow(isHealthy, appliedIndex, lastIndex)
              && LeadershipController.isPreferred(
                  node.id, shard, node.placement(shard), voterIds());
    }
  }

  /** Makes a decision, and returns its execution, before which other nodes may act. */
  Runnable reconcile() {
    List<String> placement = node.placement(shard);
    ReplicaAction action = controllers.replica.decide(placement);
    checkSafety(action);
    ClusterMap map = node.mapToFollow();
    if (map != null
        && controllers.split.decide(map, node.cluster.layout()) == SplitController.Action.SPLIT) {
      Violation.unless(
          Set.copyOf(placement).equals(Set.copyOf(group().voters)),
          "a shard splits while it moves",
          this);
      node.cluster.split(group());
    }
    try {
      controllers.replica.checkProgress(placement);
      controllers.split.checkProgress(false, false);
      problem = null;
    } catch (TimeoutException stalled) {
      problem = stalled.getMessage();
    }
    return () -> execute(action);
  }

  private void checkSafety(ReplicaAction action) {
    ModelGroup group = group();
    if (action == Local.DELETE || action == Local.DISCARD_FILES) {
      Violation.unless(
          node.cluster.nodes.stream()
              .anyMatch(other -> other != node && other.replica(shard).lastIndex >= lastIndex),
          "the last good copy is deleted",
          this);
      Violation.unless(!group.isVoter(node.id), "a voter loses its log", this);
    } else if (action == Local.START_LEARNER && !isOnDisk) {
      Violation.unless(!group.isVoter(node.id), "an empty replica votes", this);
      Violation.unless(node.freeBytes >= BYTES, "a copy does not fit", this);
    } else if (action instanceof RetainVoters retain && leads()) {
      Violation.unless(
          retain.voters().stream()
              .map(group::replica)
              .allMatch(kept -> kept.state == ReplicaState.VOTER),
          "a voter is removed before its replacement has caught up",
          this);
    }
  }

  private void execute(ReplicaAction action) {
    if (action != Local.WAIT) {
      world.trace(this, state, action);
    }
    if (action instanceof Local local) {
      executeLocal(local);
    } else if (action instanceof Join) {
      group().add(node.id);
    } else if (action instanceof RetainVoters retain) {
      group().retain(retain.group(), retain.voters());
    } else if (action instanceof CatchUp catchUp && appliedIndex >= catchUp.index()) {
      state = ReplicaState.VOTER;
    } else if (action instanceof TransferLeadership handOver) {
      group().transfer(handOver.memberId());
    }
  }

  private void executeLocal(Local action) {
    switch (action) {
      case WAIT -> {}
      case CREATE, START_OVER -> {
        state = ReplicaState.QUARANTINED;
        isClaimed = true;
      }
      case DEMOTE -> state = ReplicaState.DEMOTED;
      case DISCARD_FILES -> erase(ReplicaState.LEARNER);
      case START_LEARNER -> {
        isOnDisk = true;
        isRunning = true;
      }
      case RESTART -> {
        state = ReplicaState.VOTER;
        isRunning = true;
      }
      case DELETE -> erase(ReplicaState.ABSENT);
      case STEP_DOWN -> group().setLeader(null);
    }
  }

  void erase(ReplicaState next) {
    state = next;
    isRunning = false;
    isOnDisk = false;
    lastIndex = -1;
    appliedIndex = -1;
  }

  private Health health() {
    return new Health(
        node.freeBytes,
        RESERVE_BYTES,
        node.freeBytes < RESERVE_BYTES,
        node.diskMillis,
        true,
        wantsToLead,
        state != ReplicaState.VOTER);
  }

  private Stream<ModelReplica> followers() {
    return leads() ? group().connected().stream().filter(other -> other != this) : Stream.empty();
  }

  @Override
  public ReplicaState state() {
    return state == ReplicaState.ABSENT && node.awaitsClone(shard) ? ReplicaState.PENDING : state;
  }

  @Override
  public boolean isOnDisk() {
    return isOnDisk;
  }

  @Override
  public boolean isStarted() {
    return isRunning;
  }

  @Override
  public boolean isReplicating() {
    return isRunning;
  }

  @Override
  public boolean isHeldBack() {
    return node.freeBytes < BYTES;
  }

  @Override
  public boolean leads() {
    return group().leader == this;
  }

  @Override
  public long leaderlessMillis() {
    return world.millis() - leaderSeenMillis;
  }

  @Override
  public long appliedIndex() {
    return appliedIndex;
  }

  @Override
  public long receivedBytes() {
    return lastIndex;
  }

  @Override
  public List<String> voterIds() {
    return group().nextVoters;
  }

  @Override
  public Map<String, Long> lagByFollower() {
    return followers()
        .collect(Collectors.toMap(other -> other.node.id, other -> lastIndex - other.lastIndex));
  }

  @Override
  public ShardHealth shardHealth() {
    Map<String, Health> reports =
        followers()
            .filter(other -> voterIds().contains(other.node.id))
            .collect(Collectors.toMap(other -> other.node.id, ModelReplica::health));
    return new ShardHealth(node.id, health(), node.diskMillis, reports, voterIds().size());
  }

  @Override
  public @Nullable RaftMembership queryGroup() {
    if (!node.isReachable()) {
      return null;
    }
    return state == ReplicaState.VOTER && !leads() && world.chance(0.05)
        ? group().outdated
        : group().describe();
  }

  @Override
  public OptionalLong queryReplicaBytes(String memberId) {
    return OptionalLong.of(BYTES);
  }

  @Override
  public String toString() {
    return node.id + "/" + shard;
  }
}
