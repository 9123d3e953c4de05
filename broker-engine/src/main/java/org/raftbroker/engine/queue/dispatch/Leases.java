package org.raftbroker.engine.queue.dispatch;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.UnsafeByteOperations;
import java.time.Duration;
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
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.Lease;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.log.LogDeadLetter;
import org.raftbroker.proto.peer.DispatchedBatch;
import org.raftbroker.proto.peer.DispatchedMessage;
import org.raftbroker.proto.peer.SettleStatus;
import org.raftbroker.storage.MessageRange;

/**
 * The batches that workers hold in one group, from their grant or claim until they are settled or
 * expire. It turns what happens to them into steps. Only touched on the dispatcher's thread.
 */
final class Leases {
  private static final Duration DEAD_LETTER_RETRY = Duration.ofSeconds(1);

  private final LeaderTerm term;
  private final Cursors cursors;
  private final Workers workers;
  private final MemoryLimits limits;
  private final Map<Long, HeldBatch> batches = new HashMap<>();

  // Dead letters without their content. It is read for one at a time, because each may have
  // megabytes.
  private final Queue<PendingLetter> pendingLetters = new ArrayDeque<>();
  private boolean readsContent;

  private record PendingLetter(
      SubjectQueue queue, LogDeadLetter letter, Consumer<SettleStatus> answer) {}

  private int inFlight;
  private long settled;

  Leases(LeaderTerm term, Cursors cursors, Workers workers, MemoryLimits limits) {
    this.term = term;
    this.cursors = cursors;
    this.workers = workers;
    this.limits = limits;
  }

  /** Returns the number of messages in all batches. */
  int inFlight() {
    return inFlight;
  }

  /** Returns how many messages were acknowledged or dead-lettered. */
  long settled() {
    return settled;
  }

  boolean isEmpty() {
    return batches.isEmpty() && pendingLetters.isEmpty();
  }

  /**
   * Returns how many messages it keeps in memory: those in batches, and those that it must
   * dead-letter.
   */
  int size() {
    return inFlight + pendingLetters.size();
  }

  /** Sends messages with consecutive ids to a worker, as one batch. Returns its bytes. */
  int grant(SubjectQueue queue, List<StoredMessage> messages, AttachedWorker worker) {
    Group group = cursors.group();
    long token = term.nextToken();
    DispatchedBatch.Builder content =
        DispatchedBatch.newBuilder().setLeaseMillis(group.settings().getLeaseMillis());
    List<Lease> granted = new ArrayList<>(messages.size());
    for (StoredMessage message : messages) {
      int failures = requireNonNull(queue.cursor.unsettled(message.id())).failures();
      Lease lease =
          Lease.newBuilder()
              .setSubject(queue.subject.name())
              .setId(message.id())
              .setAttempt(failures + 1)
              .setToken(token)
              .build();
      granted.add(lease);
      content.addMessages(
          DispatchedMessage.newBuilder()
              .setLease(lease)
              .setMessage(UnsafeByteOperations.unsafeWrap(message.frame()))
              .setLastFailure(
                  failures == 0
                      ? ""
                      : term.reader.lastFailure(group, queue.subject, message.id())));
    }
    DispatchedBatch built = content.build();
    assign(add(token, queue, granted), worker);
    worker.send(built, term.nanos());
    return built.getSerializedSize();
  }

  private HeldBatch add(long token, SubjectQueue queue, List<Lease> leases) {
    HeldBatch batch = new HeldBatch(token, queue, leases);
    leases.forEach(lease -> queue.take(lease.getId()));
    inFlight += leases.size();
    batches.put(token, batch);
    renew(batch, 0);
    return batch;
  }

  private static void assign(HeldBatch batch, AttachedWorker worker) {
    batch.worker = worker;
    worker.hold(batch.token, batch.leases.size());
  }

  private void renew(HeldBatch batch, long millis) {
    batch.deadlineNanos =
        term.nanos()
            + TimeUnit.MILLISECONDS.toNanos(
                millis == 0 ? cursors.group().settings().getLeaseMillis() : millis);
  }

  /**
   * Gives a worker the batches that it says it holds, and releases the others of its previous link:
   * they never arrived.
   */
  void adopt(AttachedWorker worker, List<Lease> stated, @Nullable AttachedWorker previous) {
    Map<Long, List<Lease>> held =
        stated.stream()
            .collect(
                Collectors.groupingBy(Lease::getToken, LinkedHashMap::new, Collectors.toList()));
    held.forEach(
        (token, leases) -> {
          HeldBatch batch = batches.containsKey(token) ? batches.get(token) : claim(leases);
          if (batch != null && (batch.worker == null || batch.worker == previous)) {
            assign(batch, worker);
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
  private @Nullable HeldBatch claim(List<Lease> claimed) {
    Lease any = claimed.get(0);
    Subject subject = Subject.accepted(any.getSubject());
    if (term.hasGranted(any.getToken())
        || !cursors.group().covers(subject)
        || size() >= 2 * limits.inFlight()) {
      return null;
    }
    cursors.claim(
        subject,
        queue -> {
          List<Lease> accepted = acceptable(queue, claimed);
          if (!accepted.isEmpty()) {
            add(any.getToken(), queue, accepted);
          }
        });
    return batches.get(any.getToken());
  }

  private List<Lease> acceptable(SubjectQueue queue, List<Lease> claimed) {
    // Settled ids may be taken, too, but they only wait for their commit.
    boolean isHeld = cursors.group().isOrdered() && queue.isTaken(queue.cursor.firstId());
    if (isHeld || queue.cursor.isStopped()) {
      return List.of();
    }
    List<Lease> leases = new ArrayList<>();
    for (Lease lease : claimed) {
      Cursor.Open open = queue.cursor.unsettled(lease.getId());
      if (open == null && leases.isEmpty()) {
        continue;
      }
      boolean follows =
          leases.isEmpty()
              ? lease.getId() <= queue.cursor.reach(cursors.group())
              : lease.getId() == leases.get(leases.size() - 1).getId() + 1;
      if (open == null
          || !follows
          || !queue.isFree(lease.getId())
          || lease.getAttempt() != open.failures() + 1
          || !lease.getSubject().equals(queue.subject.name())) {
        break;
      }
      leases.add(lease);
    }
    return leases;
  }

  /** Applies settlements in their order. The results wait for the log. */
  SettleResults settle(List<Settlement> settlements) {
    SettleResults results = new SettleResults(settlements.size());
    for (int i = 0; i < settlements.size(); i++) {
      int position = i;
      settle(settlements.get(i), result -> results.set(position, result));
    }
    return results;
  }

  private void settle(Settlement settlement, Consumer<SettleStatus> answer) {
    Lease lease = settlement.getLease();
    HeldBatch known = batches.get(lease.getToken());
    HeldBatch batch = known == null ? claim(List.of(lease)) : known;
    if (batch != null && batch.leases.isEmpty()) {
      end(batch); // it has expired, and its worker has just shown that it is alive
    }
    if (batch == null || !batch.leases.contains(lease)) {
      answer.accept(SettleStatus.LEASE_LOST);
    } else if (settlement.getAction() == Settlement.Action.EXTEND) {
      renew(batch, settlement.getLeaseMillis());
      answer.accept(SettleStatus.SETTLED);
    } else if (!lease.equals(batch.leases.element())) {
      answer.accept(SettleStatus.OUT_OF_ORDER);
    } else {
      conclude(batch, settlement, answer);
      if (batch.leases.isEmpty()) {
        end(batch);
      } else {
        renew(batch, 0);
      }
    }
  }

  /** Ends the first lease of a batch; unless it is an ACK, also the others. */
  private void conclude(HeldBatch batch, Settlement settlement, Consumer<SettleStatus> answer) {
    SubjectQueue queue = batch.queue();
    Lease lease = drop(batch);
    Group group = cursors.group();
    long millis = settlement.getDelayMillis();
    switch (settlement.getAction()) {
      case ACK ->
          propose(queue, Step.ack(queue.subject, lease.getId(), lease.getAttempt()), answer);
      case RELEASE ->
          propose(
              queue,
              Step.release(
                  queue.subject,
                  lease.getId(),
                  lease.getAttempt(),
                  millis == 0 ? 0 : term.millis() + millis),
              answer);
      case RETRY, DEAD_LETTER -> {
        if (settlement.getAction() == Settlement.Action.DEAD_LETTER
            || lease.getAttempt() >= group.settings().getMaxAttempts()) {
          pendingLetters.add(
              new PendingLetter(
                  queue,
                  LogDeadLetter.newBuilder()
                      .setSubject(lease.getSubject())
                      .setId(lease.getId())
                      .setAttempts(lease.getAttempt())
                      .setReason(settlement.getReason())
                      .setWorker(batch.workerName())
                      .build(),
                  answer));
          cursors.changed(queue);
        } else {
          long dueMillis =
              term.millis() + (millis == 0 ? group.backoffMillis(lease.getAttempt()) : millis);
          propose(
              queue,
              Step.retry(
                  queue.subject,
                  lease.getId(),
                  lease.getAttempt(),
                  dueMillis,
                  settlement.getReason()),
              answer);
        }
      }
      case EXTEND, START, ACTION_UNSPECIFIED, UNRECOGNIZED ->
          throw new IllegalStateException(settlement.getAction() + " ends no lease");
    }
    if (settlement.getAction() != Settlement.Action.ACK) {
      release(batch);
    }
  }

  /**
   * Reads the message of the next dead letter again, because batches keep none, and proposes to
   * store it.
   */
  void storeNextDeadLetter() {
    PendingLetter next = readsContent ? null : pendingLetters.peek();
    if (next == null) {
      return;
    }
    readsContent = true;
    if (term.shard.isNearlyFull()) { // a dead letter is a copy
      term.later(DEAD_LETTER_RETRY, () -> readsContent = false);
      return;
    }
    term.when(
        term.shard.readHere(next.queue.subject, next.letter.getId(), 1),
        (read, failure) -> {
          if (read == null) {
            term.later(DEAD_LETTER_RETRY, () -> readsContent = false);
            return;
          }
          readsContent = false;
          if (pendingLetters.remove(next)) {
            propose(next.queue, deadLetterStep(next, read), next.answer);
          }
        });
  }

  /** Refuses the settlements that still wait for their dead letters, because the queue ends. */
  void abandon() {
    pendingLetters.forEach(waiting -> waiting.answer.accept(SettleStatus.LEASE_LOST));
    pendingLetters.clear();
  }

  private static Step deadLetterStep(PendingLetter pending, MessageRange read) {
    LogDeadLetter letter = pending.letter;
    if (read.messages().isEmpty() || read.messages().get(0).id() != letter.getId()) {
      return Step.ack(
          pending.queue.subject,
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
  private void propose(SubjectQueue queue, Step step, Consumer<SettleStatus> answer) {
    cursors.advance(
        queue,
        step,
        applied -> {
          queue.giveBack(step.id());
          settled +=
              applied && (step.kind() == Step.Kind.ACK || step.kind() == Step.Kind.DEAD_LETTER)
                  ? 1
                  : 0;
          answer.accept(applied ? SettleStatus.SETTLED : SettleStatus.LEASE_LOST);
        });
  }

  private Lease drop(HeldBatch batch) {
    inFlight--;
    if (batch.worker != null) {
      batch.worker.dropLease();
    }
    return batch.removeFirst();
  }

  /**
   * Returns the leases that a batch has left, without an attempt. The log does not know them, so it
   * needs no step.
   */
  private void release(HeldBatch batch) {
    if (batch.leases.isEmpty()) {
      return;
    }
    SubjectQueue queue = batch.queue();
    while (!batch.leases.isEmpty()) {
      queue.giveBack(drop(batch).getId());
    }
    cursors.changed(queue);
  }

  private void end(HeldBatch batch) {
    batches.remove(batch.token);
    if (batch.worker != null) {
      batch.worker.ended(batch.token);
      workers.changed(batch.worker);
    }
  }

  void releaseAll(AttachedWorker worker) {
    for (long token : List.copyOf(worker.tokens())) {
      HeldBatch batch = requireNonNull(batches.get(token));
      if (batch.worker == worker) { // otherwise, a newer link has taken it over
        release(batch);
        end(batch);
      }
    }
  }

  /** Takes all batches of a queue from their workers. */
  void revoke(SubjectQueue queue) {
    for (HeldBatch batch :
        batches.values().stream()
            .filter(held -> !held.leases.isEmpty() && held.queue() == queue)
            .toList()) {
      release(batch);
      lose(batch);
    }
  }

  /**
   * Tells the worker. The empty batch keeps its slot, so that a worker that hangs uses up no
   * attempts of other messages.
   */
  private void lose(HeldBatch batch) {
    if (batch.worker != null) {
      batch.worker.lost(batch.token);
      workers.changed(batch.worker);
    }
  }

  /**
   * Counts a failed attempt for each batch whose time is over.
   *
   * @param pausedNanos for how long this node has just stood still; workers could not settle
   *     meanwhile
   */
  void expire(long pausedNanos) {
    long nowNanos = term.nanos();
    for (HeldBatch batch : List.copyOf(batches.values())) {
      batch.deadlineNanos += pausedNanos;
      if (!batch.leases.isEmpty() && batch.deadlineNanos - nowNanos <= 0) {
        conclude(
            batch,
            Settlement.newBuilder()
                .setAction(Settlement.Action.RETRY)
                .setReason("the lease expired")
                .build(),
            result -> {});
        lose(batch);
      }
      if (batch.leases.isEmpty() && (batch.worker == null || batch.worker.isClosed())) {
        end(batch);
      }
    }
  }
}
