package org.raftbroker.raft;

/** Receives group commit events for metrics. Called on the shard's threads; must not block. */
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
}
