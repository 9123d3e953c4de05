package org.raftbroker.cluster.replica;

import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.leadership.ShardHealth;

/** The observed state of a local replica. No method has side effects. */
public interface ObservedReplica {
  ReplicaState state();

  /** Returns whether the replica has any files. */
  boolean isOnDisk();

  /** Returns whether the replica has started and has not failed since. */
  boolean isStarted();

  /** Returns whether the replica's log takes part in the quorum, even if its store is corrupt. */
  boolean isReplicating();

  /** Returns whether the leader has paused replication because this disk lacks space. */
  boolean isHeldBack();

  /** Returns whether the replica is the leader and accepts entries. */
  boolean leads();

  /** Returns for how long the replica has known no leader. */
  long leaderlessMillis();

  /** Returns the index of the last entry in the store, or -1 if there is none. */
  long appliedIndex();

  /** Returns the size of the log and snapshots, including a partially received snapshot. */
  long receivedBytes();

  /** Returns the voters that this replica knows, sorted by ID. */
  List<String> voterIds();

  /** Returns the number of entries that each responsive follower lacks. Empty on a follower. */
  Map<String, Long> lagByFollower();

  ShardHealth shardHealth();

  /** Queries the shard's leader, which may block. Returns null if no leader responds. */
  @Nullable RaftMembership queryGroup();

  /** Queries the disk space that a copy of a member's replica needs, which may block. */
  OptionalLong queryReplicaBytes(String memberId);
}
