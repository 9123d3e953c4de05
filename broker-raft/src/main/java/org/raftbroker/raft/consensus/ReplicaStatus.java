package org.raftbroker.raft.consensus;

import java.util.List;
import org.jspecify.annotations.Nullable;
import org.raftbroker.storage.ArchiveState;

/**
 * The status of the local replica of a shard, for operators and metrics.
 *
 * @param leaderId the leader, or null if unknown
 * @param commitIndex the highest committed log index; like the other indexes, -1 if there is none
 * @param problem why the replica is out of service or cannot keep up, or null if it is healthy
 * @param isPruning whether the store still contains subjects that a split moved to another shard
 * @param voters the voters in the replica's newest Raft configuration
 * @param catchUp the progress of a replica that is catching up, or null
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
    boolean isPruning,
    List<String> voters,
    @Nullable CatchUpStatus catchUp) {
  public enum Role {
    /** This node has no replica, not even a learner. */
    ABSENT,
    STARTING,
    LEADER,
    FOLLOWER,
    CANDIDATE,
    /** The replica is catching up. It does not vote or serve reads yet. */
    LEARNER,
    QUARANTINED
  }

  /** Returns the status for a shard that has no replica on this node. */
  public static ReplicaStatus absent(int shard, @Nullable String leaderId) {
    return new ReplicaStatus(
        shard,
        Role.ABSENT,
        leaderId,
        0,
        -1,
        -1,
        -1,
        0,
        0,
        null,
        ArchiveState.NONE,
        false,
        List.of(),
        null);
  }

  public boolean isAbsent() {
    return role == Role.ABSENT;
  }
}
