package org.raftbroker.cluster.replica;

import java.util.List;

/** A step that moves a replica towards its desired state. A crash after any step is harmless. */
public sealed interface ReplicaAction {
  /** The actions that need no arguments. */
  enum Local implements ReplicaAction {
    WAIT,
    /** Records a new replica, which starts as {@link ReplicaState#QUARANTINED}. */
    CREATE,
    /** Returns a learner to {@link ReplicaState#QUARANTINED}. */
    START_OVER,
    /** Records {@link ReplicaState#DEMOTED}. */
    DEMOTE,
    /** Stops the replica, sets its files aside, and records {@link ReplicaState#LEARNER}. */
    DISCARD_FILES,
    /** Starts a learner, which receives its membership and data from the leader. */
    START_LEARNER,
    RESTART,
    DELETE,
    STEP_DOWN
  }

  /** Asks the leader to copy its data to this replica, and then to make it a voter. */
  record Join(RaftMembership group) implements ReplicaAction {}

  /** Waits briefly for an entry to be applied, and if it is, records {@link ReplicaState#VOTER}. */
  record CatchUp(long index) implements ReplicaAction {}

  /** Removes all other voters, unless the membership has changed since {@code group}. */
  record RetainVoters(RaftMembership group, List<String> voters) implements ReplicaAction {}

  record TransferLeadership(String memberId) implements ReplicaAction {}

  /** Reports that nothing can be done until an operator intervenes. */
  record Blocked(String reason) implements ReplicaAction {}
}
