package org.raftbroker.storage;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.log.LogDeadLetter;

/**
 * What one log entry changes in groups. In the maps, empty values are rows to delete.
 *
 * @param reasons why the last attempt of an unsettled message failed
 * @param endedEpochs epochs whose cursors and reasons are deleted, including those that this entry
 *     changed
 * @param endedGroups ids of groups whose dead letters are deleted, including those of this entry
 */
public record GroupChanges(
    Map<String, Optional<Group>> groups,
    Map<CursorKey, Cursor> cursors,
    Map<ReasonKey, Optional<String>> reasons,
    Map<DeadLetterKey, Optional<LogDeadLetter>> deadLetters,
    List<Long> endedEpochs,
    List<Long> endedGroups) {
  public static final GroupChanges NONE =
      new GroupChanges(Map.of(), Map.of(), Map.of(), Map.of(), List.of(), List.of());

  public record CursorKey(long epoch, Subject subject) {}

  public record ReasonKey(long epoch, Subject subject, long id) {}

  public record DeadLetterKey(long groupId, Subject subject, long id) {}
}
