package org.raftbroker.server.dispatch;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.Lease;

/** The leases of one run that are not settled yet. Only touched on the dispatcher's thread. */
final class HeldRun {
  final long token;
  final Lane lane;

  /** In the order in which they must be settled. Only the first one's time runs. */
  final Deque<Lease> leases;

  /** Null if a {@code Settle} call has claimed the run. */
  @Nullable AttachedWorker worker;

  /** By {@link System#nanoTime}, so that no change of a clock ends a lease. */
  long deadlineNanos;

  HeldRun(long token, Lane lane, List<Lease> leases) {
    this.token = token;
    this.lane = lane;
    this.leases = new ArrayDeque<>(leases);
  }

  String workerName() {
    return worker == null ? "" : worker.name();
  }
}
