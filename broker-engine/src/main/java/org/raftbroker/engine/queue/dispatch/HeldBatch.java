package org.raftbroker.engine.queue.dispatch;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.Lease;

/** The leases of one batch that are not settled yet. Owned by {@link Leases}. */
final class HeldBatch {
  /** Every worker must accept frames of this size, because smaller batches share them. */
  private static final int FRAME_BYTES = 256 << 10;

  final long token;
  final LeaseKind kind;

  /** The leases in settlement order. Only the first lease's timeout is running. */
  final Deque<Lease> leases;

  // The subject's queue, or null once the batch has no leases. A lost batch can occupy its worker's
  // slot indefinitely, and must not keep the queue in memory.
  private @Nullable SubjectQueue queue;

  /** The worker that holds the batch, or null if a {@code Settle} call has claimed the batch. */
  @Nullable AttachedWorker worker;

  /**
   * The lease deadline on the monotonic clock, so that a wall-clock change cannot expire a lease.
   */
  long deadlineNanos;

  /** When the batch was granted or claimed, or its previous message was settled. */
  long sinceNanos;

  /** The encoded size, or 0 if an earlier leader granted the batch. */
  int bytes;

  /** Whether the batch is waiting for its durable lease to be committed. */
  boolean isUnsent;

  /** Whether this is the worker's only batch. */
  boolean isAlone;

  /** Whether the worker has reported that a handler has started. */
  boolean hasStarted;

  /** The expiration times of the messages that expire, by ID. */
  Map<Long, Long> expiries = Map.of();

  HeldBatch(long token, SubjectQueue queue, List<Lease> leases) {
    this.token = token;
    this.kind = LeaseKind.of(token);
    this.queue = queue;
    this.leases = new ArrayDeque<>(leases);
  }

  /** Returns the subject queue. Valid only while the batch has leases. */
  SubjectQueue queue() {
    return Objects.requireNonNull(queue);
  }

  /** Removes the first lease and returns it. */
  Lease removeFirst() {
    queue = leases.size() == 1 ? null : queue;
    return leases.remove();
  }

  /**
   * Returns whether the message is charged a failed attempt if the lease ends without a settlement.
   */
  boolean countsAsAttempt() {
    return kind == LeaseKind.PULLED
        || (isAlone
            && worker != null
            && (hasStarted || isLarge() || !worker.worker().getReportsStart()));
  }

  /**
   * Returns whether the batch may exceed its worker's maximum message size, so that no handler ever
   * starts.
   */
  boolean isLarge() {
    return bytes > FRAME_BYTES;
  }

  /** Returns the failure reason to record for a lease that ended without a settlement. */
  String failure(String cause) {
    return isLarge()
        ? "%s; the message has %s bytes, so check the worker's maximum message size"
            .formatted(cause, bytes)
        : cause;
  }

  String workerName() {
    return worker == null ? "" : worker.name();
  }
}
