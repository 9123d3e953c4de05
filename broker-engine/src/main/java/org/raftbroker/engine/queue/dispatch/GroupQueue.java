package org.raftbroker.engine.queue.dispatch;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.raftbroker.group.Group;
import org.raftbroker.group.Step;
import org.raftbroker.group.StepResult;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.GroupStatus;
import org.raftbroker.proto.Lease;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.peer.DispatchRequest;
import org.raftbroker.proto.peer.GroupCount;
import org.raftbroker.proto.peer.GroupState;
import org.raftbroker.proto.peer.SettleStatus;

/**
 * One group at the leader of one shard, while it has workers or leases. It brings subjects with
 * work and workers with room together. Only touched on the dispatcher's thread.
 */
final class GroupQueue {
  /** After so many turns or bytes, frames are sent and other groups are served. */
  private static final int MAX_TURNS = 512;

  private static final int MAX_TURN_BYTES = 4 << 20;

  /**
   * It outlives its last worker by this time, because a new one would have to scan all subjects.
   */
  private static final long IDLE_NANOS = TimeUnit.SECONDS.toNanos(60);

  private static final long STATUS_NANOS = TimeUnit.SECONDS.toNanos(1);

  private final LeaderTerm term;
  private final MemoryLimits limits;
  private final BacklogCounter counter;
  private final Runnable wake;
  private final SubjectScheduler scheduler;
  private final Proposer proposer;
  private final Cursors cursors;
  private final BatchReader reader;
  private final Workers workers;
  private final Leases leases;
  private final long createdNanos;
  private long usedNanos;
  private long statusNanos;

  /**
   * @param serveSoon makes sure that {@link #serve} and {@link #sendFrames} follow
   */
  GroupQueue(
      LeaderTerm term,
      Group group,
      MemoryLimits limits,
      BacklogCounter counter,
      Consumer<GroupQueue> serveSoon) {
    this.term = term;
    this.limits = limits;
    this.counter = counter;
    this.wake = () -> serveSoon.accept(this);
    this.scheduler = new SubjectScheduler(group, term.reader, limits);
    this.proposer = new Proposer(term, group);
    this.cursors = new Cursors(term, group, scheduler, proposer, wake);
    this.reader = new BatchReader(term, cursors, scheduler, limits);
    this.workers = new Workers(wake);
    this.leases = new Leases(term, cursors, workers, limits);
    this.createdNanos = term.nanos();
    this.usedNanos = createdNanos;
    this.statusNanos = createdNanos - STATUS_NANOS;
  }

  Group group() {
    return cursors.group();
  }

  /** Uses new settings of the same epoch. */
  void update(Group changed) {
    cursors.update(changed);
    wake.run();
  }

  /** Records that a subject has messages up to an id. */
  void published(Subject subject, long id, long nowMillis) {
    scheduler.published(subject, id, nowMillis);
    wake.run();
  }

  /** Searches all subjects for work, because some publishes were not reported. */
  void scanAll() {
    scheduler.scanAll();
  }

  /** Adds a worker, with the leases that it says it holds. */
  void attach(AttachedWorker worker, List<Lease> held) {
    AttachedWorker previous = workers.add(worker);
    if (!worker.isClosed()) {
      leases.adopt(worker, held, previous);
      worker.status(status());
      workers.changed(worker);
    }
  }

  void receive(AttachedWorker worker, DispatchRequest request) {
    if (worker.isClosed()) {
      return;
    }
    worker.received(request);
    if (request.getSettlementsCount() > 0) {
      worker.expect(leases.settle(request.getSettlementsList()));
    }
    if (request.getLeave()) {
      leases.releaseAll(worker);
    }
    workers.changed(worker);
  }

  /** Applies the settlements of a call, which waits for their results. */
  CompletableFuture<List<SettleStatus>> settle(List<Settlement> settlements) {
    proposer.hurry();
    return leases.settle(settlements).all;
  }

  /** Proposes a step of an administrator. */
  CompletableFuture<StepResult> administer(Step step) {
    return cursors.administer(step, leases::revoke);
  }

  /** Leases what it can, and proposes the steps that are due. */
  void serve() {
    if (cursors.isClosed()) {
      proposer.flush(); // its callers wait for their refusals
      return;
    }
    long nowMillis = term.millis();
    boolean mayLease = !group().settings().getPaused() && term.isConfirmed();
    if (mayLease && !workers.isEmpty()) {
      boolean hasScanned = scheduler.scanOn(nowMillis);
      if (takeTurns(nowMillis) || hasScanned) {
        wake.run();
      }
    }
    if (!proposer.isFull()) {
      leases.storeNextDeadLetter();
    }
    int ready = mayLease ? scheduler.ready() : 0;
    workers.offerWork(ready);
    // A share with one subject has no other to use its turns.
    proposer.flushIfDue(group().settings().getFairnessDepth() == 0 ? ready : 0, leases.inFlight());
  }

  void sendFrames() {
    workers.flush();
  }

  /** Returns whether it stopped only to let other groups have their turn. */
  private boolean takeTurns(long nowMillis) {
    long roomBytes = workers.transitRoomBytes(term.nanos());
    long bytes = 0;
    for (int turns = 0; turns < MAX_TURNS && bytes < MAX_TURN_BYTES; turns++) {
      boolean isLimited =
          bytes >= roomBytes
              || proposer.isFull()
              || reader.isFull()
              || leases.size() >= limits.inFlight();
      SubjectQueue subject = isLimited || !workers.hasRoom() ? null : scheduler.poll();
      if (subject == null) {
        return turns > 0 && scheduler.isScanning();
      }
      List<StoredMessage> batch = reader.read(subject, nowMillis);
      if (!batch.isEmpty()) {
        bytes += leases.grant(subject, batch, workers.next());
      }
      scheduler.place(subject, nowMillis);
    }
    return true;
  }

  /**
   * Does what depends on time. Returns false if the queue is no longer needed.
   *
   * @param pausedNanos for how long this node has just stood still
   */
  boolean tick(long pausedNanos) {
    long nowNanos = term.nanos();
    leases.expire(pausedNanos);
    proposer.hurry();
    scheduler.tick(term.millis());
    if (!term.isNew()) {
      scheduler.resumePostponed();
    }
    workers.tick();
    if (nowNanos - statusNanos >= STATUS_NANOS) {
      statusNanos = nowNanos;
      workers.report(status());
    }
    if (!workers.isEmpty() || !leases.isEmpty() || !proposer.isIdle() || !reader.isIdle()) {
      usedNanos = nowNanos;
    }
    wake.run();
    return nowNanos - usedNanos < IDLE_NANOS;
  }

  private GroupStatus status() {
    Group group = group();
    GroupCount count = counter.last(group);
    GroupStatus.Idle idle = scheduler.idle();
    if (group.settings().getPaused()) {
      idle = GroupStatus.Idle.PAUSED;
    } else if (!term.isConfirmed() && term.nanos() - createdNanos > STATUS_NANOS) {
      idle = GroupStatus.Idle.NO_QUORUM;
    } else if (idle == GroupStatus.Idle.NOTHING_NEW && count.getStoppedSubjects() > 0) {
      idle = GroupStatus.Idle.SUBJECTS_STOPPED;
    }
    Group stored = term.reader.group(group.name());
    return GroupStatus.newBuilder()
        .setIdleBecause(idle)
        .setBacklog(count.getBacklog())
        .setOldestAgeMillis(count.getOldestAgeMillis())
        .setInFlight(leases.inFlight())
        .setDeadLetters(stored == null ? 0 : stored.deadLetters())
        .build();
  }

  /** Returns what only memory knows of the group. */
  GroupState state() {
    return GroupState.newBuilder()
        .setInFlight(leases.inFlight())
        .setSettled(leases.settled())
        .setWorkers(workers.connected())
        .build();
  }

  /** Proposes the steps so far, because a change of the group follows. */
  void flush() {
    proposer.flush();
  }

  /** Ends the links. Their nodes attach again, and state what the workers hold. */
  void close(BrokerException reason) {
    cursors.close();
    workers.close(reason);
    leases.abandon();
  }
}
