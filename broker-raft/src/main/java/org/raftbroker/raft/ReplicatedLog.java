package org.raftbroker.raft;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.storage.Outcome;

/** One shard's Raft log, as this node's replica sees it. Any thread; nothing blocks. */
public interface ReplicatedLog {
  /**
   * Proposes one log entry. Entries of one caller are proposed in call order.
   *
   * @return one outcome for each submission, once a majority has fsynced the entry and this replica
   *     has applied it; fails with any exception if this replica does not lead, or stops leading
   *     before that. After a failure, the entry may or may not be applied
   */
  CompletableFuture<List<Outcome>> append(List<Submission> submissions);

  /** Returns whether this replica leads and accepts entries. */
  boolean leads();

  /** Returns the member that leads, as far as this replica knows; null while unknown. */
  @Nullable String leaderId();

  /** Returns for how long no leader has been known, in milliseconds; 0 while one is known. */
  long leaderlessMillis();

  /** Returns this replica's state in its Raft group; throws if it does not serve. */
  RaftState raftState();

  /** Completes once this replica has applied the entry at this index and all before it. */
  CompletableFuture<Void> applied(long index);

  /** Returns why this replica is out of service; null if it is in service. */
  @Nullable String problem();
}
