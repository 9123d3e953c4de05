package org.raftbroker.storage;

import org.jspecify.annotations.Nullable;
import org.raftbroker.message.HashRange;

/**
 * A store's state after its last split. The store initially contains both halves of the split
 * shard. Subjects that belong to the other half are <em>foreign</em>: they are hidden immediately,
 * and pruned incrementally by later log entries.
 *
 * @param range the hash range that the store owns; the full range if the store was never split
 * @param logIndex the index of the split entry
 * @param isConfirmed whether the new shard is known to be running. Until then, the split entry must
 *     not be compacted into a snapshot, because other replicas may still need the entry to create
 *     their copy
 * @param pruned the pruning progress; null if pruning has finished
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
