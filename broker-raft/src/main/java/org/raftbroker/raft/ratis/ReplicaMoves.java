package org.raftbroker.raft.ratis;

import java.io.IOException;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.RejectedExecutionException;
import java.util.function.Supplier;
import org.apache.ratis.protocol.RaftPeerId;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.Layout;
import org.raftbroker.raft.placement.ClusterMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Moves this node's replicas to where the cluster map wants them, in small steps. A replica that is
 * wanted here arrives. A leader removes the votes of unwanted replicas once all wanted ones have
 * arrived. An unwanted replica without a vote is deleted. Nothing is remembered between steps: each
 * follows from the map and from what the groups report, so interruptions do no harm.
 *
 * <p>One thread calls {@link #reconcile}, which does not block. Steps run on threads of their own,
 * one at a time for each shard.
 */
final class ReplicaMoves {
  private static final Logger log = LoggerFactory.getLogger(ReplicaMoves.class);

  /** A replica without a leader for this long, longer than elections take, checks its vote. */
  private static final long LONELY_MILLIS = 10_000;

  /** An up-to-date replica may lack so many entries: what a busy shard commits in a moment. */
  private static final long MAX_LAG_ENTRIES = 1_000;

  /** A replica that is out of service is started again every so many steps. */
  private static final int RECOVERY_STEPS = 5;

  private final RaftPeerId self;
  private final List<RatisReplica> replicas;
  private final Layout first;
  private final Supplier<@Nullable ClusterMap> wanted;
  private final ExecutorService steps;
  private final Set<Integer> underWay = ConcurrentHashMap.newKeySet();

  // Each element is only touched by the step of its shard.
  private final int[] stepsOutOfService = new int[Layout.MAX_SHARDS];

  /**
   * @param wanted returns null while unknown: then only damaged replicas are rebuilt
   */
  ReplicaMoves(
      RaftPeerId self,
      List<RatisReplica> replicas,
      Layout first,
      Supplier<@Nullable ClusterMap> wanted,
      ExecutorService steps) {
    this.self = self;
    this.replicas = replicas;
    this.wanted = wanted;
    this.steps = steps;
    this.first = first;
  }

  /** Takes the next step for a shard, unless one is in progress. */
  void reconcile(int shard) {
    if (!underWay.add(shard)) {
      return;
    }
    try {
      steps.execute(
          () -> {
            try {
              step(shard);
            } catch (IOException | RuntimeException e) {
              log.atDebug().setCause(e).addKeyValue("shard", shard).log("step failed; retrying");
            } finally {
              underWay.remove(shard);
            }
          });
    } catch (RejectedExecutionException e) {
      underWay.remove(shard); // the node is stopping
    }
  }

  private void step(int shard) throws IOException {
    RatisReplica replica = replicas.get(shard);
    ClusterMap map = wanted.get();
    boolean wantedHere = map == null || map.isPlacedOn(shard, self.toString());
    if (replica.isQuarantined()) {
      new ReplicaRecovery(replica, self).goOn(map == null ? List.of() : map.placement(shard));
    } else if (replica.isOutOfService()) {
      recover(shard, replica);
    } else if (map == null || isAboutToBeSplitOff(shard) || replica.isBootstrapping()) {
      // A replica that is being bootstrapped will start soon. Treating it as a new, empty one would
      // prevent that; if two of three nodes did so, no replica with a vote would be left for them
      // to join.
      return;
    } else if (wantedHere && !replica.isHere()) {
      if (shard >= first.count() && !replica.splits.forgo(shard)) {
        return;
      }
      replica.arrive();
      new ReplicaRecovery(replica, self).goOn(map.placement(shard));
    } else if (replica.log.leads()) {
      if (wantedHere) {
        removeUnwanted(shard, replica, map);
      } else {
        handOver(replica, map.placement(shard));
      }
    } else if (replica.isHere()
        && (!wantedHere || replica.log.leaderlessMillis() > LONELY_MILLIS)) {
      deleteIfItLostItsVote(replica);
    }
  }

  /** Returns whether this node's replica of the parent is behind, and will make this one. */
  private boolean isAboutToBeSplitOff(int shard) {
    return shard >= first.count()
        && replicas.get(first.parentOf(shard).number()).isBefore(first.parentOf(shard));
  }

  /** Starts the replica again from time to time: its failure, such as a full disk, may be over. */
  private void recover(int shard, RatisReplica replica) throws IOException {
    if (++stepsOutOfService[shard] % RECOVERY_STEPS == 0 && !deleteIfItLostItsVote(replica)) {
      replica.restart();
    }
  }

  /**
   * Deletes the replica if its vote was removed while its node was down. It does not learn of that
   * by itself, because no leader sends it anything. If there should be a replica here, the next
   * step brings a new one. Returns whether it was deleted.
   */
  private boolean deleteIfItLostItsVote(RatisReplica replica) throws IOException {
    Voters.Known known = replica.voters.ask(self);
    boolean lost = known != null && !known.isChanging() && !known.has(self);
    if (lost) {
      replica.delete();
    }
    return lost;
  }

  /** Removes the votes of unwanted replicas, once all wanted ones have arrived. */
  private void removeUnwanted(int shard, RatisReplica replica, ClusterMap map) throws IOException {
    List<String> now = replica.group.voters();
    List<String> placement = map.placement(shard);
    if (placement.isEmpty() || placement.containsAll(now) || !now.containsAll(placement)) {
      return;
    }
    // If a wanted replica is silent, or lags, a removal would leave the shard on fewer disks.
    if (!placement.stream()
        .allMatch(
            id ->
                id.equals(self.toString())
                    || (replica.group.isInTouchWith(id)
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
   * Hands leadership to another wanted replica while the preferred leader does not answer. If it
   * does answer, it asks for leadership itself as soon as it can lead.
   */
  private static void handOver(RatisReplica replica, List<String> placement) {
    if (placement.isEmpty()
        || !replica.group.voters().containsAll(placement)
        || replica.group.isInTouchWith(placement.get(0))) {
      return;
    }
    placement.stream()
        .filter(replica.group::isInTouchWith)
        .findFirst()
        .ifPresent(
            other ->
                replica
                    .transferLeadership(other)
                    .exceptionally(
                        why -> {
                          log.atDebug()
                              .setCause(why)
                              .addKeyValue("shard", replica.number)
                              .log("leadership not handed over; tried again later");
                          return "";
                        })
                    .join());
  }
}
