package org.raftbroker.storage;

import org.raftbroker.message.FeatureLevel;
import org.raftbroker.retention.Retention;

/**
 * How stores and databases below the current feature level differ from current ones. Each constant
 * names the level that ends it. Its uses are the storage code that only data from earlier releases
 * needs.
 */
public enum LegacyFormat {
  /** Archiving a message deletes its local copy, without verification. */
  NO_LOCAL_COPIES(FeatureLevel.ISOLATION),
  /** A subject's first bucket in Cassandra has index rows like any other. */
  INDEXED_FIRST_BUCKETS(FeatureLevel.ISOLATION),
  /** One entry may remove the messages of any number of subjects. */
  UNBOUNDED_REMOVALS(FeatureLevel.ISOLATION),
  /** Messages leave the archive without waiting for a metadata snapshot. */
  IMMEDIATE_REMOVALS(FeatureLevel.RECOVERY),
  /** Neither the backlog nor Cassandra records the log time. */
  NO_LOG_POSITION(FeatureLevel.RECOVERY),
  /**
   * Cassandra stores each message as one blob, and the lifetime of an index row as its timestamp.
   */
  OPAQUE_FRAMES(FeatureLevel.RECOVERY),
  /** The store keys all frames by subject, and has no message log. */
  INLINE_FRAMES(FeatureLevel.RECOVERY),
  /** The backlog has a row for each range, without the subject's name. */
  BACKLOG_ROW_PER_RANGE(FeatureLevel.STREAMS),
  /** The expiry index does not record where the message log has the frame. */
  EXPIRY_WITHOUT_POSITION(FeatureLevel.STREAMS),
  /** The journal drops its oldest rows at a fixed size, whether or not their messages remain. */
  FIXED_SIZE_JOURNAL(FeatureLevel.STREAMS),
  /** Each metadata snapshot is a full scan, without deltas. */
  FULL_METADATA_SNAPSHOTS(FeatureLevel.INCREMENTAL);

  /**
   * The number of IDs per subject that release 1.1 skipped in a recovery from the archive, to avoid
   * reusing IDs. It is twice the backlog limit, because publishes that are in flight when the limit
   * is reached still get IDs.
   */
  public static final long SKIPPED_IDS = 2 * ArchiveState.MAX_BACKLOG_IDS;

  /**
   * The threshold for detecting a restore performed with release 1.1. Such a restore skipped more
   * than this many IDs without recording a {@link SubjectState.Gap}.
   */
  static final long RESTORE_GAP = 1_000_000_000;

  private final int endLevel;

  LegacyFormat(int endLevel) {
    this.endLevel = endLevel;
  }

  public boolean appliesAt(int level) {
    return level < endLevel;
  }

  /**
   * Returns the ID floor set by recoveries performed with release 1.1. The message IDs of a new
   * subject start above this floor. Later recoveries move this floor to {@link
   * Retention#restoreFloor}.
   */
  public static long idFloor(Incarnation incarnation) {
    return incarnation.isOfRecovery() ? 0 : Math.max(0, incarnation.number() - 1) * SKIPPED_IDS;
  }
}
