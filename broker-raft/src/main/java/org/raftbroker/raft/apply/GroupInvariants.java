package org.raftbroker.raft.apply;

import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Set;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.group.Pending;
import org.raftbroker.group.Timers;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.ShardView;
import org.raftbroker.storage.SubjectState;

/**
 * The invariants of a shard's stored group state, which hold after every log entry.
 *
 * <p>The simulator and the tests check them, with assertions enabled. Nodes do not: all replicas
 * apply the same entries, so one violation would stop every replica, and again after each restart.
 */
public final class GroupInvariants {
  private final ShardView view;
  private final Group group;

  private GroupInvariants(ShardView view, Group group) {
    this.view = view;
    this.group = group;
  }

  /**
   * Runs {@code write}, which must write the changes to the view's store, and asserts the
   * invariants of the subjects that they affect. By induction, they hold for all other subjects.
   */
  public static void checkWrite(ShardView view, Changes changes, Runnable write) {
    Set<Subject> subjects = new LinkedHashSet<>(changes.subjects().keySet());
    changes.groups().cursors().keySet().forEach(key -> subjects.add(key.subject()));
    changes.groups().pending().keySet().forEach(key -> subjects.add(key.subject()));
    Map<Long, Totals> othersByEpoch = new HashMap<>();
    for (Group group : view.groups("", Integer.MAX_VALUE)) {
      othersByEpoch.put(group.epoch(), new GroupInvariants(view, group).totalsWithout(subjects));
    }

    write.run();

    for (Group group : view.groups("", Integer.MAX_VALUE)) {
      GroupInvariants invariants = new GroupInvariants(view, group);
      subjects.stream().filter(group::covers).forEach(invariants::checkSubject);
      assert invariants
              .totalsWithout(subjects)
              .equals(othersByEpoch.getOrDefault(group.epoch(), Totals.NONE))
          : "the counters of group " + group.name() + " are not the sums over its subjects";
    }
  }

  private record Totals(long backlog, long stoppedSubjects) {
    static final Totals NONE = new Totals(0, 0);
  }

  /** Returns the group's counters, less the part that the given subjects account for. */
  private Totals totalsWithout(Set<Subject> subjects) {
    long backlog = group.progress().backlog();
    long stopped = group.progress().stoppedSubjects();
    for (Subject subject : subjects) {
      if (group.covers(subject)) {
        Cursor cursor = view.cursor(group, subject);
        backlog -= view.pending(group, subject) == null ? 0 : backlog(subject, cursor);
        stopped -= cursor.isStopped() ? 1 : 0;
      }
    }
    return new Totals(backlog, stopped);
  }

  private long backlog(Subject subject, Cursor cursor) {
    SubjectState state = view.subject(subject);
    return state == null ? 0 : state.backlog(cursor);
  }

  private void checkSubject(Subject subject) {
    Cursor cursor = view.cursor(group, subject);
    assert cursor.checkInvariants(group);
    checkPendingWork(subject, cursor);
    if (!group.isOrdered()) {
      checkTimers(subject, cursor);
    }
  }

  private void checkPendingWork(Subject subject, Cursor cursor) {
    Pending pending = view.pending(group, subject);
    if (pending == null) {
      // A subject without a cursor may still be waiting for the group's scan.
      assert !cursor.isStarted() || backlog(subject, cursor) == 0
          : "the backlog of " + subject + " is not in the pending-work index";
      return;
    }
    assert backlog(subject, cursor) > 0 : subject + " has pending work without a backlog";
    assert cursor.isStopped() == (pending.dueMillis() == Pending.NEVER)
        : subject + " must be due at some time unless it is stopped";
    assert pending.dueMillis() <= cursor.timers().nextDueMillis()
            || pending.dueMillis() <= view.lastTimeMillis()
        : subject + " is scheduled after one of its timers";
  }

  private void checkTimers(Subject subject, Cursor cursor) {
    Timers summary = Timers.NONE;
    for (Cursor.Open timer :
        view.timers(
            group, subject, Timers.Order.BY_ID, Cursor.Open.untried(1), Integer.MAX_VALUE)) {
      assert cursor.mayHaveTimer(timer.id()) : "a message of " + subject + " is open and deferred";
      summary = summary.with(timer);
    }
    Timers stored = cursor.timers();
    assert stored.count() == summary.count()
            && stored.failed() == summary.failed()
            && stored.firstId() == summary.firstId()
            && stored
                .first(Timers.Order.BY_DUE_TIME)
                .equals(summary.first(Timers.Order.BY_DUE_TIME))
        : "the cursor of " + subject + " does not summarize its timers";
  }
}
