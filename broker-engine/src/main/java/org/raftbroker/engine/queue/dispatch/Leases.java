package org.raftbroker.engine.queue.dispatch;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.group.Step;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.Lease;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.log.LogDeadLetter;
import org.raftbroker.proto.peer.SettleStatus;
import org.raftbroker.storage.MessageRun;

/**
 * The runs that workers hold in one group, from their grant or claim until they are settled or
 * expire. It turns what happens to them into steps. Only touched on the dispatcher's thread.
 */
final class Leases {
  private static final long DEAD_LETTER_RETRY_MILLIS = 1_000;

  private final GroupQueue queue;
  private final Reign reign;
  private final Map<Long, HeldRun> runs = new HashMap<>();

  // Dead letters without their content. It is read for one at a time, because each may have
  // megabytes.
  private final Queue<PendingLetter> pendingLetters = new ArrayDeque<>();
  private boolean readsContent;

  private record PendingLetter(Lane lane, LogDeadLetter letter, Consumer<SettleStatus> answer) {}

  /** Messages in all runs. */
  int inFlight;

  /** Messages that were acknowledged or dead-lettered. */
  long settled;

  Leases(GroupQueue queue, Reign reign) {
    this.queue = queue;
    this.reign = reign;
  }

  boolean isEmpty() {
    return runs.isEmpty() && pendingLetters.isEmpty();
  }

  /**
   * Returns how many messages it keeps in memory: those in runs, and those that it must
   * dead-letter.
   */
  int size() {
    return inFlight + pendingLetters.size();
  }

  HeldRun grant(long token, Lane lane, List<Lease> leases) {
    HeldRun run = new HeldRun(token, lane, leases);
    leases.forEach(lease -> lane.taken.add(lease.getId()));
    inFlight += leases.size();
    runs.put(token, run);
    renew(run, 0);
    return run;
  }

  private void renew(HeldRun run, long millis) {
    run.deadlineNanos =
        reign.nanos()
            + TimeUnit.MILLISECONDS.toNanos(
                millis == 0 ? queue.group().settings().getLeaseMillis() : millis);
  }

  /**
   * Gives a worker the runs that it says it holds, and releases the others of its previous link:
   * they never arrived.
   */
  void adopt(AttachedWorker worker, List<Lease> stated, @Nullable AttachedWorker previous) {
    Map<Long, List<Lease>> held =
        stated.stream()
            .collect(
                Collectors.groupingBy(Lease::getToken, LinkedHashMap::new, Collectors.toList()));
    held.forEach(
        (token, leases) -> {
          HeldRun run = runs.containsKey(token) ? runs.get(token) : claim(leases);
          if (run != null && run.worker == null) {
            worker.hold(run);
          } else if (run != null && previous != null && run.worker == previous) {
            previous.handOver(run, worker);
          } else {
            worker.lost(token);
            worker.ended(token);
          }
        });
    if (previous != null) {
      releaseAll(previous);
    }
  }

  /**
   * Accepts leases that an earlier leader granted, if they are what this one would grant next.
   * Those that are settled by now are left out.
   */
  private @Nullable HeldRun claim(List<Lease> claimed) {
    Lease any = claimed.get(0);
    Subject subject = Subject.accepted(any.getSubject());
    if (reign.hasGranted(any.getToken())
        || !queue.group().covers(subject)
        || size() >= 2 * reign.maxInFlight()) {
      return null;
    }
    Lane lane = queue.lane(subject);
    boolean mayHaveRun =
        !lane.isBlocked
            && queue.agenda.mayBeClaimed(lane)
            && !lane.cursor.isStopped()
            && (!queue.group().isOrdered() || !isHeld(lane));
    List<Lease> leases = new ArrayList<>();
    for (Lease lease : mayHaveRun ? claimed : List.<Lease>of()) {
      Cursor.Open open = lane.cursor.unsettled(lease.getId());
      if (open == null && leases.isEmpty()) {
        continue;
      }
      boolean follows =
          leases.isEmpty()
              ? lease.getId() <= lane.cursor.reach(queue.group())
              : lease.getId() == leases.get(leases.size() - 1).getId() + 1;
      if (open == null
          || !follows
          || !lane.isFree(lease.getId())
          || lease.getAttempt() != open.failures() + 1
          || !lease.getSubject().equals(subject.name())) {
        break;
      }
      leases.add(lease);
    }
    HeldRun run = leases.isEmpty() ? null : grant(any.getToken(), lane, leases);
    queue.place(lane);
    return run;
  }

  /** Returns whether an unsettled id is taken. Settled ones only wait for their commit. */
  private static boolean isHeld(Lane lane) {
    return lane.taken.contains(lane.cursor.firstId());
  }

  /** Applies settlements in their order. The verdicts wait for the log. */
  Verdicts settle(List<Settlement> settlements) {
    Verdicts verdicts = new Verdicts(settlements.size());
    for (int i = 0; i < settlements.size(); i++) {
      int position = i;
      settle(settlements.get(i), verdict -> verdicts.set(position, verdict));
    }
    return verdicts;
  }

  private void settle(Settlement settlement, Consumer<SettleStatus> answer) {
    Lease lease = settlement.getLease();
    HeldRun known = runs.get(lease.getToken());
    HeldRun run = known == null ? claim(List.of(lease)) : known;
    if (run != null && run.leases.isEmpty()) {
      end(run); // it has expired, and its worker has just shown that it is alive
    }
    if (run == null || !run.leases.contains(lease)) {
      answer.accept(SettleStatus.LEASE_LOST);
    } else if (settlement.getAction() == Settlement.Action.EXTEND) {
      renew(run, settlement.getLeaseMillis());
      answer.accept(SettleStatus.SETTLED);
    } else if (!lease.equals(run.leases.element())) {
      answer.accept(SettleStatus.OUT_OF_ORDER);
    } else {
      conclude(run, settlement, answer);
      if (run.leases.isEmpty()) {
        end(run);
      } else {
        renew(run, 0);
      }
    }
  }

  /** Ends the first lease of a run; unless it is done, also the others. */
  private void conclude(HeldRun run, Settlement settlement, Consumer<SettleStatus> answer) {
    Lane lane = run.lane();
    Lease lease = drop(run);
    Group group = queue.group();
    long millis = settlement.getDelayMillis();
    switch (settlement.getAction()) {
      case ACK -> propose(lane, Step.ack(lane.subject, lease.getId(), lease.getAttempt()), answer);
      case RELEASE ->
          propose(
              lane,
              Step.release(
                  lane.subject,
                  lease.getId(),
                  lease.getAttempt(),
                  millis == 0 ? 0 : reign.millis() + millis),
              answer);
      case RETRY, DEAD_LETTER -> {
        if (settlement.getAction() == Settlement.Action.DEAD_LETTER
            || lease.getAttempt() >= group.settings().getMaxAttempts()) {
          pendingLetters.add(
              new PendingLetter(
                  lane,
                  LogDeadLetter.newBuilder()
                      .setSubject(lease.getSubject())
                      .setId(lease.getId())
                      .setAttempts(lease.getAttempt())
                      .setReason(settlement.getReason())
                      .setWorker(run.workerName())
                      .build(),
                  answer));
          queue.wake();
        } else {
          long dueMillis =
              reign.millis() + (millis == 0 ? group.backoffMillis(lease.getAttempt()) : millis);
          propose(
              lane,
              Step.retry(
                  lane.subject,
                  lease.getId(),
                  lease.getAttempt(),
                  dueMillis,
                  settlement.getReason()),
              answer);
        }
      }
      case EXTEND, ACTION_UNSPECIFIED, UNRECOGNIZED ->
          throw new IllegalStateException(settlement.getAction() + " ends no lease");
    }
    if (settlement.getAction() != Settlement.Action.ACK) {
      release(run);
    }
  }

  /**
   * Reads the message of the next dead letter again, because runs keep none, and proposes to store
   * it.
   */
  void storeNextDeadLetter() {
    PendingLetter next = readsContent ? null : pendingLetters.peek();
    if (next == null) {
      return;
    }
    readsContent = true;
    if (reign.shard.isNearlyFull()) { // a dead letter is a copy
      reign.later(DEAD_LETTER_RETRY_MILLIS, () -> readsContent = false);
      return;
    }
    reign.when(
        reign.shard.readHere(next.lane.subject, next.letter.getId(), 1),
        (read, failure) -> {
          if (read == null) {
            reign.later(DEAD_LETTER_RETRY_MILLIS, () -> readsContent = false);
            return;
          }
          readsContent = false;
          if (pendingLetters.remove(next)) {
            propose(next.lane, deadLetterStep(next, read), next.answer);
          }
        });
  }

  /** Refuses the settlements that still wait for their dead letters, because the queue ends. */
  void abandon() {
    pendingLetters.forEach(waiting -> waiting.answer.accept(SettleStatus.LEASE_LOST));
    pendingLetters.clear();
  }

  private static Step deadLetterStep(PendingLetter pending, MessageRun read) {
    LogDeadLetter letter = pending.letter;
    if (read.messages().isEmpty() || read.messages().get(0).id() != letter.getId()) {
      return Step.ack(
          pending.lane.subject,
          letter.getId(),
          letter.getAttempts()); // it has expired, or was removed
    }
    MessageResponse message = MessageFrame.decode(read.messages().get(0).frame());
    return Step.deadLetter(
        letter.toBuilder()
            .setPublishedAtMillis(message.getPublishedAtMillis())
            .setBody(message.getBody())
            .putAllHeaders(message.getHeadersMap())
            .build());
  }

  /** Proposes the step of a taken id, which stays taken until the step is committed. */
  private void propose(Lane lane, Step step, Consumer<SettleStatus> answer) {
    queue.propose(
        lane,
        step,
        applied -> {
          lane.giveBack(step.id());
          settled +=
              applied && (step.kind() == Step.Kind.ACK || step.kind() == Step.Kind.DEAD_LETTER)
                  ? 1
                  : 0;
          answer.accept(applied ? SettleStatus.SETTLED : SettleStatus.LEASE_LOST);
        });
  }

  private Lease drop(HeldRun run) {
    inFlight--;
    if (run.worker != null) {
      run.worker.messages--;
    }
    return run.removeFirst();
  }

  /**
   * Returns the leases that a run has left, without an attempt. The log does not know them, so it
   * needs no step.
   */
  private void release(HeldRun run) {
    if (run.leases.isEmpty()) {
      return;
    }
    Lane lane = run.lane();
    while (!run.leases.isEmpty()) {
      lane.giveBack(drop(run).getId());
    }
    queue.place(lane);
  }

  private void end(HeldRun run) {
    runs.remove(run.token);
    if (run.worker != null) {
      run.worker.ended(run.token);
      queue.changed(run.worker);
    }
  }

  void releaseAll(AttachedWorker worker) {
    for (HeldRun run : List.copyOf(worker.runs())) {
      release(run);
      end(run);
    }
  }

  /** Takes all runs of a lane from their workers. */
  void revoke(Lane lane) {
    for (HeldRun run :
        runs.values().stream()
            .filter(held -> !held.leases.isEmpty() && held.lane() == lane)
            .toList()) {
      release(run);
      lose(run);
    }
  }

  /**
   * Tells the worker. The empty run keeps its slot, so that a worker that hangs uses up no attempts
   * of other messages.
   */
  private void lose(HeldRun run) {
    if (run.worker != null) {
      run.worker.lost(run.token);
      queue.changed(run.worker);
    }
  }

  /**
   * Counts a failed attempt for each run whose time is over.
   *
   * @param pausedNanos for how long this node has just stood still; workers could not settle
   *     meanwhile
   */
  void expire(long pausedNanos) {
    long nowNanos = reign.nanos();
    for (HeldRun run : List.copyOf(runs.values())) {
      run.deadlineNanos += pausedNanos;
      if (!run.leases.isEmpty() && run.deadlineNanos - nowNanos <= 0) {
        conclude(
            run,
            Settlement.newBuilder()
                .setAction(Settlement.Action.RETRY)
                .setReason("the lease expired")
                .build(),
            verdict -> {});
        lose(run);
      }
      if (run.leases.isEmpty() && (run.worker == null || run.worker.isClosed())) {
        end(run);
      }
    }
  }
}
