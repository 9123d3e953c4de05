package org.raftbroker.engine.queue;

import java.util.List;
import org.raftbroker.engine.queue.dispatch.Link;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.peer.DispatchRequest;
import org.raftbroker.proto.peer.DispatchResponse;
import org.raftbroker.proto.peer.DispatchedBatch;

/**
 * One connection from a {@link ShardLink} to a shard leader, with the state that the leader forgets
 * when the connection ends. Confined to the relay's event loop.
 */
final class LeaderConnection {
  /**
   * Maximum number of settlements per frame, chosen so that a frame stays within its size limit
   * even with maximum-length subjects and reasons.
   */
  private static final int MAX_FRAME_SETTLEMENTS = 2_000;

  /** The request number with which a leader ends an isolation. */
  private static final int NO_REQUEST = 0;

  /** How far the leader has come in getting the worker to itself, to find a poison message. */
  enum Isolation {
    NONE,
    /** The leader waits until the worker holds no batches from other shards. */
    REQUESTED,
    CONFIRMED
  }

  final String leader;
  final long openedNanos;

  private final Link link;
  private long pingedNanos;

  // The size of the received batches that have not been acknowledged for flow control.
  private long unconfirmedBytes;

  // The worker's slots that the leader may fill, or must return.
  private int lentSlots;
  private int isolationRequest = NO_REQUEST;
  private int confirmedIsolationRequest = NO_REQUEST;
  private boolean hasWork;
  private boolean isExhausted;
  private boolean isDrained;

  LeaderConnection(String leader, Link link, long nowNanos) {
    this.leader = leader;
    this.link = link;
    this.openedNanos = nowNanos;
  }

  void onFrame(DispatchResponse frame) {
    for (DispatchedBatch batch : frame.getBatchesList()) {
      unconfirmedBytes += batch.getSerializedSize();
    }
    lentSlots = Math.max(0, lentSlots - frame.getBatchesCount() - frame.getReturned());
    if (frame.getHasWork()) {
      hasWork = true;
    } else if (frame.getReturned() > 0) {
      hasWork = false;
    }
    if (frame.hasIsolation()) {
      isolationRequest = frame.getIsolation();
    }
    if (frame.hasExhausted()) {
      isExhausted = frame.getExhausted();
    }
    isDrained |= frame.getDrained();
  }

  void send(DispatchRequest request) {
    link.send(request);
  }

  void settle(List<Settlement> settlements) {
    for (int from = 0; from < settlements.size(); from += MAX_FRAME_SETTLEMENTS) {
      int to = Math.min(settlements.size(), from + MAX_FRAME_SETTLEMENTS);
      send(DispatchRequest.newBuilder().addAllSettlements(settlements.subList(from, to)).build());
    }
  }

  void ping(long nowNanos) {
    pingedNanos = nowNanos;
    send(DispatchRequest.newBuilder().setPingNanos(nowNanos).build());
  }

  long pingedNanos() {
    return pingedNanos;
  }

  void lend(int slots) {
    lentSlots += slots;
    send(DispatchRequest.newBuilder().setLent(slots).build());
  }

  int lentSlots() {
    return lentSlots;
  }

  /** Reopens the leader's send window, once that is worth a frame. */
  void confirmRead() {
    if (unconfirmedBytes >= Link.CONFIRMED_BYTES) {
      send(DispatchRequest.newBuilder().setReadBytes(unconfirmedBytes).build());
      unconfirmedBytes = 0;
    }
  }

  Isolation isolation() {
    if (isolationRequest == NO_REQUEST) {
      return Isolation.NONE;
    }
    return isolationRequest == confirmedIsolationRequest
        ? Isolation.CONFIRMED
        : Isolation.REQUESTED;
  }

  void confirmIsolation() {
    confirmedIsolationRequest = isolationRequest;
    send(DispatchRequest.newBuilder().setIsolated(isolationRequest).build());
  }

  /** Returns whether the leader has asked for slots, and has not returned any since. */
  boolean hasWork() {
    return hasWork;
  }

  /** Returns whether the leader has sent all batches that it can send now. */
  boolean isExhausted() {
    return isExhausted;
  }

  /** Returns whether the leader has promised to send no further batches. */
  boolean isDrained() {
    return isDrained;
  }

  void close() {
    link.close();
  }
}
