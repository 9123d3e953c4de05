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
 * A worker at the leader of one shard: what it holds, and its next frame. Only touched on the
 * dispatcher's thread.
 */
final class AttachedWorker {
  /**
   * Most bytes of batches that the worker's connection has not accepted yet. Leases of more would
   * expire on the way.
   */
  private static final long MAX_UNREAD_BYTES = 512 * 1024;

  /** Most messages that it holds, so that their leases fit into the frame with which it returns. */
  private static final int MAX_MESSAGES = 10_000;

  /**
   * What is unread for longer waits at the worker's node, which has its own limit, and must not
   * delay other workers.
   */
  private static final long TRANSIT_NANOS = TimeUnit.SECONDS.toNanos(2);

  /** Whether the log knows that it may hold leases. */
  enum Registration {
    NONE,
    PROPOSED,
    DONE
  }

  Registration registration;

  private final Attach attach;

  // Null once it is closed. Its batches may outlive the link by hours, but the link's call must
  // not.
  private @Nullable Consumer<DispatchResponse> link;

  /** Of its batches; includes those that have expired, until the worker shows that it is alive. */
  private final Set<Long> tokens = new LinkedHashSet<>();

  private final Queue<SettleResults> unanswered = new ArrayDeque<>();
  private DispatchResponse.@Nullable Builder frame;
  private long unreadBytes;
  private long sentNanos;
  private int lent;
  private boolean knowsOfWork;
  private boolean draining;
  private boolean leaving;

  private int messages;
  // It was told of work and has not answered yet.
  private boolean isAsked;
  private int stuckHandlers;
  private long heardNanos;
  // Its last ping: when it arrived, and the time on its sender's clock.
  private long pingedNanos;
  private OptionalLong ping = OptionalLong.empty();
  // The number of its last isolation, and whether its node has confirmed that one.
  private int isolations;
  private boolean isolated;
  private boolean isolationIsConfirmed;
  private boolean holdsSuspect;

  AttachedWorker(Attach attach, Consumer<DispatchResponse> link, long nowNanos) {
    this.attach = attach.toBuilder().setWorker(attach.getWorker().toBuilder().clearHeld()).build();
    this.link = link;
    this.heardNanos = nowNanos;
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

  /** Returns whether it has attached after another link of the same session. */
  boolean succeeds(AttachedWorker other) {
    return generation() > other.generation();
  }

  /** Returns a number that rises with each link of its session. */
  long generation() {
    return (long) worker().getReconnects() << Integer.SIZE | attach.getAttempt();
  }

  /** Returns whether its leases are in the log, so that they do not depend on its link. */
  boolean isDurable() {
    return attach.getDurable();
  }

  /** Returns whether it has been out of contact for so long that it loses its leases. */
  boolean hasTimedOut(long nowNanos) {
    return nowNanos - heardNanos > LeaderTerm.SESSION_NANOS;
  }

  /** Does not count a time in which this node could not hear it. */
  void excuse(long pausedNanos) {
    heardNanos += pausedNanos;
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

  /** Returns whether it will have room for a suspect once it has settled what it holds. */
  boolean mayBeIsolated() {
    return accepts() && (messages == 0 ? tokens.size() : 0) < handlers();
  }

  /** Stops new batches, also those of other shards. */
  void isolate() {
    isolated = true;
    isolationIsConfirmed = false;
    frame().setIsolation(++isolations);
  }

  /** Returns whether it was isolated, and may now receive batches again. */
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

  /** Returns whether it is isolated and holds nothing, in any shard. */
  boolean isAlone() {
    return isolated && isolationIsConfirmed && messages == 0 && mayBeIsolated();
  }

  /** Records everything of a request but its settlements. */
  void received(DispatchRequest request, long nowNanos) {
    heardNanos = nowNanos;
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
  }

  /** Takes a slot for a batch. */
  void hold(long token, int messageCount) {
    tokens.add(token);
    messages += messageCount;
  }

  /** Records that one of its leases has ended. */
  void dropLease() {
    messages--;
  }

  /**
   * Returns the bytes of large frames that are on their way, and therefore in the memory of nodes.
   */
  long transitBytes(long nowNanos) {
    return isClosed() || unreadBytes < Link.CONFIRMED_BYTES || nowNanos - sentNanos > TRANSIT_NANOS
        ? 0
        : unreadBytes;
  }

  /** Counts a batch that {@link #send} will send. */
  void expect(DispatchedBatch content, long nowNanos) {
    sentNanos = nowNanos;
    unreadBytes += content.getSerializedSize();
    lent = Math.max(0, lent - 1);
    holdsSuspect = content.getAlone();
  }

  /** Takes back {@link #expect} for a batch that will not be sent. */
  void abandon(DispatchedBatch content) {
    unreadBytes -= content.getSerializedSize();
    lent += attach.getBorrows() ? 1 : 0;
  }

  void send(DispatchedBatch content) {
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
    unanswered.add(results);
  }

  /**
   * Asks a worker that several shards share for a slot. Returns false if it cannot be asked, or was
   * asked before.
   */
  boolean offerWork() {
    if (!attach.getBorrows() || knowsOfWork || isolated || !accepts()) {
      return false;
    }
    knowsOfWork = true;
    isAsked = true;
    frame().setHasWork(true);
    return true;
  }

  boolean isAsked() {
    return isAsked;
  }

  /**
   * Stops waiting for the answer to {@link #offerWork}: a silent node must not keep work from other
   * workers.
   */
  void stopAwaitingSlots() {
    isAsked = false;
  }

  /** Returns the lent slots, so that other shards can use them. */
  void returnSlots() {
    if (lent > 0) {
      frame().setReturned(lent);
      lent = 0;
      knowsOfWork = false;
    }
  }

  /**
   * Sends what has accumulated, as one frame.
   *
   * @param heldUntilNanos until when no other leader gives its batches away
   */
  void flush(long heldUntilNanos) {
    while (!unanswered.isEmpty() && unanswered.element().all.isDone()) {
      frame().addAllSettleStatuses(unanswered.remove().all.join());
    }
    boolean hasLeft = leaving && unanswered.isEmpty();
    if (hasLeft) {
      frame().setLeft(true);
    }
    if (frame != null && link != null) {
      if (ping.isPresent()) {
        // The ping was sent before it arrived, so its sender errs on the safe side.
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

  /** Ends the link, and says why unless the other end has closed it. */
  void close(@Nullable BrokerException reason) {
    if (reason != null && link != null) {
      link.accept(DispatchResponse.newBuilder().setRefusal(reason.toProto()).build());
    }
    link = null;
    unanswered.clear();
  }

  private DispatchResponse.Builder frame() {
    if (frame == null) {
      frame = DispatchResponse.newBuilder();
    }
    return frame;
  }
}
