package org.raftbroker.raft.apply;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.group.Pending;
import org.raftbroker.group.Progress;
import org.raftbroker.group.Timers;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.log.LogDeadLetter;
import org.raftbroker.raft.legacy.LegacyRule;
import org.raftbroker.storage.GroupChanges;
import org.raftbroker.storage.GroupChanges.CursorKey;
import org.raftbroker.storage.GroupChanges.DeadLetterKey;
import org.raftbroker.storage.GroupChanges.ReasonKey;
import org.raftbroker.storage.GroupChanges.Resent;
import org.raftbroker.storage.GroupChanges.Wakeup;
import org.raftbroker.storage.GroupChanges.WorkerKey;
import org.raftbroker.storage.GroupView;
import org.raftbroker.storage.ShardView;

/**
 * A view of the group rows, overlaid with the pending changes of the entry being applied. The
 * returned groups carry their progress from before the entry; {@link #counts} has the current
 * progress.
 */
final class GroupEdits implements GroupView {
  /**
   * Minimum number of failure reasons to delete with one range delete instead of individual
   * deletes.
   */
  private static final int MIN_RANGE_REASONS = 8;

  final Map<ReasonKey, Optional<String>> reasons = new LinkedHashMap<>();
  final List<Resent> resent = new ArrayList<>();
  final Map<WorkerKey, Optional<Long>> workers = new LinkedHashMap<>();
  final List<Long> endedEpochs = new ArrayList<>();
  final List<Long> endedGroups = new ArrayList<>();

  private final ShardView view;
  private final List<GroupChanges.ReasonRange> deletedReasons = new ArrayList<>();
  private final Map<String, Optional<Group>> replaced = new LinkedHashMap<>();
  private final Map<CursorKey, TimerEdits> timers = new HashMap<>();
  private final List<GroupChanges.TimerChange> timerChanges = new ArrayList<>();
  private final Map<String, Counts> counts = new LinkedHashMap<>();
  private final Map<CursorKey, Cursor> cursors = new LinkedHashMap<>();
  private final Map<CursorKey, Optional<Pending>> pending = new LinkedHashMap<>();
  private final Map<DeadLetterKey, Optional<LogDeadLetter>> deadLetters = new LinkedHashMap<>();
  // Caches reads from the view, because many messages in an entry share a subject.
  private final Map<Subject, List<Group>> groupsBySubject = new HashMap<>();
  private final Map<CursorKey, Optional<Pending>> storedPending = new HashMap<>();
  private final Set<CursorKey> untouched = new HashSet<>();

  /** A group's mutable {@link Progress} while an entry is being applied. */
  static final class Counts {
    long backlog;
    long settled;
    long removed;
    long stoppedSubjects;
    long deadLetters;
    @Nullable String searchedName;

    private Counts(Progress progress) {
      backlog = progress.backlog();
      settled = progress.settled();
      removed = progress.removed();
      stoppedSubjects = progress.stoppedSubjects();
      deadLetters = progress.deadLetters();
      searchedName = progress.searchedName();
    }

    Progress progress() {
      return new Progress(backlog, settled, removed, stoppedSubjects, deadLetters, searchedName);
    }
  }

  GroupEdits(ShardView view) {
    this.view = view;
  }

  @Override
  public @Nullable Group group(String name) {
    return replaced.containsKey(name) ? replaced.get(name).orElse(null) : view.group(name);
  }

  /** Replaces a group and its progress. Null deletes the group. */
  void replace(String name, @Nullable Group group) {
    replaced.put(name, Optional.ofNullable(group));
    counts.remove(name);
    groupsBySubject.clear();
  }

  Counts counts(Group group) {
    return counts.computeIfAbsent(group.name(), name -> new Counts(group.progress()));
  }

  void resetTotals(Group group) {
    counts(group).settled = 0;
    counts(group).removed = 0;
  }

  @Override
  public List<Group> groupsOf(Subject subject) {
    List<Group> groups = groupsBySubject.get(subject);
    if (groups == null) {
      groups = replaced.isEmpty() ? view.groupsOf(subject) : withReplaced(subject);
      if (!groups.isEmpty()) {
        groupsBySubject.put(subject, groups);
      }
    }
    return groups;
  }

  private List<Group> withReplaced(Subject subject) {
    List<Group> groups = new ArrayList<>(view.groupsOf(subject));
    groups.removeIf(group -> replaced.containsKey(group.name()));
    for (Optional<Group> group : replaced.values()) {
      group.filter(each -> each.covers(subject)).ifPresent(groups::add);
    }
    return groups;
  }

  /** Returns a cursor; after changing it, the caller must {@link #put} it. */
  @Override
  public Cursor cursor(Group group, Subject subject) {
    CursorKey key = new CursorKey(group.epoch(), subject);
    Cursor changed = cursors.get(key);
    if (changed != null) {
      return changed;
    }
    return untouched.contains(key) ? new Cursor() : view.cursor(group, subject);
  }

  /** Saves the lookups for adjacent subjects, given in name order, that are new to a group. */
  void prefetch(Group group, List<Subject> subjects) {
    for (Subject subject : view.untouched(group, subjects)) {
      CursorKey key = new CursorKey(group.epoch(), subject);
      untouched.add(key);
      storedPending.put(key, Optional.empty());
    }
  }

  void put(Group group, Subject subject, Cursor cursor) {
    cursors.put(new CursorKey(group.epoch(), subject), cursor);
  }

  @Override
  public @Nullable Pending pending(Group group, Subject subject) {
    CursorKey key = new CursorKey(group.epoch(), subject);
    Optional<Pending> known = pending.get(key);
    if (known == null) {
      known =
          storedPending.computeIfAbsent(
              key, absent -> Optional.ofNullable(view.pending(group, subject)));
    }
    return known.orElse(null);
  }

  void schedule(Group group, Subject subject, long dueMillis) {
    pending.put(
        new CursorKey(group.epoch(), subject), Optional.of(Pending.of(group, subject, dueMillis)));
  }

  void unschedule(Group group, Subject subject) {
    pending.put(new CursorKey(group.epoch(), subject), Optional.empty());
  }

  /** Returns a cursor's timers; after changing them, the caller must {@link #put} the cursor. */
  TimerEdits timers(Group group, Subject subject) {
    return timers.computeIfAbsent(
        new CursorKey(group.epoch(), subject),
        key -> new TimerEdits(view, group, key, timerChanges));
  }

  @Override
  public Cursor.@Nullable Open timer(Group group, Subject subject, long id) {
    return timers(group, subject).get(id);
  }

  /** Deletes all timers of a cursor, and all failure reasons in their ID range. */
  void clearTimers(Group group, Subject subject, Cursor cursor) {
    Timers all = cursor.timers();
    if (all.failed() > 0) {
      long firstId = LegacyRule.STALE_FAILURE_REASONS.appliesAt(view.level()) ? 0 : all.firstId();
      reasons
          .keySet()
          .removeIf(key ->
              key.epoch() == group.epoch()
                  && key.subject().equals(subject)
                  && key.id() >= firstId
                  && key.id() <= all.lastId());
      deletedReasons.add(
          new GroupChanges.ReasonRange(group.epoch(), subject, all.firstId(), all.lastId()));
    }
    if (all.count() > 0) {
      timers(group, subject).clear(cursor);
    }
  }

  void setReason(Group group, Subject subject, long id, @Nullable String reason) {
    reasons.put(new ReasonKey(group.epoch(), subject, id), Optional.ofNullable(reason));
  }

  /**
   * Deletes failure reasons in constant memory, because a purge can affect a thousand reasons per
   * group.
   *
   * @param ids the IDs in ascending order; must include every failed ID between the first and the
   *     last
   */
  void deleteReasons(Group group, Subject subject, List<Long> ids) {
    if (ids.size() < MIN_RANGE_REASONS) {
      ids.forEach(id -> setReason(group, subject, id, null));
      return;
    }
    ids.forEach(id -> reasons.remove(new ReasonKey(group.epoch(), subject, id)));
    deletedReasons.add(
        new GroupChanges.ReasonRange(group.epoch(), subject, ids.get(0), ids.getLast()));
  }

  /** Deletes the resent dead letters in a range of IDs. */
  void dropResent(Group group, Subject subject, long fromId, long toId) {
    if (fromId <= toId) {
      resent.add(new Resent(new CursorKey(group.epoch(), subject), fromId, toId, null));
    }
  }

  @Override
  public @Nullable LogDeadLetter deadLetter(Group group, Subject subject, long id) {
    Optional<LogDeadLetter> changed = deadLetters.get(new DeadLetterKey(group.id(), subject, id));
    return changed == null ? view.deadLetter(group, subject, id) : changed.orElse(null);
  }

  /**
   * Replaces a dead letter and returns the previous value. After a seek, a message can be
   * dead-lettered again.
   */
  @Nullable LogDeadLetter replaceDeadLetter(
      Group group, Subject subject, long id, @Nullable LogDeadLetter after) {
    LogDeadLetter before = deadLetter(group, subject, id);
    deadLetters.put(new DeadLetterKey(group.id(), subject, id), Optional.ofNullable(after));
    counts(group).deadLetters += (after == null ? 0 : 1) - (before == null ? 0 : 1);
    return before;
  }

  GroupChanges changes(List<Wakeup> wakeups) {
    Map<String, Optional<Group>> groups = new LinkedHashMap<>(replaced);
    counts.forEach((name, counted) ->
        groups.put(
            name,
            Optional.ofNullable(group(name))
                .map(group -> group.inShard(group.startMillis(), counted.progress()))));
    return new GroupChanges(
        groups,
        cursors,
        pending,
        reasons,
        deletedReasons,
        deadLetters,
        resent,
        timerChanges,
        workers,
        endedEpochs,
        endedGroups,
        wakeups);
  }
}
