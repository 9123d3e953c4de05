package org.raftbroker.storage;

import org.raftbroker.message.FeatureLevel;

/** Whether a shard has been initialized, and where it keeps its messages. */
public enum ShardPhase {
  /**
   * The log has recorded neither an archive nor its feature level. Only a new shard can import
   * subjects from an archive.
   */
  NEW,
  /** Messages stay in the replicas' stores. The archive can be enabled later. */
  EMBEDDED,
  /** Messages are copied to the archive. */
  ARCHIVED;

  /**
   * The lowest feature level that ends the phase {@link #NEW}. Below it, a running shard cannot
   * enable the archive.
   */
  public static final int INITIALIZED_LEVEL = FeatureLevel.ISOLATION;

  public static ShardPhase of(ArchiveState archive, int level) {
    if (archive.open()) {
      return ARCHIVED;
    }
    return level < INITIALIZED_LEVEL ? NEW : EMBEDDED;
  }
}
