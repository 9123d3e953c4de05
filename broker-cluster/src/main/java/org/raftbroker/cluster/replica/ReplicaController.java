package org.raftbroker.cluster.replica;

import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.TimeoutException;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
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
 * <p>If a follower needs a snapshot that does not fit beside its old replica, the leader removes it
 * from the voters. The follower then deletes its replica and joins again, as after a lost disk.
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

  /** The number of decisions between attempts to restart a failed replica. */
  private static final int RESTART_INTERVAL = 5;

  /** The number of decisions for which a surplus leader waits for the preferred leader. */
  private static final int HAND_OVER_DELAY = 15;

  /**
   * The number of decisions for which a leader may ignore a new voter. Outlasts its first
   * heartbeat.
   */
  private static final int MAX_IGNORED_DECISIONS = 3;

  private final String selfId;
  private final ProgressDeadline deadline;
  private ReplicaAction previous = Local.WAIT;
  private int failedDecisions;
  private int handOverDecisions;
  private int ignoredDecisions;
  private boolean isQueued;
  private long highestAppliedIndex = -1;

  /**
   * The input of one decision.
   *
   * @param replica must have been observed before {@code group}
   * @param placement the members that should have a replica. While it is unknown (empty), replicas
   *     are only repaired
   * @param group the leader's membership; null if it is changing, unknown or not {@linkplain
   *     #needsGroup needed}
   * @param copyBytes the disk space for a copy of the leader's replica; empty if it is unknown or
   *     not {@linkplain #needsCopySize needed}
   */
  public record Observation(
      ObservedReplica replica,
      List<String> placement,
      @Nullable RaftMembership group,
      OptionalLong copyBytes) {}

  public ReplicaController(String selfId, LongSupplier nanoClock) {
    this.selfId = selfId;
    this.deadline = new ProgressDeadline(nanoClock);
  }

  /**
   * Returns whether the next decision depends on the membership, which costs a call to the leader.
   */
  public boolean needsGroup(ObservedReplica replica, List<String> placement) {
    return switch (replica.state()) {
      case PENDING, ABSENT -> false;
      case QUARANTINED, DEMOTED, LEARNER -> !replica.leads();
      case VOTER ->
          replica.leads()
              ? hasSurplusVoters(replica, placement) || replaceable(replica, placement).isPresent()
              : mayBeRemoved(replica, placement);
      case FAILED -> (failedDecisions + 1) % RESTART_INTERVAL == 0;
    };
  }

  /** Returns whether the next decision may start a copy, and thus depends on its size. */
  public static boolean needsCopySize(ObservedReplica replica) {
    return replica.state() == ReplicaState.LEARNER && !replica.isOnDisk();
  }

  /** Returns the next action. */
  public ReplicaAction decide(Observation seen) {
    RaftMembership group = seen.group;
    ignoredDecisions =
        group != null && isLeaderless(seen.replica) && previous instanceof CatchUp
            ? ignoredDecisions + 1
            : 0;
    isQueued = group != null && !group.learners().isEmpty() && !group.learners().contains(selfId);
    previous =
        switch (seen.replica.state()) {
          case PENDING -> Local.WAIT;
          case ABSENT -> seen.placement.contains(selfId) ? Local.CREATE : Local.WAIT;
          case QUARANTINED, DEMOTED, LEARNER -> rebuild(seen);
          case VOTER -> seen.replica.leads() ? lead(seen) : follow(seen);
          case FAILED -> restart(seen);
        };
    return previous;
  }

  private ReplicaAction rebuild(Observation seen) {
    ObservedReplica replica = seen.replica;
    boolean isLearner = replica.state() == ReplicaState.LEARNER;
    if (replica.leads()) {
      // A learner that leads has applied every entry. A corrupt leader would spread its data.
      return isLearner ? new CatchUp(replica.appliedIndex()) : Local.STEP_DOWN;
    }
    RaftMembership group = seen.group;
    if (group == null) {
      // A learner may already be a voter, whose vote is needed to elect a leader.
      return isLearner && replica.isOnDisk() && !replica.isStarted()
          ? Local.START_LEARNER
          : Local.WAIT;
    }
    boolean isVoter = group.voters().contains(selfId);
    return switch (replica.state()) {
      case QUARANTINED -> isVoter ? leave(replica, group, seen.placement) : Local.DEMOTE;
      case DEMOTED -> isVoter ? Local.START_OVER : Local.DISCARD_FILES;
      default -> isVoter ? catchUp(replica, group) : join(seen, group);
    };
  }

  private ReplicaAction leave(
      ObservedReplica replica, RaftMembership group, List<String> placement) {
    // While a voter is missing, the log of a replica with a corrupt store still adds redundancy.
    return replica.isReplicating() && group.voters().size() < placement.size()
        ? Local.WAIT
        : remove(group, selfId);
  }

  private static RetainVoters remove(RaftMembership group, String memberId) {
    return new RetainVoters(
        group, group.voters().stream().filter(id -> !id.equals(memberId)).toList());
  }

  private ReplicaAction join(Observation seen, RaftMembership group) {
    ObservedReplica replica = seen.replica;
    // A copy that cannot finish is abandoned, because it blocks all other membership changes.
    if (isSurplus(seen.placement) || (replica.isStarted() && replica.isHeldBack())) {
      return Local.DELETE;
    }
    if (replica.isStarted()) {
      return new Join(group);
    }
    return replica.isOnDisk() ? Local.START_LEARNER : startIfItFits(replica, seen.copyBytes);
  }

  private ReplicaAction startIfItFits(ObservedReplica replica, OptionalLong needed) {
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

  private ReplicaAction catchUp(ObservedReplica replica, RaftMembership group) {
    if (!replica.isStarted()) {
      return replica.isOnDisk() ? Local.START_LEARNER : Local.START_OVER;
    }
    // Ratis also promotes a learner whose log sender has died. Rejoining creates a new sender.
    return ignoredDecisions >= MAX_IGNORED_DECISIONS
        ? Local.START_OVER
        : new CatchUp(group.committedIndex());
  }

  private ReplicaAction lead(Observation seen) {
    List<String> placement = seen.placement;
    Optional<String> replaced = replaceable(seen.replica, placement);
    if (replaced.isPresent()) {
      RaftMembership group = seen.group;
      return group != null
              && group.leaderId().equals(selfId)
              && Set.copyOf(group.voters()).equals(Set.copyOf(seen.replica.voterIds()))
          ? remove(group, replaced.get())
          : Local.WAIT;
    }
    if (!hasSurplusVoters(seen.replica, placement)) {
      handOverDecisions = 0;
      return Local.WAIT;
    }
    if (isSurplus(placement)) {
      return handOver(seen.replica, placement);
    }
    RaftMembership group = seen.replica.areCaughtUp(placement) ? seen.group : null;
    return group != null && group.leaderId().equals(selfId) && group.voters().containsAll(placement)
        ? new RetainVoters(group, placement)
        : Local.WAIT;
  }

  /**
   * Returns a follower whose replica must make room for a snapshot. The other voters must include a
   * healthy majority, because the follower's log may otherwise be needed to recover committed
   * entries.
   */
  private static Optional<String> replaceable(ObservedReplica replica, List<String> placement) {
    List<String> voters = replica.voterIds();
    // A follower that needs a snapshot is not caught up, so it does not count itself.
    long healthy = voters.stream().filter(id -> replica.areCaughtUp(List.of(id))).count();
    return replica.followersWithoutRoom().stream()
        .filter(id -> voters.contains(id) && placement.contains(id))
        .findFirst()
        .filter(id -> healthy > voters.size() / 2);
  }

  /**
   * Chooses a successor if the preferred leader is unresponsive, or too unhealthy to request
   * leadership.
   */
  private ReplicaAction handOver(ObservedReplica replica, List<String> placement) {
    if (replica.lagByFollower().containsKey(placement.get(0))
        && ++handOverDecisions % HAND_OVER_DELAY != 0) {
      return Local.WAIT;
    }
    return replica.shardHealth().followers().entrySet().stream()
        .filter(follower -> !follower.getValue().isLow() && follower.getValue().reachesLeader())
        .sorted(Comparator.comparingLong(follower -> follower.getValue().delayMillis()))
        .map(Map.Entry::getKey)
        .filter(id -> placement.contains(id) && replica.areCaughtUp(List.of(id)))
        .findFirst()
        .<ReplicaAction>map(TransferLeadership::new)
        .orElse(Local.WAIT);
  }

  private ReplicaAction follow(Observation seen) {
    return mayBeRemoved(seen.replica, seen.placement) && isRemoved(seen)
        ? Local.DELETE
        : Local.WAIT;
  }

  private ReplicaAction restart(Observation seen) {
    if (++failedDecisions % RESTART_INTERVAL != 0) {
      return Local.WAIT;
    }
    return isRemoved(seen) ? Local.DELETE : Local.RESTART;
  }

  private boolean mayBeRemoved(ObservedReplica replica, List<String> placement) {
    // No leader contacts a replica that was removed while its node was down.
    return !placement.isEmpty() && (isSurplus(placement) || isLeaderless(replica));
  }

  private boolean isRemoved(Observation seen) {
    // A deposed leader may briefly report a membership from before this replica joined.
    long appliedIndex = seen.replica.appliedIndex();
    RaftMembership group = seen.group;
    return group != null
        && group.committedIndex() >= appliedIndex
        && !group.voters().contains(selfId);
  }

  private static boolean isLeaderless(ObservedReplica replica) {
    return replica.leaderlessMillis() > LEADERLESS_TIMEOUT_MILLIS;
  }

  private boolean isSurplus(List<String> placement) {
    return !placement.isEmpty() && !placement.contains(selfId);
  }

  private static boolean hasSurplusVoters(ObservedReplica replica, List<String> placement) {
    List<String> voters = replica.voterIds();
    return !placement.isEmpty() && voters.containsAll(placement) && !placement.containsAll(voters);
  }

  /**
   * Checks that pending work advances. Must be called after each series of decisions.
   *
   * @throws TimeoutException with the reason, if the work is blocked or has stalled
   */
  public void checkProgress(ObservedReplica replica, List<String> placement)
      throws TimeoutException {
    if (previous instanceof Blocked blocked) {
      deadline.reset();
      throw new TimeoutException(blocked.reason());
    } else if (replica.state().isRebuilding() && isQueued) {
      deadline
          .reset(); // a leader adds one replica at a time, and the other learner reports its own
      // stall
    } else if (replica.state().isRebuilding()) {
      if (replica.appliedIndex() > highestAppliedIndex) {
        highestAppliedIndex = replica.appliedIndex();
        deadline.reset(); // the files shrink whenever the learner purges its log
      }
      deadline.check(
          replica.receivedBytes(),
          "the new replica is not catching up;"
              + " check this node's disk space and its connection to the leader");
    } else if (replica.leads() && hasSurplusVoters(replica, placement)) {
      List<String> awaited =
          placement.stream().filter(id -> !replica.areCaughtUp(List.of(id))).toList();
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
