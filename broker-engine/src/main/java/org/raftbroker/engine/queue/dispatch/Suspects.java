package org.raftbroker.engine.queue.dispatch;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Queue;
import java.util.function.BooleanSupplier;

/**
 * Holds suspect messages, whose leases ended without a settlement, until a worker with no other
 * leases is available. The attempt counts as failed only if that worker also dies. Kafka's share
 * groups also deliver such a message alone (apache/kafka#20837). Confined to the dispatcher's
 * thread.
 */
final class Suspects {
  private static final Duration READ_RETRY = Duration.ofSeconds(1);

  private final LeaderTerm term;
  private final Cursors cursors;
  private final BatchReader reader;
  private final Workers workers;
  private final Leases leases;
  private final Queue<Suspect> waiting = new ArrayDeque<>();
  // Whether a suspect message is being read. Suspects do not retain their content, and are reread
  // one at a time.
  private boolean isReading;

  private record Suspect(SubjectQueue queue, long id) {}

  Suspects(LeaderTerm term, Cursors cursors, BatchReader reader, Workers workers, Leases leases) {
    this.term = term;
    this.cursors = cursors;
    this.reader = reader;
    this.workers = workers;
    this.leases = leases;
  }

  void add(SubjectQueue queue, long id) {
    queue.take(id);
    waiting.add(new Suspect(queue, id));
  }

  /** Drains workers as needed, and delivers the next suspect message to a drained worker. */
  void serve(BooleanSupplier mayLease) {
    AttachedWorker worker = workers.isolate(mayLease.getAsBoolean() ? waiting.size() : 0);
    if (worker == null || isReading) {
      return;
    }
    Suspect next = waiting.element();
    if (!reader.mayRead(next.queue, next.id)) {
      return;
    }
    isReading = true;
    term.when(
        reader.readOne(next.queue, next.id),
        (read, failure) -> {
          if (read == null) {
            term.later(READ_RETRY, () -> isReading = false);
            return;
          }
          isReading = false;
          if (worker.isAlone() && mayLease.getAsBoolean()) {
            waiting.remove();
            next.queue.requeue(next.id);
            // Deliver the message only if it is still valid. Otherwise it is skipped the next time
            // its queue is served.
            read.filter(message -> !message.isExpiredAt(term.millis()))
                .filter(message ->
                    !next.queue.isDropped() && next.queue.cursor.unsettled(next.id) != null)
                .ifPresent(message -> leases.grant(next.queue, List.of(message), worker));
          }
          cursors.changed(next.queue);
        });
  }
}
