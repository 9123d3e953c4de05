package org.raftbroker.storage;

import org.jspecify.annotations.Nullable;
import org.raftbroker.message.HashRange;

/**
 * What the last split has left in a store. The store began as a copy of both halves. It hides the
 * <em>foreign</em> subjects, those of the other half, at once, and prunes them entry by entry.
 *
 * @param range the store's own subjects; all if it was never split, because it then has no others
 * @param logIndex of the entry that split it
 * @param isConfirmed whether the new shard is known to run. Until then, other replicas may still
 *     need the entry to make their copy, so no snapshot must replace it
 * @param pruned how far pruning has come; null if it is finished
 */
public record SplitState(
    HashRange range, long logIndex, boolean isConfirmed, @Nullable Pruned pruned) {
  public static final SplitState NONE = new SplitState(HashRange.ALL, -1, true, null);

  /**
   * The last row that was examined. Subjects come first, then the dead letters of each group, which
   * can outlive their subjects.
   *
   * @param group empty among the subjects
   */
  public record Pruned(String group, String subject, long id) {
    public static final Pruned NOTHING = new Pruned("", "", 0);
  }

  public boolean isPruning() {
    return pruned != null;
  }

  /** Returns the state after a step of pruning; {@code now} is null after the last one. */
  public SplitState prunedUpTo(@Nullable Pruned now) {
    return new SplitState(range, logIndex, true, now);
  }
}
