package org.raftbroker.engine.queue.dispatch;

import java.util.Optional;
import java.util.function.Predicate;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Step;
import org.raftbroker.group.Timers;
import org.raftbroker.group.Timers.Order;

/**
 * Moves an unordered group's messages between its cursors and their {@link Timers}, so that
 * messages that are not due never hold back messages that are. Confined to the dispatcher's thread.
 */
record Deferrals(LeaderTerm term, Cursors cursors) {
  /** Sets aside a message that has not reached its delivery time. */
  void delay(SubjectQueue subject, long id, long dueMillis) {
    // The pending-work index already schedules a subject's only message.
    if (!(subject instanceof UnorderedQueue queue)
        || !queue.mayDefer()
        || (queue.cursor.firstId() == queue.head() && !queue.timerReads.isScheduled())) {
      subject.delay(id, dueMillis);
      return;
    }
    if (term.reader.timer(cursors.group(), queue.subject, id) != null) {
      follow(queue);
    }
    if (queue.cursor.unsettled(id) != null) {
      defer(queue, id, dueMillis);
    }
  }

  /**
   * Frees the slots of waiting messages if the cursor is full, and resumes the timers that are due
   * or whose messages were removed.
   */
  void advance(UnorderedQueue queue, long nowMillis) {
    if (queue.committedFreeSlots() < Cursor.MAX_OPEN / 2) {
      queue
          .deferrable(nowMillis)
          .toList()
          .forEach(open -> defer(queue, open.id(), open.dueMillis()));
    }
    follow(queue);
    if (!queue.timerReads.isDue(nowMillis)) {
      return;
    }
    Timers timers = queue.cursor.timers();
    Order order = timers.nextDueMillis() <= nowMillis ? Order.BY_DUE_TIME : Order.BY_ID;
    Predicate<Cursor.Open> isWanted =
        timer -> timer.dueMillis() <= nowMillis || queue.isRemoved(timer.id());
    term
        .reader
        .timers(
            cursors.group(), queue.subject, order, timers.first(order), queue.committedFreeSlots())
        .stream()
        .takeWhile(isWanted)
        .forEach(timer -> resume(queue, timer));
    // If nothing could be resumed, a commit is in progress.
    queue.timerReads.scheduleAt(nowMillis + 1);
  }

  /** Resumes a message for which a worker presents a lease, if it has a timer. */
  void recall(SubjectQueue subject, long id) {
    if (subject instanceof UnorderedQueue queue
        && queue.cursor.unsettled(id) == null
        && !queue.awaitsCommit()
        && queue.freeSlots() > 0) {
      Optional.ofNullable(term.reader.timer(cursors.group(), queue.subject, id))
          .ifPresent(timer -> resume(queue, timer));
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
    cursors.advance(
        queue,
        Step.defer(queue.subject, id, dueMillis),
        applied -> queue.timerReads.scheduleNoLaterThan(dueMillis));
  }

  private void resume(UnorderedQueue queue, Cursor.Open timer) {
    // The timer of a settled message stays in the store until the settlement is committed.
    boolean isSettled = queue.isTaken(timer.id()) && queue.cursor.unsettled(timer.id()) == null;
    if (isSettled || timer.id() > queue.cursor.passedId()) {
      return;
    }
    queue.resume(timer);
    queue.timerReads.onResumeProposed();
    cursors.advance(
        queue,
        Step.resume(queue.subject, timer.id(), timer.failures() + 1),
        applied -> queue.timerReads.onResumeEnded());
  }

  private void follow(UnorderedQueue queue) {
    queue.follow(term.reader.cursor(cursors.group(), queue.subject));
  }
}
