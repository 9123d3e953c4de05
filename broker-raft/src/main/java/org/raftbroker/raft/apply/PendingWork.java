package org.raftbroker.raft.apply;

import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableSet;
import java.util.Objects;
import java.util.TreeSet;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.group.Pending;
import org.raftbroker.group.Step;
import org.raftbroker.group.Timers;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.legacy.LegacyRule;
import org.raftbroker.storage.GroupChanges.CursorKey;
import org.raftbroker.storage.GroupChanges.Wakeup;
import org.raftbroker.storage.KnownSubject;
import org.raftbroker.storage.ShardView;
import org.raftbroker.storage.SubjectState;

/**
 * Keeps the pending-work index and group backlogs consistent with the subjects while one entry is
 * applied. A subject is in a group's index while its cursor has a backlog, and the group's backlog
 * is the sum of its cursors' backlogs. Subjects that predate a group are indexed on their next
 * publish, or when the group's scan reaches them.
 */
final class PendingWork {
  /**
   * The number of subjects scanned per entry, chosen so that a scan takes a few milliseconds. Must
   * be identical on all replicas.
   */
  static final int SEARCHED_SUBJECTS = 2_000;

  /**
   * The number of timers that one entry deletes individually; the leader removes the rest. Must be
   * identical on all replicas.
   */
  private static final int REMOVED_TIMERS = 4_096;

  /**
   * Once the cursors whose timers an entry has changed hold this many open IDs (4 MiB of heap), the
   * entry leaves further timer changes to the leader. Must be identical on all replicas.
   */
  private static final int RETAINED_IDS = 128 * Cursor.MAX_OPEN;

  private final ShardView view;
  private final GroupEdits edits;
  private final long nowMillis;
  private final Map<CursorKey, Group> woken = new LinkedHashMap<>();
  private final Map<CursorKey, Long> retainedIds = new HashMap<>();
  private long idBudget = RETAINED_IDS;
  private int searchBudget = SEARCHED_SUBJECTS;
  private int timerBudget = REMOVED_TIMERS;

  PendingWork(ShardView view, GroupEdits edits, long nowMillis) {
    this.view = view;
    this.edits = edits;
    this.nowMillis = nowMillis;
  }

  /**
   * Records a new message as pending work for the matching groups, due no later than {@code
   * dueMillis}.
   */
  void published(Subject subject, SubjectState before, SubjectState after, long dueMillis) {
    for (Group group : edits.groupsOf(subject)) {
      Pending pending = edits.pending(group, subject);
      if (pending == null) {
        enter(group, subject, before, after, dueMillis);
        continue;
      }
      if (after.lastId() == before.head().messageId() + 1 && !after.spansRestore()) {
        edits.counts(group).backlog++;
      } else {
        Cursor cursor = edits.cursor(group, subject);
        edits.counts(group).backlog += after.backlog(cursor) - before.backlog(cursor);
      }
      if (!group.isOrdered() && dueMillis < pending.dueMillis()) {
        edits.schedule(group, subject, dueMillis);
      }
      if (!group.isOrdered()
          && dueMillis > nowMillis
          && !LegacyRule.NO_TIMERS.appliesAt(view.level())) {
        defer(group, subject, after.lastId(), dueMillis);
      }
      wake(group, subject);
    }
  }

  /**
   * Creates a new message's timer, so that the leader never has to read past delayed messages. If
   * the cursor is too far behind, the leader creates the timer when it reaches the message.
   */
  private void defer(Group group, Subject subject, long id, long dueMillis) {
    if (idBudget <= 0) {
      return;
    }
    Cursor cursor = edits.cursor(group, subject);
    if (cursor.isStarted() || group.startMillis() == 0) {
      if (cursor.apply(group, Step.defer(subject, id, dueMillis))) {
        edits.timers(group, subject).add(cursor, Cursor.Open.untried(id).dueAt(dueMillis));
      }
      retain(group, subject, cursor); // also saves decoding the cursor for the next message
    }
  }

  private void retain(Group group, Subject subject, Cursor cursor) {
    long openIds = cursor.unsettled(1, cursor.passedId());
    Long charged = retainedIds.put(new CursorKey(group.epoch(), subject), openIds);
    idBudget -= openIds - (charged == null ? 0 : charged);
    edits.put(group, subject, cursor);
  }

  /**
   * Adds a subject to a group's pending-work index if the subject has unsettled messages.
   *
   * @param lastDueMillis a lower bound on the due time of the subject's last message
   */
  private void enter(
      Group group, Subject subject, SubjectState before, SubjectState after, long lastDueMillis) {
    Cursor cursor = edits.cursor(group, subject);
    boolean hasStarted = start(group, subject, cursor, before);
    long backlog = after.backlog(cursor);
    if (backlog == 0) {
      return;
    }
    if (hasStarted) {
      edits.put(group, subject, cursor);
    }
    boolean isOnlyLast = cursor.backlog(after.firstId(), after.head().messageId()) == 1;
    long dueMillis =
        isOnlyLast ? lastDueMillis : Math.max(after.createdAtMillis(), group.startMillis());
    edits.schedule(group, subject, cursor.isStopped() ? Pending.NEVER : dueMillis);
    edits.counts(group).backlog += backlog;
    wake(group, subject);
  }

  /**
   * Advances a new cursor past the IDs that precede the group's start, and returns whether the
   * cursor changed. If finding the boundary requires the archive, the leader advances the cursor
   * instead.
   */
  boolean start(Group group, Subject subject, Cursor cursor, SubjectState state) {
    long startMillis = group.startMillis();
    if (!cursor.isEmpty() || (startMillis == 0 && state.lastId() == 0)) {
      return false;
    }
    if (state.head().messageId() == 0 || state.head().millis() < startMillis) {
      cursor.startAfter(state.lastId());
    } else if (startMillis > 0 && state.createdAtMillis() >= startMillis) {
      cursor.startAfter(0);
    } else if (startMillis > 0 && state.evictedId() < state.firstId()) {
      cursor.startAfter(view.firstIdAtOrAfter(subject, startMillis) - 1);
    }
    return cursor.isStarted();
  }

  /**
   * Records that a subject's first ID has advanced. Cursors are unchanged, because a worker may
   * still settle a removed message; the leader skips the remaining IDs.
   */
  void removed(Subject subject, SubjectState before, SubjectState after) {
    long lastId = Math.min(after.firstId() - 1, before.head().messageId());
    Map<Long, Long> reserved = reservedIdsByCursor(subject, before, lastId);
    for (Group group : edits.groupsOf(subject)) {
      Pending pending = edits.pending(group, subject);
      if (pending == null) {
        continue;
      }
      Cursor cursor = edits.cursor(group, subject);
      long backlog = before.backlog(cursor);
      boolean losesTimers = cursor.timers().firstId() < after.firstId();
      if (losesTimers) {
        removeTimers(group, subject, cursor, after.firstId());
      }
      long left = after.backlog(cursor);
      long gone = backlog - left;
      if (gone == 0 && !losesTimers) {
        continue;
      }
      long fromId = Math.max(before.firstId(), cursor.firstId());
      edits.counts(group).backlog -= gone;
      edits.counts(group).removed +=
          Math.max(0, cursor.unsettled(fromId, lastId) - reserved.getOrDefault(fromId, 0L));
      edits.deleteReasons(
          group,
          subject,
          cursor
              .open(fromId)
              .takeWhile(open -> open.id() < after.firstId())
              .filter(open -> open.hasFailed() && cursor.isRemoved(open.id(), after.firstId()))
              .map(Cursor.Open::id)
              .toList());
      long firstDropped = cursor.isRemoved(fromId, after.firstId()) ? fromId : fromId + 1;
      if (cursor.mayBeResent(firstDropped)) {
        edits.dropResent(group, subject, firstDropped, after.firstId() - 1);
      }
      if (left == 0) {
        edits.unschedule(group, subject);
      } else if (!cursor.isStopped()) {
        makeDue(group, subject);
      }
      wake(group, subject);
    }
  }

  private void removeTimers(Group group, Subject subject, Cursor cursor, long firstKeptId) {
    Timers before = cursor.timers();
    if (cursor.mayBeResent(before.firstId())) {
      edits.dropResent(group, subject, before.firstId(), firstKeptId - 1);
    }
    if (idBudget <= 0) {
      return;
    }
    if (before.lastId() < firstKeptId) {
      edits.clearTimers(group, subject, cursor);
    }
    TimerEdits timers = edits.timers(group, subject);
    for (; timerBudget > 0 && cursor.timers().firstId() < firstKeptId; timerBudget--) {
      Cursor.Open timer = Objects.requireNonNull(timers.get(cursor.timers().firstId()));
      timers.remove(cursor, timer);
      if (timer.hasFailed()) {
        edits.setReason(group, subject, timer.id(), null);
      }
    }
    edits.counts(group).removed += before.count() - cursor.timers().count();
    retain(group, subject, cursor);
  }

  /**
   * Returns the number of reserved IDs from each group's first unsettled ID up to {@code lastId}.
   * It reads each reserved range once, rather than once per group.
   */
  private Map<Long, Long> reservedIdsByCursor(Subject subject, SubjectState state, long lastId) {
    if (!hasGaps(state)) {
      return Map.of();
    }
    NavigableSet<Long> firstIds = new TreeSet<>();
    for (Group group : edits.groupsOf(subject)) {
      if (edits.pending(group, subject) != null) {
        firstIds.add(Math.max(state.firstId(), edits.cursor(group, subject).firstId()));
      }
    }
    Map<Long, Long> reserved = new HashMap<>();
    long sum = 0;
    long toId = lastId;
    for (long fromId : firstIds.headSet(lastId, true).descendingSet()) {
      sum += view.reservedIds(subject, fromId, toId);
      reserved.put(fromId, sum);
      toId = fromId - 1;
    }
    return reserved;
  }

  private static boolean hasGaps(SubjectState state) {
    return state.lastId() - state.firstId() + 1 > state.kept().messages();
  }

  /** Returns the number of published messages in an ID range that the cursor has not settled. */
  long unsettledMessages(
      Subject subject, SubjectState state, Cursor cursor, long fromId, long toId) {
    long firstId = Math.max(fromId, Math.max(state.firstId(), cursor.firstId()));
    long lastId = Math.min(toId, state.head().messageId());
    long reserved =
        hasGaps(state) && firstId <= lastId ? view.reservedIds(subject, firstId, lastId) : 0;
    return Math.max(0, cursor.unsettled(firstId, lastId) - reserved);
  }

  /** Marks a subject as due, so that the leader examines it immediately. */
  void makeDue(Group group, Subject subject) {
    Pending pending = edits.pending(group, subject);
    if (pending == null || pending.dueMillis() > nowMillis) {
      edits.schedule(group, subject, nowMillis);
    }
  }

  /** Deletes the group cursors of a deleted subject, which has no unsettled messages. */
  void forgotten(Subject subject) {
    for (Group group : edits.groupsOf(subject)) {
      if (!group.isOrdered()) {
        Cursor cursor = edits.cursor(group, subject);
        long leftOver = cursor.timers().count();
        if (leftOver > 0 && edits.pending(group, subject) != null) {
          edits.counts(group).backlog -= leftOver;
          edits.counts(group).removed += leftOver;
          edits.unschedule(group, subject);
        }
        edits.clearTimers(group, subject, cursor);
      }
      edits.put(group, subject, Cursor.decode(null));
      wake(group, subject);
    }
  }

  /**
   * Continues a group's scan for pending work, within this entry's budget.
   *
   * @param changed the subject states changed by this entry, which are not in the view yet
   */
  void search(Group group, Map<Subject, SubjectState> changed) {
    GroupEdits.Counts counts = edits.counts(group);
    if (counts.searchedName == null) {
      return;
    }
    changed.forEach((subject, state) -> found(group, subject, state));
    for (String prefix : group.prefixes()) {
      List<KnownSubject> page = view.subjects(prefix, counts.searchedName, searchBudget);
      for (KnownSubject known : page) {
        found(group, known.subject(), changed.getOrDefault(known.subject(), known.state()));
        counts.searchedName = known.subject().name();
      }
      searchBudget -= page.size();
      if (searchBudget == 0) {
        return;
      }
    }
    counts.searchedName = null;
  }

  private void found(Group group, Subject subject, SubjectState state) {
    if (state.firstId() <= state.head().messageId()
        && group.covers(subject)
        && view.split().range().contains(subject)
        && edits.pending(group, subject) == null) {
      enter(group, subject, state, state, state.head().millis());
    }
  }

  private void wake(Group group, Subject subject) {
    woken.putIfAbsent(new CursorKey(group.epoch(), subject), group);
  }

  /**
   * Returns the notifications that wake the leader's dispatcher, based on the subject states after
   * this entry.
   */
  List<Wakeup> wakeups(
      Function<Subject, @Nullable SubjectState> states, Collection<Subject> forgotten) {
    List<Wakeup> wakeups = new ArrayList<>(woken.size());
    woken.forEach(
        (key, group) ->
            wakeups.add(
                forgotten.contains(key.subject())
                    ? new Wakeup(key, null, null)
                    : new Wakeup(
                        key, edits.pending(group, key.subject()), states.apply(key.subject()))));
    return wakeups;
  }
}
