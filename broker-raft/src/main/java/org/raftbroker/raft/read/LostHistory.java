package org.raftbroker.raft.read;

import java.time.Instant;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.OptionalLong;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.retention.Recovery;
import org.raftbroker.retention.Retention;
import org.raftbroker.storage.Changes.ReservedRange;
import org.raftbroker.storage.SubjectReader;
import org.raftbroker.storage.SubjectState;
import org.raftbroker.storage.SubjectState.Gap;

/**
 * The part of a subject's history that was lost in one disaster recovery.
 *
 * @param pointMillis the recovery point
 * @param untilMillis the time of the recovery
 * @param ids the skipped IDs; empty if they can no longer be distinguished from removed messages
 * @param reservedFromId the start of the reserved range directly before {@code ids}, or the start
 *     of {@code ids} if there is no such range. A restore from the databases turns unarchived
 *     messages into reserved IDs
 */
public record LostHistory(long pointMillis, long untilMillis, Gap ids, long reservedFromId) {
  private static final Gap UNKNOWN = new Gap(1, 0);

  /** Returns the recovery point if the given publish time falls within the shard's lost history. */
  public static OptionalLong rollbackOf(SubjectReader reader, long publishedAtMillis) {
    return reader.retention().recoveries().stream()
        .filter(recovery -> recovery.hasLost(publishedAtMillis))
        .mapToLong(Recovery::pointMillis)
        .findFirst();
  }

  /** Returns the subject's lost history for each recovery of its shard, oldest first. */
  static List<LostHistory> of(Subject subject, @Nullable SubjectState state, SubjectReader reader) {
    Retention retention = reader.retention();
    List<Recovery> recoveries = retention.recoveries();
    if (recoveries.isEmpty()) {
      return List.of();
    }
    Deque<Gap> gaps = gaps(subject, state, retention);
    List<LostHistory> lost = new ArrayList<>();
    // Match recoveries to ID gaps newest first, because retention drops the oldest gaps. In an idle
    // subject, one gap can span several recoveries.
    for (int i = recoveries.size() - 1; i >= 0; i--) {
      Recovery recovery = recoveries.get(i);
      Gap ids = takeLast(gaps, recovery.skippedIdsOf(subject));
      ReservedRange reserved =
          ids.fromId() > 1 ? reader.reservedRange(subject, ids.fromId() - 1) : null;
      long reservedFromId = reserved == null ? ids.fromId() : reserved.fromId();
      lost.add(
          0, new LostHistory(recovery.pointMillis(), recovery.timeMillis(), ids, reservedFromId));
    }
    return lost;
  }

  /** Returns the known gaps in ID order, including the gap before the subject's next ID. */
  private static Deque<Gap> gaps(
      Subject subject, @Nullable SubjectState state, Retention retention) {
    Deque<Gap> gaps = new ArrayDeque<>();
    boolean mayBeForgotten =
        retention.floors().keySet().stream()
            .anyMatch(pattern -> SubjectPattern.accepted(pattern).matches(subject));
    if (!mayBeForgotten) {
      long floor = retention.restoreFloor();
      for (Recovery recovery : retention.recoveries()) {
        if (state != null && state.createdAtMillis() < recovery.logMillis()) {
          floor -= recovery.skippedIds();
        }
      }
      // The subject's IDs started just above this ID floor, so any lower ID must belong to the lost
      // history.
      if (state == null || state.firstId() == floor + 1) {
        gaps.add(new Gap(1, floor));
      }
    }
    if (state != null) {
      gaps.addAll(state.kept().gaps());
      gaps.add(new Gap(state.lastId() + 1, state.highestUsedId(subject, retention)));
    }
    return gaps;
  }

  /**
   * Attributes {@code count} skipped IDs to the last gap that is large enough, and returns that
   * gap. Smaller gaps are ordinary ID reservations.
   */
  private static Gap takeLast(Deque<Gap> gaps, long count) {
    while (count > 0 && !gaps.isEmpty()) {
      Gap gap = gaps.removeLast();
      if (gap.toId() - gap.fromId() + 1 >= count) {
        gaps.add(new Gap(gap.fromId(), gap.toId() - count));
        // Return the whole gap, because an ID floor may have enlarged it. Where the ranges of two
        // recoveries overlap, the older recovery takes precedence.
        return gap;
      }
    }
    return UNKNOWN;
  }

  /**
   * Returns whether an ID lies in the skipped range. The last skipped ID is excluded, because
   * resuming after it means starting at the first new message, which loses nothing.
   */
  boolean containsId(long id) {
    return ids.fromId() <= id && id < ids.toId();
  }

  /**
   * Returns whether the message with the given ID was lost. The caller must know that such a
   * message existed.
   */
  boolean containsMessageId(long id) {
    return reservedFromId <= id && id <= ids.toId();
  }

  /** Explains to a client why a skipped ID has no message. */
  String describe(Subject subject, long id) {
    return "ID %s of \"%s\" has no message: the disaster recovery at %s skipped the IDs %s to %s"
        .formatted(id, subject, Instant.ofEpochMilli(untilMillis), ids.fromId(), ids.toId());
  }

  boolean containsTime(long publishedAtMillis) {
    return pointMillis < publishedAtMillis && publishedAtMillis < untilMillis;
  }
}
