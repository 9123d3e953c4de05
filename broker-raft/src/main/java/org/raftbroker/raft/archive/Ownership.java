package org.raftbroker.raft.archive;

/** Binds the two databases to this cluster. Thread-safe; only {@link #claim} blocks. */
public interface Ownership {
  /**
   * Returns the archive ID recorded in the log and in both databases, or an empty string until the
   * databases are claimed.
   */
  String archiveId();

  /** Returns whether archiving is enabled in every member's configuration. */
  boolean isEnabledEverywhere();

  /**
   * Claims the databases for this cluster, unless it already owns them.
   *
   * @param isNew true if nothing has been archived yet, which allows the keyspace to be created
   * @return false if the cluster has no ID yet; the caller should retry
   * @throws ArchiveException if a database fails, or belongs to another cluster
   */
  boolean claim(boolean isNew);
}
