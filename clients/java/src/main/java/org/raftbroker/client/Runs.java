package org.raftbroker.client;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.Lease;
import org.raftbroker.proto.LeasedMessage;
import org.raftbroker.proto.Run;
import org.raftbroker.proto.SettleResult;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.Settlement.Action;

/**
 * The runs of a worker, from their arrival to the result of their last settlement. Decides which
 * message may start and which settlements must be sent. Not thread-safe.
 */
final class Runs {
  private final Map<Long, Held> byToken = new LinkedHashMap<>();

  // The runs that have messages left, and none in progress.
  private final Deque<Held> waiting = new ArrayDeque<>();
  private final List<Unanswered> unsent = new ArrayList<>();
  private boolean draining;

  /** A settlement that has no result yet. */
  static final class Unanswered {
    final Settlement settlement;
    int sends;

    private Unanswered(Settlement settlement) {
      this.settlement = settlement;
    }

    private Settlement send() {
      sends++;
      return settlement;
    }
  }

  private static final class Held {
    final Deque<LeasedMessage> left;
    final Deque<Unanswered> unanswered = new ArrayDeque<>(1);
    @Nullable Lease inProgress;
    // Of the message in progress. It has no result, so each new stream repeats it.
    @Nullable Settlement extension;
    boolean lost;

    Held(Run run) {
      left = new ArrayDeque<>(run.getMessagesList());
    }
  }

  void add(Run arrived) {
    Held run = new Held(arrived);
    byToken.put(arrived.getMessages(0).getLease().getToken(), run);
    if (draining) {
      release(run);
    } else {
      waiting.add(run);
    }
  }

  /** Starts no further message of a run. One more settlement frees its slot at the node. */
  void lose(long token) {
    Held run = byToken.get(token);
    if (run != null) {
      run.lost = true;
      if (waiting.remove(run)) {
        release(run);
      }
      run.left.clear();
    }
  }

  /** Releases all messages that have not started, now and later, before their leases expire. */
  void drain() {
    draining = true;
    waiting.forEach(this::release);
    waiting.clear();
  }

  boolean hasWaiting() {
    return !waiting.isEmpty();
  }

  /** Returns whether every message has a result, or was dropped. */
  boolean isEmpty() {
    return byToken.isEmpty();
  }

  boolean holds(Lease lease) {
    Held run = byToken.get(lease.getToken());
    return run != null && !run.lost;
  }

  /** Starts the next message. Requires {@link #hasWaiting}. */
  LeasedMessage start() {
    Held run = waiting.remove();
    LeasedMessage message = run.left.remove();
    run.inProgress = message.getLease();
    return message;
  }

  /** Extends a lease, unless its message is no longer in progress. */
  void extend(Settlement extension) {
    Held run = byToken.get(extension.getLease().getToken());
    if (run != null && !run.lost && extension.getLease().equals(run.inProgress)) {
      run.extension = extension;
      unsent.add(new Unanswered(extension));
    }
  }

  /** Settles a message that has started. */
  void finish(Settlement settlement) {
    Held run = Objects.requireNonNull(byToken.get(settlement.getLease().getToken()));
    run.inProgress = null;
    run.extension = null;
    settle(run, settlement);
    if (run.left.isEmpty()) {
      return;
    }
    if (draining) {
      release(run);
    } else {
      waiting.addFirst(run);
    }
  }

  /** Returns the settlement that a result answers; null if it already has a result. */
  @Nullable Unanswered answer(SettleResult result) {
    Held run = byToken.get(result.getToken());
    if (run == null) {
      return null;
    }
    for (Iterator<Unanswered> all = run.unanswered.iterator(); all.hasNext(); ) {
      Unanswered next = all.next();
      if (next.settlement.getLease().getId() == result.getId()) {
        all.remove();
        if (run.unanswered.isEmpty() && run.inProgress == null && run.left.isEmpty()) {
          byToken.remove(result.getToken());
        }
        return next;
      }
    }
    return null;
  }

  boolean hasUnsent() {
    return !unsent.isEmpty();
  }

  /** Returns the settlements that the current stream has not received yet, and counts them. */
  List<Settlement> takeUnsent() {
    List<Settlement> taken = new ArrayList<>(unsent.size());
    unsent.forEach(next -> taken.add(next.send()));
    unsent.clear();
    return taken;
  }

  /**
   * Returns the leases that a new stream must state, and makes all unanswered settlements unsent.
   */
  List<Lease> resume() {
    List<Lease> held = new ArrayList<>();
    unsent.clear();
    for (Held run : byToken.values()) {
      unsent.addAll(run.unanswered);
      if (run.lost) {
        continue;
      }
      run.unanswered.forEach(next -> held.add(next.settlement.getLease()));
      if (run.inProgress != null) {
        held.add(run.inProgress);
      }
      run.left.forEach(next -> held.add(next.getLease()));
      if (run.extension != null) {
        unsent.add(new Unanswered(run.extension));
      }
    }
    return held;
  }

  private void release(Held run) {
    Lease next = run.left.element().getLease();
    settle(run, Settlement.newBuilder().setLease(next).setAction(Action.RELEASE).build());
  }

  private void settle(Held run, Settlement settlement) {
    Unanswered unanswered = new Unanswered(settlement);
    run.unanswered.add(unanswered);
    unsent.add(unanswered);
    if (settlement.getAction() != Action.DONE) {
      run.left.clear();
    }
  }
}
