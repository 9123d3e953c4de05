package org.raftbroker.raft.control;

import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.Reason;

/** This node's member of a shard's Raft group. Thread-safe. */
public interface RaftMember {
  /** Stops the local member of the group, if any, and keeps its files. */
  void remove();

  /** Returns whether the Raft group exists on this node, even if the group is closed. */
  boolean exists();

  /** Returns whether the group has closed itself after an error. */
  boolean isClosed();

  /** Returns whether the local member takes part in replication and elections. */
  boolean isRunning();

  /** Returns whether this node was elected, even if it accepts no entries yet. */
  boolean isLeader();

  @Nullable String leaderId();

  /** Returns the commit index known to this node, or -1 before the first commit. */
  long committedIndex();

  /**
   * Returns the voters known to this node, sorted by ID, or an empty list if there is no local
   * replica.
   */
  List<String> voters();

  /** Returns the number of committed entries that each responsive follower lacks. */
  Map<String, Long> lagByFollower();

  /**
   * Transfers leadership to another replica.
   *
   * @param toMemberId the successor, or null to choose the follower that responded most recently
   * @return the new leader's ID; fails with {@link Reason#TRANSFER_FAILED}
   */
  CompletableFuture<String> transferLeadership(@Nullable String toMemberId);

  /**
   * Gives up leadership, even during a membership change. Blocks for at most a few seconds. The
   * attempt may fail, so callers must check the leader afterwards.
   */
  void stepDown() throws IOException;
}
