package org.raftbroker.raft.ratis;

import java.io.IOException;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;
import org.apache.ratis.protocol.RaftPeerId;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.message.Layout;
import org.raftbroker.time.BackgroundTask;
import org.raftbroker.time.ProgressDeadline;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reconciles the local replica of a shard with the cluster map, in small steps. A replica that is
 * placed on this node is added and catches up. Once all desired replicas have caught up, the leader
 * removes the surplus voters. A surplus replica that is no longer a voter is deleted. Each step is
 * derived only from the map and the Raft groups' reported state, so interruptions are harmless.
 *
 * <p>One thread calls {@link #reconcile}, which does not block. Steps run one at a time on separate
 * threads. A move that makes no progress fails the background task.
 */
final class ReplicaMoves {
  private static final Logger log = LoggerFactory.getLogger(ReplicaMoves.class);

  /**
   * The time without a leader after which a replica checks whether it is still a voter. Exceeds the
   * duration of an election.
   */
  private static final long LEADERLESS_TIMEOUT_MILLIS = 10_000;

  /**
   * Maximum lag, in entries, at which a replica still counts as up to date. Some lag must be
   * allowed, because a busy shard commits this many entries very quickly.
   */
  private static final long MAX_LAG_ENTRIES = 1_000;

  /** The number of reconciliation steps between attempts to restart an out-of-service replica. */
  private static final int RECOVERY_STEPS = 5;

  private final RaftPeerId self;
  private final List<RatisReplica> replicas;
  private final Layout first;
  private final Supplier<@Nullable ClusterMap> wanted;
  private final ExecutorService steps;
  private final RatisReplica replica;
  private final int shard;
  private final BackgroundTask task;
  private final AtomicBoolean isRunning = new AtomicBoolean();

  // Accessed only by the running reconciliation step.
  private final ProgressDeadline deadline = new ProgressDeadline(System::nanoTime);
  private int stepsOutOfService;

  /**
   * @param wanted supplies the desired state, or null if it is not known yet. Until it is known,
   *     the only action taken is to rebuild corrupt replicas
   */
  ReplicaMoves(
      RaftPeerId self,
      RatisReplica replica,
      List<RatisReplica> replicas,
      Layout first,
      Supplier<@Nullable ClusterMap> wanted,
      ExecutorService steps,
      BackgroundTask task) {
    this.replica = replica;
    this.shard = replica.number;
    this.task = task;
    this.self = self;
    this.replicas = replicas;
    this.wanted = wanted;
    this.steps = steps;
    this.first = first;
  }

  /** Starts the next reconciliation step, unless a step is in progress. */
  void reconcile() {
    if (isRunning.compareAndSet(false, true)) {
      steps.execute(
          () -> {
            task.run(this::stepWithDeadline);
            isRunning.set(false);
          });
    }
  }

  private void stepWithDeadline() throws IOException, TimeoutException {
    String lastError = "";
    try {
      step();
    } catch (IOException e) {
      if (!replica.isArriving()) {
        throw e;
      }
      // Record the error without failing, because the promotion request is expected to time out
      // repeatedly while a large replica is being copied.
      lastError = " (" + e.getMessage() + ")";
    }
    if (replica.isArriving()) {
      deadline.check(
          replica.receivedBytes() + replica.appliedIndex(),
          "the new replica is not catching up"
              + lastError
              + "; check this node's disk space and its connection to the leader");
    } else if (leadsWithSurplusVoters()) {
      deadline.check(
          0, "the old replica cannot be removed while another replica lags or is unreachable");
    } else {
      deadline.reset();
    }
  }

  private boolean leadsWithSurplusVoters() {
    ClusterMap map = wanted.get();
    if (map == null || !replica.log.leads()) {
      return false;
    }
    List<String> voters = replica.group.voters();
    List<String> placement = map.placement(shard);
    return !placement.isEmpty() && voters.containsAll(placement) && !placement.containsAll(voters);
  }

  private void step() throws IOException {
    ClusterMap map = wanted.get();
    boolean isAssigned = map == null || map.isPlacedOn(shard, self.toString());
    if (replica.isQuarantined()) {
      new ReplicaRecovery(replica, self).resume(map == null ? List.of() : map.placement(shard));
    } else if (replica.isOutOfService()) {
      recover();
    } else if (map == null || isAboutToBeSplitOff() || replica.isBootstrapping()) {
      // Leave a bootstrapping replica alone, because it will start soon. Treating it as a new
      // learner would prevent it from starting. If that happened on two of three nodes, there would
      // be no voter for them to join.
      return;
    } else if (isAssigned && !replica.isPresent()) {
      if (shard >= first.count() && !replica.splits.skipCloning(shard)) {
        return;
      }
      replica.arrive();
      new ReplicaRecovery(replica, self).resume(map.placement(shard));
    } else if (replica.log.leads()) {
      if (isAssigned) {
        removeUnwanted(map);
      } else {
        handOver(map.placement(shard));
      }
    } else if (replica.isPresent()
        && (!isAssigned || replica.log.leaderlessMillis() > LEADERLESS_TIMEOUT_MILLIS)) {
      deleteIfNotVoter();
    }
  }

  /**
   * Returns whether the local parent replica has yet to apply the split that will create this
   * replica.
   */
  private boolean isAboutToBeSplitOff() {
    return shard >= first.count()
        && replicas.get(first.parentOf(shard).number()).isBefore(first.parentOf(shard));
  }

  /**
   * Periodically restarts a failed replica, because the cause, such as a full disk, may have been
   * resolved.
   */
  private void recover() throws IOException {
    if (++stepsOutOfService % RECOVERY_STEPS == 0 && !deleteIfNotVoter()) {
      replica.restart();
    }
  }

  /**
   * Deletes the replica if it was removed from the voters while its node was down. The replica
   * would never find out otherwise, because no leader contacts it. If this node should have a
   * replica, the next step adds a new replica. Returns whether the replica was deleted.
   */
  private boolean deleteIfNotVoter() throws IOException {
    Voters.Known known = replica.voters.ask(self);
    boolean lost = known != null && !known.isChanging() && !known.has(self);
    if (lost) {
      replica.delete();
    }
    return lost;
  }

  /** Removes the surplus voters once all desired replicas have caught up. */
  private void removeUnwanted(ClusterMap map) throws IOException {
    List<String> now = replica.group.voters();
    List<String> placement = map.placement(shard);
    if (placement.isEmpty() || placement.containsAll(now) || !now.containsAll(placement)) {
      return;
    }
    // Keep the surplus voters while any desired replica is unresponsive or lagging, because
    // removing them would reduce redundancy.
    if (!placement.stream()
        .allMatch(
            id ->
                id.equals(self.toString())
                    || (replica.group.hasContactWith(id)
                        && replica.group.lag(id) < MAX_LAG_ENTRIES))) {
      return;
    }
    Voters.Known known = replica.voters.ask(null);
    if (known != null && known.leader().equals(self) && !known.isChanging()) {
      replica.voters.keepOnly(known, id -> placement.contains(id.toString()));
      log.atInfo()
          .addKeyValue("shard", shard)
          .addKeyValue("before", now)
          .addKeyValue("voters", placement)
          .log("replicas removed");
    }
  }

  /**
   * Transfers leadership to another desired replica if the preferred leader is unresponsive. A
   * responsive preferred leader requests leadership itself as soon as it is ready.
   */
  private void handOver(List<String> placement) {
    if (placement.isEmpty()
        || !replica.group.voters().containsAll(placement)
        || replica.group.hasContactWith(placement.get(0))) {
      return;
    }
    placement.stream()
        .filter(replica.group::hasContactWith)
        .findFirst()
        .ifPresent(other -> replica.transferLeadership(other).join());
  }
}
