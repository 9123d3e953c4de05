package org.raftbroker.engine.queue.dispatch;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.Lease;

/** The leases of one batch that are not settled yet. Belongs to {@link Leases}. */
final class HeldBatch {
  final long token;

  /** In the order in which they must be settled. Only the first one's time runs. */
  final Deque<Lease> leases;

  // A lost batch keeps its worker's slot without a time limit, but must not keep the queue in
  // memory.
  private @Nullable SubjectQueue queue;

  /** Null if a {@code Settle} call has claimed the batch. */
  @Nullable AttachedWorker worker;

  /** In elapsed time, so that no change of a clock ends a lease. */
  long deadlineNanos;

  /** When it was granted or claimed, or its previous message was settled. */
  long sinceNanos;

  /** Whether its worker holds nothing else. */
  boolean isAlone;

  /** Whether its worker has reported that a handler begins. */
  boolean hasStarted;

  /** The expiry of each message that has one, by id. */
  Map<Long, Long> expiries = Map.of();

  HeldBatch(long token, SubjectQueue queue, List<Lease> leases) {
    this.token = token;
    this.queue = queue;
    this.leases = new ArrayDeque<>(leases);
  }

  /** Returns whether the log has its lease, so that it outlives its worker and this leader. */
  boolean isDurable() {
    return LeaderTerm.isDurable(token);
  }

  /** Returns its queue; only for a batch that has leases. */
  SubjectQueue queue() {
    return Objects.requireNonNull(queue);
  }

  /** Removes the first lease and returns it. */
  Lease removeFirst() {
    queue = leases.size() == 1 ? null : queue;
    return leases.remove();
  }

  /** Returns whether the end of its lease is evidence against its message. */
  boolean isToBlame() {
    return isAlone && worker != null && (hasStarted || !worker.worker().getReportsStart());
  }

  String workerName() {
    return worker == null ? "" : worker.name();
  }
}
