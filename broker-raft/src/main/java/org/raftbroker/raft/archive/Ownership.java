package org.raftbroker.raft.archive;

/** Binds the two databases to this cluster. Thread-safe; only {@link #claim} blocks. */
public interface Ownership {
  /** Returns the ID that the log and both databases share; empty until they are claimed. */
  String archiveId();

  /** Returns whether all members are configured for the archive. */
  boolean isEnabledEverywhere();

  /**
   * Claims the databases for this cluster, unless it already owns them.
   *
   * @param isNew whether nothing was ever archived; only then is a keyspace created
   * @return false if the cluster has no ID yet; the caller should retry
   * @throws ArchiveException if a database fails, or belongs to another cluster
   */
  boolean claim(boolean isNew);
}
