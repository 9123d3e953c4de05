package org.raftbroker.raft.read;

/** Connects to the replicas on other nodes. Thread-safe; never blocks. */
public interface ReplicaClients {
  /**
   * Returns a client for a member's replica of a shard. Each query goes to that member only, and
   * completes or fails within a timeout.
   *
   * @throws RuntimeException of any kind, if the member is unreachable
   */
  ShardQueries replica(String memberId, int shard);
}
