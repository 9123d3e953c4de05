package org.raftbroker.engine.queue.dispatch;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.UnsafeByteOperations;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.group.Step;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.Lease;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.peer.DispatchedBatch;
import org.raftbroker.proto.peer.DispatchedMessage;
import org.raftbroker.proto.peer.SettleStatus;

/**
 * Tracks the batches that workers hold in one group, from their grant or claim until they are
 * settled or expire. Translates lease events into cursor updates (steps). Confined to the
 * dispatcher's thread.
 */
final class Leases {

  /**
   * The heap usage per lease (assuming a typical subject name) and per batch (excluding its
   * leases).
   */
  static final int LEASE_BYTES = 200;

  private static final int BATCH_BYTES = 250;

  /**
   * Maximum redelivery delay for suspect messages, whose leases ended without a settlement. The
   * delays vary, so that a crashed worker's messages are not delivered together again.
   */
  private static final long MAX_SUSPECT_DELAY_MILLIS = 1_000;

  private static final String EXPIRED = "the lease expired";

  private final LeaderTerm term;
  private final DeadLetters deadLetters;
  private final Cursors cursors;
  private final BatchReader reader;
  private final Workers workers;
  private final Map<Long, HeldBatch> batches = new HashMap<>();

  private int expiring;
  private int inFlight;
  private int durableInFlight;

  Leases(
      LeaderTerm term,
      Cursors cursors,
      BatchReader reader,
      Workers workers,
      DeadLetters deadLetters) {
    this.deadLetters = deadLetters;
    this.term = term;
    this.cursors = cursors;
    this.reader = reader;
    this.workers = workers;
  }

  /** Returns the number of messages in all batches. */
  int inFlight() {
    return inFlight;
  }

  int durableInFlight() {
    return durableInFlight;
  }

  /**
   * Returns whether messages become available as soon as the expiry of their leases is committed.
   */
  boolean isExpiring() {
    return expiring > 0;
  }

  boolean isEmpty() {
    return batches.isEmpty();
  }

  /** Returns the batches that have leases, the oldest first. */
  Stream<HeldBatch> held() {
    return batches.values().stream()
        .filter(batch -> !batch.leases.isEmpty())
        .sorted(Comparator.comparingLong(batch -> batch.sinceNanos - term.beganNanos));
  }

  /**
   * Asserts the invariants that hold between dispatcher tasks.
   *
   * @return true, so that the call can be an {@code assert} statement
   */
  boolean checkInvariants() {
    Set<Map.Entry<String, Long>> messages = new HashSet<>();
    Set<String> subjects = new HashSet<>();
    int durable = 0;
    for (HeldBatch batch : batches.values()) {
      Lease previous = null;
      for (Lease lease : batch.leases) {
        assert messages.add(Map.entry(lease.getSubject(), lease.getId()))
            : "a message has two leases";
        assert previous == null || lease.getId() == previous.getId() + 1 : "a batch has a gap";
        // A late acknowledgement can settle a message that another worker holds.
        assert batch.queue().isTaken(lease.getId())
                || batch.queue().cursor.unsettled(lease.getId()) == null
            : "a leased message can be granted again";
        previous = lease;
      }
      assert previous == null || subjects.add(previous.getSubject()) || !cursors.group().isOrdered()
          : "an ordered subject has two batches";
      durable += batch.kind.isDurable() ? batch.leases.size() : 0;
    }
    assert inFlight == messages.size() && durableInFlight == durable : "a lease is miscounted";
    return true;
  }

  /** Sends messages with consecutive IDs to a worker, as one batch. Returns its size in bytes. */
  int grant(SubjectQueue queue, List<StoredMessage> messages, AttachedWorker worker) {
    Group group = cursors.group();
    long token = term.nextToken(worker.leaseKind());
    DispatchedBatch.Builder content =
        DispatchedBatch.newBuilder()
            .setLeaseMillis(group.settings().getLeaseMillis())
            .setAlone(worker.isIsolated());
    List<Lease> granted = new ArrayList<>(messages.size());
    Map<Long, Long> expiries = new HashMap<>(0);
    for (StoredMessage message : messages) {
      Cursor.Open open = requireNonNull(queue.cursor.unsettled(message.id()));
      Lease lease = lease(queue, open, token);
      granted.add(lease);
      content.addMessages(
          DispatchedMessage.newBuilder()
              .setLease(lease)
              .setMessage(UnsafeByteOperations.unsafeWrap(reader.frame(queue, message)))
              .setLastFailure(
                  open.hasFailed()
                      ? term.reader.lastFailure(group, queue.subject, message.id())
                      : ""));
      if (message.expiresAtMillis() != 0) {
        expiries.put(message.id(), message.expiresAtMillis());
      }
    }
    DispatchedBatch built = content.build();
    HeldBatch batch = add(token, queue, granted);
    renew(batch, worker.visibilityMillis());
    batch.bytes = built.getSerializedSize();
    batch.expiries = expiries.isEmpty() ? Map.of() : expiries;
    assign(batch, worker);
    worker.expect(built, term.nanos());
    if (batch.kind.isDurable()) {
      // If the commit is slow, the worker gets only the remaining lease time, or no batch at all.
      batch.isUnsent = true;
      log(batch, applied -> sendLogged(batch, built, worker));
    } else {
      send(batch, built, worker);
    }
    return built.getSerializedSize();
  }

  private static Lease lease(SubjectQueue queue, Cursor.Open open, long token) {
    return Lease.newBuilder()
        .setSubject(queue.subject.name())
        .setId(open.id())
        .setAttempt(open.failures() + 1)
        .setToken(token)
        .build();
  }

  /**
   * Counts the attempt of a message whose visibility timeout from an earlier leader has expired.
   */
  void expireInherited(SubjectQueue queue, long id) {
    Cursor.Open open = requireNonNull(queue.cursor.unsettled(id));
    HeldBatch batch = add(open.token(), queue, List.of(lease(queue, open, open.token())));
    abandon(batch, EXPIRED);
    end(batch);
  }

  private static void send(HeldBatch batch, DispatchedBatch content, AttachedWorker worker) {
    // If a worker runs one handler, holds one message and does not report handler starts, assume
    // that it has started processing that message.
    batch.isAlone =
        content.getAlone()
            || (worker.worker().getConcurrency() == 1
                && batch.leases.size() == 1
                && !worker.worker().getReportsStart());
    worker.send(content);
  }

  private void sendLogged(HeldBatch batch, DispatchedBatch content, AttachedWorker worker) {
    batch.isUnsent = false;
    long leftMillis = TimeUnit.NANOSECONDS.toMillis(batch.deadlineNanos - term.nanos());
    if (batch.leases.isEmpty() || worker.isClosed() || leftMillis <= 0) {
      worker.abandon(content);
      release(batch);
      end(batch);
    } else {
      send(batch, content.toBuilder().setLeaseMillis(leftMillis).build(), worker);
    }
  }

  /** Records a durable lease in the log, by delaying its message until the lease expires. */
  private void log(HeldBatch batch, Consumer<Boolean> then) {
    Lease lease = batch.leases.element();
    long untilMillis =
        term.millis() + TimeUnit.NANOSECONDS.toMillis(batch.deadlineNanos - term.nanos()) + 1;
    cursors.expedite();
    cursors.advance(
        batch.queue(),
        Step.hold(
            batch.queue().subject, lease.getId(), lease.getAttempt(), batch.token, untilMillis),
        then);
  }

  private HeldBatch add(long token, SubjectQueue queue, List<Lease> leases) {
    HeldBatch batch = new HeldBatch(token, queue, leases);
    leases.forEach(lease -> queue.take(lease.getId()));
    inFlight += leases.size();
    durableInFlight += batch.kind.isDurable() ? leases.size() : 0;
    cursors.scheduler.countLeases(queue.subject, 1, BATCH_BYTES + LEASE_BYTES * leases.size());
    batches.put(token, batch);
    batch.sinceNanos = term.nanos();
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
   * Assigns to a worker the batches that it claims to hold. Any other batches sent on its previous
   * link are released, because the worker never received them.
   *
   * @param mayClaim whether the worker may hold leases from a previous leader that are not recorded
   *     in the log
   */
  void adopt(
      AttachedWorker worker,
      List<Lease> stated,
      @Nullable AttachedWorker previous,
      boolean mayClaim) {
    Map<Long, List<Lease>> held =
        stated.stream()
            .collect(
                Collectors.groupingBy(Lease::getToken, LinkedHashMap::new, Collectors.toList()));
    held.forEach((token, leases) -> {
      HeldBatch batch = batches.containsKey(token) ? batches.get(token) : claim(leases, mayClaim);
      if (batch != null && (batch.worker == null || batch.worker == previous)) {
        batch.isAlone &= batch.kind.isDurable(); // a new stream may receive other batches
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
   * Accepts leases granted by a previous leader, if they match the leases that this leader would
   * grant next. Already settled leases are omitted.
   */
  private @Nullable HeldBatch claim(List<Lease> claimed, boolean mayClaim) {
    Lease any = claimed.get(0);
    Subject subject = Subject.accepted(any.getSubject());
    if (term.hasGranted(any.getToken())
        || !(mayClaim || LeaseKind.of(any.getToken()).isDurable())
        || !cursors.group().covers(subject)
        || cursors.scheduler.isOverdrawn()) {
      return null;
    }
    cursors.claim(
        subject,
        queue -> {
          claimed.forEach(lease -> cursors.deferrals.recall(queue, lease.getId()));
          List<Lease> accepted = acceptable(queue, claimed);
          if (!accepted.isEmpty()) {
            HeldBatch batch = add(any.getToken(), queue, accepted);
            if (batch.kind == LeaseKind.PULLED && !queue.isRemoved(any.getId())) {
              renew(batch, Math.max(1, queue.dueMillis(any.getId()) - term.millis()));
            }
          }
        });
    return batches.get(any.getToken());
  }

  private List<Lease> acceptable(SubjectQueue queue, List<Lease> claimed) {
    // An earlier leader's lease predates a rewind in this term, although its ID and attempt match
    // again. Repeating its settlement would undo the rewind.
    if (queue.wasRewound()) {
      return List.of();
    }
    // Ignore settled IDs, which stay marked as taken only until their settlement is committed.
    boolean isHeld = cursors.group().isOrdered() && queue.isTaken(queue.cursor.firstId());
    // Reject a lease if a seek has moved the group's start past its message. Otherwise the cursor
    // would be initialized at that message.
    if (isHeld || queue.cursor.awaitsStart(cursors.group()) || queue.cursor.isStopped()) {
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
              : lease.getId() == leases.getLast().getId() + 1;
      if (open == null
          || !follows
          || !queue.isFree(lease.getId())
          || lease.getAttempt() != open.failures() + 1
          || !isLast(lease, open)
          || !lease.getSubject().equals(queue.subject.name())) {
        break;
      }
      leases.add(lease);
    }
    return leases;
  }

  /** Returns whether this is the latest lease recorded in the log. */
  private boolean isLast(Lease lease, Cursor.Open open) {
    return LeaseKind.of(lease.getToken()).isDurable()
        ? open.token() == lease.getToken()
        : !open.hasDurableLease() || open.dueMillis() <= term.millis();
  }

  /**
   * Applies settlements in order. Each result becomes available once its settlement is committed.
   *
   * @param mayClaim see {@link #adopt}
   */
  SettleResults settle(List<Settlement> settlements, boolean mayClaim) {
    SettleResults results = new SettleResults(settlements.size());
    for (int i = 0; i < settlements.size(); i++) {
      int position = i;
      settle(settlements.get(i), mayClaim, result -> results.set(position, result));
    }
    return results;
  }

  private void settle(Settlement settlement, boolean mayClaim, Consumer<SettleStatus> response) {
    Lease lease = settlement.getLease();
    HeldBatch known = batches.get(lease.getToken());
    HeldBatch batch = known == null ? claim(List.of(lease), mayClaim) : known;
    boolean isRenewal = settlement.getAction() == Settlement.Action.EXTEND;
    if (batch != null && batch.leases.isEmpty() && !isRenewal) {
      end(batch); // the batch expired, and its handler is now known to be free
    }
    if (batch == null || !batch.leases.contains(lease)) {
      settleLate(settlement, response);
    } else if (isRenewal || settlement.getAction() == Settlement.Action.START) {
      batch.hasStarted |= !isRenewal;
      renew(batch, settlement.getLeaseMillis());
      if (batch.kind.isDurable()) {
        log(
            batch,
            applied -> response.accept(applied ? SettleStatus.SETTLED : SettleStatus.LEASE_LOST));
      } else {
        response.accept(SettleStatus.SETTLED);
      }
    } else if (!lease.equals(batch.leases.element())) {
      response.accept(SettleStatus.OUT_OF_ORDER);
    } else {
      conclude(batch, settlement, response);
      if (batch.leases.isEmpty()) {
        end(batch);
      } else {
        batch.sinceNanos = term.nanos();
        renew(batch, 0);
      }
    }
  }

  /**
   * Rejects a settlement whose lease has ended, unless it acknowledges a message that is already
   * settled, or a pulled message of an unordered group.
   */
  private void settleLate(Settlement settlement, Consumer<SettleStatus> response) {
    Lease lease = settlement.getLease();
    Subject subject = Subject.accepted(lease.getSubject());
    if (settlement.getAction() != Settlement.Action.ACK || !cursors.group().covers(subject)) {

      response.accept(SettleStatus.LEASE_LOST);
      return;
    }
    long id = lease.getId();
    boolean mayBeLate =
        LeaseKind.of(lease.getToken()) == LeaseKind.PULLED && !cursors.group().isOrdered();
    cursors.claim(
        subject,
        queue -> {
          if (mayBeLate) {
            cursors.deferrals.recall(queue, id);
          }
          Cursor.Open open = queue.cursor.unsettled(id);
          if (!mayBeLate || open == null || open.failures() < lease.getAttempt()) {
            cursors.checkSettled(
                subject,
                id,
                settled ->
                    response.accept(settled ? SettleStatus.SETTLED : SettleStatus.LEASE_LOST));
            return;
          }
          // A worker that holds the message now learns of this when it settles the message.
          queue.take(id);
          cursors.settle(queue, Step.ack(subject, id, open.failures() + 1), response);
        });
  }

  /**
   * Ends the first lease of a batch. Any settlement other than an ACK also ends the remaining
   * leases.
   */
  private void conclude(HeldBatch batch, Settlement settlement, Consumer<SettleStatus> response) {
    SubjectQueue queue = batch.queue();
    Subject subject = queue.subject;
    Lease lease = drop(batch);
    long id = lease.getId();
    int attempt = lease.getAttempt();
    long millis = settlement.getDelayMillis();
    switch (settlement.getAction()) {
      case ACK -> cursors.settle(queue, Step.ack(subject, id, attempt), response);
      case RELEASE ->
          cursors.settle(
              queue,
              Step.release(subject, id, attempt, millis == 0 ? 0 : dueMillis(batch, id, millis)),
              response);
      case RETRY, DEAD_LETTER -> {
        if (settlement.getAction() == Settlement.Action.DEAD_LETTER || isLastAttempt(lease)) {
          deadLetters.add(queue, lease, batch.workerName(), settlement.getReason(), response);
        } else {
          long dueMillis =
              dueMillis(batch, id, millis == 0 ? cursors.backoffMillis(attempt) : millis);
          cursors.settle(
              queue, Step.retry(subject, id, attempt, dueMillis, settlement.getReason()), response);
        }
      }
      case EXTEND, START, ACTION_UNSPECIFIED, UNRECOGNIZED ->
          throw new IllegalStateException(
              settlement.getAction() + " is not an action that ends a lease");
    }
    if (settlement.getAction() != Settlement.Action.ACK) {
      release(batch);
    }
  }

  /** Ends a batch's unsettled leases. */
  private void abandon(HeldBatch batch, String cause) {
    String reason = batch.failure(cause);
    SubjectQueue queue = batch.queue();
    long lastId = batch.leases.getLast().getId();
    Lease lease = drop(batch);
    long id = lease.getId();
    int attempt = lease.getAttempt();
    if (!batch.countsAsAttempt()) {
      long maxMillis = Math.min(cursors.group().backoffMillis(1), MAX_SUSPECT_DELAY_MILLIS);
      long dueMillis = dueMillis(batch, id, term.thread.random().nextLong(maxMillis + 1));
      cursors.settle(
          queue, Step.suspect(queue.subject, id, attempt, lastId, dueMillis, reason), result -> {});
    } else if (isLastAttempt(lease)) {
      deadLetters.add(queue, lease, batch.workerName(), reason, result -> {});
    } else if (batch.kind == LeaseKind.PULLED) {
      expiring++;
      cursors.settle(
          queue,
          Step.retry(queue.subject, id, attempt, term.millis(), reason),
          result -> expiring--);
    } else {
      long dueMillis = dueMillis(batch, id, cursors.backoffMillis(attempt));
      cursors.settle(
          queue, Step.expire(queue.subject, id, attempt, dueMillis, reason), result -> {});
    }
    release(batch);
    lose(batch);
  }

  private boolean isLastAttempt(Lease lease) {
    return lease.getAttempt() >= cursors.group().settings().getMaxAttempts();
  }

  private long dueMillis(HeldBatch batch, long id, long delayMillis) {
    return BatchReader.beforeExpiry(
        term.millis() + delayMillis, batch.expiries.getOrDefault(id, 0L));
  }

  private Lease drop(HeldBatch batch) {
    inFlight--;
    durableInFlight -= batch.kind.isDurable() ? 1 : 0;
    int ended = batch.leases.size() == 1 ? 1 : 0;
    cursors.scheduler.countLeases(
        batch.queue().subject, -ended, -LEASE_BYTES - ended * BATCH_BYTES);
    if (batch.worker != null) {
      batch.worker.dropLease();
    }
    return batch.removeFirst();
  }

  /** Releases a batch's remaining leases without counting an attempt. */
  private void release(HeldBatch batch) {
    if (batch.leases.isEmpty()) {
      return;
    }
    SubjectQueue queue = batch.queue();
    while (!batch.leases.isEmpty()) {
      Lease lease = drop(batch);
      if (batch.kind.isDurable()) {
        cursors.settle(
            queue, Step.release(queue.subject, lease.getId(), lease.getAttempt(), 0), result -> {});
      } else {
        queue.requeue(lease.getId());
      }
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

  /**
   * Takes back the batches of a worker that has left, or has reconnected without them. Unless the
   * worker was shutting down, a large message becomes a suspect, because it may have broken the
   * stream, and would break the next one.
   */
  void releaseAll(AttachedWorker worker) {
    for (long token : List.copyOf(worker.tokens())) {
      HeldBatch batch = requireNonNull(batches.get(token));
      if (batch.worker == worker) { // otherwise, a newer link has taken it over
        if (batch.isLarge()
            && !batch.kind.isDurable()
            && !batch.leases.isEmpty()
            && !worker.hasAskedToDrain()) {
          abandon(batch, "its worker ended the stream");
        }
        release(batch);
        end(batch);
      }
    }
  }

  /** Revokes all of a queue's batches from their workers. */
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
   * Notifies the worker that it lost a batch. The empty batch keeps its slot, so that a hung worker
   * does not use up other messages' attempts.
   */
  private void lose(HeldBatch batch) {
    if (batch.worker != null) {
      batch.worker.lost(batch.token);
      workers.changed(batch.worker);
    }
  }

  /**
   * Revokes each batch whose lease has expired, or whose worker has timed out.
   *
   * @param pausedNanos the duration of the process pause that just ended, during which workers
   *     could not settle
   */
  void expire(long pausedNanos) {
    long nowNanos = term.nanos();
    for (HeldBatch batch : List.copyOf(batches.values())) {
      batch.deadlineNanos += pausedNanos;
      if (batch.isUnsent) {
        continue; // the worker cannot be blamed for a slow commit
      }
      if (!batch.leases.isEmpty() && batch.deadlineNanos - nowNanos <= 0) {
        abandon(batch, EXPIRED);
      } else if (!batch.leases.isEmpty()
          && !batch.kind.isDurable()
          && batch.worker != null
          && batch.worker.hasTimedOut(nowNanos)) {
        abandon(batch, "its worker died or lost its connection");
      }
      if (batch.leases.isEmpty() && (batch.worker == null || batch.worker.isClosed())) {
        end(batch);
      }
    }
  }
}
