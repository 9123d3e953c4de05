package org.raftbroker.storage;

import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.retention.Retention;

/**
 * Everything that one log entry changes in a shard, written atomically. Values are absolute, so
 * that writing the same changes twice is idempotent.
 *
 * @param timeMillis log time after the entry
 * @param level feature level after the entry
 * @param messages new messages, in ID assignment order
 * @param reserved reserved ID ranges that are new or were extended
 * @param origins new states of origins (producer sessions), each containing only the result of its
 *     latest submission
 * @param forgottenOrigins the producer sessions to delete before {@code origins} are written
 * @param expiredKeys the rows from which expired idempotency keys are removed, before {@code keys}
 *     are written
 * @param backlog IDs that the entry assigned and that must be archived
 * @param archived ranges that are archived and leave the backlog; below feature level 3, their
 *     messages also leave the store
 * @param clusterMap the cluster map, if the entry replaced it
 * @param split the state of the last split, if the entry changed it
 */
public record Changes(
    long term,
    long logIndex,
    long timeMillis,
    int level,
    Map<Subject, SubjectState> subjects,
    List<StoredMessage> messages,
    List<ReservedRange> reserved,
    Map<Long, OriginState> origins,
    List<Long> forgottenOrigins,
    List<NewKey> keys,
    List<ShardView.ExpiringMessage> expiredMessages,
    List<ShardView.ExpiringKeys> expiredKeys,
    ArchiveState archive,
    List<BacklogRange> backlog,
    List<BacklogRange> archived,
    Kept kept,
    Tier tier,
    @Nullable VersionedMap clusterMap,
    GroupChanges groups,
    @Nullable SplitState split) {

  public Changes {
    subjects = Collections.unmodifiableMap(subjects); // Map.copyOf would lose the order
    messages = List.copyOf(messages);
    reserved = List.copyOf(reserved);
    origins = Collections.unmodifiableMap(origins);
    forgottenOrigins = List.copyOf(forgottenOrigins);
    keys = List.copyOf(keys);
    expiredMessages = List.copyOf(expiredMessages);
    expiredKeys = List.copyOf(expiredKeys);
    backlog = List.copyOf(backlog);
    archived = List.copyOf(archived);
  }

  public record ReservedRange(Subject subject, long fromId, long toId) {}

  /**
   * Changes to subject settings and retention.
   *
   * @param removals for each subject, whether it still has unreadable messages that must be removed
   * @param removed the ranges removed from the store; for each subject, the range begins where the
   *     last removal ended
   * @param aging the ID up to which a subject may have messages that outlive its maximum age; 0 if
   *     no such messages remain
   * @param forgotten subjects whose rows are deleted; their final states are included in the
   *     entry's changed subject states
   * @param policies the retention policies, if the entry changed them or their ID floors
   */
  public record Kept(
      Map<Subject, SubjectSettings> settings,
      List<SizeMark> marks,
      Map<Subject, Boolean> removals,
      List<RemovedRange> removed,
      Map<Subject, Long> aging,
      Set<Subject> forgotten,
      @Nullable Retention policies) {
    public static final Kept NONE =
        new Kept(Map.of(), List.of(), Map.of(), List.of(), Map.of(), Set.of(), null);

    public Kept {
      settings = Collections.unmodifiableMap(settings);
      marks = List.copyOf(marks);
      removals = Collections.unmodifiableMap(removals);
      removed = List.copyOf(removed);
      aging = Collections.unmodifiableMap(aging);
      forgotten = Collections.unmodifiableSet(forgotten);
    }
  }

  /**
   * Changes to the replicated archive metadata.
   *
   * @param evicted ranges that are new, or that replace the range with the same first ID
   * @param removals for each subject, whether it still has unreadable messages in the archive
   * @param removed IDs that were removed from the archive
   */
  public record Tier(
      Map<Subject, List<EvictedRange>> evicted,
      Map<Subject, Boolean> removals,
      List<RemovedRange> removed) {
    public static final Tier NONE = new Tier(Map.of(), Map.of(), List.of());

    public Tier {
      evicted = Collections.unmodifiableMap(evicted);
      removals = Collections.unmodifiableMap(removals);
      removed = List.copyOf(removed);
    }
  }

  /** The cumulative size of a subject's frames up to an ID, recorded at regular byte intervals. */
  public record SizeMark(Subject subject, long id, long publishedBytes) {
    /**
     * The interval between a subject's size marks, and therefore the granularity of byte limits.
     */
    public static final long BYTES = 64 * 1024;
  }

  /** A range of a subject's IDs, with the number and size of its messages in the store. */
  public record RemovedRange(
      Subject subject, long subjectNumber, long fromId, long toId, long messages, long bytes) {}

  /** A stored key. Its subject is null if it belongs to the shard; see {@link ShardView#key}. */
  public record NewKey(@Nullable Subject subject, String key, KeyState state) {}
}
