package org.raftbroker.engine.queue.dispatch;

import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.group.Step;
import org.raftbroker.group.StepResult;
import org.raftbroker.message.Subject;

/**
 * Moves the cursors of one group: in memory at once, and in the log soon after. Each change of a
 * subject ends with its new place in the {@link SubjectScheduler}. Only touched on the dispatcher's
 * thread.
 */
final class Cursors {
  private final LeaderTerm term;
  private final SubjectScheduler scheduler;
  private final Proposer proposer;
  private final Runnable wake;
  private Group group;
  private boolean closed;

  Cursors(
      LeaderTerm term, Group group, SubjectScheduler scheduler, Proposer proposer, Runnable wake) {
    this.term = term;
    this.group = group;
    this.scheduler = scheduler;
    this.proposer = proposer;
    this.wake = wake;
  }

  Group group() {
    return group;
  }

  void update(Group changed) {
    group = changed;
  }

  /** Expects from now on that the log rejects steps, because the group has changed. */
  void close() {
    closed = true;
  }

  boolean isClosed() {
    return closed;
  }

  /**
   * Passes a subject that a worker claims to an action, unless it is too large to stay in memory.
   */
  void claim(Subject name, Consumer<SubjectQueue> action) {
    SubjectQueue subject = scheduler.load(name);
    if (scheduler.mayBeClaimed(subject)) {
      action.accept(subject);
    }
    changed(subject);
  }

  /** Records that a subject may have work again, or none. */
  void changed(SubjectQueue subject) {
    scheduler.place(subject, term.millis());
    wake.run();
  }

  /** Applies a step and proposes it. {@code then} learns whether it took effect. */
  void advance(SubjectQueue subject, Step step, Consumer<Boolean> then) {
    if (subject.isDropped() || !subject.cursor.apply(group, step)) {
      then.accept(false); // a seek or a skip has passed the message
      changed(subject);
      return;
    }
    propose(
        subject,
        step,
        result -> {
          if (!result.isApplied() && !closed) {
            throw new IllegalStateException(
                "the log rejected step %s of group %s in %s at id %s"
                    .formatted(step.kind(), group.name(), step.subject(), step.id()));
          }
          then.accept(result.isApplied());
        });
  }

  /**
   * Proposes a step of an administrator.
   *
   * @param revoke receives the subject as it was before a seek
   */
  CompletableFuture<StepResult> administer(Step step, Consumer<SubjectQueue> revoke) {
    CompletableFuture<StepResult> committed = new CompletableFuture<>();
    SubjectQueue before = scheduler.load(step.subject());
    proposer.hurry();
    if (step.kind() == Step.Kind.SEEK) {
      Cursor sought = Cursor.decode(null);
      sought.apply(group, step);
      SubjectQueue after = scheduler.replace(before, sought);
      after.block();
      revoke.accept(before);
      propose(
          after,
          step,
          result -> {
            after.unblock();
            committed.complete(result);
          });
    } else {
      propose(
          before,
          step,
          result -> {
            if (result.isApplied()) {
              before.cursor.apply(group, step);
            }
            committed.complete(result);
          });
    }
    return committed;
  }

  private void propose(SubjectQueue subject, Step step, Consumer<StepResult> committed) {
    subject.pin();
    proposer.add(
        step,
        result -> {
          subject.unpin();
          committed.accept(result);
          changed(subject);
        });
    wake.run();
  }
}
