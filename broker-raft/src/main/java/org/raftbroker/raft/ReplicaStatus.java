package org.raftbroker.raft;

import org.jspecify.annotations.Nullable;
import org.raftbroker.storage.ArchiveState;

/**
 * The state of this node's replica of a shard, for people and metrics.
 *
 * @param leaderId the member that leads; null while unknown
 * @param commitIndex index of a log entry, not of a message; like the other indexes -1 if none
 * @param problem why the replica is out of service or cannot keep up; else null
 * @param isPruning whether its store still has subjects that a split has given to another shard
 */
public record ReplicaStatus(
    int shard,
    Role role,
    @Nullable String leaderId,
    long term,
    long commitIndex,
    long appliedIndex,
    long snapshotIndex,
    long storeBytes,
    long subjects,
    @Nullable String problem,
    ArchiveState archive,
    boolean isPruning) {
  public enum Role {
    /** This node has no replica, and none is arriving. */
    ABSENT,
    STARTING,
    LEADER,
    FOLLOWER,
    CANDIDATE,
    /** Arriving: it does not vote and is not read yet. */
    LEARNER,
    QUARANTINED
  }

  /** Returns the status of a shard of which this node has no replica. */
  public static ReplicaStatus absent(int shard, @Nullable String leaderId) {
    return new ReplicaStatus(
        shard, Role.ABSENT, leaderId, 0, -1, -1, -1, 0, 0, null, ArchiveState.NONE, false);
  }

  public boolean isAbsent() {
    return role == Role.ABSENT;
  }
}
