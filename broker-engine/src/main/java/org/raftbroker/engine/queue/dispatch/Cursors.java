package org.raftbroker.engine.queue.dispatch;

import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.group.Step;
import org.raftbroker.group.StepResult;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.peer.SettleStatus;

/**
 * Advances one group's cursors. Each update is applied in memory immediately, and written to the
 * log shortly afterwards. After each change, the subject is repositioned in the {@link
 * SubjectScheduler}. Confined to the dispatcher's thread.
 */
final class Cursors {
  private final LeaderTerm term;
  private final Proposer proposer;
  private final Runnable wake;
  final SubjectScheduler scheduler;
  final Deferrals deferrals;
  private Consumer<SubjectQueue> revoke = queue -> {};
  private Group group;
  private boolean closed;

  Cursors(LeaderTerm term, Group group, MemoryBudget memory, Proposer proposer, Runnable wake) {
    this.term = term;
    this.group = group;
    this.proposer = proposer;
    this.wake = wake;
    this.deferrals = new Deferrals(term, this);
    this.scheduler =
        new SubjectScheduler(
            group,
            term.reader,
            memory,
            group.tenant(term.shard.tenants()),
            (queue, step) -> propose(queue, step, result -> {}));
  }

  /** Sets the callback for a queue that is dropped while it still has leases. */
  void onDropped(Consumer<SubjectQueue> action) {
    revoke = action;
  }

  Group group() {
    return group;
  }

  void update(Group changed) {
    group = changed;
  }

  /**
   * Closes the cursors after a group change. The state machine is expected to reject any cursor
   * updates that are still in flight.
   */
  void close() {
    closed = true;
    scheduler.close();
  }

  /** Proposes the next cursor updates without waiting to batch them. */
  void expedite() {
    proposer.expedite();
  }

  boolean isClosed() {
    return closed;
  }

  /** Runs an action on a subject's queue when a worker claims a lease in that subject. */
  void claim(Subject name, Consumer<SubjectQueue> action) {
    SubjectQueue subject = scheduler.load(name, term.millis());
    action.accept(subject);
    changed(subject);
  }

  /** Reports whether a message is settled or removed, once all earlier updates are committed. */
  void checkSettled(Subject name, long id, Consumer<Boolean> then) {
    proposer.afterCommit(() -> {
      if (closed) {
        then.accept(false);
      } else {
        claim(name, queue -> then.accept(queue.isRemoved(id) || isSettled(queue, id)));
      }
    });
  }

  private boolean isSettled(SubjectQueue queue, long id) {
    // A deferred message is in neither cursor.
    return queue.cursor.unsettled(id) == null
        && term.reader.cursor(group, queue.subject).unsettled(id) == null
        && term.reader.timer(group, queue.subject, id) == null;
  }

  /** Discards a subject's in-memory state, because its cursor has moved in the store. */
  void discard(Subject name) {
    Optional.ofNullable(scheduler.discard(name)).ifPresent(revoke);
    wake.run();
  }

  /** Records that a subject's pending work may have changed. */
  void changed(SubjectQueue subject) {
    scheduler.place(subject, term.millis());
    wake.run();
  }

  /**
   * Applies a cursor update in memory and proposes it to the log. {@code then} is told whether the
   * update took effect.
   */
  void advance(SubjectQueue subject, Step step, Consumer<Boolean> then) {
    boolean setsStart = subject.cursor.awaitsStart(group);
    long reachBefore = subject.cursor.reach(group);
    if (subject.isDropped() || !subject.cursor.apply(group, step)) {
      then.accept(false); // a seek or skip moved the cursor past the message
      changed(subject);
      return;
    }
    long extension = subject.cursor.reach(group) - reachBefore;
    subject.uncommittedReach += extension;
    propose(
        subject,
        step,
        result -> {
          subject.uncommittedReach -= extension;
          if (!result.isApplied() && !closed && !subject.isDropped()) {
            if (step.kind() != Step.Kind.SKIP && !setsStart) {
              throw new IllegalStateException(
                  "the log rejected step %s of group %s in %s at ID %s"
                      .formatted(step.kind(), group.name(), step.subject(), step.id()));
            }
            discard(subject.subject); // the state machine has already resolved the group's start
          }
          then.accept(result.isApplied());
        });
  }

  /**
   * Proposes a cursor update for an ID that is marked as taken. The ID stays excluded from other
   * batches until the update is committed.
   */
  void settle(SubjectQueue queue, Step step, Consumer<SettleStatus> response) {
    advance(
        queue,
        step,
        applied -> {
          queue.requeue(step.id());
          response.accept(applied ? SettleStatus.SETTLED : SettleStatus.LEASE_LOST);
        });
  }

  /**
   * Returns the backoff with jitter, so that messages that failed together are not retried
   * together.
   */
  long backoffMillis(int attempt) {
    long millis = group.backoffMillis(attempt);
    return millis + term.thread.random().nextLong(millis / 4 + 1);
  }

  /** Proposes an administrative change: a seek, drop or resend. */
  CompletableFuture<StepResult> administer(Step step) {
    CompletableFuture<StepResult> committed = new CompletableFuture<>();
    SubjectQueue before = scheduler.load(step.subject(), term.millis());
    proposer.expedite();
    if (step.kind() == Step.Kind.SEEK) {
      Cursor sought = Cursor.decode(before.cursor.encode());
      sought.apply(group, step);
      SubjectQueue after = scheduler.replace(before, sought, term.millis());
      after.markRewound();
      revoke.accept(before);
      propose(after, step, committed::complete);
      after.awaitCommit();
      return committed;
    }
    propose(
        before,
        step,
        result -> {
          if (result.isApplied()) {
            catchUp(step, result);
          }
          committed.complete(result);
        });
    return committed;
  }

  /**
   * Mirrors a {@code DROP} or {@code RESEND} in memory, once the state machine has found the dead
   * letter.
   */
  private void catchUp(Step step, StepResult result) {
    SubjectQueue queue = scheduler.load(step.subject(), term.millis());
    if (queue.cursor.isEmpty() && !queue.hasTakenIds()) {
      discard(step.subject()); // the state machine may have initialized the cursor
      return;
    }
    if (step.kind() == Step.Kind.DROP) {
      queue.cursor.apply(group, step);
    } else if (result.resentId() != step.id() || queue.cursor.isStoppedBy(step.id())) {
      queue.cursor.resend(result.resentId());
    }
    if (result.resentId() == step.id()) {
      queue.markRewound();
    }
    changed(queue);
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
