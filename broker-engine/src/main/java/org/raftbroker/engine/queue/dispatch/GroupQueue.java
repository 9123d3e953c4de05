package org.raftbroker.engine.queue.dispatch;

import static java.util.Objects.requireNonNull;

import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.raftbroker.group.Group;
import org.raftbroker.group.Progress;
import org.raftbroker.group.Step;
import org.raftbroker.group.StepResult;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.proto.GroupStatus;
import org.raftbroker.proto.Lease;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.admin.HeldMessage;
import org.raftbroker.proto.admin.WorkerDescription;
import org.raftbroker.proto.peer.DispatchRequest;
import org.raftbroker.proto.peer.GroupState;
import org.raftbroker.proto.peer.SettleStatus;
import org.raftbroker.storage.GroupChanges.Wakeup;
import org.raftbroker.storage.SubjectState;

/**
 * A shard leader's state for one group, which exists while the group has workers or leases. It
 * matches subjects that have work with workers that have free capacity. Confined to the
 * dispatcher's thread.
 */
final class GroupQueue {
  /**
   * Maximum number of dispatch attempts and of bytes per dispatch round. When either limit is
   * reached, the dispatcher sends the frames and serves other groups.
   */
  private static final int MAX_TURNS = 512;

  private static final int MAX_TURN_BYTES = 4 << 20;

  /**
   * How long the queue is kept after its last worker leaves, for the benefit of polling clients.
   */
  private static final long IDLE_NANOS = TimeUnit.SECONDS.toNanos(60);

  /** The time allowed for a leader to be confirmed by a majority. */
  private static final long CONFIRMATION_NANOS = TimeUnit.SECONDS.toNanos(1);

  /** Maximum number of workers and of leased messages that a description lists. */
  private static final int MAX_DESCRIBED = 1_000;

  final String tenant;

  private final LeaderTerm term;
  private final BacklogAges ages;
  private final Runnable wake;
  private final SubjectScheduler scheduler;
  private final Proposer proposer;
  private final Cursors cursors;
  private final BatchReader reader;
  private final Sessions sessions;
  private final Workers workers;
  private final DeadLetters deadLetters;
  private final Leases leases;
  private final Suspects suspects;
  private final long createdNanos;
  private long usedNanos;
  private final MemoryBudget.Account payloads;
  private final MemoryBudget.Account archiveReads;
  private long transitBytes; // as charged to the payload budget

  /**
   * @param serveSoon schedules calls to {@link #serve} and {@link #sendFrames}
   */
  GroupQueue(
      LeaderTerm term,
      Group group,
      MemoryBudget memory,
      NodeResources resources,
      BacklogAges ages,
      Consumer<GroupQueue> serveSoon) {
    this.term = term;
    this.ages = ages;
    this.wake = () -> serveSoon.accept(this);
    this.tenant = group.tenant(term.shard.tenants());
    this.payloads = resources.payloads.open(tenant);
    this.archiveReads = resources.archiveReads.open(tenant);
    this.proposer = new Proposer(term, group, payloads);
    this.cursors = new Cursors(term, group, memory, proposer, wake);
    this.scheduler = cursors.scheduler;
    this.reader = new BatchReader(term, cursors, scheduler, payloads, archiveReads);
    this.sessions = new Sessions(term, group);
    this.workers = new Workers(term, sessions, wake);
    this.deadLetters = new DeadLetters(term, cursors, reader, resources);
    this.leases = new Leases(term, cursors, reader, workers, deadLetters);
    this.suspects = new Suspects(term, cursors, reader, workers, leases);
    this.createdNanos = term.nanos();
    this.usedNanos = createdNanos;
    cursors.onDropped(leases::revoke);
  }

  Group group() {
    return cursors.group();
  }

  /** Applies new settings within the same epoch. */
  void update(Group changed) {
    cursors.update(changed);
    wake.run();
  }

  /** Records that the messages of a subject have changed. */
  void wake(Wakeup wakeup, long nowMillis) {
    SubjectState state = wakeup.state();
    if (state == null) {
      cursors.discard(wakeup.key().subject());
    } else {
      scheduler.wake(wakeup.key().subject(), wakeup.pending(), state, nowMillis);
      wake.run();
    }
  }

  /** Reloads the group's subjects from the store after change notifications were dropped. */
  void refresh() {
    scheduler.refresh(term.millis());
    wake.run();
  }

  /** Adds a worker, with the leases that it claims to hold. */
  void attach(AttachedWorker worker, List<Lease> held) {
    AttachedWorker previous = workers.add(worker);
    if (!worker.isClosed()) {
      leases.adopt(worker, held, previous, sessions.mayClaim(worker));
      workers.register(worker);
      worker.status(status());
      workers.changed(worker);
    }
  }

  void receive(AttachedWorker worker, DispatchRequest request) {
    if (worker.isClosed()) {
      return;
    }
    worker.received(request, term.nanos());
    if (request.getSettlementsCount() > 0) {
      worker.expect(leases.settle(request.getSettlementsList(), sessions.mayClaim(worker)));
    }
    if (request.getLeave()) {
      leases.releaseAll(worker);
    }
    if (request.hasPingNanos()) {
      worker.status(status());
    }
    workers.changed(worker);
  }

  /** Applies the settlements of one call, and returns a future for their results. */
  CompletableFuture<List<SettleStatus>> settle(List<Settlement> settlements) {
    requireRoom();
    proposer.expedite();
    return leases.settle(settlements, true).all;
  }

  /** Proposes an administrative change: a seek, drop or resend. */
  CompletableFuture<StepResult> administer(Step step) {
    requireRoom();
    return cursors.administer(step);
  }

  /**
   * Applies backpressure: rejects the call if cursor updates accumulate faster than the log commits
   * them.
   */
  private void requireRoom() {
    if (payloads.isTenantOverdrawn() || scheduler.isTenantOverdrawn()) {
      throw new BrokerException(
          Reason.TOO_MANY_PENDING,
          "the uncommitted changes of group \"%s\" and its tenant's other groups exceed their share of the leader's memory; retry later"
              .formatted(group().name()));
    }
  }

  private void countTransit(long bytes) {
    payloads.add(bytes - transitBytes);
    transitBytes = bytes;
  }

  /** Leases as many messages as possible, and proposes the cursor updates that are due. */
  void serve() {
    if (cursors.isClosed()) {
      proposer.flush(); // callers are waiting for their rejections
      return;
    }
    long nowMillis = term.millis();
    boolean mayLease = mayLease();
    countTransit(workers.transitBytes(term.nanos()));
    if (!proposer.isFull()) {
      deadLetters.storeNext();
    }
    suspects.serve(this::mayLease);
    boolean hasMore = false;
    if (mayLease && !workers.isEmpty()) {
      boolean hasLoaded = !proposer.isFull() && scheduler.load(nowMillis);
      hasMore = dispatchRoundRobin(nowMillis) || hasLoaded;
    }
    if (hasMore) {
      wake.run();
    }
    scheduler.trim();
    assert leases.checkInvariants() && scheduler.checkInvariants();

    int ready = mayLease ? scheduler.ready() : 0;
    workers.offerWork(ready);
    boolean isExhausted =
        !scheduler.awaitsReach()
            && mayLease
            && !hasMore
            && ready == 0
            && reader.isIdle()
            && !leases.isExpiring();
    workers.all().forEach(worker -> worker.reportSupply(isExhausted));
    // Flush sooner in a fair group, because a tenant with a single subject cannot be served again
    // until its cursor updates are committed.
    proposer.flushIfDue(group().settings().getFairnessDepth() == 0 ? ready : 0, leases.inFlight());
  }

  private boolean mayLease() {
    return sessions.areComplete() && !group().settings().getPaused() && term.isConfirmed();
  }

  void sendFrames() {
    workers.flush();
  }

  /**
   * Dispatches batches. Returns whether more work may remain, to be dispatched after the other
   * groups have been served.
   */
  private boolean dispatchRoundRobin(long nowMillis) {
    reader.retry();

    long bytes = 0;
    for (int turns = 0; turns < MAX_TURNS && bytes < MAX_TURN_BYTES; turns++) {
      if (payloads.isFull()
          || proposer.isFull()
          || reader.isFull()
          || scheduler.isFull()
          || !workers.hasRoom()) {
        return false;
      }
      SubjectQueue subject = scheduler.poll(nowMillis);
      if (subject == null) {
        return turns > 0 && scheduler.mustLoad(nowMillis);
      }
      AttachedWorker worker = workers.first();
      int maxSize = worker.leaseKind().isDurable() ? 1 : group().settings().getMaxBatchSize();
      List<StoredMessage> batch = reader.read(subject, maxSize, nowMillis);
      if (!batch.isEmpty() && subject.wasPulled(batch.get(0).id())) {
        leases.expireInherited(subject, batch.get(0).id());
      } else if (!batch.isEmpty()
          && !worker.pulls()
          && BatchReader.needsIsolation(subject, batch.get(0).id())) {
        suspects.add(subject, batch.get(0).id());
        scheduler.place(subject, nowMillis);
        return true;
      } else if (!batch.isEmpty()) {
        int granted = leases.grant(subject, batch, worker);
        bytes += granted;
        countTransit(transitBytes + granted);
        workers.moveToEnd(worker);
      }
      scheduler.place(subject, nowMillis);
    }
    return true;
  }

  /**
   * Performs periodic work. Returns false if the queue is no longer needed.
   *
   * @param pausedNanos the duration of the process pause that just ended
   */
  boolean tick(long pausedNanos) {
    long nowNanos = term.nanos();
    workers.tick(pausedNanos);
    leases.expire(pausedNanos);
    proposer.expedite();
    scheduler.tick(term.millis());
    if (!workers.isEmpty()
        || !leases.isEmpty()
        || !deadLetters.isEmpty()
        || !proposer.isIdle()
        || !reader.isIdle()) {
      usedNanos = nowNanos;
    }
    wake.run();
    return nowNanos - usedNanos < IDLE_NANOS;
  }

  private GroupStatus status() {
    Group stored = term.reader.group(group().name());
    Progress progress = stored == null ? Progress.NONE : stored.progress();
    return GroupStatus.newBuilder()
        .setIdleBecause(idle(progress))
        .setLimitedBy(limit())
        .setBacklog(progress.backlog())
        .setOldestAgeMillis(ages.last(stored == null ? group() : stored).getAgeMillis())
        .setInFlight(leases.inFlight())
        .setDeadLetters(progress.deadLetters())
        .build();
  }

  private GroupStatus.Limit limit() {
    if (payloads.isFull() || scheduler.isFull()) {
      return GroupStatus.Limit.LEADER_MEMORY;
    }
    if (proposer.isFull()) {
      return GroupStatus.Limit.LOG_THROUGHPUT;
    }
    if (reader.isFull() || reader.isFailing()) {
      return GroupStatus.Limit.ARCHIVE_READS;
    }
    return scheduler.hasSubjectAtLimit()
        ? GroupStatus.Limit.SUBJECT_IN_FLIGHT
        : GroupStatus.Limit.LIMIT_UNSPECIFIED;
  }

  private GroupStatus.Idle idle(Progress progress) {
    if (group().settings().getPaused()) {
      return GroupStatus.Idle.PAUSED;
    }
    if (!term.isConfirmed() && term.nanos() - createdNanos > CONFIRMATION_NANOS) {
      return GroupStatus.Idle.NO_QUORUM;
    }
    if (!sessions.areComplete()) {
      return GroupStatus.Idle.NEW_LEADER;
    }
    if (progress.isSearching()) {
      return GroupStatus.Idle.SEARCHING;
    }
    GroupStatus.Idle idle =
        progress.backlog() == 0 ? GroupStatus.Idle.NOTHING_NEW : scheduler.idle();
    return idle == GroupStatus.Idle.NOTHING_NEW && progress.stoppedSubjects() > 0
        ? GroupStatus.Idle.SUBJECTS_STOPPED
        : idle;
  }

  /** Returns the group's in-memory state. */
  GroupState state() {
    return GroupState.newBuilder()
        .setInFlight(leases.inFlight())
        .setDurableInFlight(leases.durableInFlight())
        .setLimitedBy(limit())
        .setWorkers(workers.connected())
        .setStuckHandlers(workers.all().stream().mapToLong(AttachedWorker::stuckHandlers).sum())
        .build();
  }

  /**
   * Returns descriptions of the group's workers, keyed by session ID. Each description lists the
   * messages that the worker has held longest.
   */
  Map<Long, WorkerDescription> describeWorkers() {
    Map<AttachedWorker, List<HeldMessage>> held =
        leases
            .held()
            .filter(batch -> batch.worker != null)
            .limit(MAX_DESCRIBED)
            .collect(
                Collectors.groupingBy(
                    batch -> requireNonNull(batch.worker),
                    Collectors.mapping(this::describe, Collectors.toList())));
    return workers.all().stream()
        .sorted(Comparator.comparing(worker -> !held.containsKey(worker)))
        .limit(MAX_DESCRIBED)
        .collect(
            Collectors.toMap(
                AttachedWorker::session,
                worker ->
                    WorkerDescription.newBuilder()
                        .setName(worker.name())
                        .setConcurrency(worker.worker().getConcurrency())
                        .setConnected(!worker.isClosed())
                        .setInFlight(worker.messages())
                        .setStuckHandlers(worker.stuckHandlers())
                        .addAllHeld(held.getOrDefault(worker, List.of()))
                        .build()));
  }

  private HeldMessage describe(HeldBatch batch) {
    Lease lease = batch.leases.element();
    return HeldMessage.newBuilder()
        .setSubject(lease.getSubject())
        .setId(lease.getId())
        .setAttempt(lease.getAttempt())
        .setHeldMillis(TimeUnit.NANOSECONDS.toMillis(term.nanos() - batch.sinceNanos))
        .build();
  }

  /** Proposes the pending cursor updates ahead of a group change. */
  void flush() {
    proposer.flush();
  }

  /** Closes the links. The relays then reattach and report their workers' leases. */
  void close(BrokerException reason) {
    cursors.close();
    workers.close(reason);
    deadLetters.close();
    payloads.close();
    archiveReads.close();
  }
}
