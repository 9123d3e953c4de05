package org.raftbroker.systemtests.scale;

import java.util.Locale;

/**
 * An operation on a filled cluster, in the order of execution. The split comes last, because the
 * compaction that follows it would inflate an incremental backup.
 */
public enum ScaleStep {
  RESTART,
  ABSENCE,
  REPLACE_DISK,
  BACKUP,
  INCREMENTAL_BACKUP,
  RESTORE,
  SPLIT;

  /** Returns whether the step must copy the store. The other steps should copy only changes. */
  public boolean copiesStore() {
    return switch (this) {
      case RESTART, ABSENCE, INCREMENTAL_BACKUP -> false;
      case REPLACE_DISK, BACKUP, RESTORE, SPLIT -> true;
    };
  }

  @Override
  public String toString() {
    return name().toLowerCase(Locale.ROOT).replace('_', '-');
  }
}
