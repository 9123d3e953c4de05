package org.raftbroker.raft.ratis;

import java.io.IOException;
import java.util.List;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.jspecify.annotations.Nullable;
import org.raftbroker.raft.replica.Quarantine.Mark;
import org.raftbroker.raft.replica.Quarantine.Step;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Automatically adds a replica to its Raft group, whether the replica is new, is corrupt or has
 * lost its disk. First, the other replicas remove it from the voters, if necessary. Its remaining
 * files are then set aside. It starts empty, and becomes a voter only after the leader has sent it
 * a snapshot and the subsequent log. Each step is idempotent, so a crash between steps is harmless.
 * If the remaining voters have no quorum, nothing happens, and an operator must intervene.
 *
 * <p>Not thread-safe; may block for half a minute.
 */
record ReplicaRecovery(RatisReplica replica, RaftPeerId self) {
  private static final Logger log = LoggerFactory.getLogger(ReplicaRecovery.class);

  /** How long each attempt waits for the replica to apply the remaining committed entries. */
  private static final long CATCH_UP_MILLIS = 2_000;

  /**
   * If a leader exists but does not contact a voter for this long, the leader's log sender for that
   * voter is assumed dead.
   */
  private static final long FORGOTTEN_MILLIS = 10_000;

  /**
   * Advances the rebuild as far as currently possible. {@code placement} is empty if it is unknown.
   */
  void resume(List<String> placement) throws IOException {
    Mark mark = replica.quarantine.mark();
    if (mark == null) {
      return;
    }
    if (replica.log.leads()) {
      // Step down, because a corrupt leader would spread its corrupt data.
      replica.group.stepDown();
      return;
    }
    Voters.Known known = replica.voters.ask(self);
    if (known == null || known.isChanging()) {
      if (mark.step() == Step.REJOINING && replica.isOnDisk()) {
        // Start the replica even without a leader. It may already be a voter, and its vote may be
        // needed to elect a leader.
        replica.ensureStartedEmpty(mark);
      }
      return;
    }
    boolean wanted = placement.isEmpty() || placement.contains(self.toString());
    if (mark.step() == Step.FOUND) {
      if (replica.group.running() != null
          && known.has(self)
          && known.voters().size() < placement.size()) {
        // Postpone the rebuild until the missing voter has caught up. Although this replica's store
        // is corrupt, its log still counts towards the quorum.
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
    // Verify that the replica has really caught up. Ratis promotes a learner whenever no log sender
    // reports it as lagging, even if the sender has died.
    if (replica.awaitApplied(known.committedIndex(), CATCH_UP_MILLIS)) {
      replica.arrived();
      log.atInfo().addKeyValue("shard", replica.number).log("replica has caught up and is a voter");
    } else if (replica.log.leaderlessMillis() > FORGOTTEN_MILLIS) {
      // Removing and re-adding the replica makes the leader create a new log sender for it.
      reached(Step.FOUND, mark);
    }
  }

  /** Removes a replica that is no longer placed on this node. */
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
