package org.raftbroker.engine.queue.dispatch;

import com.google.protobuf.UnsafeByteOperations;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.group.Step;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.GroupStatus;
import org.raftbroker.proto.Lease;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.peer.DispatchRequest;
import org.raftbroker.proto.peer.DispatchedBatch;
import org.raftbroker.proto.peer.DispatchedMessage;
import org.raftbroker.proto.peer.GroupCount;
import org.raftbroker.proto.peer.GroupState;
import org.raftbroker.proto.peer.SettleStatus;
import org.raftbroker.storage.SubjectState;

/**
 * One group at the leader of one shard, while it has workers or leases. It brings the subjects of
 * its {@link Agenda} and the workers with room together. Only touched on the dispatcher's thread.
 */
final class GroupQueue {
  /** After so many turns or bytes, frames are sent and other groups are served. */
  private static final int MAX_TURNS = 512;

  private static final int MAX_TURN_BYTES = 4 << 20;

  /**
   * Most bytes on their way to all workers. Without it, each of a thousand could be sent megabytes
   * at once.
   */
  private static final int MAX_TRANSIT_BYTES = 16 << 20;

  /** Most reads of the archive at a time; each may return a message of the largest size. */
  private static final int MAX_READS = 8;

  /**
   * It outlives its last worker by this time, because a new one would have to sweep all subjects.
   */
  private static final long IDLE_NANOS = TimeUnit.SECONDS.toNanos(60);

  private static final long STATUS_NANOS = TimeUnit.SECONDS.toNanos(1);

  final Agenda agenda;
  final Leases leases;

  /** Reads in progress. */
  int reads;

  private final Reign reign;
  private final Proposer proposer;
  private Group group;

  // By session; includes workers without a link that still hold runs.
  private final Map<Long, AttachedWorker> workers = new LinkedHashMap<>();
  private final Queue<AttachedWorker> line = new ArrayDeque<>();
  private final long createdNanos;
  private long usedNanos;
  private long statusNanos;

  GroupQueue(Reign reign, Group group) {
    this.reign = reign;
    this.group = group;
    this.agenda = new Agenda(group, reign.reader, reign::maxLanes, reign::maxExtraBytes);
    this.leases = new Leases(this, reign);
    this.proposer = new Proposer(reign, group);
    this.createdNanos = reign.nanos();
    this.usedNanos = createdNanos;
  }

  Group group() {
    return group;
  }

  /** Uses new settings of the same epoch. */
  void update(Group changed) {
    group = changed;
    wake();
  }

  /** Adds a worker, with the leases that it says it holds. */
  void attach(AttachedWorker worker, List<Lease> held) {
    AttachedWorker previous = workers.get(worker.worker().getSession());
    if (previous != null) {
      boolean isNewer = worker.succeeds(previous);
      (isNewer ? previous : worker)
          .close(
              new BrokerException(
                  Reason.WORKER_REPLACED,
                  "a newer stream has the same session; give each worker its own, and count its reconnects"));
      if (!isNewer) {
        return;
      }
    }
    workers.put(worker.worker().getSession(), worker);
    leases.adopt(worker, held, previous);
    worker.status(status());
    changed(worker);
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
    changed(worker);
  }

  /** Applies the settlements of a call, which waits for the verdicts. */
  CompletableFuture<List<SettleStatus>> settle(List<Settlement> settlements) {
    proposer.hurry();
    return leases.settle(settlements).all;
  }

  /** Records that a worker may have room, or a frame to send. */
  void changed(AttachedWorker worker) {
    if (!worker.isInLine && worker.hasRoom()) {
      worker.isInLine = true;
      line.add(worker);
    }
    wake();
  }

  void wake() {
    reign.wake(this);
  }

  /**
   * Returns the lane of a subject that a worker or an administrator names. The caller must {@link
   * #place} it afterwards.
   */
  Lane lane(Subject subject) {
    Lane lane = agenda.lane(subject);
    SubjectState state = reign.reader.subject(subject);
    lane.head = Math.max(lane.head, state == null ? 0 : state.head().messageId());
    return lane;
  }

  void place(Lane lane) {
    agenda.place(lane, reign.millis());
    wake();
  }

  /**
   * Applies a step to a lane's cursor at once, and proposes it. {@code then} learns whether it took
   * effect.
   */
  void propose(Lane lane, Step step, Consumer<Boolean> then) {
    if (!agenda.has(lane) || !lane.cursor.apply(group, step)) {
      then.accept(false); // a seek or a skip has passed the message
      place(lane);
      return;
    }
    lane.unfinished++;
    proposer.add(
        step,
        result -> {
          if (result == 0 && reign.serves(this)) {
            throw new IllegalStateException(
                "the log refused step %s of group %s in %s at id %s"
                    .formatted(step.kind(), group.name(), step.subject(), step.id()));
          }
          lane.unfinished--;
          then.accept(result != 0);
          place(lane);
        });
    wake();
  }

  /** Proposes a step of an administrator, and returns its result. */
  CompletableFuture<Long> administer(Step step) {
    Lane lane =
        step.kind() == Step.Kind.SEEK ? sought(lane(step.subject()), step) : lane(step.subject());
    CompletableFuture<Long> answer = new CompletableFuture<>();
    lane.unfinished++;
    proposer.hurry();
    proposer.add(
        step,
        result -> {
          lane.unfinished--;
          if (step.kind() == Step.Kind.SEEK) {
            lane.isBlocked = !agenda.has(lane); // a later seek may have replaced it
          } else if (result != 0) {
            lane.cursor.apply(group, step);
          }
          place(lane);
          answer.complete(result);
        });
    wake();
    return answer;
  }

  private Lane sought(Lane old, Step seek) {
    Cursor cursor = Cursor.decode(null);
    cursor.apply(group, seek);
    Lane lane = agenda.replace(old, cursor);
    lane.isBlocked = true;
    leases.revoke(old);
    return lane;
  }

  /** Leases what it can, and sends all that is due. Calls {@link #wake} if work is left. */
  void serve() {
    long nowMillis = reign.millis();
    boolean mayLease = mayLease();
    boolean hasMore = false;
    if (mayLease && !workers.isEmpty()) {
      hasMore = agenda.sweepOn(nowMillis);
      hasMore |= takeTurns(nowMillis);
    }
    if (!proposer.isFull()) {
      leases.storeNextDeadLetter();
    }
    int ready = mayLease ? agenda.ready() : 0;
    offerWork(ready);
    // A share with one subject has no other lane to use its turns.
    proposer.flushIfDue(group.settings().getFairnessDepth() == 0 ? ready : 0, leases.inFlight);
    workers.values().forEach(AttachedWorker::flush);
    if (hasMore) {
      wake();
    }
  }

  private boolean mayLease() {
    return !group.settings().getPaused() && reign.isConfirmed();
  }

  /** Returns whether it stopped only to let others have their turn. */
  private boolean takeTurns(long nowMillis) {
    long nowNanos = reign.nanos();
    long roomBytes = MAX_TRANSIT_BYTES;
    for (AttachedWorker worker : workers.values()) {
      roomBytes -= worker.transitBytes(nowNanos);
    }
    long bytes = 0;
    for (int turns = 0; turns < MAX_TURNS && bytes < MAX_TURN_BYTES; turns++) {
      while (!line.isEmpty() && !line.element().hasRoom()) {
        line.remove().isInLine = false;
      }
      boolean isLimited =
          bytes >= roomBytes
              || proposer.isFull()
              || reads >= MAX_READS
              || leases.size() >= reign.maxInFlight();
      Lane lane = line.isEmpty() || isLimited ? null : agenda.poll();
      if (lane == null) {
        return turns > 0 && agenda.isSweeping();
      }
      List<StoredMessage> messages = new Turn(this, reign, lane, nowMillis).take();
      if (!messages.isEmpty()) {
        bytes += lease(lane, messages, line.element());
        line.add(line.remove());
      }
      agenda.place(lane, nowMillis);
    }
    return true;
  }

  /** Returns the bytes of the run. */
  private int lease(Lane lane, List<StoredMessage> messages, AttachedWorker worker) {
    long token = reign.nextToken();
    DispatchedBatch.Builder run =
        DispatchedBatch.newBuilder().setLeaseMillis(group.settings().getLeaseMillis());
    List<Lease> granted = new ArrayList<>(messages.size());
    for (StoredMessage message : messages) {
      Cursor.Open open = Objects.requireNonNull(lane.cursor.unsettled(message.id()));
      Lease lease =
          Lease.newBuilder()
              .setSubject(lane.subject.name())
              .setId(message.id())
              .setAttempt(open.failures() + 1)
              .setToken(token)
              .build();
      granted.add(lease);
      run.addMessages(
          DispatchedMessage.newBuilder()
              .setLease(lease)
              .setMessage(UnsafeByteOperations.unsafeWrap(message.frame()))
              .setLastFailure(
                  open.failures() == 0
                      ? ""
                      : reign.reader.lastFailure(group, lane.subject, message.id())));
    }
    DispatchedBatch content = run.build();
    worker.send(leases.grant(token, lane, granted), content, reign.nanos());
    return content.getSerializedSize();
  }

  /**
   * Asks as many of the workers that shards share for a slot as lanes are in line; with none,
   * returns all slots.
   */
  private void offerWork(int ready) {
    int unoffered = ready;
    for (AttachedWorker worker : workers.values()) {
      if (ready == 0) {
        worker.returnSlots();
      } else if (worker.isAsked || (unoffered > 0 && worker.offerWork())) {
        unoffered--;
      }
    }
  }

  /** Does what depends on time. Returns false if the queue is no longer needed. */
  boolean tick(long pausedNanos) {
    long nowNanos = reign.nanos();
    leases.expire(pausedNanos);
    proposer.hurry();
    agenda.tick(reign.millis());
    if (!reign.isNew()) {
      agenda.resumePostponed();
    }
    workers.values().removeIf(worker -> worker.isClosed() && worker.runs().isEmpty());
    line.removeIf(AttachedWorker::isClosed);
    // A silent node must not keep work from other workers.
    workers.values().forEach(worker -> worker.isAsked = false);
    if (nowNanos - statusNanos >= STATUS_NANOS) {
      statusNanos = nowNanos;
      GroupStatus status = status();
      workers.values().forEach(worker -> worker.status(status));
    }
    if (!workers.isEmpty() || !leases.isEmpty() || !proposer.isIdle() || reads > 0) {
      usedNanos = nowNanos;
    }
    wake();
    return nowNanos - usedNanos < IDLE_NANOS;
  }

  private GroupStatus status() {
    GroupCount count = reign.census.last(group);
    GroupStatus.Idle idle = agenda.idle();
    if (group.settings().getPaused()) {
      idle = GroupStatus.Idle.PAUSED;
    } else if (!reign.isConfirmed() && reign.nanos() - createdNanos > STATUS_NANOS) {
      idle = GroupStatus.Idle.NO_QUORUM;
    } else if (idle == GroupStatus.Idle.NOTHING_NEW && count.getStoppedSubjects() > 0) {
      idle = GroupStatus.Idle.SUBJECTS_STOPPED;
    }
    Group stored = reign.reader.group(group.name());
    return GroupStatus.newBuilder()
        .setIdleBecause(idle)
        .setBacklog(count.getBacklog())
        .setOldestAgeMillis(count.getOldestAgeMillis())
        .setInFlight(leases.inFlight)
        .setDeadLetters(stored == null ? 0 : stored.deadLetters())
        .build();
  }

  /** Returns what only memory knows of the group. */
  GroupState state() {
    return GroupState.newBuilder()
        .setInFlight(leases.inFlight)
        .setSettled(leases.settled)
        .setWorkers((int) workers.values().stream().filter(worker -> !worker.isClosed()).count())
        .build();
  }

  /** Proposes the steps so far, because a change of the group follows. */
  void flush() {
    proposer.flush();
  }

  /** Ends the links. Their nodes attach again, and state what the workers hold. */
  void close(BrokerException reason) {
    workers.values().forEach(worker -> worker.close(reason));
    leases.abandon();
  }
}
