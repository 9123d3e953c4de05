package org.raftbroker.engine.queue.dispatch;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.Lease;

/** The leases of one run that are not settled yet. Only touched on the dispatcher's thread. */
final class HeldRun {
  final long token;

  /** In the order in which they must be settled. Only the first one's time runs. */
  final Deque<Lease> leases;

  // A lost run keeps its worker's slot without a time limit, but must not keep the lane in memory.
  private @Nullable Lane lane;

  /** Null if a {@code Settle} call has claimed the run. */
  @Nullable AttachedWorker worker;

  /** By {@link System#nanoTime}, so that no change of a clock ends a lease. */
  long deadlineNanos;

  HeldRun(long token, Lane lane, List<Lease> leases) {
    this.token = token;
    this.lane = lane;
    this.leases = new ArrayDeque<>(leases);
  }

  /** Returns its lane; only for a run that has leases. */
  Lane lane() {
    return Objects.requireNonNull(lane);
  }

  /** Removes the first lease and returns it. */
  Lease removeFirst() {
    lane = leases.size() == 1 ? null : lane;
    return leases.remove();
  }

  String workerName() {
    return worker == null ? "" : worker.name();
  }
}
