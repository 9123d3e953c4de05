package org.raftbroker.raft.archive;

/** Receives events from this node's archivers. Called on their threads; must not block. */
public interface ArchiveObserver {
  /** Called when a step is complete: its messages are in the archive, and the log records that. */
  void onArchived(int shard, int messages, long bytes, long nanos);

  /** Called when a step has failed. The step will be retried. */
  void onArchiveFailure(int shard);
}
