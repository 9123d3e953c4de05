package org.raftbroker.cluster.metadata;

import org.raftbroker.message.FeatureLevel;

/**
 * How the control plane of a cluster below the current feature level behaves differently. Each
 * constant names the level that ends it.
 */
public enum LegacyCluster {
  /**
   * Placement ignores zones, because an older node would undo the moves whenever it leads shard 0.
   */
  NO_ZONES(FeatureLevel.ISOLATION),
  /** Nodes reject a peer whose {@code archive.enabled} differs. */
  UNIFORM_ARCHIVE(FeatureLevel.ISOLATION),
  /** The databases do not record which cluster owns them. */
  UNCLAIMED_DATABASES(FeatureLevel.ISOLATION);

  private final int endLevel;

  LegacyCluster(int endLevel) {
    this.endLevel = endLevel;
  }

  public boolean appliesAt(int level) {
    return level < endLevel;
  }

  /**
   * Returns whether a cluster has run with this behavior. The map of a new cluster also has a low
   * level, but only until its shards have confirmed the target.
   */
  public boolean appliesTo(Levels levels) {
    return appliesAt(levels.level() == FeatureLevel.FIRST ? levels.target() : levels.level());
  }
}
