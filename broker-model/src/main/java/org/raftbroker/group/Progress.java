package org.raftbroker.group;

import org.jspecify.annotations.Nullable;

/**
 * How far a group has come in one shard. {@code GroupDescription} of the contract explains the
 * counts.
 *
 * @param searchedName the search for work in the subjects that are older than the group's epoch
 *     continues after this name; null if it is finished
 */
public record Progress(
    long backlog,
    long settled,
    long removed,
    long stoppedSubjects,
    long deadLetters,
    @Nullable String searchedName) {

  public static final Progress NONE = new Progress(0, 0, 0, 0, 0, null);

  public boolean isSearching() {
    return searchedName != null;
  }
}
