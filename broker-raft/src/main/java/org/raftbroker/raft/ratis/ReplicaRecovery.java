package org.raftbroker.raft.ratis;

import java.io.IOException;
import java.util.List;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.jspecify.annotations.Nullable;
import org.raftbroker.raft.ratis.Quarantine.Mark;
import org.raftbroker.raft.ratis.Quarantine.Step;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Brings a replica into its group without an operator: a new one, one whose disk was lost, or one
 * that was damaged. First, the other replicas agree to continue without its vote, if it has one.
 * Then its remaining files are set aside. It starts empty, and the leader sends it a snapshot and
 * the log after that before it counts as a voter. Each step can be repeated, so a crash in between
 * does no harm. If too few voters are left to agree, nothing happens, and an operator must decide
 * what to do.
 *
 * <p>One thread at a time; may block for half a minute.
 */
record ReplicaRecovery(RatisReplica replica, RaftPeerId self) {
  private static final Logger log = LoggerFactory.getLogger(ReplicaRecovery.class);

  /** How long one attempt waits for the replica to apply the last entries before it counts. */
  private static final long CATCH_UP_MILLIS = 2_000;

  /** A voter that does not hear from an existing leader for this long has lost its sender. */
  private static final long FORGOTTEN_MILLIS = 10_000;

  /** Takes as many steps as possible now; {@code placement} is empty while it is unknown. */
  void goOn(List<String> placement) throws IOException {
    Mark mark = replica.quarantine.mark();
    if (mark == null) {
      return;
    }
    if (replica.log.leads()) {
      replica.group.stepDown(); // as leader it would send damaged data to others
      return;
    }
    Voters.Known known = replica.voters.ask(self);
    if (known == null || known.isChanging()) {
      if (mark.step() == Step.REJOINING && replica.isOnDisk()) {
        // There may be no leader because this replica, which may already be a voter, does not vote.
        replica.ensureStartedEmpty(mark);
      }
      return;
    }
    boolean wanted = placement.isEmpty() || placement.contains(self.toString());
    if (mark.step() == Step.FOUND) {
      if (replica.group.running() != null
          && known.has(self)
          && known.voters().size() < placement.size()) {
        // The store is damaged, but the log still counts. The missing replica must arrive first.
        return;
      }
      if (known.has(self)) {
        replica.voters.keepOnly(known, id -> !id.equals(self));
      }
      mark = reached(Step.LEFT, mark);
    }
    if (mark.step() == Step.LEFT) {
      replica.setAsideFiles(mark.isNew() ? null : replica.quarantine.keptFiles());
      mark = reached(Step.REJOINING, mark);
    }
    if (mark.step() == Step.REJOINING) {
      if (wanted) {
        join(mark);
      } else {
        leave();
      }
    }
  }

  private Mark reached(Step step, Mark before) throws IOException {
    Mark mark = new Mark(step, before.why(), before.isNew());
    replica.quarantine.set(mark);
    log.atInfo()
        .addKeyValue("shard", replica.number)
        .addKeyValue("step", step)
        .log("replica is joining its group");
    return mark;
  }

  private void join(Mark mark) throws IOException {
    replica.ensureStartedEmpty(mark);
    Voters.Known known = replica.voters.ask(self);
    RaftPeer own = replica.peers.get(self);
    if (known == null || own == null) {
      return;
    }
    if (!known.has(self)) {
      replica.voters.add(known, own);
      known = replica.voters.ask(self);
    }
    if (known == null || !known.has(self)) {
      return;
    }
    // Ratis adds a voter if no sender reports that it lags, so also if its sender has died.
    if (replica.awaitApplied(known.committedIndex(), CATCH_UP_MILLIS)) {
      replica.arrived();
      log.atInfo().addKeyValue("shard", replica.number).log("replica is up to date and votes");
    } else if (replica.log.leaderlessMillis() > FORGOTTEN_MILLIS) {
      // Removing it and adding it again gives it a new sender.
      reached(Step.FOUND, mark);
    }
  }

  /** Removes the replica, which is not wanted any more. */
  private void leave() throws IOException {
    Voters.@Nullable Known known = replica.voters.ask(self);
    if (known == null) {
      return;
    }
    if (known.has(self)) {
      replica.voters.keepOnly(known, id -> !id.equals(self));
    }
    replica.delete();
  }
}
