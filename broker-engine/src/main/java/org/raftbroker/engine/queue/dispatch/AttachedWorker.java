package org.raftbroker.engine.queue.dispatch;

import java.util.ArrayDeque;
import java.util.Collections;
import java.util.LinkedHashSet;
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

  AttachedWorker(Attach attach, Consumer<DispatchResponse> link) {
    this.attach = attach.toBuilder().setWorker(attach.getWorker().toBuilder().clearHeld()).build();
    this.link = link;
  }

  long session() {
    return worker().getSession();
  }

  private Worker worker() {
    return attach.getWorker();
  }

  String name() {
    return worker().getName();
  }

  /** Returns whether it has attached after another link of the same session. */
  boolean succeeds(AttachedWorker other) {
    int streams = Integer.compare(worker().getReconnects(), other.worker().getReconnects());
    return streams > 0 || (streams == 0 && attach.getAttempt() > other.attach.getAttempt());
  }

  Set<Long> tokens() {
    return Collections.unmodifiableSet(tokens);
  }

  boolean isClosed() {
    return link == null;
  }

  private boolean accepts() {
    return !isClosed() && !draining && unreadBytes < MAX_UNREAD_BYTES && messages < MAX_MESSAGES;
  }

  boolean hasRoom() {
    return accepts()
        && (attach.getBorrows() ? lent > 0 : tokens.size() < worker().getConcurrency());
  }

  /** Records everything of a request but its settlements. */
  void received(DispatchRequest request) {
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

  void send(DispatchedBatch content, long nowNanos) {
    sentNanos = nowNanos;
    frame().addBatches(content);
    unreadBytes += content.getSerializedSize();
    lent -= attach.getBorrows() ? 1 : 0;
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
    if (!attach.getBorrows() || knowsOfWork || !accepts()) {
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

  /** Sends what has accumulated, as one frame. */
  void flush() {
    while (!unanswered.isEmpty() && unanswered.element().all.isDone()) {
      frame().addAllSettleStatuses(unanswered.remove().all.join());
    }
    boolean hasLeft = leaving && unanswered.isEmpty();
    if (hasLeft) {
      frame().setLeft(true);
    }
    if (frame != null && link != null) {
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
