package org.raftbroker.engine.queue.dispatch;

import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.proto.GroupStatus;

/** The workers of one group, and whose turn it is. Only touched on the dispatcher's thread. */
final class Workers {
  /**
   * Most bytes on their way to all workers. Without it, each of a thousand could be sent megabytes
   * at once.
   */
  private static final int MAX_TRANSIT_BYTES = 16 << 20;

  private final Runnable wake;
  // Includes workers without a link that still hold batches.
  private final Map<Long, AttachedWorker> bySession = new LinkedHashMap<>();
  // Those that had room when they changed last.
  private final Set<AttachedWorker> line = new LinkedHashSet<>();

  Workers(Runnable wake) {
    this.wake = wake;
  }

  boolean isEmpty() {
    return bySession.isEmpty();
  }

  int connected() {
    return (int) bySession.values().stream().filter(worker -> !worker.isClosed()).count();
  }

  /**
   * Adds a worker and returns the previous one of its session, if any. Closes the older of the two.
   */
  @Nullable AttachedWorker add(AttachedWorker worker) {
    AttachedWorker previous = bySession.get(worker.session());
    boolean isNewer = previous == null || worker.succeeds(previous);
    if (previous != null) {
      (isNewer ? previous : worker)
          .close(
              new BrokerException(
                  Reason.WORKER_REPLACED,
                  "a newer stream has the same session; give each worker its own, and count its reconnects"));
    }
    if (isNewer) {
      bySession.put(worker.session(), worker);
    }
    return previous;
  }

  /** Records that a worker may have room, or a frame to send. */
  void changed(AttachedWorker worker) {
    if (worker.hasRoom()) {
      line.add(worker);
    }
    wake.run();
  }

  /** Returns whether a worker has room for a batch. */
  boolean hasRoom() {
    for (Iterator<AttachedWorker> first = line.iterator(); first.hasNext(); first.remove()) {
      if (first.next().hasRoom()) {
        return true;
      }
    }
    return false;
  }

  /** Returns the worker that {@link #hasRoom} has found, and moves it to the end of the line. */
  AttachedWorker next() {
    AttachedWorker first = line.iterator().next();
    line.remove(first);
    line.add(first);
    return first;
  }

  /** Returns how many more bytes may be on their way to the workers. */
  long transitRoomBytes(long nowNanos) {
    long roomBytes = MAX_TRANSIT_BYTES;
    for (AttachedWorker worker : bySession.values()) {
      roomBytes -= worker.transitBytes(nowNanos);
    }
    return roomBytes;
  }

  /**
   * Asks as many of the workers that shards share for a slot as subjects are ready; with none,
   * returns all slots.
   */
  void offerWork(int ready) {
    int unoffered = ready;
    for (AttachedWorker worker : bySession.values()) {
      if (ready == 0) {
        worker.returnSlots();
      } else if (worker.isAsked() || (unoffered > 0 && worker.offerWork())) {
        unoffered--;
      }
    }
  }

  /** Forgets the workers that are gone and hold nothing. */
  void tick() {
    bySession.values().removeIf(worker -> worker.isClosed() && worker.tokens().isEmpty());
    line.removeIf(AttachedWorker::isClosed);
    bySession.values().forEach(AttachedWorker::stopAwaitingSlots);
  }

  void report(GroupStatus status) {
    bySession.values().forEach(worker -> worker.status(status));
  }

  void flush() {
    bySession.values().forEach(AttachedWorker::flush);
  }

  void close(BrokerException reason) {
    bySession.values().forEach(worker -> worker.close(reason));
  }
}
