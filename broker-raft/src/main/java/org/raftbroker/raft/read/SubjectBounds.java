package org.raftbroker.raft.read;

import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.SubjectReader;
import org.raftbroker.storage.SubjectState;

/**
 * A subject's readable ID range. An unknown subject has first ID 1 and head 0.
 *
 * @param lastMessageId the ID of the last message, even if it no longer exists; 0 if there is none,
 *     or if a node before release 1.5 has responded
 * @param lost the history lost in each recovery of the shard, oldest first
 */
public record SubjectBounds(long firstId, long head, long lastMessageId, List<LostHistory> lost) {
  public SubjectBounds {
    lost = List.copyOf(lost);
  }

  /** Creates the bounds of a subject without reserved IDs, whose shard was never recovered. */
  public SubjectBounds(long firstId, long head) {
    this(firstId, head, head, List.of());
  }

  /** Reads a subject's bounds. May access the disk. */
  public static SubjectBounds read(SubjectReader reader, Subject subject) {
    SubjectState state = reader.subject(subject);
    List<LostHistory> lost = LostHistory.of(subject, state, reader);
    return state == null
        ? new SubjectBounds(1, 0, 0, lost)
        : new SubjectBounds(state.firstId(), state.lastId(), state.head().messageId(), lost);
  }

  /**
   * Returns the recovery point if the last message that a subscriber received was lost in a
   * recovery.
   *
   * @param receivedMillis see {@code SubscribeRequest.last_received_millis}; null if absent
   */
  public OptionalLong rollbackOf(long id, @Nullable Long receivedMillis) {
    if (receivedMillis == null) {
      return firstPoint(history -> history.containsId(id));
    }
    long millis = receivedMillis;
    // Skip the ID check if the subscriber was already notified of the rollback. Such a subscriber
    // sends the recovery point as its timestamp, but still resumes after the lost ID.
    boolean checksId =
        millis > 0 && lost.stream().noneMatch(history -> history.pointMillis() == millis);
    return firstPoint(
        history -> history.containsTime(millis) || (checksId && history.containsMessageId(id)));
  }

  /** Returns the recovery that skipped an ID, if any. */
  Optional<LostHistory> skippedBy(long id) {
    return lost.stream()
        .filter(history -> history.ids().fromId() <= id && id <= history.ids().toId())
        .findFirst();
  }

  private OptionalLong firstPoint(Predicate<LostHistory> affects) {
    return lost.stream().filter(affects).mapToLong(LostHistory::pointMillis).findFirst();
  }
}
