package org.raftbroker.storage;

import org.raftbroker.retention.Retention;

/** Shard-wide metadata, as of the last applied entry. Never accesses the disk. */
public interface MetadataView {
  /** Returns the feature level, which decides the rules for the next entry. */
  int level();

  /** Returns the highest subject number assigned so far, or 0 if there has been no subject. */
  long lastSubjectNumber();

  /**
   * Returns the log time: the highest leader timestamp of all applied entries, or 0 if there are
   * none. It is an upper bound on all publish times.
   */
  long lastTimeMillis();

  /** Returns the retention policies. */
  Retention retention();

  /** Returns the shard's archive state. */
  ArchiveState archive();

  /** Returns the state of the last split. */
  SplitState split();

  /** Returns the cluster map, if this shard stores it; initially {@link VersionedMap#NONE}. */
  VersionedMap clusterMap();
}
