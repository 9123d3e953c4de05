package org.raftbroker.storage;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.Subject;

/**
 * A range of unarchived IDs that one log entry assigned in one subject. The IDs either all belong
 * to messages or are all reserved. A range without IDs means that the entry changed the subject
 * itself, or that retention deleted the subject.
 *
 * @param subjectNumber the subject's shard-local number
 * @param messages the number of messages, which is 0 for reserved IDs
 * @param bytes the total frame size
 */
public record BacklogRange(
    long logIndex,
    Subject subject,
    long subjectNumber,
    long fromId,
    long toId,
    long messages,
    long bytes) {

  /**
   * Merges adjacent ranges, because a busy subject produces a separate range in every log entry.
   */
  public static List<BacklogRange> joined(List<BacklogRange> runs) {
    List<BacklogRange> joined = new ArrayList<>();
    Map<Long, Integer> lastPlaces = new HashMap<>();
    for (BacklogRange run : runs) {
      Integer last = lastPlaces.get(run.subjectNumber);
      if (last != null && joined.get(last).continuesIn(run)) {
        joined.set(last, joined.get(last).joined(run));
      } else {
        lastPlaces.put(run.subjectNumber, joined.size());
        joined.add(run);
      }
    }
    return joined;
  }

  /** Returns the empty range that tells the catalog to delete a subject. */
  public static BacklogRange forgotten(long logIndex, Subject subject, long subjectNumber) {
    return new BacklogRange(
        logIndex, subject, subjectNumber, Long.MAX_VALUE, Long.MAX_VALUE - 1, 0, 0);
  }

  /** Returns the publish time of the first message in the ranges that the shard still stores. */
  public static OptionalLong firstPublishMillis(List<BacklogRange> runs, ShardReader reader) {
    return runs.stream()
        .filter(run -> run.messages > 0 && reader.split().range().contains(run.subject))
        .flatMap(run ->
            reader.stored(run.subject, run.fromId, 1).stream()
                .filter(message -> message.id() <= run.toId))
        .mapToLong(message -> MessageFrame.publishedAtMillis(message.frame()))
        .findFirst();
  }

  public boolean isForgotten() {
    return fromId == Long.MAX_VALUE;
  }

  public long ids() {
    return toId - fromId + 1;
  }

  public boolean isReserved() {
    return messages == 0 && ids() > 0;
  }

  /** Returns whether {@code next} continues this range with IDs of the same kind. */
  private boolean continuesIn(BacklogRange next) {
    return subjectNumber == next.subjectNumber
        && toId + 1 == next.fromId
        && isReserved() == next.isReserved();
  }

  private BacklogRange joined(BacklogRange next) {
    return new BacklogRange(
        next.logIndex,
        subject,
        subjectNumber,
        fromId,
        next.toId,
        messages + next.messages,
        bytes + next.bytes);
  }
}
