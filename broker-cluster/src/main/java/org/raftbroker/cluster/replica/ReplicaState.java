package org.raftbroker.cluster.replica;

/**
 * The lifecycle state of a node's replica of one shard. A new or corrupt replica passes through
 * {@link #QUARANTINED}, {@link #DEMOTED} and {@link #LEARNER}, which survive a crash.
 */
public enum ReplicaState {
  /** The node has no replica. */
  ABSENT,
  /** Bootstrapping or a split is about to create the replica, as one of the initial voters. */
  PENDING,
  /** The replica is corrupt or empty, but the Raft group may still count it as a voter. */
  QUARANTINED,
  /** The Raft group no longer counts the replica as a voter, so its files can be discarded. */
  DEMOTED,
  /** The replica is being copied from the leader, and does not serve yet. */
  LEARNER,
  /** The replica is running, and is a voter as far as it knows. */
  VOTER,
  /** The replica has stopped with intact files, for example because the disk was full. */
  FAILED;

  /** Returns whether the replica needs a full copy of the data. */
  public boolean isRebuilding() {
    return this == QUARANTINED || this == DEMOTED || this == LEARNER;
  }
}
