package org.raftbroker.raft.write;

/**
 * Receives the events of the write path for metrics. Called on the shard's threads; must not block.
 */
public interface CommitObserver {
  /**
   * Called when a batch submitted by this node is acknowledged. {@code nanos} is the commit
   * latency.
   */
  void onCommitted(int shard, int messages, int bytes, long nanos);

  /**
   * Called when an unacknowledged submission is retried; {@code cause} is a human-readable
   * description.
   */
  void onRetry(int shard, String cause);

  /**
   * Called when a follower has made entries from this leader durable, {@code nanos} after they were
   * sent.
   */
  default void onReplicated(String followerId, long nanos) {}

  /** Called with the duration of each small write and fsync with which the node probes its disk. */
  default void onDiskProbed(long nanos) {}
}
