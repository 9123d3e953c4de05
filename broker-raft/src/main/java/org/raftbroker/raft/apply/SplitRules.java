package org.raftbroker.raft.apply;

import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.proto.log.LogDeadLetter;
import org.raftbroker.raft.command.Command.SplitShard;
import org.raftbroker.raft.command.Entry;
import org.raftbroker.raft.legacy.LegacyRule;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.SplitState;
import org.raftbroker.storage.SubjectState;

/**
 * Splits a shard, and prunes the foreign subjects, which the split moved to another shard, one
 * batch per log entry. Pruning affects neither the archive nor the groups' totals, because these
 * subjects still exist in another shard.
 */
final class SplitRules {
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

  /** Limits on the cursors and dead-letter bytes pruned per entry. */
  private static final int CURSORS = 2_048;

  private static final int DEAD_LETTER_BYTES = 8 << 20;

  private final EntryEdits edits;
  private final GroupEdits groups;
  private final TierRules tier;
  private boolean prunes;

  SplitRules(EntryEdits edits, TierRules tier) {
    this.edits = edits;
    this.groups = edits.groups;
    this.tier = tier;
  }

  Outcome schedulePruning() {
    prunes = true;
    return Outcome.NO_IDS;
  }

  /**
   * Prunes and splits after all commands. Returns the new split state, or null if the entry does
   * neither.
   */
  @Nullable SplitState finish(Entry entry, boolean isChild) {
    SplitState pruned = prunes ? pruneBatch() : null;
    SplitShard split = entry.split(edits.range);
    return split == null ? pruned : split(split.range(), isChild);
  }

  private SplitState split(HashRange before, boolean isChild) {
    if (isChild) {
      // Reset the groups' counters in the child shard. The parent keeps the totals, so the sums
      // across shards do not change.
      for (Group stored : edits.view.groups("", Integer.MAX_VALUE)) {
        Optional.ofNullable(groups.group(stored.name())).ifPresent(groups::resetTotals);
      }
    }
    return new SplitState(
        isChild ? before.child() : before.kept(),
        edits.logIndex,
        isChild,
        SplitState.Pruned.NOTHING);
  }

  /** Prunes the next batch, and returns the resulting split state. */
  private SplitState pruneBatch() {
    SplitState split = edits.view.split();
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
    return !edits.view.backlog(-1, 1, 1).stream()
        .allMatch(run -> run.logIndex() > split.logIndex());
  }

  private SplitState.@Nullable Pruned subjects(SplitState.Pruned from) {
    List<Subject> page = edits.view.allSubjects(from.subject(), SUBJECTS);
    int cursors = 0;
    for (Subject subject : page) {
      if (isForeign(subject)) {
        SubjectState state = prune(subject);
        groups.groupsOf(subject).forEach(group -> deleteWork(group, subject, state));
        cursors += groups.groupsOf(subject).size();
        if (cursors >= CURSORS && !edits.follows(LegacyRule.UNBOUNDED_PRUNING)) {
          return new SplitState.Pruned("", subject.name(), 0);
        }
      }
    }
    return page.size() == SUBJECTS
        ? new SplitState.Pruned("", page.get(SUBJECTS - 1).name(), 0)
        : groupAfter("");
  }

  /**
   * Deletes a subject that a split moved to another shard, and returns its last state. Affects only
   * the local store.
   */
  private SubjectState prune(Subject subject) {
    SubjectState state = edits.subject(subject);
    if (state.kept().removedId() < state.lastId()) {
      edits.removeAll(subject, state);
    }
    edits.put(subject, edits.subject(subject));
    if (edits.isTiered) {
      tier.remove(subject, edits.subject(subject), state.lastId());
    }
    edits.removals.add(subject);
    edits.forgotten.add(subject);
    if (!edits.settings(subject).equals(SubjectSettings.DEFAULT)) {
      edits.newSettings.put(subject, SubjectSettings.DEFAULT);
    }
    if (edits.agingId(subject) != 0) {
      edits.aging.put(subject, 0L);
    }
    return state;
  }

  private void deleteWork(Group group, Subject subject, SubjectState state) {
    Cursor cursor = groups.cursor(group, subject);
    if (groups.pending(group, subject) != null) {
      groups.counts(group).backlog -= state.backlog(cursor);
      groups.unschedule(group, subject);
    }
    if (cursor.isEmpty()) {
      return;
    }
    groups.counts(group).stoppedSubjects -= cursor.isStopped() ? 1 : 0;
    groups.deleteReasons(
        group,
        subject,
        cursor.open(0).filter(Cursor.Open::hasFailed).map(Cursor.Open::id).toList());
    if (cursor.mayBeResent(cursor.lowWatermark())) {
      groups.dropResent(group, subject, cursor.lowWatermark(), state.lastId());
    }
    groups.clearTimers(group, subject, cursor);
    groups.put(group, subject, Cursor.decode(null));
  }

  private SplitState.@Nullable Pruned deadLetters(SplitState.Pruned from) {
    Group group = groups.group(from.group());
    if (group == null) {
      return groupAfter(from.group());
    }
    List<LogDeadLetter> page =
        edits.view.allDeadLetters(group, from.subject(), from.id(), DEAD_LETTERS);
    long bytes = 0;
    for (LogDeadLetter letter : page) {
      Subject subject = Subject.accepted(letter.getSubject());
      if (isForeign(subject)) {
        LogDeadLetter deleted = groups.replaceDeadLetter(group, subject, letter.getId(), null);
        bytes += deleted == null ? 0 : deleted.getSerializedSize();
        if (bytes >= DEAD_LETTER_BYTES && !edits.follows(LegacyRule.UNBOUNDED_PRUNING)) {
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
    return edits.view.groups(name, Integer.MAX_VALUE).stream()
        .filter(group -> group.progress().deadLetters() > 0)
        .findFirst()
        .map(group -> new SplitState.Pruned(group.name(), "", 0))
        .orElse(null);
  }

  private boolean isForeign(Subject subject) {
    return !edits.range.contains(subject);
  }
}
