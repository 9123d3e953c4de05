package org.raftbroker.simulation.control;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeoutException;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.health.ObservedShard;
import org.raftbroker.cluster.leadership.Health;
import org.raftbroker.cluster.leadership.LeadershipController;
import org.raftbroker.cluster.leadership.ShardHealth;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.replica.ObservedReplica;
import org.raftbroker.cluster.replica.RaftMembership;
import org.raftbroker.cluster.replica.ReplicaAction.Local;
import org.raftbroker.cluster.replica.ReplicaState;
import org.raftbroker.cluster.split.SplitController;
import org.raftbroker.proto.admin.Replica;
import org.raftbroker.raft.control.ControlledReplica;
import org.raftbroker.raft.control.LeadershipDriver;
import org.raftbroker.raft.control.ReplicaDriver;
import org.raftbroker.raft.control.Voters;
import org.raftbroker.simulation.World;
import org.raftbroker.time.BackgroundTask;
import org.raftbroker.time.BackgroundTasks;

/**
 * A model of one node's replica of a shard. It runs the real drivers, and checks that their actions
 * are safe.
 */
final class ModelReplica implements ControlledReplica, Voters {
  static final long BYTES = 1_000;
  private static final long RESERVE_BYTES = 100;
  private static final long CATCH_UP_ENTRIES_PER_TICK = 400;

  /** How long a request for leadership may outlast the last successful call to the leader. */
  private static final long STALE_REQUEST_MILLIS = 1_500;

  private static final long MIN_BACKOFF_MILLIS = 10_000;

  final ModelNode node;
  private final int shard;
  private final World world;

  // Survives a crash.
  ReplicaState state = ReplicaState.ABSENT;
  long lastIndex = -1;
  private long appliedIndex = -1;
  boolean isOnDisk;
  private List<String> knownVoters = List.of();

  /** Whether the node has decided between cloning this shard from its parent and copying it. */
  boolean isClaimed;

  // Lost in a crash.
  private @Nullable Drivers drivers;
  private boolean isRunning;
  private boolean wantsToLead;
  private boolean suspendsHeartbeats;
  private long leaderSeenMillis;
  private long leaderReachedMillis;
  private long lostElectionMillis;

  /** The real components that control this replica. */
  private final class Drivers {
    final BackgroundTasks tasks = new BackgroundTasks(world::nanos);
    final BackgroundTask leading = tasks.register("leadership", shard);
    final BackgroundTask splitting = tasks.register("splits", shard);
    final SplitController split = new SplitController(shard, world::nanos);
    final ReplicaDriver moves =
        new ReplicaDriver(
            node.id,
            ModelReplica.this,
            ModelReplica.this,
            node::mapToFollow,
            tasks.register("replica-moves", shard),
            world::nanos);
    final LeadershipDriver leadership =
        new LeadershipDriver(
            ModelReplica.this,
            ModelReplica.this,
            id -> result(canAsk(group().replica(id)), id),
            () -> result(true, ""),
            () ->
                LeadershipController.isPreferred(node.id, shard, node.placement(shard), voterIds()),
            Runnable::run,
            world::nanos);
  }

  ModelReplica(ModelNode node, int shard) {
    this.node = node;
    this.shard = shard;
    this.world = node.cluster.world;
  }

  private Drivers drivers() {
    if (drivers == null) {
      drivers = new Drivers();
    }
    return drivers;
  }

  private static CompletableFuture<String> result(boolean succeeds, String value) {
    return succeeds
        ? CompletableFuture.completedFuture(value)
        : CompletableFuture.failedFuture(new IOException("no response"));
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
    drivers = null;
    state = state == ReplicaState.FAILED ? ReplicaState.VOTER : state;
    isRunning = state == ReplicaState.VOTER;
    wantsToLead = false;
    suspendsHeartbeats = false;
    lostElectionMillis = 0;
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
    return suspendsHeartbeats;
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
    if (lastIndex == leaderIndex) {
      knownVoters = voterIds();
    }
  }

  boolean canAsk(ModelReplica other) {
    return other.isRunning && node.reaches(other.node);
  }

  boolean hearsLeader() {
    return isRunning && group().leader != null && leaderlessMillis() < ModelCluster.TICK.toMillis();
  }

  /** A node with a serving replica does not search for the leader, but waits for its heartbeat. */
  boolean reachesLeader() {
    ModelReplica leader = group().leader;
    return leader != null && canAsk(leader) && (state != ReplicaState.VOTER || hearsLeader());
  }

  /** Checks that a failed takeover, which interrupts publishing, was unavoidable. */
  void loseElection() {
    if (wantsToLead) {
      check(
          world.millis() - leaderReachedMillis < STALE_REQUEST_MILLIS,
          "leadership goes to a node that is cut off");
      check(
          world.millis() - lostElectionMillis >= MIN_BACKOFF_MILLIS,
          "leadership keeps returning to a node that cannot win");
      lostElectionMillis = world.millis();
    }
  }

  void checkLeadership() {
    if (reachesLeader()) {
      leaderReachedMillis = world.millis();
    }
    drivers().leading.run(drivers().leadership::check);
  }

  void reconcile() {
    drivers().moves.reconcile(Runnable::run);
    drivers().splitting.run(this::split);
  }

  private void split() throws TimeoutException {
    ClusterMap map = node.mapToFollow();
    if (map != null
        && drivers()
                .split
                .decide(map, node.cluster.layout(), observe(), leads() ? describeStable() : null)
            == SplitController.Action.SPLIT) {
      check(
          Set.copyOf(map.placement(shard)).equals(Set.copyOf(group().voters)),
          "a shard splits while it moves");
      node.cluster.split(group());
    }
    drivers().split.checkProgress(leads(), false, false);
  }

  List<String> taskProblems() {
    return drivers().tasks.problems();
  }

  ObservedShard observeShard() {
    String outage =
        !reachesLeader() ? "has no leader" : node.diskMillis > 0 ? "has a slow disk" : null;
    return new ObservedShard(
        shard, outage, !reachesLeader(), false, null, drivers().leadership.servingVoters());
  }

  Replica status() {
    Replica.Role role =
        switch (state) {
          case VOTER -> leads() ? Replica.Role.LEADER : Replica.Role.FOLLOWER;
          case FAILED -> Replica.Role.QUARANTINED;
          default -> Replica.Role.LEARNER;
        };
    ModelReplica leader = group().leader;
    return Replica.newBuilder()
        .setShard(shard)
        .setRole(role)
        .setLeaderId(leader != null && hearsLeader() ? leader.node.id : "")
        .setCommitIndex(lastIndex)
        .setAppliedIndex(appliedIndex)
        .addAllVoters(knownVoters.isEmpty() && isRunning ? voterIds() : knownVoters)
        .build();
  }

  private void check(boolean holds, String promise) {
    node.cluster.check(holds, promise, this);
  }

  private void checkSafety(Local action) {
    boolean isVoter = group().isVoter(node.id);
    if (action == Local.DELETE || action == Local.DISCARD_FILES) {
      check(
          node.cluster.nodes.stream()
              .anyMatch(other -> other != node && other.replica(shard).lastIndex >= lastIndex),
          "the last good copy is deleted");
      check(!isVoter, "a voter loses its log");
    } else if (action == Local.START_LEARNER && !isOnDisk) {
      check(!isVoter, "an empty replica votes");
      check(node.freeBytes >= BYTES, "a copy does not fit");
    }
  }

  @Override
  public void retain(RaftMembership expected, List<String> kept) throws IOException {
    // A replica that is being rebuilt removes only itself, and has no usable copy.
    if (!state.isRebuilding()) {
      check(
          kept.stream()
              .map(group()::replica)
              .allMatch(one -> one.state == ReplicaState.VOTER && one.responds()),
          "a voter is removed before its replacement has caught up");
      check(
          kept.size() >= node.process.map.map().replicas(),
          "a shard drops below its replication factor");
    }
    node.cluster.reconcileDue();
    if (!group().retain(expected, kept)) {
      throw new IOException("the voters have changed");
    }
  }

  @Override
  public void add(RaftMembership expected, String memberId) throws IOException {
    node.cluster.reconcileDue();
    group().add(memberId);
    throw new IOException("the request timed out, but the change continues");
  }

  @Override
  public void promoteAt(long index, Duration timeout) {
    if (appliedIndex >= index) {
      state = ReplicaState.VOTER;
    }
  }

  @Override
  public CompletableFuture<String> transferLeadership(@Nullable String toMemberId) {
    String successor = Objects.requireNonNull(toMemberId);
    return result(leads() && group().transfer(successor), successor);
  }

  @Override
  public Sample sample() {
    boolean isFollowing = state == ReplicaState.VOTER && hearsLeader() && node.diskMillis == 0;
    return new Sample(shardHealth(), node.isStalled(), isFollowing, lastIndex);
  }

  @Override
  public void signal(boolean wantsToLead, boolean suspendsHeartbeats) {
    this.wantsToLead = wantsToLead;
    this.suspendsHeartbeats = suspendsHeartbeats;
  }

  @Override
  public int number() {
    return shard;
  }

  @Override
  public boolean isLeader() {
    return leads();
  }

  @Override
  public void execute(Local action) {
    world.cover(action);
    if (action != Local.WAIT) {
      world.trace(this, state, action);
      checkSafety(action);
    }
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
    knownVoters = List.of();
    lastIndex = -1;
    appliedIndex = -1;
  }

  private Health health() {
    return new Health(
        0,
        node.freeBytes,
        RESERVE_BYTES,
        node.freeBytes < RESERVE_BYTES,
        node.diskMillis,
        reachesLeader(),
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
  public ObservedReplica observe() {
    boolean isHeldBack = node.freeBytes < BYTES;
    return new ObservedReplica(
        state(),
        isOnDisk,
        isRunning,
        isRunning,
        isHeldBack,
        leads(),
        leaderlessMillis(),
        appliedIndex,
        lastIndex,
        voterIds(),
        lagByFollower(),
        List.of(),
        shardHealth());
  }

  boolean leads() {
    return group().leader == this;
  }

  long leaderlessMillis() {
    return world.millis() - leaderSeenMillis;
  }

  @Override
  public long appliedIndex() {
    return appliedIndex;
  }

  @Override
  public List<String> voterIds() {
    return group().nextVoters;
  }

  Map<String, Long> lagByFollower() {
    return followers()
        .collect(Collectors.toMap(other -> other.node.id, other -> lastIndex - other.lastIndex));
  }

  ShardHealth shardHealth() {
    Map<String, Health> reports =
        followers()
            .filter(other -> voterIds().contains(other.node.id))
            .collect(Collectors.toMap(other -> other.node.id, ModelReplica::health));
    return new ShardHealth(node.id, health(), node.diskMillis, reports, voterIds().size());
  }

  @Nullable RaftMembership currentGroup() {
    ModelReplica leader = group().leader;
    return leader != null && canAsk(leader) ? group().describe() : null;
  }

  @Override
  public @Nullable RaftMembership describe() {
    RaftMembership current = currentGroup();
    return current != null && state == ReplicaState.VOTER && !leads() && world.chance(0.05)
        ? group().outdated
        : current;
  }

  @Override
  public Map<String, String> addresses(List<String> memberIds) {
    return memberIds.stream()
        .collect(Collectors.toMap(id -> id, id -> node.cluster.node(id).member().raft()));
  }

  @Override
  public OptionalLong replicaBytes(String memberId) {
    return OptionalLong.of(BYTES);
  }

  @Override
  public String toString() {
    return node.id + "/" + shard;
  }
}
