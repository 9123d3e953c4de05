package org.raftbroker.raft.read;

import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.raftbroker.raft.consensus.RaftState;
import org.raftbroker.raft.consensus.ReplicatedLog;

/**
 * Determines a shard's commit index. A replica that has applied this index has everything that was
 * acknowledged before the call (ReadIndex; Ongaro's Raft thesis, section 6.4). The leader's commit
 * index is valid only if that node is still the leader, so a majority of voters must confirm that
 * they have seen no higher term. The local replica counts as one of these voters, so with three
 * voters a single query is enough.
 *
 * <p>Ratis has its own read index, but it does not reconfirm leadership until the leader commits
 * something: a leader that was deposed meanwhile would return stale data.
 *
 * <p>Thread-safe; never blocks.
 */
record ReadIndex(String selfId, ReplicatedLog own, Function<String, ShardQueries> others) {
  /** Returns the commit index; fails if no leader is known, or if no majority confirms it. */
  CompletableFuture<Long> find() {
    RaftState here;
    try {
      here = own.raftState();
    } catch (RuntimeException e) {
      return CompletableFuture.failedFuture(e);
    }
    String leader = here.leads() ? selfId : own.leaderId();
    if (leader == null) {
      return CompletableFuture.failedFuture(new IllegalStateException("no leader is known"));
    }
    return leader.equals(selfId)
        ? new QuorumCheck(leader, here).with(selfId, here).confirmed()
        : ask(leader)
            .thenCompose(there -> new QuorumCheck(leader, there).with(selfId, here).confirmed());
  }

  private CompletableFuture<RaftState> ask(String member) {
    try {
      return others.apply(member).raftState();
    } catch (RuntimeException e) {
      return CompletableFuture.failedFuture(e); // unreachable
    }
  }

  /** Confirms that the leader has not been deposed. */
  private final class QuorumCheck {
    private final RaftState leader;
    private final CompletableFuture<Long> index = new CompletableFuture<>();

    // Guarded by "this".
    private final Set<String> agree = new HashSet<>();
    private int open;

    QuorumCheck(String leaderId, RaftState leader) {
      this.leader = leader;
      if (leader.leads()) {
        agree.add(leaderId);
      } else {
        index.completeExceptionally(new IllegalStateException(leaderId + " is not the leader"));
      }
    }

    synchronized QuorumCheck with(String member, @Nullable RaftState raftState) {
      if (raftState != null && raftState.term() > leader.term()) {
        index.completeExceptionally(
            new IllegalStateException(
                member + " reports a newer leader in term " + raftState.term()));
      } else if (raftState != null) {
        agree.add(member);
      }
      if (leader.isMajority(agree)) {
        index.complete(leader.committedIndex());
      }
      return this;
    }

    CompletableFuture<Long> confirmed() {
      if (!index.isDone()) {
        pollOtherVoters();
      }
      return index;
    }

    private void pollOtherVoters() {
      Set<String> asked = new HashSet<>(leader.voters());
      asked.addAll(leader.formerVoters());
      synchronized (this) {
        asked.removeAll(agree);
        open = asked.size();
      }
      for (String member : asked) {
        var _ = ask(member).whenComplete((raftState, failure) -> responded(member, raftState));
      }
    }

    private synchronized void responded(String member, @Nullable RaftState raftState) {
      with(member, raftState);
      if (--open == 0 && !index.isDone()) {
        index.completeExceptionally(
            new IllegalStateException("no quorum confirmed the leader of term " + leader.term()));
      }
    }
  }
}
