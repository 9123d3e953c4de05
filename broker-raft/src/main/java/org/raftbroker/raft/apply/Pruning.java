package org.raftbroker.raft.apply;

import java.util.List;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.log.LogDeadLetter;
import org.raftbroker.storage.ShardView;
import org.raftbroker.storage.SplitState;
import org.raftbroker.storage.SubjectState;

/**
 * Deletes foreign subjects, which a split has moved to another shard, one batch per log entry.
 * Neither the archive nor the groups' totals are affected, because these subjects still exist in
 * another shard.
 *
 * @param delete deletes a foreign subject's rows, except for its consumer group rows
 */
record Pruning(ShardView view, GroupEdits edits, Function<Subject, SubjectState> delete) {
  /**
   * The number of subjects examined per entry, chosen so that the work takes a few milliseconds.
   * Must be identical on all replicas.
   */
  private static final int SUBJECTS = 1_000;

  /**
   * The number of dead letters examined per entry. It is small because each read includes the
   * message body.
   */
  private static final int DEAD_LETTERS = 256;

  /**
   * Limits on the cursors and dead-letter bytes pruned per entry. They apply at feature level 3 and
   * above.
   */
  private static final int CURSORS = 2_048;

  private static final int DEAD_LETTER_BYTES = 8 << 20;

  /** Prunes the next batch, and returns the resulting split state. */
  SplitState next() {
    SplitState split = view.split();
    SplitState.Pruned from = split.pruned();
    if (from == null || hasBacklogOf(split)) {
      return split.prunedUpTo(from);
    }
    return split.prunedUpTo(from.group().isEmpty() ? subjects(from) : deadLetters(from));
  }

  /**
   * Returns whether the archive backlog may still refer to subjects that the split moved to another
   * shard.
   */
  private boolean hasBacklogOf(SplitState split) {
    return !view.backlog(-1, 1, 1).stream().allMatch(run -> run.logIndex() > split.logIndex());
  }

  private SplitState.@Nullable Pruned subjects(SplitState.Pruned from) {
    List<Subject> page = view.allSubjects(from.subject(), SUBJECTS);
    int cursors = 0;
    for (Subject subject : page) {
      if (isForeign(subject)) {
        SubjectState state = delete.apply(subject);
        edits.groupsOf(subject).forEach(group -> deleteWork(group, subject, state));
        cursors += edits.groupsOf(subject).size();
        if (cursors >= CURSORS && view.level() >= FeatureLevel.ISOLATION) {
          return new SplitState.Pruned("", subject.name(), 0);
        }
      }
    }
    return page.size() == SUBJECTS
        ? new SplitState.Pruned("", page.get(SUBJECTS - 1).name(), 0)
        : groupAfter("");
  }

  private void deleteWork(Group group, Subject subject, SubjectState state) {
    Cursor cursor = edits.cursor(group, subject);
    if (edits.pending(group, subject) != null) {
      edits.counts(group).backlog -= state.backlog(cursor);
      edits.unschedule(group, subject);
    }
    if (cursor.isEmpty()) {
      return;
    }
    edits.counts(group).stoppedSubjects -= cursor.isStopped() ? 1 : 0;
    edits.deleteReasons(
        group,
        subject,
        cursor.open(0).filter(Cursor.Open::hasFailed).map(Cursor.Open::id).toList());
    if (cursor.mayBeResent(cursor.firstId())) {
      edits.dropResent(group, subject, cursor.firstId(), state.lastId());
    }
    edits.put(group, subject, Cursor.decode(null));
  }

  private SplitState.@Nullable Pruned deadLetters(SplitState.Pruned from) {
    Group group = edits.group(from.group());
    if (group == null) {
      return groupAfter(from.group());
    }
    List<LogDeadLetter> page = view.allDeadLetters(group, from.subject(), from.id(), DEAD_LETTERS);
    long bytes = 0;
    for (LogDeadLetter letter : page) {
      Subject subject = Subject.accepted(letter.getSubject());
      if (isForeign(subject)) {
        LogDeadLetter deleted = edits.replaceDeadLetter(group, subject, letter.getId(), null);
        bytes += deleted == null ? 0 : deleted.getSerializedSize();
        if (bytes >= DEAD_LETTER_BYTES && view.level() >= FeatureLevel.ISOLATION) {
          return new SplitState.Pruned(group.name(), letter.getSubject(), letter.getId());
        }
      }
    }
    LogDeadLetter last = page.size() == DEAD_LETTERS ? page.get(DEAD_LETTERS - 1) : null;
    return last == null
        ? groupAfter(group.name())
        : new SplitState.Pruned(group.name(), last.getSubject(), last.getId());
  }

  /**
   * Returns the start position of the next group that has dead letters, or null if there is none.
   */
  private SplitState.@Nullable Pruned groupAfter(String name) {
    return view.groups(name, Integer.MAX_VALUE).stream()
        .filter(group -> group.progress().deadLetters() > 0)
        .findFirst()
        .map(group -> new SplitState.Pruned(group.name(), "", 0))
        .orElse(null);
  }

  private boolean isForeign(Subject subject) {
    return !view.split().range().contains(subject);
  }
}
