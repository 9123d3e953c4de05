package org.raftbroker.storage;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.group.Pending;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.log.LogDeadLetter;

/**
 * One log entry's changes to groups. In the maps, empty values are rows to delete.
 *
 * @param reasons why the last attempt of an unsettled message failed
 * @param deletedReasons the failure reasons to delete before {@code reasons} are written
 * @param resent changes to resent dead letters, in the order in which they must be written
 * @param timers changes to timers, in the order in which they must be written
 * @param workers the generation of each worker that may hold leases
 * @param endedEpochs epochs whose rows are deleted, including rows that this entry changed
 * @param endedGroups IDs of groups whose dead letters are deleted, including dead letters that this
 *     entry added
 * @param wakeups notifications for the leader, which are not stored
 */
public record GroupChanges(
    Map<String, Optional<Group>> groups,
    Map<CursorKey, Cursor> cursors,
    Map<CursorKey, Optional<Pending>> pending,
    Map<ReasonKey, Optional<String>> reasons,
    List<ReasonRange> deletedReasons,
    Map<DeadLetterKey, Optional<LogDeadLetter>> deadLetters,
    List<Resent> resent,
    List<TimerChange> timers,
    Map<WorkerKey, Optional<Long>> workers,
    List<Long> endedEpochs,
    List<Long> endedGroups,
    List<Wakeup> wakeups) {

  public static final GroupChanges NONE =
      new GroupChanges(
          Map.of(), Map.of(), Map.of(), Map.of(), List.of(), Map.of(), List.of(), List.of(),
          Map.of(), List.of(), List.of(), List.of());

  /** Returns whether the changes may delete resent dead letters, or all dead letters of a group. */
  public boolean mayDeleteBodies() {
    return !resent.isEmpty() || !endedEpochs.isEmpty() || !endedGroups.isEmpty();
  }

  public record CursorKey(long epoch, Subject subject) {}

  public record ReasonKey(long epoch, Subject subject, long id) {}

  public record ReasonRange(long epoch, Subject subject, long fromId, long toId) {}

  public record DeadLetterKey(long groupId, Subject subject, long id) {}

  /** Stores or deletes a timer. If the timer is null, deletes all of the cursor's timers. */
  public record TimerChange(CursorKey key, Cursor.@Nullable Open timer, boolean isDeleted) {}

  public record WorkerKey(long epoch, long session) {}

  /**
   * Stores a resent dead letter or, if the message is null, deletes the resent dead letters in an
   * ID range.
   */
  public record Resent(CursorKey key, long fromId, long toId, @Nullable StoredMessage message) {}

  /**
   * A notification that messages have changed in one of a group's subjects.
   *
   * @param pending the subject's pending-work entry, or null if it has no work
   * @param state the subject's state, or null if the state was deleted
   */
  public record Wakeup(CursorKey key, @Nullable Pending pending, @Nullable SubjectState state) {}
}
