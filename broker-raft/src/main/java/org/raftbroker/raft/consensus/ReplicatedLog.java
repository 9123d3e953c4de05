package org.raftbroker.raft.consensus;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.storage.Outcome;

/** The local replica's view of a shard's Raft log. Thread-safe and non-blocking. */
public interface ReplicatedLog {
  /**
   * Proposes one log entry. Entries from the same caller are proposed in call order.
   *
   * @return one outcome per submission, once a majority has fsynced the entry and this replica has
   *     applied it; fails with any exception if this replica is not the leader, or loses leadership
   *     first. After a failure, the entry may or may not be applied
   */
  CompletableFuture<List<Outcome>> append(List<Submission> submissions);

  /** Returns whether this replica is the leader and accepts entries. */
  boolean leads();

  /** Returns the leader known to this replica, or null if there is none. */
  @Nullable String leaderId();

  /** Returns how long no leader has been known, in milliseconds, or 0 if a leader is known. */
  long leaderlessMillis();

  /** Returns this replica's state in its Raft group; throws if it is not serving. */
  RaftState raftState();

  /**
   * Returns a future that completes once this replica has applied the log up to the given index.
   */
  CompletableFuture<Void> applied(long index);

  /** Returns why this replica is out of service, or null if it is in service. */
  @Nullable String problem();
}
