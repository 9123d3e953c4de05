package org.raftbroker.cluster.replica;

import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.concurrent.TimeoutException;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.leadership.ShardHealth;
import org.raftbroker.cluster.replica.ReplicaAction.Blocked;
import org.raftbroker.cluster.replica.ReplicaAction.CatchUp;
import org.raftbroker.cluster.replica.ReplicaAction.Join;
import org.raftbroker.cluster.replica.ReplicaAction.Local;
import org.raftbroker.cluster.replica.ReplicaAction.RetainVoters;
import org.raftbroker.cluster.replica.ReplicaAction.TransferLeadership;
import org.raftbroker.time.ProgressDeadline;

/**
 * Reconciles one node's replica of a shard with the shard's placement. A placed replica joins the
 * Raft group and catches up. The leader then removes the surplus voters, and each removed replica
 * deletes itself.
 *
 * <p>A replica that is corrupt or has lost its disk leaves the voters before it starts empty,
 * because its vote could elect a leader that lacks acknowledged entries. This needs a quorum of the
 * other voters.
 *
 * <p>Not thread-safe. The controller's own state only paces retries, and need not survive a
 * restart.
 */
public final class ReplicaController {
  /**
   * The time without a leader after which a replica checks its membership. Exceeds the duration of
   * an election.
   */
  private static final long LEADERLESS_TIMEOUT_MILLIS = 10_000;

  /** Maximum lag of an up-to-date replica. A busy shard commits this many entries very quickly. */
  private static final long MAX_LAG_ENTRIES = 1_000;

  /** The number of decisions between attempts to restart a failed replica. */
  private static final int RESTART_INTERVAL = 5;

  /** The number of decisions for which a surplus leader waits for the preferred leader. */
  private static final int HAND_OVER_DELAY = 15;

  private final String selfId;
  private final ObservedReplica replica;
  private final ProgressDeadline deadline;
  private ReplicaAction previous = Local.WAIT;
  private int failedDecisions;
  private int handOverDecisions;

  public ReplicaController(String selfId, ObservedReplica replica, LongSupplier nanoClock) {
    this.selfId = selfId;
    this.replica = replica;
    this.deadline = new ProgressDeadline(nanoClock);
  }

  /**
   * Returns the next action.
   *
   * @param placement the members that should have a replica. While it is unknown (empty), replicas
   *     are only repaired
   */
  public ReplicaAction decide(List<String> placement) {
    ReplicaState state = replica.state();
    previous =
        switch (state) {
          case PENDING -> Local.WAIT;
          case ABSENT -> placement.contains(selfId) ? Local.CREATE : Local.WAIT;
          case QUARANTINED, DEMOTED, LEARNER -> rebuild(state, placement);
          case VOTER -> replica.leads() ? lead(placement) : follow(placement);
          case FAILED -> restart();
        };
    return previous;
  }

  private ReplicaAction rebuild(ReplicaState state, List<String> placement) {
    if (replica.leads()) {
      // A learner that leads has applied every entry. A corrupt leader would spread its data.
      return state == ReplicaState.LEARNER ? new CatchUp(replica.appliedIndex()) : Local.STEP_DOWN;
    }
    RaftMembership group = stableGroup();
    if (group == null) {
      // A learner may already be a voter, whose vote is needed to elect a leader.
      return state == ReplicaState.LEARNER && replica.isOnDisk() && !replica.isStarted()
          ? Local.START_LEARNER
          : Local.WAIT;
    }
    boolean isVoter = group.voters().contains(selfId);
    return switch (state) {
      case QUARANTINED -> isVoter ? leave(group, placement) : Local.DEMOTE;
      case DEMOTED -> isVoter ? Local.START_OVER : Local.DISCARD_FILES;
      default -> isVoter ? catchUp(group) : join(group, placement);
    };
  }

  private ReplicaAction leave(RaftMembership group, List<String> placement) {
    // While a voter is missing, the log of a replica with a corrupt store still adds redundancy.
    return replica.isReplicating() && group.voters().size() < placement.size()
        ? Local.WAIT
        : new RetainVoters(
            group, group.voters().stream().filter(id -> !id.equals(selfId)).toList());
  }

  private ReplicaAction join(RaftMembership group, List<String> placement) {
    // A copy that cannot finish is abandoned, because it blocks all other membership changes.
    if (isSurplus(placement) || (replica.isStarted() && replica.isHeldBack())) {
      return Local.DELETE;
    }
    if (replica.isStarted()) {
      return new Join(group);
    }
    return replica.isOnDisk() ? Local.START_LEARNER : startIfItFits(group);
  }

  private ReplicaAction startIfItFits(RaftMembership group) {
    OptionalLong needed = replica.queryReplicaBytes(group.leaderId());
    if (needed.isEmpty()) {
      return Local.WAIT;
    }
    long usable = Math.max(0, replica.shardHealth().leader().usableBytes());
    return needed.getAsLong() <= usable
        ? Local.START_LEARNER
        : new Blocked(
            ("the replica needs %s bytes, but the disk of %s has room for %s;"
                    + " enlarge the disk, delete messages, or drain the node")
                .formatted(needed.getAsLong(), selfId, usable));
  }

  private ReplicaAction catchUp(RaftMembership group) {
    if (!replica.isStarted()) {
      return replica.isOnDisk() ? Local.START_LEARNER : Local.START_OVER;
    }
    // Ratis also promotes a learner whose log sender has died. Rejoining creates a new sender.
    return previous instanceof CatchUp && isLeaderless()
        ? Local.START_OVER
        : new CatchUp(group.committedIndex());
  }

  private ReplicaAction lead(List<String> placement) {
    if (!hasSurplusVoters(placement)) {
      handOverDecisions = 0;
      return Local.WAIT;
    }
    if (isSurplus(placement)) {
      return handOver(placement);
    }
    RaftMembership group = areCaughtUp(replica, placement) ? stableGroup() : null;
    return group != null && group.leaderId().equals(selfId) && group.voters().containsAll(placement)
        ? new RetainVoters(group, placement)
        : Local.WAIT;
  }

  /**
   * Chooses a successor if the preferred leader is unresponsive, or too unhealthy to request
   * leadership.
   */
  private ReplicaAction handOver(List<String> placement) {
    if (replica.lagByFollower().containsKey(placement.get(0))
        && ++handOverDecisions % HAND_OVER_DELAY != 0) {
      return Local.WAIT;
    }
    return replica.shardHealth().followers().entrySet().stream()
        .filter(follower -> !follower.getValue().isLow() && follower.getValue().reachesLeader())
        .sorted(Comparator.comparingLong(follower -> follower.getValue().delayMillis()))
        .map(Map.Entry::getKey)
        .filter(id -> placement.contains(id) && areCaughtUp(replica, List.of(id)))
        .findFirst()
        .<ReplicaAction>map(TransferLeadership::new)
        .orElse(Local.WAIT);
  }

  private ReplicaAction follow(List<String> placement) {
    // No leader contacts a replica that was removed while its node was down.
    boolean mayBeRemoved = !placement.isEmpty() && (isSurplus(placement) || isLeaderless());
    return mayBeRemoved && isRemoved() ? Local.DELETE : Local.WAIT;
  }

  private ReplicaAction restart() {
    if (++failedDecisions % RESTART_INTERVAL != 0) {
      return Local.WAIT;
    }
    return isRemoved() ? Local.DELETE : Local.RESTART;
  }

  private boolean isRemoved() {
    // A deposed leader may briefly report a membership from before this replica joined.
    long appliedIndex = replica.appliedIndex();
    RaftMembership group = stableGroup();
    return group != null
        && group.committedIndex() >= appliedIndex
        && !group.voters().contains(selfId);
  }

  private @Nullable RaftMembership stableGroup() {
    RaftMembership group = replica.queryGroup();
    return group == null || group.isChanging() ? null : group;
  }

  private boolean isLeaderless() {
    return replica.leaderlessMillis() > LEADERLESS_TIMEOUT_MILLIS;
  }

  private boolean isSurplus(List<String> placement) {
    return !placement.isEmpty() && !placement.contains(selfId);
  }

  private boolean hasSurplusVoters(List<String> placement) {
    List<String> voters = replica.voterIds();
    return !placement.isEmpty() && voters.containsAll(placement) && !placement.containsAll(voters);
  }

  /** Returns whether each member is the given leader, or serves as its up-to-date follower. */
  public static boolean areCaughtUp(ObservedReplica leader, List<String> members) {
    ShardHealth health = leader.shardHealth();
    Map<String, Long> lags = leader.lagByFollower();
    return members.stream()
        .filter(id -> !id.equals(health.leaderId()))
        .allMatch(
            id -> health.serves(id) && lags.getOrDefault(id, Long.MAX_VALUE) < MAX_LAG_ENTRIES);
  }

  /**
   * Checks that pending work advances. Must be called after each series of decisions.
   *
   * @throws TimeoutException with the reason, if the work is blocked or has stalled
   */
  public void checkProgress(List<String> placement) throws TimeoutException {
    if (previous instanceof Blocked blocked) {
      deadline.reset();
      throw new TimeoutException(blocked.reason());
    } else if (replica.state().isRebuilding()) {
      deadline.check(
          replica.receivedBytes() + replica.appliedIndex(),
          "the new replica is not catching up;"
              + " check this node's disk space and its connection to the leader");
    } else if (replica.leads() && hasSurplusVoters(placement)) {
      List<String> awaited =
          placement.stream().filter(id -> !areCaughtUp(replica, List.of(id))).toList();
      deadline.check(
          0,
          "the old replica cannot be removed while "
              + (awaited.isEmpty() ? "another replica" : String.join(", ", awaited))
              + " lags, is unreachable or lacks disk space");
    } else {
      deadline.reset();
    }
  }
}
