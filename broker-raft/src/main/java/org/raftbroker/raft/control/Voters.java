package org.raftbroker.raft.control;

import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.replica.RaftMembership;

/**
 * Queries and changes the voters of a shard's Raft group through its local or remote leader.
 * Thread-safe; blocks.
 */
public interface Voters {
  /** Queries the members in turn until the leader responds. Returns null if no leader responds. */
  @Nullable RaftMembership describe();

  /** Like {@link #describe}, but also returns null during a membership change. */
  default @Nullable RaftMembership describeStable() {
    RaftMembership group = describe();
    return group == null || group.isChanging() ? null : group;
  }

  /**
   * Returns the disk space that a copy of a member's replica needs; empty if the member does not
   * respond.
   */
  OptionalLong replicaBytes(String memberId);

  /** Returns the Raft addresses of the given members, keyed by member ID. */
  Map<String, String> addresses(List<String> memberIds);

  /** Adds a voter once it has caught up. Throws if the leader does not confirm that in time. */
  void add(RaftMembership group, String memberId) throws IOException;

  /**
   * Removes all other voters. Throws if the result is unknown, or if the membership has changed
   * since {@code group}, so that concurrent changes never undo each other.
   */
  void retain(RaftMembership group, List<String> memberIds) throws IOException;
}
