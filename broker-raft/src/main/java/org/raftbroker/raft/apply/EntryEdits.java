package org.raftbroker.raft.apply;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.raft.command.Entry;
import org.raftbroker.raft.legacy.LegacyRule;
import org.raftbroker.retention.Retention;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.Changes.RemovedRange;
import org.raftbroker.storage.Changes.ReservedRange;
import org.raftbroker.storage.ShardView;
import org.raftbroker.storage.SubjectState;

/**
 * The shard state, overlaid with the pending changes of the entry being applied. All rule classes
 * share one instance, so each command sees the effects of the earlier commands in its entry.
 * Changes that only one rule class reads are kept in that class.
 */
final class EntryEdits {
  /** The number that {@link #peek} reports for a subject without a state. */
  static final long NO_NUMBER = 0;

  /** The state before the entry. */
  final ShardView view;

  final long logIndex;
  final long nowMillis;
  final HashRange range;
  final boolean isTiered;

  final Backlog backlog;
  final SubjectLimits limits;
  final GroupEdits groups;
  final PendingWork work;

  // The changed rows; see Changes and Changes.Kept.
  final Map<Subject, SubjectState> subjects = new LinkedHashMap<>();
  final Map<Subject, SubjectSettings> newSettings = new LinkedHashMap<>();
  final List<RemovedRange> removed = new ArrayList<>();
  final Map<Subject, Long> aging = new LinkedHashMap<>();
  final Set<Subject> forgotten = new LinkedHashSet<>();
  Retention retention;

  /** The subjects whose rows in the indexes of pending removals may need an update. */
  final Set<Subject> removals = new LinkedHashSet<>();

  private final Map<RangeStart, ReservedRange> reserved = new LinkedHashMap<>();
  private long lastSubjectNumber;

  EntryEdits(ShardView view, Entry entry) {
    this.view = view;
    this.logIndex = entry.logIndex();
    this.range = view.split().range();
    // Keep the log time monotonic, because a new leader's clock may be behind the previous leader's
    // clock.
    this.nowMillis = Math.max(entry.leaderTimeMillis(), view.lastTimeMillis());
    this.lastSubjectNumber = view.lastSubjectNumber();
    this.backlog = new Backlog(view, entry.logIndex());
    this.limits = new SubjectLimits(view, this::newRuns);
    this.retention = LegacyRule.resolveFloor(view.retention(), nowMillis);
    this.isTiered = view.archive().isTiered(view.level());
    this.groups = new GroupEdits(view);
    this.work = new PendingWork(view, groups, nowMillis);
  }

  /** Returns a subject's state, or null if it has none. A deleted subject still has a state. */
  @Nullable SubjectState known(Subject subject) {
    SubjectState state = subjects.get(subject);
    state = state == null ? work.scanned(subject) : state;
    return state == null ? view.subject(subject) : state;
  }

  /**
   * Returns a subject's state. Allocates a number for a new subject, which the caller must {@link
   * #put}.
   */
  SubjectState subject(Subject subject) {
    SubjectState state = known(subject);
    return state == null ? newSubject(subject, ++lastSubjectNumber) : state;
  }

  /** Like {@link #subject}, but has no side effects: a new subject has {@link #NO_NUMBER}. */
  SubjectState peek(Subject subject) {
    SubjectState state = known(subject);
    return state == null ? newSubject(subject, NO_NUMBER) : state;
  }

  private SubjectState newSubject(Subject subject, long number) {
    SubjectState state =
        SubjectState.first(number, nowMillis)
            .above(Math.max(backlog.state().idFloor(), retention.floor(subject)));
    return isTiered ? state.tiered(false, view.level()) : state;
  }

  /** Returns whether the shard has ever had a subject. */
  boolean hasHadSubjects() {
    return lastSubjectNumber != 0;
  }

  void put(Subject subject, SubjectState state) {
    subjects.put(subject, state);
  }

  /**
   * Stores a subject's new state, and accounts for any messages that a purge or a limit has
   * removed.
   */
  void keep(Subject subject, SubjectState before, SubjectState after) {
    subjects.put(subject, after);
    if (after.firstId() > before.firstId()) {
      work.removed(subject, before, after);
    }
  }

  /**
   * Removes all of a subject's messages from the store, taking their count and size from the
   * subject state.
   */
  void removeAll(Subject subject, SubjectState state) {
    SubjectState.Stored stored = state.stored();
    removed.add(
        new RemovedRange(
            subject,
            state.number(),
            state.kept().removedId() + 1,
            state.lastId(),
            stored.messages(),
            stored.bytes()));
    subjects.put(
        subject, state.without(stored.messages(), stored.bytes()).removedUpTo(state.lastId()));
    removals.add(subject);
  }

  /**
   * Returns whether the store removes logically deleted messages without waiting for the archiver.
   */
  boolean removesLocally() {
    return isTiered || !backlog.isOpen();
  }

  /** Adds a reserved ID range, replacing the shorter range that it extends, if any. */
  void add(ReservedRange run) {
    reserved.put(new RangeStart(run.subject(), run.fromId()), run);
  }

  private List<ReservedRange> newRuns(Subject subject) {
    return reserved.values().stream().filter(run -> run.subject().equals(subject)).toList();
  }

  List<ReservedRange> reserved() {
    return List.copyOf(reserved.values());
  }

  SubjectSettings settings(Subject subject) {
    SubjectSettings changed = newSettings.isEmpty() ? null : newSettings.get(subject);
    return changed == null ? view.settings(subject) : changed;
  }

  /** Returns the limits to enforce, which are none while retention is paused. */
  SubjectSettings enforced(SubjectSettings settings) {
    return retention.isPaused() ? SubjectSettings.DEFAULT : settings;
  }

  boolean follows(LegacyRule rule) {
    return rule.appliesAt(view.level());
  }

  long agingId(Subject subject) {
    Long changed = aging.get(subject);
    return changed == null ? view.agingId(subject) : changed;
  }

  /** Removes a subject from the aging index if no message can outlive its maximum age. */
  void endAging(Subject subject, SubjectState state) {
    long agingId = agingId(subject);
    boolean hasMaxAge = retention.limits(subject, settings(subject)).maxAgeSeconds() > 0;
    long lastAgingId = follows(LegacyRule.CAPPED_EXPIRATION) ? agingId : state.lastId();
    if (agingId != 0 && (lastAgingId < state.firstId() || !hasMaxAge)) {
      aging.put(subject, 0L);
    }
  }

  /** Renews the holds of subjects with removals. Must follow all other edits. */
  void renewHolds() {
    removals.addAll(limits.moved);
    for (Subject subject : removals) {
      subjects.computeIfPresent(subject, (same, state) -> state.withRenewedHold(nowMillis));
    }
  }

  Changes.Kept kept() {
    return new Changes.Kept(
        newSettings,
        limits.marks,
        removals(SubjectState::isRemovalDue),
        removed,
        aging,
        forgotten,
        retention.equals(view.retention()) ? null : retention);
  }

  /** Returns the updates to an index of subjects with pending removals. */
  Map<Subject, Boolean> removals(Predicate<SubjectState> hasRemoval) {
    // Always rewrite the index rows of subjects whose messages this entry removed. Rows written
    // before feature level 3 do not match the converted subject state.
    Set<Subject> rewritten =
        isTiered
            ? removed.stream().map(RemovedRange::subject).collect(Collectors.toSet())
            : Set.of();
    Map<Subject, Boolean> due = new LinkedHashMap<>();
    for (Subject subject : removals) {
      SubjectState before = view.subject(subject);
      boolean isDue = hasRemoval.test(subject(subject));
      boolean hasOtherHold = before != null && !before.hold().equals(subject(subject).hold());
      if (isDue != (before != null && hasRemoval.test(before))
          || hasOtherHold
          || rewritten.contains(subject)) {
        due.put(subject, isDue);
      }
    }
    return due;
  }

  private record RangeStart(Subject subject, long fromId) {}
}
