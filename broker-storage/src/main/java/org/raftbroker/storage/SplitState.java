package org.raftbroker.storage;

import org.jspecify.annotations.Nullable;
import org.raftbroker.message.HashRange;

/**
 * A store's state after its last split. The store began as a copy of both halves. It hides the
 * <em>foreign</em> subjects, those of the other half, immediately, and prunes them entry by entry.
 *
 * @param range the store's own subjects; the full hash range if the store was never split
 * @param logIndex the index of the split entry
 * @param isConfirmed whether the new shard is known to be running. Until then, other replicas may
 *     still need the entry to make their copy, so no snapshot may replace it
 * @param pruned the pruning progress; null if it is finished
 */
public record SplitState(
    HashRange range, long logIndex, boolean isConfirmed, @Nullable Pruned pruned) {
  public static final SplitState NONE = new SplitState(HashRange.ALL, -1, true, null);

  /**
   * The pruning progress, as the last row that was examined. Subjects are pruned first, followed by
   * each group's dead letters, which can outlive their subjects.
   *
   * @param group the group whose dead letters are being pruned; empty while subjects are being
   *     pruned
   */
  public record Pruned(String group, String subject, long id) {
    public static final Pruned NOTHING = new Pruned("", "", 0);
  }

  public boolean isPruning() {
    return pruned != null;
  }

  /** Returns the state after a pruning step. {@code now} is null after the last step. */
  public SplitState prunedUpTo(@Nullable Pruned now) {
    return new SplitState(range, logIndex, true, now);
  }
}
