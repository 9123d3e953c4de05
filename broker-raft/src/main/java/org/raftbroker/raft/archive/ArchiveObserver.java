package org.raftbroker.raft.archive;

/** Receives events from this node's archivers. Called on their threads; must not block. */
public interface ArchiveObserver {
  /** Called when a batch has been written to the archive and recorded as archived in the log. */
  void onArchived(int shard, int messages, long bytes, long nanos);

  /** Called when an archiving attempt has failed. It will be retried. */
  void onArchiveFailure(int shard);
}
