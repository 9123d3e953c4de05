package org.raftbroker.engine.queue;

import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.queue.LeaderConnection.Isolation;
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

/**
 * Keeps one worker attached to the leader of one shard, across elections and splits. The worker's
 * {@linkplain WorkerBatches batches} and {@linkplain PendingSettlements settlements} outlive each
 * {@link LeaderConnection}: the next connection claims the batches and repeats the settlements.
 *
 * <p>A link is <em>disconnected</em> at first and after each failure, and {@link #check} reconnects
 * it. Once the leader has confirmed that the worker has <em>left</em>, the link ignores frames and
 * does not reconnect. Confined to the relay's event loop.
 */
final class ShardLink {
  /**
   * The connection is considered broken if no frame arrives for this long, because a healthy leader
   * responds to every ping.
   */
  private static final long SILENCE_NANOS = TimeUnit.SECONDS.toNanos(3);

  private final Relay relay;
  private final int shard;
  private final WorkerBatches batches = new WorkerBatches();
  private final PendingSettlements settlements = new PendingSettlements();
  private HashRange range;

  // Null while the link is disconnected.
  private @Nullable LeaderConnection connection;

  // The number of the last connection. A leader lets only a later connection replace an earlier
  // one.
  private int attempt;
  private long lastFrameNanos;
  private LeaseValidity validity;
  private GroupStatus status =
      GroupStatus.newBuilder().setIdleBecause(GroupStatus.Idle.SEARCHING).build();
  private boolean hasReported;
  private boolean hasLeft;

  ShardLink(Relay relay, HashRange range) {
    this.relay = relay;
    this.shard = range.number();
    this.range = range;
    this.lastFrameNanos = nanos();
    this.validity = LeaseValidity.unconfirmed(lastFrameNanos);
  }

  /** Adds a lease that the worker has brought from its previous stream. */
  void hold(Lease lease) {
    batches.hold(lease);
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
    child.lastFrameNanos = lastFrameNanos;
    child.validity = validity;
    child.hasLeft = hasLeft;
    batches.moveTo(child.batches, child::owns);
    settlements.moveTo(child.settlements, child::owns);
    return child;
  }

  private boolean owns(Lease lease) {
    return range.contains(Subject.accepted(lease.getSubject()));
  }

  /** Replaces a deposed or silent leader, and pings. The relay calls this on every tick. */
  void check() {
    long nowNanos = nanos();
    if (connection != null && !hasLeft && (isSilent(connection) || isDeposed(connection))) {
      giveUp(connection);
    }
    connect();
    if (connection != null && isPingDue(connection, nowNanos)) {
      connection.ping(nanos());
    }
  }

  private boolean isSilent(LeaderConnection current) {
    return Math.min(nanos() - lastFrameNanos, nanos() - current.openedNanos) > SILENCE_NANOS;
  }

  private boolean isDeposed(LeaderConnection current) {
    String leader = relay.leaders.of(shard);
    return leader != null && !leader.equals(current.leader);
  }

  private boolean isPingDue(LeaderConnection current, long nowNanos) {
    long elapsedNanos = nowNanos - current.pingedNanos();
    return validity.isDoubtful(nowNanos)
        ? elapsedNanos > 0 // unless this check has just connected, and so pinged
        : elapsedNanos >= LeaseValidity.PING_NANOS;
  }

  /** Connects a disconnected link if a leader is known. Otherwise, the next check tries again. */
  void connect() {
    String leader = relay.leaders.of(shard);
    if (connection != null || hasLeft || relay.isClosed() || leader == null) {
      return;
    }
    int thisAttempt = ++attempt;
    long nowNanos = nanos();
    Link link =
        relay.leaders.attach(
            leader,
            attachRequest(),
            frame -> relay.loop.execute(() -> receive(thisAttempt, frame)));
    batches.endLost();
    connection = new LeaderConnection(leader, link, nowNanos);
    connection.ping(nowNanos);
    connection.settle(settlements.repeat(nowNanos));
    connection.send(relay.state());
  }

  private Attach attachRequest() {
    Worker.Builder worker = relay.worker.toBuilder();
    // A batch ends before its settlements are committed, so an election may have lost them. Claim
    // those leases too, or the next leader would reject the repeated settlements.
    settlements
        .finishedLeases()
        .filter(lease -> !batches.tokens().contains(lease.getToken()))
        .forEach(worker::addHeld);
    batches.leases().forEach(worker::addHeld);
    return Attach.newBuilder()
        .setShard(shard)
        .setGroupId(relay.groupId)
        .setWorker(worker)
        .setAttempt(attempt)
        .setModulus(range.modulus())
        .setBorrows(relay.lends())
        .setDurable(relay.isDurable)
        .setVisibilityMillis(relay.visibilityMillis)
        .build();
  }

  void disconnect() {
    ifConnected(LeaderConnection::close);
    connection = null;
  }

  private void giveUp(LeaderConnection failed) {
    disconnect();
    relay.leaders.suspect(shard, failed.leader);
    relay.lend(null); // other shards can use the slots that this leader had borrowed
  }

  private void receive(int ofAttempt, DispatchResponse frame) {
    LeaderConnection current = connection;
    if (current == null || ofAttempt != attempt || hasLeft) {
      return;
    }
    if (frame.hasRefusal()) {
      onRejected(current, BrokerException.of(frame.getRefusal()));
      return;
    }
    lastFrameNanos = nanos();
    current.onFrame(frame);
    boolean isUrgentRenewal = frame.hasHeldUntilNanos() && renew(frame.getHeldUntilNanos());
    for (DispatchedBatch batch : frame.getBatchesList()) {
      batch.getMessagesList().forEach(message -> batches.hold(message.getLease()));
    }
    frame.getLostList().forEach(batches::lose);
    frame.getEndedList().forEach(batches::end);
    List<Relay.Result> results =
        settlements.complete(frame.getSettleStatusesList(), lastFrameNanos);
    settlements.retainExtensions(batches.tokens());
    if (frame.hasStatus()) {
      status = frame.getStatus();
    }
    hasReported |= current.hasWork() || current.isExhausted();
    hasLeft = frame.getLeft();
    relay.received(this, frame, results, isUrgentRenewal && hasLeases());
  }

  /** Applies a leader's renewal. Returns whether the worker must be told of it immediately. */
  private boolean renew(long untilNanos) {
    if (!validity.isExtendedBy(untilNanos, lastFrameNanos)) {
      return false;
    }
    boolean isUrgent = validity.isRenewalUrgent(lastFrameNanos);
    validity = new LeaseValidity(untilNanos, true);
    return isUrgent;
  }

  private void onRejected(LeaderConnection current, BrokerException rejection) {
    if (isFatal(rejection.reason())) {
      relay.end(rejection);
    } else {
      giveUp(current);
    }
  }

  private boolean isFatal(Reason reason) {
    // The other shards may not have received their copy of a new group yet.
    boolean isGroupDeleted = reason == Reason.GROUP_NOT_FOUND && shard == GroupService.SHARD;
    return isGroupDeleted || reason == Reason.WORKER_REPLACED;
  }

  /** Sends settlements now or on the next connection, and keeps them until they have a result. */
  void settle(List<Settlement> added) {
    added.forEach(settlements::add);
    ifConnected(current -> current.settle(added));
  }

  /** Sends a request that is dropped if the link is disconnected. */
  void send(DispatchRequest request) {
    ifConnected(current -> current.send(request));
  }

  void lend(int slots) {
    ifConnected(current -> current.lend(slots));
  }

  void confirmRead() {
    ifConnected(LeaderConnection::confirmRead);
  }

  void confirmIsolation() {
    ifConnected(LeaderConnection::confirmIsolation);
  }

  private void ifConnected(Consumer<LeaderConnection> action) {
    if (connection != null) {
      action.accept(connection);
    }
  }

  /** Abandons the worker's batches, and returns their tokens. */
  List<Long> loseAll() {
    return batches.loseAll();
  }

  boolean hasLeases() {
    return batches.hasLeases();
  }

  /** Returns whether any leader has renewed the worker's leases through this link. */
  boolean isConfirmed() {
    return validity.isConfirmed();
  }

  /** Returns how long the worker may still rely on its leases. */
  long heldNanos() {
    return validity.remainingNanos(nanos());
  }

  /** Returns whether no leader with a quorum has responded for longer than an election takes. */
  boolean isCutOff() {
    return !hasLeft && validity.requiresFailover(nanos());
  }

  /** Returns whether the worker holds leases from a leader that this node can no longer reach. */
  boolean endangersLeases() {
    return isConfirmed() && isCutOff() && hasLeases();
  }

  Isolation isolation() {
    return connection == null ? Isolation.NONE : connection.isolation();
  }

  int batches() {
    return batches.tokens().size();
  }

  /** Returns the number of the worker's slots that this shard holds. */
  int slots() {
    return batches() + lentSlots();
  }

  private int lentSlots() {
    return connection == null ? 0 : connection.lentSlots();
  }

  /** Returns whether the worker holds no leases from this shard and cannot receive any. */
  boolean isUnused() {
    return lentSlots() == 0 && !hasLeases();
  }

  /** Returns the heap usage of the settlements without a result. */
  int inFlightBytes() {
    return settlements.inFlightBytes();
  }

  /** Returns whether any leader has said if it has work. */
  boolean hasReported() {
    return hasReported;
  }

  boolean hasWork() {
    return connection != null && connection.hasWork();
  }

  boolean isExhausted() {
    return connection != null && connection.isExhausted();
  }

  /** Returns whether the leader sends no further batches, and all settlements have a result. */
  boolean isDrained() {
    return connection != null && connection.isDrained() && !settlements.hasInFlight();
  }

  boolean hasLeft() {
    return hasLeft;
  }

  /** Returns the leader's last status, or the reason why it is out of date. */
  GroupStatus status() {
    if (nanos() - lastFrameNanos >= SILENCE_NANOS) {
      return status.toBuilder().setIdleBecause(GroupStatus.Idle.NO_QUORUM).build();
    }
    return connection != null
        ? status
        : status.toBuilder().setIdleBecause(GroupStatus.Idle.NEW_LEADER).build();
  }

  private long nanos() {
    return relay.loop.nanoTime();
  }
}
