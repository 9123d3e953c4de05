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
import org.raftbroker.cluster.leadership.SnapshotFit;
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
  private static final long CATCH_UP_ENTRIES_PER_TICK = 400;

  /** How long a request for leadership may outlast the last successful call to the leader. */
  private static final long STALE_REQUEST_MILLIS = 1_500;

  private static final long MIN_BACKOFF_MILLIS = 10_000;

  final ModelNode node;
  final ModelLog log;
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
    this.log = new ModelLog(this);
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

  ModelGroup group() {
    return node.cluster.groups.get(shard);
  }

  void startAsVoter(long index) {
    state = ReplicaState.VOTER;
    install(index);
    isOnDisk = true;
    isRunning = true;
    isClaimed = true;
  }

  /** Replaces the store and the log with a snapshot. */
  void install(long index) {
    lastIndex = index;
    appliedIndex = index;
    log.startAt(Math.max(0, index));
  }

  boolean hasData() {
    return lastIndex >= 0;
  }

  long usedBytes() {
    return (hasData() ? BYTES : 0) + log.downloadedBytes();
  }

  void restartProcess() {
    drivers = null;
    log.restartProcess();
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
   * Returns whether the replica has a log with which it can vote after a restart. A pending clone
   * does not count: it is never created if the parent shard moves away before this node applies the
   * split.
   */
  boolean canVote() {
    return switch (state()) {
      case VOTER, FAILED -> true;
      case LEARNER -> isOnDisk;
      case ABSENT, PENDING, QUARANTINED, DEMOTED -> false;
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
      if (log.acceptsEntries()) {
        lastIndex = Math.min(leaderIndex, lastIndex + CATCH_UP_ENTRIES_PER_TICK);
      }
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
      // The model's next election can end before this replica's next check; a real one cannot.
      wantsToLead = false;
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
    String publishError =
        leads() ? shardHealth().diskFull().map(Exception::getMessage).orElse(null) : null;
    return new ObservedShard(
        shard, outage, !reachesLeader(), false, publishError, drivers().leadership.servingVoters());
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
      check(node.freeBytes() >= BYTES, "a copy does not fit");
    }
  }

  @Override
  public void retain(RaftMembership expected, List<String> kept) throws IOException {
    // A replica that is being rebuilt removes only itself, and has no usable copy.
    if (!state.isRebuilding()) {
      checkRemoval(expected.voters(), kept);
    }
    node.cluster.reconcileDue();
    if (!group().retain(expected, kept)) {
      throw new IOException("the voters have changed");
    }
  }

  private void checkRemoval(List<String> voters, List<String> kept) {
    List<String> placement =
        Objects.requireNonNull(node.mapToFollow()).safePlacement(shard, voters);
    List<ModelReplica> replaced =
        voters.stream()
            .filter(id -> placement.contains(id) && !kept.contains(id))
            .map(group()::replica)
            .toList();
    replaced.forEach(one -> one.checkReplacement(kept, voters.size() / 2 + 1));
    if (replaced.isEmpty()) {
      check(
          kept.stream()
              .map(group()::replica)
              .allMatch(one -> one.state == ReplicaState.VOTER && one.responds()),
          "a voter is removed before its replacement has caught up");
      check(
          kept.size() >= node.process.map.map().replicas(),
          "a shard drops below its replication factor");
    }
  }

  /** Checks the removal of this replica from the voters, although it is placed on its node. */
  private void checkReplacement(List<String> kept, int majority) {
    world.cover(ModelLog.Path.REPLICA_IS_REPLACED);
    List<ModelReplica> copies =
        kept.stream()
            .map(group()::replica)
            .filter(one -> one.state == ReplicaState.VOTER && one.lastIndex >= lastIndex)
            .toList();
    check(copies.size() >= majority, "a replica that a recovery may need is discarded");
    check(
        copies.stream().filter(one -> one.responds() && !one.log.needsSnapshot()).count()
            >= majority,
        "a replica is replaced without a healthy majority");
    check(lacksRoom(), "a replica is replaced although it can catch up");
    check(node.freeBytes() + usedBytes() >= BYTES, "a replica is replaced in vain");
  }

  /** Returns whether the replica needs a snapshot that would consume the disk's reserve. */
  boolean lacksRoom() {
    return log.needsSnapshot()
        && node.freeBytes() + log.downloadedBytes() < BYTES + ModelNode.RESERVE_BYTES;
  }

  @Override
  public void add(RaftMembership expected, String memberId) throws IOException {
    node.cluster.reconcileDue();
    group().add(memberId);
    throw new IOException("the request timed out, but the change continues");
  }

  @Override
  public void promoteAt(long index, Duration timeout) {
    // Ratis reports a leader as ready only after it has applied an entry of its own term.
    if (appliedIndex >= index && (!leads() || appliedIndex > group().electedIndex)) {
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
    install(-1);
  }

  Health health() {
    return new Health(
        0,
        node.freeBytes(),
        ModelNode.RESERVE_BYTES,
        node.isLow(),
        node.diskMillis,
        reachesLeader(),
        wantsToLead,
        state != ReplicaState.VOTER);
  }

  /** Returns this follower's health as its leader records it. */
  private Health report() {
    return log.needsSnapshot() ? health().catchingUp() : health();
  }

  Stream<ModelReplica> followers() {
    return leads() ? group().connected().stream().filter(other -> other != this) : Stream.empty();
  }

  @Override
  public ReplicaState state() {
    return state == ReplicaState.ABSENT && node.awaitsClone(shard) ? ReplicaState.PENDING : state;
  }

  @Override
  public ObservedReplica observe() {
    return new ObservedReplica(
        state(),
        isOnDisk,
        isRunning,
        isRunning,
        log.isHeldBack(),
        leads(),
        leaderlessMillis(),
        appliedIndex,
        lastIndex + log.downloadedBytes(),
        voterIds(),
        lagByFollower(),
        followers()
            .filter(other -> other.log.fit() == SnapshotFit.INSTEAD)
            .map(other -> other.node.id)
            .toList(),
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
            .collect(Collectors.toMap(other -> other.node.id, ModelReplica::report));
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
