package org.raftbroker.engine.queue.dispatch;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Optional;
import java.util.Queue;
import java.util.function.Consumer;
import org.raftbroker.group.Step;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.proto.Lease;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.log.LogDeadLetter;
import org.raftbroker.proto.peer.SettleStatus;

/** Copies one group's failed messages to its dead letters. Confined to the dispatcher's thread. */
final class DeadLetters {
  private static final Duration RETRY_DELAY = Duration.ofSeconds(1);

  /**
   * The minimum retry delay for a message that cannot be dead-lettered because its tenant is over
   * quota.
   */
  private static final long OVER_QUOTA_DELAY_MILLIS = 5_000;

  private static final String OVER_QUOTA =
      "not dead-lettered, because the tenant's dead letters have reached its quota of stored bytes; drop dead letters, or raise the quota";

  private final LeaderTerm term;
  private final Cursors cursors;
  private final BatchReader reader;
  private final NodeResources resources;

  // Dead letters whose content has not been read yet. They are read one at a time, because each may
  // be several megabytes.
  private final Queue<PendingLetter> pendingLetters = new ArrayDeque<>();

  private boolean readsContent;

  private record PendingLetter(
      SubjectQueue queue, LogDeadLetter letter, Consumer<SettleStatus> response) {}

  DeadLetters(LeaderTerm term, Cursors cursors, BatchReader reader, NodeResources resources) {
    this.term = term;
    this.cursors = cursors;
    this.reader = reader;
    this.resources = resources;
  }

  boolean isEmpty() {
    return pendingLetters.isEmpty();
  }

  /**
   * Queues the message of an ended lease. The response follows once the dead letter is committed.
   */
  void add(
      SubjectQueue queue,
      Lease lease,
      String worker,
      String reason,
      Consumer<SettleStatus> response) {
    LogDeadLetter letter =
        LogDeadLetter.newBuilder()
            .setSubject(lease.getSubject())
            .setId(lease.getId())
            .setAttempts(lease.getAttempt())
            .setReason(reason)
            .setWorker(worker)
            .build();
    cursors.scheduler.countLeases(queue.subject, 0, heapBytes(letter));
    pendingLetters.add(new PendingLetter(queue, letter, response));
    cursors.changed(queue);
  }

  private static int heapBytes(LogDeadLetter letter) {
    return Leases.LEASE_BYTES + Character.BYTES * letter.getReason().length();
  }

  /**
   * Proposes storing the next pending dead letter. Rereads the message first, because batches do
   * not retain message content.
   */
  void storeNext() {
    PendingLetter next = readsContent ? null : pendingLetters.peek();
    if (next == null || !reader.mayRead(next.queue, next.letter.getId())) {
      return;
    }
    readsContent = true;
    if (term.shard.status().isNearlyFull()) { // a dead letter is a copy and needs space
      term.later(RETRY_DELAY, () -> readsContent = false);
      return;
    }
    term.when(
        reader.readOne(next.queue, next.letter.getId()),
        (read, failure) -> {
          if (read == null) {
            term.later(RETRY_DELAY, () -> readsContent = false);
            return;
          }
          readsContent = false;
          if (pendingLetters.remove(next)) {
            cursors.scheduler.countLeases(next.queue.subject, 0, -heapBytes(next.letter));
            proposeWithinQuota(next, deadLetterStep(next, read));
          }
        });
  }

  /**
   * Proposes a dead letter, or schedules a retry of the message if the tenant is over quota.
   * Waiting for quota would block the group's other tenants.
   */
  private void proposeWithinQuota(PendingLetter pending, Step step) {
    if (step.deadLetter() == null
        || resources.deadLetterQuota.test(step.subject(), step.estimatedBytes())) {
      cursors.settle(pending.queue, step, pending.response);
      return;
    }
    long dueMillis =
        term.millis() + Math.max(OVER_QUOTA_DELAY_MILLIS, cursors.backoffMillis(step.attempt()));
    cursors.settle(
        pending.queue,
        Step.retry(step.subject(), step.id(), step.attempt(), dueMillis, OVER_QUOTA),
        status -> pending.response.accept(SettleStatus.LEASE_LOST));
  }

  private Step deadLetterStep(PendingLetter pending, Optional<StoredMessage> read) {
    LogDeadLetter letter = pending.letter;
    if (read.isEmpty()) {
      return Step.ack(
          pending.queue.subject,
          letter.getId(),
          letter.getAttempts()); // the message expired or was removed
    }
    MessageResponse message = MessageFrame.decode(reader.frame(pending.queue, read.get()));
    return Step.deadLetter(
        letter.toBuilder()
            .setPublishedAtMillis(message.getPublishedAtMillis())
            .setBody(message.getBody())
            .putAllHeaders(message.getHeadersMap())
            .build());
  }

  /**
   * Rejects the settlements that are still waiting for their dead letters, because the queue is
   * closing.
   */
  void close() {
    pendingLetters.forEach(waiting -> waiting.response.accept(SettleStatus.LEASE_LOST));
    pendingLetters.clear();
  }
}
