package org.raftbroker.engine.queue.dispatch;

import java.util.Map;
import java.util.TreeMap;
import org.raftbroker.group.Group;
import org.raftbroker.raft.command.Command;

/**
 * Tracks the workers that are registered in the log as possible lease holders in a group. A worker
 * is registered before its first lease, and a new leader grants no leases until all registered
 * workers have reported their leases, or have timed out. An election therefore pauses delivery only
 * for as long as the workers take to reconnect (Burrows, The Chubby Lock Service, 2006, section
 * 2.9). Confined to the dispatcher's thread.
 */
final class Sessions {
  private final LeaderTerm term;
  private final Group group;
  // The link generations that earlier leaders have registered, by worker session.
  private final Map<Long, Long> awaited;

  Sessions(LeaderTerm term, Group group) {
    this.term = term;
    this.group = group;
    this.awaited = new TreeMap<>(term.reader.workers(group));
  }

  /** Returns whether this leader knows about every lease that a worker could hold. */
  boolean areComplete() {
    if (!awaited.isEmpty() && !term.isNew()) {
      awaited.keySet().forEach(session -> propose(session, Command.WORKER_LEFT, () -> {}));
      awaited.clear();
    }
    return awaited.isEmpty();
  }

  /**
   * Returns whether a worker can claim leases without taking them from a worker that has not
   * reconnected yet. The check is needed because an expired lease cannot be distinguished from the
   * lease that replaced it.
   */
  boolean mayClaim(AttachedWorker worker) {
    return awaited.containsKey(worker.session()) || areComplete();
  }

  /**
   * Registers a worker that has reported its leases. Returns false if a previous leader saw a newer
   * link from the same worker, because more leases may have been granted on that link.
   */
  boolean register(AttachedWorker worker, Runnable committed) {
    if (worker.generation() <= awaited.getOrDefault(worker.session(), Command.WORKER_LEFT)) {
      return false;
    }
    awaited.remove(worker.session());
    propose(worker.session(), worker.generation(), committed);
    return true;
  }

  /** Unregisters a worker that has disconnected and holds no leases. */
  void unregister(AttachedWorker worker) {
    if (!awaited.containsKey(worker.session())) {
      propose(worker.session(), Command.WORKER_LEFT, () -> {});
    }
  }

  private void propose(long session, long generation, Runnable committed) {
    term.propose(
        Command.registerWorker(group.name(), group.epoch(), session, generation),
        outcome -> committed.run());
  }
}
