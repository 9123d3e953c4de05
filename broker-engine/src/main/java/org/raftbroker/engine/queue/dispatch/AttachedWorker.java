package org.raftbroker.engine.queue.dispatch;

import java.util.ArrayDeque;
import java.util.Collections;
import java.util.LinkedHashSet;
import java.util.OptionalLong;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.proto.GroupStatus;
import org.raftbroker.proto.Worker;
import org.raftbroker.proto.peer.Attach;
import org.raftbroker.proto.peer.DispatchRequest;
import org.raftbroker.proto.peer.DispatchResponse;
import org.raftbroker.proto.peer.DispatchedBatch;

/**
 * A shard leader's state for one worker: its leases and its next outbound frame. Confined to the
 * dispatcher's thread.
 */
final class AttachedWorker {
  /**
   * Maximum size of batches that the worker's connection has not accepted yet. A higher limit would
   * let leases expire in transit.
   */
  private static final long MAX_UNREAD_BYTES = 512 * 1024;

  /**
   * Maximum number of messages that a worker may hold, so that their leases fit in its reconnect
   * frame.
   */
  private static final int MAX_MESSAGES = 10_000;

  /**
   * Maximum time that data counts as in transit. Older unread data must not delay other workers,
   * because it is buffered on the worker's node, which enforces its own limit.
   */
  private static final long TRANSIT_NANOS = TimeUnit.SECONDS.toNanos(2);

  /** Whether the log records that the worker may hold leases. */
  enum Registration {
    NONE,
    PROPOSED,
    DONE
  }

  Registration registration;

  private final Attach attach;

  // Sends frames to the worker. Set to null when the link closes, so that the worker's batches,
  // which may outlive the link by hours, do not keep the call in memory.
  private @Nullable Consumer<DispatchResponse> link;

  /**
   * The tokens of the worker's batches. Expired batches are included until the worker shows that it
   * is alive.
   */
  private final Set<Long> tokens = new LinkedHashSet<>();

  private final Queue<SettleResults> inFlight = new ArrayDeque<>();
  private DispatchResponse.@Nullable Builder frame;
  private long unreadBytes;
  private long sentNanos;
  private int lent;
  private boolean hasKnownWork;
  private boolean draining;
  private boolean leaving;

  private int messages;
  private int unsentBatches;
  private boolean isExhausted;
  private boolean isDrained;
  private boolean hasAskedToDrain;
  // Whether the worker was offered work and has not responded yet.
  private boolean isAsked;
  private int stuckHandlers;
  private long contactNanos;
  // The arrival time and the sender's timestamp of the last ping.
  private long pingedNanos;
  private OptionalLong ping = OptionalLong.empty();
  // The sequence number of the last request to isolate the worker, and whether the worker's node
  // has confirmed that request.
  private int isolations;
  private boolean isolated;
  private boolean isolationIsConfirmed;
  private boolean holdsSuspect;

  AttachedWorker(Attach attach, Consumer<DispatchResponse> link, long nowNanos) {
    this.attach = attach.toBuilder().setWorker(attach.getWorker().toBuilder().clearHeld()).build();
    this.link = link;
    this.contactNanos = nowNanos;
    this.registration = attach.getDurable() ? Registration.DONE : Registration.NONE;
  }

  long session() {
    return worker().getSession();
  }

  Worker worker() {
    return attach.getWorker();
  }

  String name() {
    return worker().getName();
  }

  /** Returns whether this link attached after another link of the same session. */
  boolean succeeds(AttachedWorker other) {
    return generation() > other.generation();
  }

  /** Returns the link's generation, which increases each time the worker's session reconnects. */
  long generation() {
    return (long) worker().getReconnects() << Integer.SIZE | attach.getAttempt();
  }

  LeaseKind leaseKind() {
    if (!attach.getDurable()) {
      return LeaseKind.SESSION;
    }
    return pulls() ? LeaseKind.PULLED : LeaseKind.DURABLE;
  }

  /** Returns the lease duration of a {@code Pull} call, or 0 for other workers. */
  long visibilityMillis() {
    return attach.getVisibilityMillis();
  }

  boolean pulls() {
    return visibilityMillis() > 0;
  }

  /** Tells a {@code Pull} call when it need not wait for further batches. */
  void reportSupply(boolean isGroupExhausted) {
    if (pulls() && unsentBatches == 0) {
      setExhausted(isExhausted || isGroupExhausted);
      if (draining && !isDrained) {
        isDrained = true;
        frame().setDrained(true);
      }
    }
  }

  private void setExhausted(boolean exhausted) {
    if (exhausted != isExhausted) {
      isExhausted = exhausted;
      frame().setExhausted(exhausted);
    }
  }

  /** Returns whether the worker has been out of contact long enough to lose its leases. */
  boolean hasTimedOut(long nowNanos) {
    return nowNanos - contactNanos > LeaderTerm.SESSION_NANOS;
  }

  /** Extends the worker's timeout by the time that this node was paused. */
  void extendTimeout(long pausedNanos) {
    contactNanos += pausedNanos;
  }

  int stuckHandlers() {
    return isClosed() ? 0 : stuckHandlers;
  }

  int messages() {
    return messages;
  }

  Set<Long> tokens() {
    return Collections.unmodifiableSet(tokens);
  }

  boolean isClosed() {
    return link == null;
  }

  private boolean accepts() {
    return !isClosed()
        && registration == Registration.DONE
        && !draining
        && unreadBytes < MAX_UNREAD_BYTES
        && messages < MAX_MESSAGES;
  }

  boolean hasRoom() {
    return accepts() && !isolated && (attach.getBorrows() ? lent > 0 : tokens.size() < handlers());
  }

  private int handlers() {
    return worker().getConcurrency() - stuckHandlers;
  }

  /**
   * Returns whether the worker will have capacity for a suspect message once it has settled its
   * current leases.
   */
  boolean mayBeIsolated() {
    return accepts() && (messages == 0 ? tokens.size() : 0) < handlers();
  }

  /** Stops new batches for this worker, including batches from other shards. */
  void isolate() {
    isolated = true;
    isolationIsConfirmed = false;
    frame().setIsolation(++isolations);
  }

  /** Lets the worker receive batches again, and returns whether it was isolated. */
  boolean endIsolation() {
    boolean ends = isolated && !(holdsSuspect && messages > 0);
    if (ends) {
      isolated = false;
      holdsSuspect = false;
      frame().setIsolation(0);
    }
    return ends;
  }

  boolean isIsolated() {
    return isolated;
  }

  /** Returns whether the worker is isolated and holds no leases in any shard. */
  boolean isAlone() {
    return isolated && isolationIsConfirmed && messages == 0 && mayBeIsolated();
  }

  /** Processes a request, except for its settlements. */
  void received(DispatchRequest request, long nowNanos) {
    contactNanos = nowNanos;
    if (request.hasPingNanos()) {
      ping = OptionalLong.of(request.getPingNanos());
      pingedNanos = nowNanos;
    }
    stuckHandlers = request.hasStuckHandlers() ? request.getStuckHandlers() : stuckHandlers;
    isolationIsConfirmed |= request.getIsolated() == isolations;
    unreadBytes -= request.getReadBytes();
    lent += request.getLent();
    isAsked &= !request.hasLent();
    leaving |= request.getLeave();
    draining |= request.getDrain() || leaving;
    hasAskedToDrain |= request.getDrain() && !leaving;
  }

  /** Occupies one of the worker's slots with a batch. */
  void hold(long token, int messageCount) {
    tokens.add(token);
    messages += messageCount;
  }

  /** Records that one of the worker's leases has ended. */
  void dropLease() {
    messages--;
  }

  /** Returns the size of the large frames that are in transit, and therefore occupy node memory. */
  long transitBytes(long nowNanos) {
    return isClosed() || unreadBytes < Link.CONFIRMED_BYTES || nowNanos - sentNanos > TRANSIT_NANOS
        ? 0
        : unreadBytes;
  }

  /** Accounts for a batch that {@link #send} will send. */
  void expect(DispatchedBatch content, long nowNanos) {
    unsentBatches++;
    setExhausted(false);
    sentNanos = nowNanos;
    unreadBytes += content.getSerializedSize();
    lent = Math.max(0, lent - 1);
    holdsSuspect = content.getAlone();
  }

  /** Reverts {@link #expect} for a batch that will not be sent. */
  void abandon(DispatchedBatch content) {
    unsentBatches--;
    unreadBytes -= content.getSerializedSize();
    lent += attach.getBorrows() ? 1 : 0;
  }

  void send(DispatchedBatch content) {
    unsentBatches--;
    frame().addBatches(content);
  }

  /** Frees the slot of a batch. */
  void ended(long token) {
    tokens.remove(token);
    frame().addEnded(token);
  }

  void lost(long token) {
    frame().addLost(token);
  }

  void status(GroupStatus status) {
    frame().setStatus(status);
  }

  void expect(SettleResults results) {
    inFlight.add(results);
  }

  /**
   * Requests a slot from a worker that is shared by several shards. Returns false if the worker
   * cannot be asked or was already asked.
   */
  boolean offerWork() {
    if (!attach.getBorrows() || hasKnownWork || isolated || !accepts()) {
      return false;
    }
    hasKnownWork = true;
    isAsked = true;
    setExhausted(false);
    frame().setHasWork(true);
    return true;
  }

  boolean isAsked() {
    return isAsked;
  }

  /**
   * Stops waiting for the response to {@link #offerWork}: an unresponsive node must not withhold
   * work from other workers.
   */
  void stopAwaitingSlots() {
    isAsked = false;
  }

  /** Gives back the borrowed slots, so that other shards can use them. */
  void returnSlots() {
    if (lent > 0) {
      frame().setReturned(lent);
      lent = 0;
      hasKnownWork = false;
    }
  }

  /**
   * Sends the accumulated output as one frame.
   *
   * @param heldUntilNanos the earliest time at which another leader could reassign the worker's
   *     batches
   */
  void flush(long heldUntilNanos) {
    while (!inFlight.isEmpty() && inFlight.element().all.isDone()) {
      frame().addAllSettleStatuses(inFlight.remove().all.join());
    }
    boolean hasLeft = leaving && inFlight.isEmpty();
    if (hasLeft) {
      frame().setLeft(true);
    }
    if (frame != null && link != null) {
      if (ping.isPresent()) {
        // Measure from the ping's arrival. The relay adds this duration to the earlier send time,
        // so the resulting deadline is conservative.
        long heldNanos = Math.min(heldUntilNanos - pingedNanos, Link.HELD_NANOS);
        frame.setHeldUntilNanos(ping.getAsLong() + heldNanos);
      }
      link.accept(frame.build());
    }
    frame = null;
    if (hasLeft) {
      close(null);
    }
  }

  /** Closes the link, and sends the reason unless the peer closed it first. */
  void close(@Nullable BrokerException reason) {
    if (reason != null && link != null) {
      link.accept(DispatchResponse.newBuilder().setRefusal(reason.toProto()).build());
    }
    link = null;
    inFlight.clear();
  }

  private DispatchResponse.Builder frame() {
    if (frame == null) {
      frame = DispatchResponse.newBuilder();
    }
    return frame;
  }

  /** Returns whether the worker has announced its end, as opposed to just ending its stream. */
  boolean hasAskedToDrain() {
    return hasAskedToDrain;
  }
}
