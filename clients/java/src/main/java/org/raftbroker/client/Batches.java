package org.raftbroker.client;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.Batch;
import org.raftbroker.proto.ConsumeRequest;
import org.raftbroker.proto.ConsumeResponse;
import org.raftbroker.proto.Lease;
import org.raftbroker.proto.LeasedMessage;
import org.raftbroker.proto.SettleResult;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.Settlement.Action;

/**
 * Tracks a worker's batches from arrival until their last settlement is confirmed. Decides which
 * message to process next, which handler must stop, and which settlements must be sent. Times are
 * in nanoseconds on a monotonic clock. Not thread-safe.
 */
final class Batches {
  /**
   * Maximum number of settlements per frame. Keeps a frame within a node's maximum request size,
   * even with the longest subjects and reasons.
   */
  private static final int MAX_FRAME_SETTLEMENTS = 1000;

  private static final long MAX_TICK = TimeUnit.MILLISECONDS.toNanos(250);

  /**
   * How long before its session deadline the worker starts to fail over. Each node is tried for
   * {@link #MOVE_ATTEMPT}.
   */
  private static final long MOVE_BEFORE = TimeUnit.SECONDS.toNanos(3);

  private static final long MOVE_ATTEMPT = TimeUnit.SECONDS.toNanos(2);

  /** The redelivery delay of a message whose timed-out handler may still return. */
  private static final Duration POSTPONEMENT = Duration.ofSeconds(1);

  private final int concurrency;
  private final Duration handlerTimeout;
  private final Duration grace;
  private final Warnings warnings;
  private final Map<Long, Held> byToken = new LinkedHashMap<>();

  // The batches whose next message is waiting for a free handler.
  private final Deque<Held> waiting = new ArrayDeque<>();
  private final Deque<InFlight> unsent = new ArrayDeque<>();
  private int running;
  private final List<Run> stuck = new ArrayList<>();
  private boolean draining;
  private long tickNanos = MAX_TICK;

  // The session deadline, after which the batches may be reassigned to another worker.
  private OptionalLong deadline = OptionalLong.empty();

  // When the current stream was opened.
  private long openedAt;
  private boolean connected;
  private int sentStuck;
  private boolean sentDrain;

  /** A settlement that has no result yet. */
  static final class InFlight {
    final Settlement settlement;
    int sends;

    private InFlight(Settlement settlement) {
      this.settlement = settlement;
    }
  }

  /**
   * One handler invocation. It counts as stuck if it keeps running after its message was settled.
   */
  static final class Run {
    final LeasedMessage message;
    private final Held batch;
    private final long startedAt;
    private final Runnable signal;
    private volatile boolean stopped;

    private Run(Held batch, long startedAt, Runnable signal) {
      this.message = batch.left.remove();
      this.batch = batch;
      this.startedAt = startedAt;
      this.signal = signal;
    }

    /** Returns whether the handler was asked to stop. Thread-safe. */
    boolean isStopped() {
      return stopped;
    }

    private void stop() {
      if (!stopped) {
        stopped = true;
        signal.run();
      }
    }
  }

  private static final class Held {
    final Deque<LeasedMessage> left;
    final Deque<InFlight> inFlight = new ArrayDeque<>(1);
    final long leaseNanos;
    long renewedAt;
    @Nullable Run run;
    boolean lost;

    Held(Batch batch, long now) {
      left = new ArrayDeque<>(batch.getMessagesList());
      leaseNanos = TimeUnit.MILLISECONDS.toNanos(batch.getLeaseMillis());
      renewedAt = now;
    }

    /** Returns the lease of the message in progress, or of the next message. */
    @Nullable Lease current() {
      LeasedMessage message = run != null ? run.message : left.peek();
      return lost || message == null ? null : message.getLease();
    }

    /**
     * Returns whether work on this batch would be lost if its lease expired. Ignores resent
     * settlements: on a slow link, their results may be queued behind a large message on every new
     * stream.
     */
    boolean isAtRisk() {
      return current() != null || (!lost && inFlight.stream().anyMatch(next -> next.sends <= 1));
    }
  }

  Batches(int concurrency, Duration handlerTimeout, Duration grace, Warnings warnings) {
    this.concurrency = concurrency;
    this.handlerTimeout = handlerTimeout;
    this.grace = grace;
    this.warnings = warnings;
  }

  /** Processes a frame, except for its settlement results. */
  void receive(ConsumeResponse frame, long now) {
    connected = true;
    if (frame.getHeldMillis() > 0) {
      deadline = OptionalLong.of(now + TimeUnit.MILLISECONDS.toNanos(frame.getHeldMillis()));
    }
    frame.getBatchesList().forEach(batch -> add(batch, now));
    for (long token : frame.getLostList()) {
      Held batch = byToken.get(token);
      if (batch != null) {
        lose(batch, now);
      }
    }
  }

  private void add(Batch arrived, long now) {
    Held batch = new Held(arrived, now);
    Lease first = arrived.getMessages(0).getLease();
    byToken.put(first.getToken(), batch);
    // Tick often enough to renew the lease after one third to one half of its duration.
    tickNanos = Math.min(tickNanos, batch.leaseNanos / 6);
    if (arrived.getAlone() && !draining) {
      settle(batch, Settlements.of(first, Action.START));
    } else {
      queue(batch, now, waiting::addLast);
    }
  }

  /**
   * Marks a batch as lost. A final settlement is still required to free the batch's concurrency
   * slot on the node.
   */
  private void lose(Held batch, long now) {
    Lease current = batch.current();
    batch.lost = true;
    if (current == null) {
      return;
    }
    warnings.add(Warnings.LOST, current, now);
    if (batch.run != null) {
      abandon(batch.run, Settlements.of(current, Action.RELEASE));
    } else if (waiting.remove(batch)) { // otherwise, the batch is awaiting its START result
      release(batch);
    }
  }

  /** Processes a settlement result, and returns the matching in-flight settlement, if any. */
  @Nullable InFlight response(SettleResult result, long now) {
    Held batch = byToken.get(result.getToken());
    InFlight sent = batch == null ? null : remove(batch.inFlight, result.getId());
    if (batch == null || sent == null) {
      return null;
    }
    Action action = sent.settlement.getAction();
    if (action == Action.START) {
      if (result.hasError()) {
        lose(batch, now);
      }
      queue(batch, now, waiting::addLast);
      return null;
    }
    // Do not warn about a resent settlement, because it is rejected even if the original succeeded.
    if (result.hasError() && sent.sends == 1 && action != Action.RELEASE) {
      warnings.add(Warnings.LOST, sent.settlement.getLease(), now);
    }
    if (batch.inFlight.isEmpty() && batch.run == null && batch.left.isEmpty()) {
      byToken.remove(result.getToken());
    }
    return sent;
  }

  private static @Nullable InFlight remove(Deque<InFlight> inFlight, long id) {
    for (Iterator<InFlight> all = inFlight.iterator(); all.hasNext(); ) {
      InFlight next = all.next();
      if (next.settlement.getLease().getId() == id) {
        all.remove();
        return next;
      }
    }
    return null;
  }

  boolean canStart(long now) {
    return connected
        && !waiting.isEmpty()
        && running + stuck.size() < concurrency
        && !isOverdue(now);
  }

  /**
   * Starts processing the next message. Requires {@link #canStart}; {@code signal} stops its
   * handler.
   */
  Run start(long now, Runnable signal) {
    Held batch = waiting.remove();
    Run run = new Run(batch, now, signal);
    batch.run = run;
    running++;
    return run;
  }

  /** Records a handler's outcome. The outcome of a stuck handler is discarded. */
  void finish(Run run, Settlement outcome, long now) {
    Held batch = run.batch;
    if (batch.run != run) {
      stuck.remove(run);
      return;
    }
    batch.run = null;
    batch.renewedAt = now;
    running--;
    // If the session deadline stopped the handler, release the message instead of failing it,
    // because a broker outage must not count as a failed attempt.
    boolean excused =
        run.stopped
            && (outcome.getAction() == Action.RETRY || outcome.getAction() == Action.DEAD_LETTER);
    settle(batch, excused ? Settlements.of(outcome.getLease(), Action.RELEASE) : outcome);
    if (!batch.left.isEmpty()) {
      queue(batch, now, waiting::addFirst);
    }
  }

  /** Returns the interval at which {@link #tick} must be called. The interval never increases. */
  long tickNanos() {
    return tickNanos;
  }

  /** Renews leases and stops handlers that have timed out. */
  void tick(long now) {
    for (Held batch : byToken.values()) {
      Lease current = batch.current();
      Run run = batch.run;
      if (current == null) {
        continue;
      }
      if (run != null && !overtime(run, now).isNegative()) {
        warnings.add(Warnings.TIMED_OUT, current, now);
        String reason = "the handler reached its timeout of " + handlerTimeout.toMillis() + " ms";
        abandon(run, Settlements.of(current, Action.RETRY, Duration.ZERO, reason));
      } else if (run != null && !run.stopped && isOverdue(now)) {
        warnings.add(Warnings.CUT_OFF, current, now);
        run.stop();
      } else if (connected && now - batch.renewedAt >= batch.leaseNanos / 3) {
        renew(batch, current, now);
      }
    }
    // Release the waiting batches if stuck handlers leave no free slot. The node sent these batches
    // before it was notified of the stuck handlers.
    if (stuck.size() > 0 && running + stuck.size() >= concurrency) {
      releaseWaiting();
    }
  }

  /**
   * Returns whether the worker holds unexpired leases on unfinished work, and so must reconnect
   * quickly.
   */
  boolean isUrgent(long now) {
    return deadline.isPresent()
        && !isOverdue(now)
        && byToken.values().stream().anyMatch(Held::isAtRisk);
  }

  /**
   * Returns whether the worker must fail over because the current node is not extending the session
   * deadline.
   */
  boolean mustMove(long now) {
    return isOverdue(now + MOVE_BEFORE) && now - openedAt >= MOVE_ATTEMPT && isUrgent(now);
  }

  private boolean isOverdue(long now) {
    return deadline.isPresent() && now - deadline.getAsLong() >= 0;
  }

  /**
   * Releases all messages that have not been passed to a handler, including any that arrive later.
   */
  void drain() {
    draining = true;
    releaseWaiting();
  }

  /** Stops all handlers when the worker terminates. */
  void stop() {
    disconnect();
    for (Held batch : byToken.values()) {
      if (batch.run != null) {
        batch.run.stop();
      }
    }
  }

  /** Returns whether no handler is running, ignoring stuck handlers. */
  boolean isIdle() {
    return running == 0;
  }

  /** Returns whether every message has either been dropped or received its settlement result. */
  boolean isEmpty() {
    return byToken.isEmpty();
  }

  boolean hasUnsent() {
    return !unsent.isEmpty() || stuck.size() != sentStuck || draining != sentDrain;
  }

  /** Returns a frame with the updates that have not been sent on the current stream yet. */
  ConsumeRequest.Builder nextFrame() {
    ConsumeRequest.Builder frame = ConsumeRequest.newBuilder().setDrain(draining);
    if (stuck.size() != sentStuck) {
      frame.setStuckHandlers(stuck.size());
    }
    sentStuck = stuck.size();
    sentDrain = draining;
    while (!unsent.isEmpty() && frame.getSettlementsCount() < MAX_FRAME_SETTLEMENTS) {
      InFlight next = unsent.remove();
      next.sends++;
      frame.addSettlements(next.settlement);
    }
    return frame;
  }

  /** Stops passing messages to handlers until the next frame arrives. */
  void disconnect() {
    connected = false;
  }

  /**
   * Returns the leases to report on a new stream, and marks all in-flight settlements for
   * resending.
   */
  List<Lease> resume(long now) {
    openedAt = now;
    sentStuck = 0;
    sentDrain = false;
    unsent.clear();
    List<Lease> held = new ArrayList<>();
    for (Held batch : byToken.values()) {
      unsent.addAll(batch.inFlight);
      if (batch.lost) {
        continue;
      }
      batch.inFlight.stream()
          .filter(next -> next.settlement.getAction() != Action.START)
          .forEach(next -> held.add(next.settlement.getLease()));
      if (batch.run != null) {
        held.add(batch.run.message.getLease());
      }
      batch.left.forEach(next -> held.add(next.getLease()));
      Lease current = batch.current();
      if (current != null) {
        renew(batch, current, now); // the last renewal may not have arrived
      }
    }
    return held;
  }

  private void renew(Held batch, Lease current, long now) {
    batch.renewedAt = now;
    unsent.add(new InFlight(Settlements.of(current, Action.EXTEND)));
  }

  /** Settles a message without waiting for its handler. */
  private void abandon(Run run, Settlement settlement) {
    run.batch.run = null;
    running--;
    stuck.add(run);
    settle(run.batch, settlement);
    run.stop();
  }

  private void queue(Held batch, long now, Consumer<Held> toWaiting) {
    if (draining || batch.lost) {
      release(batch);
    } else if (!decline(batch, now)) {
      toWaiting.accept(batch);
    }
  }

  /**
   * Settles the next message if its timed-out handler is still running, so that one message cannot
   * occupy every handler. Returns whether the message was settled.
   */
  private boolean decline(Held batch, long now) {
    Lease lease = batch.left.element().getLease();
    for (Run run : stuck) {
      Lease earlier = run.message.getLease();
      if (earlier.getId() == lease.getId()
          && earlier.getSubject().equals(lease.getSubject())
          && !overtime(run, now).isNegative()) {
        settle(
            batch,
            isHung(run, now)
                ? Settlements.of(lease, Action.RETRY, Duration.ZERO, Warnings.STILL_STUCK)
                : Settlements.of(lease, Action.RELEASE, POSTPONEMENT, ""));
        return true;
      }
    }
    return false;
  }

  /** Returns whether every handler has outlasted its timeout and the grace period. */
  boolean allHung(long now) {
    return stuck.size() >= concurrency && stuck.stream().allMatch(run -> isHung(run, now));
  }

  private boolean isHung(Run run, long now) {
    return overtime(run, now).compareTo(grace) >= 0;
  }

  private Duration overtime(Run run, long now) {
    return Duration.ofNanos(now - run.startedAt).minus(handlerTimeout);
  }

  private void releaseWaiting() {
    waiting.forEach(this::release);
    waiting.clear();
  }

  private void release(Held batch) {
    settle(batch, Settlements.of(batch.left.element().getLease(), Action.RELEASE));
  }

  private void settle(Held batch, Settlement settlement) {
    InFlight inFlight = new InFlight(settlement);
    batch.inFlight.add(inFlight);
    unsent.add(inFlight);
    if (settlement.getAction() != Action.ACK && settlement.getAction() != Action.START) {
      batch.left.clear();
    }
  }
}
