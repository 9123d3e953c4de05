package org.raftbroker.raft.consensus;

import java.util.Collection;
import java.util.Set;

/**
 * A replica's state in its Raft group.
 *
 * @param term the highest term that the replica has seen
 * @param leads whether the replica is the leader in that term and has learned of all entries
 *     committed in earlier terms
 * @param committedIndex the highest log index that the replica knows to be committed
 * @param formerVoters the previous voters while a membership change is in progress; otherwise empty
 */
public record RaftState(
    long term, boolean leads, long committedIndex, Set<String> voters, Set<String> formerVoters) {
  public RaftState {
    voters = Set.copyOf(voters);
    formerVoters = Set.copyOf(formerVoters);
  }

  /**
   * Returns whether the given members form a majority. During joint consensus, they must be a
   * majority of both the old and the new voters.
   */
  public boolean isMajority(Collection<String> members) {
    return isMajority(members, voters)
        && (formerVoters.isEmpty() || isMajority(members, formerVoters));
  }

  private static boolean isMajority(Collection<String> members, Set<String> of) {
    return 2 * of.stream().filter(members::contains).count() > of.size();
  }
}
