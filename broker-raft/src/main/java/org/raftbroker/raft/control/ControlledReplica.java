package org.raftbroker.raft.control;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.leadership.ShardHealth;
import org.raftbroker.cluster.replica.ObservedReplica;
import org.raftbroker.cluster.replica.ReplicaAction;
import org.raftbroker.cluster.replica.ReplicaState;

/**
 * The operations of the drivers on a local replica. Only {@link #observe} and the lifecycle steps
 * may block.
 */
public interface ControlledReplica {
  int number();

  ReplicaState state();

  ObservedReplica observe();

  /** Returns the index of the last entry in the store, or -1 if there is none. */
  long appliedIndex();

  /** Returns the voters that this replica knows, sorted by ID. */
  List<String> voterIds();

  /** Executes a lifecycle step. One thread at a time may call this method. */
  void execute(ReplicaAction.Local step) throws IOException;

  /** Lets a learner serve, if it applies the given entry within the timeout. */
  void promoteAt(long index, Duration timeout) throws IOException;

  /** Samples the replica's health. Must be called once per leadership period. */
  Sample sample();

  /** Sets whether the replica requests leadership, and whether it withholds its heartbeats. */
  void signal(boolean wantsToLead, boolean suspendsHeartbeats);

  /** Returns whether the replica was elected, even if it accepts no entries yet. */
  boolean isLeader();

  /** See {@link RaftMember#transferLeadership}. */
  CompletableFuture<String> transferLeadership(@Nullable String toMemberId);

  /**
   * A replica's health at one instant.
   *
   * @param isFollowing whether the replica serves, knows a leader and keeps up with it
   */
  record Sample(ShardHealth health, boolean isStalled, boolean isFollowing, long committedIndex) {}
}
