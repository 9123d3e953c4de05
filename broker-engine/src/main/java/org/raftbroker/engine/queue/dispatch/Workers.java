package org.raftbroker.engine.queue.dispatch;

import java.util.Collection;
import java.util.Comparator;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.queue.dispatch.AttachedWorker.Registration;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;

/** The workers of one group, and their round-robin order. Confined to the dispatcher's thread. */
final class Workers {

  private final LeaderTerm term;
  private final Sessions sessions;
  private final Runnable wake;
  // The workers by session ID, including disconnected workers that still hold batches.
  private final Map<Long, AttachedWorker> bySession = new LinkedHashMap<>();
  // The workers that had free capacity as of their last change.
  private final Set<AttachedWorker> line = new LinkedHashSet<>();

  private boolean isIsolating;

  Workers(LeaderTerm term, Sessions sessions, Runnable wake) {
    this.term = term;
    this.sessions = sessions;
    this.wake = wake;
  }

  boolean isEmpty() {
    return bySession.isEmpty();
  }

  Collection<AttachedWorker> all() {
    return bySession.values();
  }

  int connected() {
    return (int) bySession.values().stream().filter(worker -> !worker.isClosed()).count();
  }

  /**
   * Adds a worker, and returns the previous worker with the same session, if any. Of these two
   * workers, only the one with the more recent connection attempt is kept; the other is closed.
   */
  @Nullable AttachedWorker add(AttachedWorker worker) {
    AttachedWorker previous = bySession.get(worker.session());
    boolean isNewer = previous == null || worker.succeeds(previous);
    if (previous != null) {
      (isNewer ? previous : worker)
          .close(
              new BrokerException(
                  Reason.WORKER_REPLACED,
                  "a newer stream has the same session; use a unique session per worker,"
                      + " and increment its reconnect count on each reconnect"));
    }
    if (isNewer) {
      bySession.put(worker.session(), worker);
    }
    return previous;
  }

  /**
   * Registers a worker in the log. The worker may receive batches once the registration is
   * committed, which guarantees that the next leader will wait for the worker.
   */
  void register(AttachedWorker worker) {
    if (worker.registration == Registration.NONE
        && sessions.register(
            worker,
            () -> {
              worker.registration = Registration.DONE;
              changed(worker);
            })) {
      worker.registration = Registration.PROPOSED;
    }
  }

  /**
   * Stops new batches for up to half of the workers while suspect messages are waiting. Returns an
   * isolated worker with no leases, or null if there is none yet.
   */
  @Nullable AttachedWorker isolate(int suspects) {
    if (suspects == 0) {
      if (isIsolating) {
        bySession.values().stream().filter(AttachedWorker::endIsolation).forEach(this::changed);
        isIsolating = bySession.values().stream().anyMatch(AttachedWorker::isIsolated);
      }
      return null;
    }
    isIsolating = true;
    List<AttachedWorker> able =
        bySession.values().stream()
            .filter(AttachedWorker::mayBeIsolated)
            .sorted(Comparator.comparingInt(AttachedWorker::messages))
            .toList();
    long missing =
        Math.min(suspects, (able.size() + 1) / 2)
            - able.stream().filter(AttachedWorker::isIsolated).count();
    for (AttachedWorker worker : able) {
      // Always isolate an idle worker, because the other workers may be running long jobs.
      boolean isFirstIdle = worker == able.get(0) && worker.messages() == 0;
      if (!worker.isIsolated() && (missing-- > 0 || isFirstIdle)) {
        worker.isolate();
      }
    }
    return able.stream().filter(AttachedWorker::isAlone).findFirst().orElse(null);
  }

  /** Records that a worker may have free capacity, or a frame to send. */
  void changed(AttachedWorker worker) {
    if (worker.hasRoom()) {
      line.add(worker);
    }
    wake.run();
  }

  /** Returns whether any worker has capacity for a batch. */
  boolean hasRoom() {
    for (Iterator<AttachedWorker> first = line.iterator(); first.hasNext(); first.remove()) {
      if (first.next().hasRoom()) {
        return true;
      }
    }
    return false;
  }

  /** Returns the worker that {@link #hasRoom} has found. */
  AttachedWorker first() {
    return line.iterator().next();
  }

  void moveToEnd(AttachedWorker worker) {
    line.remove(worker);
    line.add(worker);
  }

  /** Returns the number of bytes in transit to the workers. */
  long transitBytes(long nowNanos) {
    long bytes = 0;
    for (AttachedWorker worker : bySession.values()) {
      bytes += worker.transitBytes(nowNanos);
    }
    return bytes;
  }

  /**
   * For each ready subject, requests a slot from a worker that several shards share. If no subject
   * is ready, gives back all borrowed slots.
   */
  void offerWork(int ready) {
    int unoffered = ready;
    for (AttachedWorker worker : bySession.values()) {
      if (ready == 0 || worker.isIsolated()) {
        worker.returnSlots();
      } else if (worker.isAsked() || (unoffered > 0 && worker.offerWork())) {
        unoffered--;
      }
    }
  }

  /**
   * Closes unresponsive links, and removes disconnected workers that hold no leases.
   *
   * @param pausedNanos the duration of the process pause that just ended
   */
  void tick(long pausedNanos) {
    for (Iterator<AttachedWorker> each = bySession.values().iterator(); each.hasNext(); ) {
      AttachedWorker worker = each.next();
      worker.extendTimeout(pausedNanos);
      worker.stopAwaitingSlots();
      if (worker.hasTimedOut(term.nanos())) {
        worker.close(
            GroupErrors.noLeader(
                term.shard.number(), "the leader timed out waiting for this worker"));
      }
      if (!worker.isClosed()) {
        register(worker);
      } else if (worker.tokens().isEmpty()) {
        each.remove();
        if (worker.leaseKind() == LeaseKind.SESSION) {
          sessions.unregister(worker);
        }
      }
    }
    line.removeIf(AttachedWorker::isClosed);
  }

  void flush() {
    bySession.values().forEach(worker -> worker.flush(term.heldUntilNanos()));
  }

  void close(BrokerException reason) {
    bySession.values().forEach(worker -> worker.close(reason));
  }
}
