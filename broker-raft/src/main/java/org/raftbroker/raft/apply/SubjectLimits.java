package org.raftbroker.raft.apply;

import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.storage.Changes.ReservedRange;
import org.raftbroker.storage.Changes.SizeMark;
import org.raftbroker.storage.ShardView;
import org.raftbroker.storage.SubjectState;

/**
 * Advances the first IDs of subjects to enforce limits and purges, for one entry. Reads no
 * messages, because the messages to remove may be archived and may number in the millions.
 */
final class SubjectLimits {
  private final ShardView view;
  private final Function<Subject, List<ReservedRange>> newRuns;

  // The size marks (cumulative size checkpoints) added by this entry, and the subjects whose first
  // ID this entry advances.
  final List<SizeMark> marks = new ArrayList<>();
  final Set<Subject> moved = new LinkedHashSet<>();

  /**
   * @param newRuns returns a subject's ID ranges that the entry has reserved or extended so far
   */
  SubjectLimits(ShardView view, Function<Subject, List<ReservedRange>> newRuns) {
    this.view = view;
    this.newRuns = newRuns;
  }

  void mark(Subject subject, long id, long publishedBytes) {
    marks.add(new SizeMark(subject, id, publishedBytes));
  }

  /**
   * Enforces the limits after an append. {@code bytesBefore} is the total size of all earlier
   * frames.
   */
  SubjectState enforce(
      Subject subject, SubjectSettings limits, SubjectState state, long bytesBefore) {
    long bytes = state.kept().publishedBytes();
    boolean isMarked = bytes / SizeMark.BYTES != bytesBefore / SizeMark.BYTES;
    if (isMarked) {
      mark(subject, state.lastId(), bytes);
    }
    SubjectState kept = withoutExcess(subject, limits, state);
    // Enforce the byte limit only when a size mark was added, because a subject can be truncated
    // only at a mark.
    return isMarked ? withinBytes(subject, limits, kept) : kept;
  }

  /** Enforces the limits after they were changed. */
  SubjectState enforce(Subject subject, SubjectSettings limits, SubjectState state) {
    return withinBytes(subject, limits, withoutExcess(subject, limits, state));
  }

  /** Returns the subject's state after purging the messages up to the given ID. */
  SubjectState purged(Subject subject, SubjectState state, long upToId) {
    long toId = Math.min(upToId, state.lastId());
    if (toId < state.firstId()) {
      return state;
    }
    moved.add(subject);
    long messages =
        toId == state.lastId()
            ? 0
            : state.kept().messages()
                - (toId - state.firstId() + 1)
                + reservedIds(subject, state.firstId(), toId);
    return state.keptFrom(toId + 1, messages);
  }

  private SubjectState withoutExcess(Subject subject, SubjectSettings limits, SubjectState state) {
    long excess = state.kept().messages() - limits.maxMessages();
    if (limits.maxMessages() == 0 || excess <= 0) {
      return state;
    }
    moved.add(subject);
    long firstId = state.firstId();
    boolean hasReserved = state.lastId() - firstId + 1 > state.kept().messages();
    return state.keptFrom(
        hasReserved ? afterMessages(subject, firstId, excess) : firstId + excess,
        limits.maxMessages());
  }

  /** Skips the given number of messages, starting at {@code fromId}, and returns the next ID. */
  private long afterMessages(Subject subject, long fromId, long messages) {
    long id = fromId;
    long left = messages;
    while (true) {
      ReservedRange run = nextReservedRange(subject, id);
      long before = run == null ? left : Math.max(0, run.fromId() - id);
      if (run == null || before >= left) {
        return id + left;
      }
      left -= before;
      id = run.toId() + 1;
    }
  }

  /**
   * Enforces the byte limit by removing the oldest messages. Truncates at the latest size mark that
   * leaves at least the configured number of bytes.
   */
  private SubjectState withinBytes(Subject subject, SubjectSettings limits, SubjectState state) {
    if (limits.maxBytes() == 0) {
      return state;
    }
    SizeMark mark =
        view.lastSizeMark(
            subject, state.firstId(), state.kept().publishedBytes() - limits.maxBytes());
    return mark == null ? state : purged(subject, state, mark.id());
  }

  /** Like {@link ShardView#nextReservedRange}, but includes this entry's reservations. */
  private @Nullable ReservedRange nextReservedRange(Subject subject, long fromId) {
    ReservedRange first = view.nextReservedRange(subject, fromId);
    for (ReservedRange run : newRuns.apply(subject)) {
      boolean isNearer = first == null || run.fromId() <= first.fromId();
      if (run.toId() >= fromId && isNearer) {
        first = run;
      }
    }
    return first;
  }

  /** Like {@link ShardView#reservedIds}, but includes this entry's reservations. */
  private long reservedIds(Subject subject, long fromId, long toId) {
    SubjectState before = view.subject(subject);
    long headBefore = before == null ? 0 : before.lastId();
    long ids = view.reservedIds(subject, fromId, Math.min(toId, headBefore));
    for (ReservedRange run : newRuns.apply(subject)) {
      // Count only the IDs that this entry added. If the entry extended an existing range, the view
      // has already counted the earlier part.
      long newFrom = Math.max(Math.max(run.fromId(), headBefore + 1), fromId);
      ids += Math.max(0, Math.min(run.toId(), toId) - newFrom + 1);
    }
    return ids;
  }
}
