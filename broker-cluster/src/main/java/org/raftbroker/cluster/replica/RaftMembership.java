package org.raftbroker.cluster.replica;

import java.util.List;

/**
 * A Raft group's membership, as reported by its leader.
 *
 * @param isChanging whether a membership change is in progress; {@code voters} is then the new
 *     configuration
 * @param learners the members that the leader is copying the shard to; at most one at a time
 * @param committedIndex the commit index at the time of the report
 */
public record RaftMembership(
    String leaderId,
    List<String> voters,
    boolean isChanging,
    List<String> learners,
    long committedIndex) {
  public RaftMembership {
    voters = List.copyOf(voters);
    learners = List.copyOf(learners);
  }
}
