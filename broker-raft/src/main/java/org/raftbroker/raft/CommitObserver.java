package org.raftbroker.raft;

/** Receives group commit events for metrics. Called on the shard's threads; must not block. */
public interface CommitObserver {
  /** Called when a log entry of this node was acknowledged, {@code nanos} after its submission. */
  void onCommitted(int shard, int messages, int bytes, long nanos);

  /**
   * Called when an unacknowledged submission is retried; {@code cause} is a human-readable
   * description.
   */
  void onRetry(int shard, String cause);
}
