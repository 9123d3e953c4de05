package org.raftbroker.raft.apply;

import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableSet;
import java.util.Objects;
import java.util.OptionalLong;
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
 * Updates the groups when an entry publishes, removes or forgets messages. A subject is in a
 * group's <em>pending-work index</em> while its cursor has a backlog, together with a lower bound
 * on the time at which its next message is due. The group's backlog is the sum over these subjects;
 * see {@link GroupInvariants}. Subjects that predate a group are indexed on their next publish, or
 * when the group's scan reaches them.
 *
 * <p>One entry can affect every group of many subjects, so three budgets bound its work. The scan
 * continues in a later entry, and the leader proposes the timer changes that did not fit.
 */
final class PendingWork {
  /**
   * The number of subjects scanned per entry, chosen so that a scan takes a few milliseconds. Must
   * be identical on all replicas.
   */
  static final int SEARCHED_SUBJECTS = 500;

  private static final int LEGACY_SEARCHED_SUBJECTS = 2_000;

  /**
   * The number of timers that one entry deletes individually; the leader removes the rest. Must be
   * identical on all replicas.
   */
  private static final int MAX_REMOVED_TIMERS = 4_096;

  /**
   * Once the cursors whose timers an entry has changed hold this many open IDs (4 MiB of heap), the
   * entry leaves further timer changes to the leader. Must be identical on all replicas.
   */
  private static final int MAX_RETAINED_IDS = 128 * Cursor.MAX_OPEN;

  private final ShardView view;
  private final GroupEdits edits;
  private final long nowMillis;
  private final Map<CursorKey, Group> woken = new LinkedHashMap<>();
  // The open IDs that each cursor has charged to the ID budget.
  private final Map<CursorKey, Long> retainedIds = new HashMap<>();
  // The states that the scans have read, as they were before the entry.
  private final Map<Subject, SubjectState> scanned = new HashMap<>();
  private long idBudget = MAX_RETAINED_IDS;
  private int searchBudget;
  private int timerBudget = MAX_REMOVED_TIMERS;

  PendingWork(ShardView view, GroupEdits edits, long nowMillis) {
    this.view = view;
    this.edits = edits;
    this.nowMillis = nowMillis;
    this.searchBudget =
        LegacyRule.LONG_SCAN_STEPS.appliesAt(view.level())
            ? LEGACY_SEARCHED_SUBJECTS
            : SEARCHED_SUBJECTS;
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
      edits.counts(group).backlog += backlogGrowth(group, subject, before, after);
      // In an ordered group, the message waits for its predecessors, whatever its due time.
      if (!group.isOrdered()) {
        if (dueMillis < pending.dueMillis()) {
          edits.schedule(group, subject, dueMillis);
        }
        if (dueMillis > nowMillis && mayCreateTimers()) {
          defer(group, subject, after.lastId(), dueMillis);
        }
      }
      wake(group, subject);
    }
  }

  /** Reads the cursor only if the message follows reserved or skipped IDs, which also count. */
  private long backlogGrowth(
      Group group, Subject subject, SubjectState before, SubjectState after) {
    boolean followsMessage = after.lastId() == before.head().messageId() + 1;
    if (followsMessage && !after.spansRestore()) {
      return 1;
    }
    Cursor cursor = edits.cursor(group, subject);
    return after.backlog(cursor) - before.backlog(cursor);
  }

  private boolean mayCreateTimers() {
    return mayChangeTimers() && !LegacyRule.NO_TIMERS.appliesAt(view.level());
  }

  private boolean mayChangeTimers() {
    return idBudget > 0;
  }

  /**
   * Creates a new message's timer, so that the leader never has to read past delayed messages. If
   * the cursor is too far behind, the leader creates the timer when it reaches the message.
   */
  private void defer(Group group, Subject subject, long id, long dueMillis) {
    Cursor cursor = edits.cursor(group, subject);
    if (cursor.awaitsStart(group)) {
      return;
    }
    if (cursor.apply(group, Step.defer(subject, id, dueMillis))) {
      edits.timers(group, subject).add(cursor, Cursor.Open.untried(id).dueAt(dueMillis));
    }
    putAndCharge(group, subject, cursor); // even if unchanged, to save decoding it again
  }

  /** Stores a cursor, and charges its open IDs to the budget, once per entry. */
  private void putAndCharge(Group group, Subject subject, Cursor cursor) {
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
    // The due times of earlier messages would take a read, so use the earliest that is possible.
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
    if (!cursor.isEmpty()) {
      return false;
    }
    OptionalLong skippedId =
        group.hasStartTime()
            ? lastIdBefore(group.startMillis(), subject, state)
            : lastIdBeforeFirstMessage(state);
    skippedId.ifPresent(cursor::startAfter);
    return skippedId.isPresent();
  }

  /** Returns the last ID before a log time, or 0 for none. Empty if only the archive knows it. */
  private OptionalLong lastIdBefore(long millis, Subject subject, SubjectState state) {
    if (!state.hasHadMessages() || state.head().millis() < millis) {
      return OptionalLong.of(state.lastId());
    }
    if (state.createdAtMillis() >= millis) {
      return OptionalLong.of(0);
    }
    boolean isAllLocal = state.evictedId() < state.firstId();
    return isAllLocal
        ? OptionalLong.of(view.firstIdAtOrAfter(subject, millis) - 1)
        : OptionalLong.empty();
  }

  /** Returns the last ID of a subject that has IDs but has never had a message; otherwise empty. */
  private static OptionalLong lastIdBeforeFirstMessage(SubjectState state) {
    return state.lastId() > 0 && !state.hasHadMessages()
        ? OptionalLong.of(state.lastId())
        : OptionalLong.empty();
  }

  /**
   * Records that a subject's first ID has advanced. The removed IDs leave the backlog, but stay
   * unsettled in the cursors, because a worker may still settle one; the leader skips the others. A
   * timer that does not fit the budgets stays in the backlog until the leader has skipped it.
   */
  void removed(Subject subject, SubjectState before, SubjectState after) {
    long firstKeptId = after.firstId();
    long lastRemovedId = Math.min(firstKeptId - 1, before.head().messageId());
    Map<Long, Long> reserved = reservedIdsByCursor(subject, before, lastRemovedId);
    for (Group group : edits.groupsOf(subject)) {
      if (!isIndexed(group, subject)) {
        continue;
      }
      Cursor cursor = edits.cursor(group, subject);
      long backlogBefore = before.backlog(cursor);
      boolean losesTimers = cursor.timers().firstId() < firstKeptId;
      if (losesTimers) {
        removeTimers(group, subject, cursor, firstKeptId);
      }
      long backlog = after.backlog(cursor);
      if (backlog == backlogBefore && !losesTimers) {
        continue;
      }
      long fromId = Math.max(before.firstId(), cursor.firstId());
      edits.counts(group).backlog += backlog - backlogBefore;
      edits.counts(group).removed +=
          Math.max(0, cursor.unsettled(fromId, lastRemovedId) - reserved.getOrDefault(fromId, 0L));
      deleteRowsOfRemovedIds(group, subject, cursor, fromId, firstKeptId);
      if (backlog == 0) {
        edits.unschedule(group, subject);
      } else if (!cursor.isStopped()) {
        makeDue(group, subject); // a removed message may have held back its successors
      }
      wake(group, subject);
    }
  }

  /**
   * Deletes the failure reasons and resent dead letters from {@code fromId} to the first kept ID.
   */
  private void deleteRowsOfRemovedIds(
      Group group, Subject subject, Cursor cursor, long fromId, long firstKeptId) {
    edits.deleteReasons(
        group,
        subject,
        cursor
            .open(fromId)
            .takeWhile(open -> open.id() < firstKeptId)
            .filter(open -> open.hasFailed() && cursor.isRemoved(open.id(), firstKeptId))
            .map(Cursor.Open::id)
            .toList());
    // A dead letter that is being replayed at its own ID outlives the original message.
    long firstDroppedId = cursor.isRemoved(fromId, firstKeptId) ? fromId : fromId + 1;
    if (cursor.mayBeResent(firstDroppedId)) {
      edits.dropResent(group, subject, firstDroppedId, firstKeptId - 1);
    }
  }

  /** Deletes the timers below the first kept ID, as far as the budgets allow. */
  private void removeTimers(Group group, Subject subject, Cursor cursor, long firstKeptId) {
    Timers initial = cursor.timers();
    if (cursor.mayBeResent(initial.firstId())) {
      edits.dropResent(group, subject, initial.firstId(), firstKeptId - 1);
    }
    if (!mayChangeTimers()) {
      return;
    }
    if (initial.lastId() < firstKeptId) {
      edits.clearTimers(
          group, subject, cursor); // one range deletion, which leaves none for the loop
    }
    TimerEdits timers = edits.timers(group, subject);
    for (; timerBudget > 0 && cursor.timers().firstId() < firstKeptId; timerBudget--) {
      Cursor.Open timer = Objects.requireNonNull(timers.get(cursor.timers().firstId()));
      timers.remove(cursor, timer);
      if (timer.hasFailed()) {
        edits.setReason(group, subject, timer.id(), null);
      }
    }
    edits.counts(group).removed += initial.count() - cursor.timers().count();
    putAndCharge(group, subject, cursor);
  }

  /**
   * Maps each group's first unsettled ID to the number of reserved IDs from there to {@code
   * lastId}. It reads each reserved range once, rather than once per group.
   */
  private Map<Long, Long> reservedIdsByCursor(Subject subject, SubjectState state, long lastId) {
    if (!hasGaps(state)) {
      return Map.of();
    }
    NavigableSet<Long> firstIds = new TreeSet<>();
    for (Group group : edits.groupsOf(subject)) {
      if (isIndexed(group, subject)) {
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

  /** Returns whether some of a subject's retained IDs have no message. */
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

  /** Deletes the group cursors of a deleted subject, which retains no messages. */
  void forgotten(Subject subject) {
    for (Group group : edits.groupsOf(subject)) {
      if (!group.isOrdered()) {
        removeLeftoverTimers(group, subject);
      }
      edits.put(group, subject, new Cursor()); // an empty cursor has no row
      wake(group, subject);
    }
  }

  /** Deletes the timers that an earlier removal has left to the leader. */
  private void removeLeftoverTimers(Group group, Subject subject) {
    Cursor cursor = edits.cursor(group, subject);
    long leftovers = cursor.timers().count();
    if (leftovers > 0 && isIndexed(group, subject)) {
      edits.counts(group).backlog -= leftovers;
      edits.counts(group).removed += leftovers;
      edits.unschedule(group, subject);
    }
    edits.clearTimers(group, subject, cursor);
  }

  /**
   * Continues a group's scan for pending work, within this entry's budget.
   *
   * @param changed the subject states changed by this entry, which are not in the view yet
   */
  void search(Group group, Map<Subject, SubjectState> changed) {
    GroupEdits.Counts counts = edits.counts(group);
    if (counts.searchedName == null) {
      return; // the scan is complete
    }
    changed.forEach((subject, state) -> found(group, subject, state));
    for (String prefix : group.prefixes()) { // sorted and disjoint, so one position serves all
      List<KnownSubject> page = view.subjects(prefix, counts.searchedName, searchBudget);
      edits.prefetch(group, page.stream().map(KnownSubject::subject).toList());
      for (KnownSubject known : page) {
        scanned.put(known.subject(), known.state());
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
    boolean retainsMessages = state.firstId() <= state.head().messageId();
    if (retainsMessages && isServedHere(group, subject) && !isIndexed(group, subject)) {
      enter(group, subject, state, state, state.head().millis());
    }
  }

  private boolean isServedHere(Group group, Subject subject) {
    return group.covers(subject) && view.split().range().contains(subject);
  }

  private boolean isIndexed(Group group, Subject subject) {
    return edits.pending(group, subject) != null;
  }

  private void wake(Group group, Subject subject) {
    woken.putIfAbsent(new CursorKey(group.epoch(), subject), group);
  }

  /** Returns a subject's state before the entry, if a scan has read it. */
  @Nullable SubjectState scanned(Subject subject) {
    return scanned.get(subject);
  }

  /**
   * Returns the notifications that wake the leader's dispatcher, based on the subject states after
   * this entry.
   */
  List<Wakeup> wakeups(
      Function<Subject, @Nullable SubjectState> states, Collection<Subject> forgotten) {
    List<Wakeup> wakeups = new ArrayList<>(woken.size());
    woken.forEach((key, group) ->
        wakeups.add(
            forgotten.contains(key.subject())
                ? new Wakeup(key, null, null)
                : new Wakeup(
                    key, edits.pending(group, key.subject()), states.apply(key.subject()))));
    return wakeups;
  }
}
