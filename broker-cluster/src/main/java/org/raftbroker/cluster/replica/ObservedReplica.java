package org.raftbroker.cluster.replica;

import java.util.List;
import java.util.Map;
import org.raftbroker.cluster.leadership.ShardHealth;

/**
 * The state of a local replica at one instant.
 *
 * @param isOnDisk whether the replica has any files
 * @param isStarted whether the replica has started and has not failed since
 * @param isReplicating whether the log takes part in the quorum, even if the store is corrupt
 * @param isHeldBack whether the leader has paused replication because this disk lacks space
 * @param leads whether the replica is the leader and accepts entries
 * @param leaderlessMillis for how long the replica has known no leader
 * @param appliedIndex the index of the last entry in the store, or -1 if there is none
 * @param receivedBytes during a rebuild, the size of the log and of complete or partial snapshots
 * @param voterIds the voters that this replica knows, sorted by ID
 * @param lagByFollower the number of entries that each responsive follower lacks; empty on a
 *     follower
 * @param followersWithoutRoom the followers that need a snapshot which fits on their disk only
 *     instead of their old replica, sorted by ID
 */
public record ObservedReplica(
    ReplicaState state,
    boolean isOnDisk,
    boolean isStarted,
    boolean isReplicating,
    boolean isHeldBack,
    boolean leads,
    long leaderlessMillis,
    long appliedIndex,
    long receivedBytes,
    List<String> voterIds,
    Map<String, Long> lagByFollower,
    List<String> followersWithoutRoom,
    ShardHealth shardHealth) {
  /** Maximum lag of an up-to-date replica. A busy shard commits this many entries very quickly. */
  private static final long MAX_LAG_ENTRIES = 1_000;

  public ObservedReplica {
    voterIds = List.copyOf(voterIds);
    lagByFollower = Map.copyOf(lagByFollower);
    followersWithoutRoom = List.copyOf(followersWithoutRoom);
  }

  /** Returns whether each member is this leader, or serves as its up-to-date follower. */
  public boolean areCaughtUp(List<String> members) {
    return members.stream()
        .filter(id -> !id.equals(shardHealth.leaderId()))
        .allMatch(id ->
            shardHealth.serves(id)
                && lagByFollower.getOrDefault(id, Long.MAX_VALUE) < MAX_LAG_ENTRIES);
  }
}
