package org.raftbroker.raft.archive;

/** Ties the two databases to this cluster. Any thread; only {@link #claim} blocks. */
public interface Ownership {
  /** Returns the ID that the log and both databases share; empty until they are claimed. */
  String archiveId();

  /** Returns whether all members are configured for the archive. */
  boolean isEnabledEverywhere();

  /**
   * Makes the databases this cluster's, unless they are already.
   *
   * @param isNew whether nothing was ever archived; only then is a keyspace created
   * @return false if the cluster has no ID yet; try again
   * @throws ArchiveException if a database fails, or belongs to another cluster
   */
  boolean claim(boolean isNew);
}
