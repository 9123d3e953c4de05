package org.raftbroker.engine.queue.dispatch;

import java.util.Map;
import java.util.TreeMap;
import org.raftbroker.group.Group;
import org.raftbroker.raft.command.Command.RegisterWorker;

/**
 * Which workers of a group may hold leases, as the log knows it. A worker is registered before its
 * first lease, and a new leader leases nothing until all registered workers have stated what they
 * hold, or have timed out. So an election pauses delivery only for as long as they take to return
 * (Burrows, The Chubby Lock Service, 2006, section 2.9). Only touched on the dispatcher's thread.
 */
final class Sessions {
  private final LeaderTerm term;
  private final Group group;
  // The generations that earlier leaders have registered, by session.
  private final Map<Long, Long> awaited;

  Sessions(LeaderTerm term, Group group) {
    this.term = term;
    this.group = group;
    this.awaited = new TreeMap<>(term.reader.workers(group));
  }

  /** Returns whether no worker can hold a lease that this leader does not know. */
  boolean areComplete() {
    if (!awaited.isEmpty() && !term.isNew()) {
      awaited.keySet().forEach(session -> propose(session, RegisterWorker.LEFT, () -> {}));
      awaited.clear();
    }
    return awaited.isEmpty();
  }

  /**
   * Returns whether a worker's claims cannot take a lease from one that is not back yet. An expired
   * lease looks like the one that followed it.
   */
  boolean mayClaim(AttachedWorker worker) {
    return awaited.containsKey(worker.session()) || areComplete();
  }

  /**
   * Registers a worker that has stated its leases. Returns false if an earlier leader has had a
   * newer link of it, which may have received more.
   */
  boolean register(AttachedWorker worker, Runnable committed) {
    if (worker.generation() <= awaited.getOrDefault(worker.session(), RegisterWorker.LEFT)) {
      return false;
    }
    awaited.remove(worker.session());
    propose(worker.session(), worker.generation(), committed);
    return true;
  }

  /** Records that a worker is gone and holds nothing. */
  void unregister(AttachedWorker worker) {
    if (!awaited.containsKey(worker.session())) {
      propose(worker.session(), RegisterWorker.LEFT, () -> {});
    }
  }

  private void propose(long session, long generation, Runnable committed) {
    term.propose(
        new RegisterWorker(group.name(), group.epoch(), session, generation),
        outcome -> committed.run());
  }
}
