package org.raftbroker.engine.queue.dispatch;

import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Cursor.Open;
import org.raftbroker.group.Step;
import org.raftbroker.group.Timers;
import org.raftbroker.group.Timers.Order;

/**
 * Moves an unordered group's messages between its cursors and their {@link Timers}, so that
 * messages that are not due never hold back messages that are.
 *
 * <p>A cursor has few slots, and is in memory; timers are unlimited, and are on disk.
 * <em>Deferring</em> a waiting message gives it a timer and frees its slot. <em>Resuming</em> it
 * deletes the timer and takes a slot again, after which the {@link UnorderedQueue} delivers it.
 * Both are {@link Step}s in the log. The state machine also creates timers by itself, for new
 * delayed messages.
 *
 * <p>An ordered group has no timers, because nothing may overtake its waiting message. Confined to
 * the dispatcher's thread.
 */
record Deferrals(LeaderTerm term, Cursors cursors) {
  /**
   * Sets aside a message that has not reached its delivery time: with a timer if it could hold back
   * other messages, and otherwise in memory.
   */
  void delay(SubjectQueue subject, long id, long dueMillis) {
    if (subject instanceof UnorderedQueue queue && queue.mayDefer() && !hasOnlyOneMessage(queue)) {
      if (storedTimer(queue, id) != null) {
        adoptTimers(queue); // the state machine has deferred it already
      }
      if (queue.cursor.unsettled(id) != null) {
        defer(queue, id, dueMillis);
      }
    } else {
      subject.delay(id, dueMillis);
    }
  }

  /** Such a message needs no timer, because the pending-work index schedules its subject. */
  private static boolean hasOnlyOneMessage(UnorderedQueue queue) {
    return queue.cursor.firstId() == queue.head() && !queue.timerReads.isScheduled();
  }

  /** Does the {@link SubjectQueue.TimerWork} that a queue has asked for. */
  void runTimerWork(UnorderedQueue queue, long nowMillis) {
    // While slots are plentiful, a retry waits in its slot, which saves two steps in the log.
    if (queue.freeSlots() < Cursor.MAX_OPEN / 2) {
      queue
          .deferrable(nowMillis)
          .toList()
          .forEach(open -> defer(queue, open.id(), open.dueMillis()));
    }
    adoptTimers(queue);
    if (queue.timerReads.isDue(nowMillis)) {
      resumeDue(queue, nowMillis);
    }
  }

  /**
   * Fills the free slots with messages that are due. If none is due, resumes removed messages
   * instead, so that the dispatcher can skip them; those have the lowest IDs.
   */
  private void resumeDue(UnorderedQueue queue, long nowMillis) {
    Timers timers = queue.cursor.timers();
    Order order = timers.nextDueMillis() <= nowMillis ? Order.BY_DUE_TIME : Order.BY_ID;
    List<Open> first =
        term.reader.timers(
            cursors.group(), queue.subject, order, timers.first(order), queue.freeSlots());
    first.stream()
        .takeWhile(timer -> timer.dueMillis() <= nowMillis || queue.isRemoved(timer.id()))
        .forEach(timer -> resume(queue, timer));
    // The next read waits until the resumed timers are committed. The millisecond matters only if
    // none could be resumed because another commit is in progress; it prevents a busy loop.
    queue.timerReads.scheduleAt(nowMillis + 1);
  }

  /**
   * Resumes a deferred message early, because a worker has presented a lease for it, for example
   * after an election. The cursor itself does not tell a deferred message from a settled one.
   */
  void recall(SubjectQueue subject, long id) {
    if (subject instanceof UnorderedQueue queue
        && queue.cursor.unsettled(id) == null
        && !queue.awaitsCommit()
        && queue.hasSlotForLease()) {
      Optional.ofNullable(storedTimer(queue, id)).ifPresent(timer -> resume(queue, timer));
    }
  }

  /** Makes a queue read its timers again, because it may have skipped timers that it never saw. */
  void recheck(SubjectQueue subject) {
    if (subject instanceof UnorderedQueue queue && queue.mayDefer()) {
      queue.timerReads.scheduleNow();
    }
  }

  private void defer(UnorderedQueue queue, long id, long dueMillis) {
    queue.timerReads.scheduleNoLaterThan(dueMillis);
    // Schedule the read again after the commit, because an earlier read cannot see this timer.
    cursors.advance(
        queue,
        Step.defer(queue.subject, id, dueMillis),
        applied -> queue.timerReads.scheduleNoLaterThan(dueMillis));
  }

  private void resume(UnorderedQueue queue, Open timer) {
    // The timer of a settled message stays in the store until the settlement is committed.
    boolean isSettled = queue.isTaken(timer.id()) && queue.cursor.unsettled(timer.id()) == null;
    // The state machine may have created a timer that this copy of the cursor has yet to adopt.
    boolean isAdopted = timer.id() <= queue.cursor.passedId();
    if (isSettled || !isAdopted) {
      return;
    }
    int attempt = timer.failures() + 1;
    queue.resume(timer);
    queue.timerReads.onResumeProposed();
    cursors.advance(
        queue,
        Step.resume(queue.subject, timer.id(), attempt),
        applied -> queue.timerReads.onResumeEnded());
  }

  private @Nullable Open storedTimer(UnorderedQueue queue, long id) {
    return term.reader.timer(cursors.group(), queue.subject, id);
  }

  private void adoptTimers(UnorderedQueue queue) {
    queue.adoptTimers(term.reader.cursor(cursors.group(), queue.subject));
  }
}
