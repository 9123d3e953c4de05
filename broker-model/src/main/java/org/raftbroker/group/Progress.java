package org.raftbroker.group;

import org.jspecify.annotations.Nullable;

/**
 * A group's progress in one shard. The counters are documented on {@code GroupDescription} in the
 * public API.
 *
 * @param searchedName the subject name after which the scan for pending work resumes, or null if
 *     the scan is complete. The scan covers subjects that predate the group's epoch
 */
public record Progress(
    long backlog,
    long settled,
    long removed,
    long stoppedSubjects,
    long deadLetters,
    @Nullable String searchedName) {

  public static final Progress NONE = new Progress(0, 0, 0, 0, 0, null);

  /** Returns the progress after a group-wide seek: no cursors, and a scan that starts again. */
  public Progress inNewEpoch() {
    return new Progress(0, settled, removed, 0, deadLetters, "");
  }

  public boolean isSearching() {
    return searchedName != null;
  }
}
