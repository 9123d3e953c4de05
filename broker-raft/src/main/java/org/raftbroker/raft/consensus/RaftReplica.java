package org.raftbroker.raft.consensus;

import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;

/** The state of this node's replica of a shard, and its leadership. Thread-safe. */
public interface RaftReplica {
  /**
   * Returns whether the replica can currently serve reads. Must not block, because it is called on
   * the publish and read paths.
   */
  boolean serves();

  ReplicaStatus status();

  /** Returns why the replica cannot keep up although its data is intact, or null otherwise. */
  @Nullable String impairment();

  /**
   * Returns the error for publishes if the shard's disks are full, or null if they have space. A
   * follower considers only its own disk.
   */
  @Nullable BrokerException diskFull();

  /** Returns whether half of the local disk's reserved space has been consumed. */
  boolean isNearlyFull();

  CompletableFuture<String> transferLeadership(@Nullable String toMemberId);
}
