package org.raftbroker.engine.queue;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.queue.dispatch.Link;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.GroupStatus;
import org.raftbroker.proto.Lease;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.Worker;
import org.raftbroker.proto.peer.Attach;
import org.raftbroker.proto.peer.DispatchRequest;
import org.raftbroker.proto.peer.DispatchResponse;
import org.raftbroker.proto.peer.DispatchedBatch;
import org.raftbroker.proto.peer.SettleStatus;

/**
 * A worker's state for one shard: its batches and its pending settlements. After an election, the
 * link reports the batches to the new leader and resends the settlements. Confined to the relay's
 * event loop.
 */
final class ShardLink {
  private static final long PING_NANOS = TimeUnit.SECONDS.toNanos(1);

  /** The time that a worker needs to fail over to another node while its leases are still valid. */
  private static final long MOVE_NANOS = TimeUnit.SECONDS.toNanos(3);

  /**
   * The link is considered broken if no frame arrives for this long, because a healthy leader
   * responds to every ping.
   */
  private static final long SILENCE_NANOS = TimeUnit.SECONDS.toNanos(3);

  /**
   * Maximum number of settlements per frame, chosen so that a frame stays within its size limit
   * even with maximum-length subjects and reasons.
   */
  private static final int MAX_FRAME_SETTLEMENTS = 2_000;

  /** Heap usage of a settlement and its lease, excluding their strings. */
  private static final int SETTLEMENT_BYTES = 200;

  /** The actions that report a handler's result. */
  private static final Set<Settlement.Action> OUTCOMES =
      Set.of(Settlement.Action.ACK, Settlement.Action.RETRY, Settlement.Action.DEAD_LETTER);

  private final Relay relay;
  private final int shard;
  private HashRange range;
  private final Map<Long, List<Lease>> leasesByToken = new LinkedHashMap<>();
  private final Deque<Settlement> inFlight = new ArrayDeque<>();

  // The lease extensions that a leader has accepted, keyed by token. An extension is kept until a
  // lease with that token is settled.
  private final Map<Long, Extension> extensions = new HashMap<>();

  private record Extension(Settlement settlement, long acceptedNanos) {}

  // The connection to the shard leader, or null between connection attempts.
  private @Nullable Link link;
  private String leader = "";
  private int attempt;
  private long connectedNanos;
  private long contactNanos;
  private GroupStatus status =
      GroupStatus.newBuilder().setIdleBecause(GroupStatus.Idle.SEARCHING).build();
  private int inFlightTextBytes;
  private long unconfirmedBytes;
  private int lent;
  private boolean hasWork;
  private boolean hasReported;
  private boolean hasLeft;
  private boolean isExhausted;
  private boolean isDrained;
  private long pingedNanos;
  // The time until which the worker may rely on its leases, as confirmed by a leader.
  private long heldUntilNanos;
  private boolean isConfirmed;
  // The sequence number of the leader's request to isolate the worker (0 if there is no request),
  // and the last sequence number that was confirmed.
  private int isolation;
  private int confirmedIsolation;

  ShardLink(Relay relay, HashRange range) {
    this.relay = relay;
    this.shard = range.number();
    this.range = range;
    this.contactNanos = relay.loop.nanoTime();
    this.heldUntilNanos = contactNanos + Link.HELD_NANOS;
  }

  void hold(Lease lease) {
    leasesByToken.computeIfAbsent(lease.getToken(), token -> new ArrayList<>(1)).add(lease);
  }

  /**
   * Disconnects, and returns a new link to the child shard. The new link takes over the state for
   * the subjects that have moved. To both leaders, this looks like a worker reconnecting after an
   * election.
   */
  ShardLink split() {
    disconnect();
    ShardLink child = new ShardLink(relay, range.child());
    range = range.kept();
    child.attempt = attempt;
    child.contactNanos = contactNanos;
    child.heldUntilNanos = heldUntilNanos;
    child.isConfirmed = isConfirmed;
    child.hasLeft = hasLeft;
    for (List<Lease> batch : leasesByToken.values()) {
      batch.stream().filter(child::owns).forEach(child::hold);
    }
    leasesByToken
        .keySet()
        .removeAll(child.leasesByToken.keySet()); // all leases of a batch have the same subject
    child.extensions.putAll(extensions);
    child.extensions.keySet().retainAll(child.leasesByToken.keySet());
    extensions.keySet().retainAll(leasesByToken.keySet());
    List<Settlement> all = List.copyOf(inFlight);
    inFlight.clear();
    inFlightTextBytes = 0;
    all.forEach(one -> (child.owns(one.getLease()) ? child : this).settle(List.of(one)));
    return child;
  }

  private boolean owns(Lease lease) {
    return range.contains(Subject.accepted(lease.getSubject()));
  }

  void connect() {
    String member = relay.leaders.of(shard);
    if (relay.isClosed() || hasLeft || link != null || member == null) {
      return; // the next check tries again
    }
    int thisAttempt = ++attempt;
    leader = member;
    connectedNanos = relay.loop.nanoTime();
    Worker.Builder worker = relay.worker.toBuilder();
    // Also report the leases of in-flight settlements. A batch ends before its settlements are
    // committed, so the leader may have lost those settlements.
    inFlight.stream()
        .filter(settlement -> OUTCOMES.contains(settlement.getAction()))
        .map(Settlement::getLease)
        .filter(lease -> !leasesByToken.containsKey(lease.getToken()))
        .forEach(worker::addHeld);
    leasesByToken.values().removeIf(List::isEmpty);
    leasesByToken.values().forEach(worker::addAllHeld);
    link =
        relay.leaders.attach(
            member,
            Attach.newBuilder()
                .setShard(shard)
                .setGroupId(relay.groupId)
                .setWorker(worker)
                .setAttempt(attempt)
                .setModulus(range.modulus())
                .setBorrows(relay.lends())
                .setDurable(relay.isDurable)
                .setVisibilityMillis(relay.visibilityMillis)
                .build(),
            frame -> relay.loop.execute(() -> receive(thisAttempt, frame)));
    ping();
    repeatExtensions();
    sendInFrames(List.copyOf(inFlight));
    send(relay.state());
  }

  private void ping() {
    pingedNanos = relay.loop.nanoTime();
    send(DispatchRequest.newBuilder().setPingNanos(pingedNanos).build());
  }

  /**
   * Resends each lease extension with its remaining time, because extensions exist only in the
   * leader's memory.
   */
  private void repeatExtensions() {
    for (Extension extension : extensions.values()) {
      long usedMillis = TimeUnit.NANOSECONDS.toMillis(connectedNanos - extension.acceptedNanos);
      long leftMillis = extension.settlement.getLeaseMillis() - usedMillis;
      if (leftMillis > 0) {
        inFlight.addFirst(extension.settlement.toBuilder().setLeaseMillis(leftMillis).build());
        inFlightTextBytes += textBytes(extension.settlement);
      }
    }
    extensions.clear();
  }

  void disconnect() {
    if (link != null) {
      link.close();
    }
    link = null;
    attempt++;
    unconfirmedBytes = 0;
    lent = 0;
    hasWork = false;
    isExhausted = false;
    isDrained = false;
    isolation = 0;
    confirmedIsolation = 0;
  }

  /** Disconnects from a deposed or unresponsive leader, and connects to the current leader. */
  void check() {
    long nowNanos = relay.loop.nanoTime();
    String member = relay.leaders.of(shard);
    boolean isSilent =
        nowNanos - contactNanos > SILENCE_NANOS && nowNanos - connectedNanos > SILENCE_NANOS;
    if (link != null && !hasLeft && (isSilent || (member != null && !member.equals(leader)))) {
      giveUp();
    }
    connect();
    // Ping more often while the leader is new or is not confirmed by a majority.
    boolean isDoubtful = !isConfirmed || heldNanos() < Link.HELD_NANOS - 3 * PING_NANOS;
    if (nowNanos - pingedNanos >= (isDoubtful ? 1 : PING_NANOS)) {
      ping();
    }
  }

  private void giveUp() {
    disconnect();
    relay.leaders.suspect(shard, leader);
    relay.lend(null);
  }

  private void receive(int ofAttempt, DispatchResponse frame) {
    if (ofAttempt != attempt || hasLeft) {
      return;
    }
    if (frame.hasRefusal()) {
      rejected(BrokerException.of(frame.getRefusal()));
      return;
    }
    contactNanos = relay.loop.nanoTime();
    boolean isBack = frame.hasHeldUntilNanos() && confirm(frame.getHeldUntilNanos());
    isolation = frame.hasIsolation() ? frame.getIsolation() : isolation;
    for (DispatchedBatch batch : frame.getBatchesList()) {
      batch.getMessagesList().forEach(message -> hold(message.getLease()));
      unconfirmedBytes += batch.getSerializedSize();
    }
    // A lost batch keeps its slot, but must not be reported to the next leader.
    frame.getLostList().forEach(token -> leasesByToken.replace(token, List.of()));
    frame.getEndedList().forEach(leasesByToken::remove);
    lent = Math.max(0, lent - frame.getBatchesCount() - frame.getReturned());
    hasWork = frame.getHasWork() || (hasWork && frame.getReturned() == 0);
    hasLeft = frame.getLeft();
    isExhausted = frame.hasExhausted() ? frame.getExhausted() : isExhausted;
    hasReported |= hasWork || isExhausted;
    isDrained |= frame.getDrained();
    status = frame.hasStatus() ? frame.getStatus() : status;
    List<Relay.Result> results = new ArrayList<>(frame.getSettleStatusesCount());
    for (SettleStatus result : frame.getSettleStatusesList()) {
      Settlement responded = inFlight.remove();
      inFlightTextBytes -= textBytes(responded);
      if (responded.getAction() != Settlement.Action.EXTEND) {
        results.add(new Relay.Result(responded.getLease(), result));
        extensions.remove(responded.getLease().getToken());
      } else if (result == SettleStatus.SETTLED && responded.getLeaseMillis() > 0) {
        extensions.put(responded.getLease().getToken(), new Extension(responded, contactNanos));
      }
    }
    extensions.keySet().retainAll(leasesByToken.keySet());
    relay.received(this, frame, results, isBack && hasLeases());
  }

  /**
   * Records a lease renewal from the leader. Returns whether it is the first renewal after a gap.
   */
  private boolean confirm(long untilNanos) {
    boolean isLater =
        isConfirmed ? untilNanos - heldUntilNanos > 0 : untilNanos - contactNanos > MOVE_NANOS;
    boolean isBack = isLater && (!isConfirmed || heldNanos() < 2 * MOVE_NANOS - PING_NANOS);
    if (isLater) {
      heldUntilNanos = untilNanos;
      isConfirmed = true;
    }
    return isBack;
  }

  boolean isConfirmed() {
    return isConfirmed;
  }

  /** Returns how long the worker may still rely on its leases. */
  long heldNanos() {
    return heldUntilNanos - relay.loop.nanoTime();
  }

  boolean hasLeases() {
    for (List<Lease> leases : leasesByToken.values()) {
      if (!leases.isEmpty()) {
        return true;
      }
    }
    return false;
  }

  /** Returns whether the worker holds leases from a leader that this node can no longer reach. */
  boolean endangersLeases() {
    return isConfirmed && isCutOff() && hasLeases();
  }

  /** Abandons the worker's batches, and returns their tokens. */
  List<Long> loseAll() {
    List<Long> tokens =
        leasesByToken.entrySet().stream()
            .filter(held -> !held.getValue().isEmpty())
            .map(Map.Entry::getKey)
            .toList();
    tokens.forEach(token -> leasesByToken.put(token, List.of()));
    return tokens;
  }

  boolean asksForIsolation() {
    return isolation != 0;
  }

  boolean isIsolated() {
    return isolation != 0 && isolation == confirmedIsolation;
  }

  void confirmIsolation() {
    confirmedIsolation = isolation;
    send(DispatchRequest.newBuilder().setIsolated(isolation).build());
  }

  /** Returns whether the worker holds no batches from this shard and cannot receive any. */
  boolean isUnused() {
    return lent == 0 && !hasLeases();
  }

  private void rejected(BrokerException rejection) {
    // Treat a missing group as fatal only on shard 0, because other shards may not have received
    // their copy of the group yet.
    if (rejection.reason() == Reason.WORKER_REPLACED
        || (rejection.reason() == Reason.GROUP_NOT_FOUND && shard == GroupService.SHARD)) {
      relay.end(rejection);
    } else {
      giveUp();
    }
  }

  void settle(List<Settlement> settlements) {
    inFlight.addAll(settlements);
    settlements.forEach(settlement -> inFlightTextBytes += textBytes(settlement));
    sendInFrames(settlements);
  }

  private void sendInFrames(List<Settlement> settlements) {
    for (int from = 0; from < settlements.size(); from += MAX_FRAME_SETTLEMENTS) {
      send(
          DispatchRequest.newBuilder()
              .addAllSettlements(
                  settlements.subList(
                      from, Math.min(settlements.size(), from + MAX_FRAME_SETTLEMENTS)))
              .build());
    }
  }

  void lend(int slots) {
    lent += slots;
    send(DispatchRequest.newBuilder().setLent(slots).build());
  }

  void confirmRead() {
    if (unconfirmedBytes >= Link.CONFIRMED_BYTES) {
      send(DispatchRequest.newBuilder().setReadBytes(unconfirmedBytes).build());
      unconfirmedBytes = 0;
    }
  }

  void send(DispatchRequest request) {
    if (link != null) {
      link.send(request);
    }
  }

  int batches() {
    return leasesByToken.size();
  }

  /** Returns the number of the worker's slots that this shard holds. */
  int slots() {
    return batches() + lent;
  }

  /** Returns the heap usage of the pending settlements. */
  int inFlightBytes() {
    return SETTLEMENT_BYTES * inFlight.size() + inFlightTextBytes;
  }

  private static int textBytes(Settlement settlement) {
    return Character.BYTES
        * (settlement.getReason().length() + settlement.getLease().getSubject().length());
  }

  /** Returns whether a leader has said if it has work. */
  boolean hasReported() {
    return hasReported;
  }

  boolean hasWork() {
    return hasWork;
  }

  boolean isExhausted() {
    return isExhausted;
  }

  boolean isDrained() {
    return isDrained && inFlight.isEmpty();
  }

  boolean hasLeft() {
    return hasLeft;
  }

  /**
   * Returns whether the shard's leader has gone without quorum confirmation for longer than an
   * election takes.
   */
  boolean isCutOff() {
    return !hasLeft && heldNanos() < MOVE_NANOS;
  }

  GroupStatus status() {
    if (relay.loop.nanoTime() - contactNanos >= SILENCE_NANOS) {
      return status.toBuilder().setIdleBecause(GroupStatus.Idle.NO_QUORUM).build();
    }
    return link != null
        ? status
        : status.toBuilder().setIdleBecause(GroupStatus.Idle.NEW_LEADER).build();
  }
}
