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
import org.raftbroker.proto.Batch;
import org.raftbroker.proto.Lease;
import org.raftbroker.proto.LeasedMessage;
import org.raftbroker.proto.SettleResult;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.Settlement.Action;

/**
 * The batches of a worker, from their arrival to the result of their last settlement. Decides which
 * message may start and which settlements must be sent. Not thread-safe.
 */
final class Batches {
  private final Map<Long, Held> byToken = new LinkedHashMap<>();

  // The batches that have messages left, and none in progress.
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

    Held(Batch batch) {
      left = new ArrayDeque<>(batch.getMessagesList());
    }
  }

  void add(Batch arrived) {
    Held batch = new Held(arrived);
    byToken.put(arrived.getMessages(0).getLease().getToken(), batch);
    if (draining) {
      release(batch);
    } else {
      waiting.add(batch);
    }
  }

  /** Starts no further message of a batch. One more settlement frees its slot at the node. */
  void lose(long token) {
    Held batch = byToken.get(token);
    if (batch != null) {
      batch.lost = true;
      if (waiting.remove(batch)) {
        release(batch);
      }
      batch.left.clear();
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
    Held batch = byToken.get(lease.getToken());
    return batch != null && !batch.lost;
  }

  /** Starts the next message. Requires {@link #hasWaiting}. */
  LeasedMessage start() {
    Held batch = waiting.remove();
    LeasedMessage message = batch.left.remove();
    batch.inProgress = message.getLease();
    return message;
  }

  /** Extends a lease, unless its message is no longer in progress. */
  void extend(Settlement extension) {
    Held batch = byToken.get(extension.getLease().getToken());
    if (batch != null && !batch.lost && extension.getLease().equals(batch.inProgress)) {
      batch.extension = extension;
      unsent.add(new Unanswered(extension));
    }
  }

  /** Settles a message that has started. */
  void finish(Settlement settlement) {
    Held batch = Objects.requireNonNull(byToken.get(settlement.getLease().getToken()));
    batch.inProgress = null;
    batch.extension = null;
    settle(batch, settlement);
    if (batch.left.isEmpty()) {
      return;
    }
    if (draining) {
      release(batch);
    } else {
      waiting.addFirst(batch);
    }
  }

  /** Returns the settlement that a result answers; null if it already has a result. */
  @Nullable Unanswered answer(SettleResult result) {
    Held batch = byToken.get(result.getToken());
    if (batch == null) {
      return null;
    }
    for (Iterator<Unanswered> all = batch.unanswered.iterator(); all.hasNext(); ) {
      Unanswered next = all.next();
      if (next.settlement.getLease().getId() == result.getId()) {
        all.remove();
        if (batch.unanswered.isEmpty() && batch.inProgress == null && batch.left.isEmpty()) {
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
    for (Held batch : byToken.values()) {
      unsent.addAll(batch.unanswered);
      if (batch.lost) {
        continue;
      }
      batch.unanswered.forEach(next -> held.add(next.settlement.getLease()));
      if (batch.inProgress != null) {
        held.add(batch.inProgress);
      }
      batch.left.forEach(next -> held.add(next.getLease()));
      if (batch.extension != null) {
        unsent.add(new Unanswered(batch.extension));
      }
    }
    return held;
  }

  private void release(Held batch) {
    Lease next = batch.left.element().getLease();
    settle(batch, Settlement.newBuilder().setLease(next).setAction(Action.RELEASE).build());
  }

  private void settle(Held batch, Settlement settlement) {
    Unanswered unanswered = new Unanswered(settlement);
    batch.unanswered.add(unanswered);
    unsent.add(unanswered);
    if (settlement.getAction() != Action.ACK) {
      batch.left.clear();
    }
  }
}
