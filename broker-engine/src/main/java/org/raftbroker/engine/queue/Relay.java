package org.raftbroker.engine.queue;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.queue.LeaderConnection.Isolation;
import org.raftbroker.engine.queue.dispatch.GroupErrors;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Layout;
import org.raftbroker.proto.ConsumeResponse;
import org.raftbroker.proto.GroupStatus;
import org.raftbroker.proto.Lease;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.Worker;
import org.raftbroker.proto.peer.DispatchRequest;
import org.raftbroker.proto.peer.DispatchResponse;
import org.raftbroker.proto.peer.DispatchedBatch;
import org.raftbroker.proto.peer.SettleStatus;
import org.raftbroker.time.Scheduler;

/**
 * Relays one worker's stream on the node that the worker is connected to. It maintains a {@link
 * ShardLink} to each shard leader, which hides shards, elections and splits from the worker.
 *
 * <p>A worker has one slot for each batch that it can process concurrently. With multiple shards,
 * the relay holds the worker's slots until a leader reports work. Slots are then lent round-robin,
 * and each slot is returned when its batch ends. An idle shard therefore never holds a slot, and a
 * busy shard cannot monopolize it.
 *
 * <p>Confined to the call's event loop.
 */
public final class Relay {
  /** The worker side of the relay. Called on the worker's event loop. */
  public interface Client {
    /** Returns whether the connection has accepted all data sent so far. */
    boolean isReady();

    /** Sends the batches, each encoded as a {@code Batch}, followed by the rest of the response. */
    void send(List<DispatchedBatch> batches, List<Result> results, ConsumeResponse rest);

    /** Ends the call. A null reason means that the worker has left. */
    void end(@Nullable BrokerException reason);
  }

  /** The result of a settlement. */
  public record Result(Lease lease, SettleStatus status) {}

  private static final Duration TICK = Duration.ofMillis(250);

  /**
   * The number of ticks between status frames. The public API guarantees a status frame every 2 s.
   */
  private static final int TICKS_PER_STATUS = 4;

  /**
   * When pending settlements reach this heap usage, the relay stops reading the worker's requests.
   */
  private static final int MAX_IN_FLIGHT_BYTES = 4 << 20;

  /**
   * How long a shard keeps its first turn without reporting work. The local leader always reports
   * first, and would otherwise serve all short calls.
   */
  private static final Duration FIRST_TURN = Duration.ofMillis(100);

  final LeaderRouter leaders;
  final Scheduler loop;
  final Worker worker;
  final long groupId;
  final boolean isDurable;

  /** The lease duration of a {@link Pull}, which sets it before the relay starts; otherwise 0. */
  long visibilityMillis;

  private final Client client;
  private final List<ShardLink> links = new ArrayList<>();
  private Layout layout;
  private Scheduler.@Nullable Timer timer;
  private int ticks;
  private int nextLender;
  private boolean awaitsReports;
  private int stuckHandlers;
  private boolean sentStatus;
  private boolean draining;
  private boolean leaving;
  private boolean closed;

  /**
   * Creates the relay without starting it.
   *
   * @param worker a validated worker with a name, a session and its concurrency
   * @param isDurable whether the worker's leases outlive the call, as with {@code Receive}
   */
  public Relay(
      LeaderRouter leaders,
      Scheduler loop,
      Worker worker,
      long groupId,
      boolean isDurable,
      Client client) {
    this.isDurable = isDurable;
    this.leaders = leaders;
    this.loop = loop;
    this.worker = worker.toBuilder().clearHeld().build();
    this.groupId = groupId;
    this.client = client;
    this.layout = leaders.shards().layout();
    IntStream.range(0, layout.count())
        .forEach(shard -> links.add(new ShardLink(this, layout.range(shard))));
    worker.getHeldList().forEach(lease -> links.get(shardOf(lease)).hold(lease));
  }

  private int shardOf(Lease lease) {
    return LeaderRouter.shardOf(lease.getSubject(), layout);
  }

  /** Returns whether several shards share the worker's slots. */
  boolean lends() {
    return links.size() > 1;
  }

  /** Splits the links of shards that have been split. The links reconnect on their next check. */
  private void followSplits() {
    while (layout.count() < leaders.count()) {
      links.add(links.get(layout.parentOf(layout.count()).number()).split());
      layout = layout.atLeast(links.size());
    }
  }

  public void start() {
    timer = loop.every(TICK, TICK, this::tick);
    nextLender = leaders.nextShard(groupId, links.size());
    awaitsReports = isDurable && lends();
    if (awaitsReports) {
      loop.schedule(
          FIRST_TURN,
          () -> {
            awaitsReports = false;
            lend(null);
          });
    }
    links.forEach(ShardLink::connect);
  }

  public void settle(List<Settlement> settlements) {
    settlements.stream()
        .collect(Collectors.groupingBy(settlement -> shardOf(settlement.getLease())))
        .forEach((shard, own) -> links.get(shard).settle(own));
  }

  /** Returns whether to read the worker's next request. */
  public boolean acceptsMore() {
    return client.isReady() && inFlightBytes() < MAX_IN_FLIGHT_BYTES;
  }

  /** Returns the heap usage of the settlements that are awaiting a leader's response, in bytes. */
  public int inFlightBytes() {
    return links.stream().mapToInt(ShardLink::inFlightBytes).sum();
  }

  public void drain() {
    if (!draining) {
      draining = true;
      links.forEach(link -> link.send(state()));
    }
  }

  /** Releases the worker's leases, and ends the call once all of its settlements have a result. */
  public void leave() {
    draining = true;
    leaving = true;
    links.forEach(link -> link.send(state()));
  }

  /** Records how many of the worker's handlers are stuck and cannot accept a batch. */
  public void setStuckHandlers(int count) {
    stuckHandlers = count;
    links.forEach(link -> link.send(state()));
    lend(null);
  }

  /** Returns the worker state that must be resent on each new link. */
  DispatchRequest state() {
    return DispatchRequest.newBuilder()
        .setDrain(draining)
        .setLeave(leaving)
        .setStuckHandlers(stuckHandlers)
        .build();
  }

  /** Resumes sending once the worker's connection is ready again. */
  public void onReady() {
    links.forEach(ShardLink::confirmRead);
  }

  /** Closes the links. The worker keeps its leases if it reconnects in time. */
  public void close() {
    closed = true;
    if (timer != null) {
      timer.cancel();
    }
    links.forEach(ShardLink::disconnect);
  }

  boolean isClosed() {
    return closed;
  }

  void end(@Nullable BrokerException reason) {
    if (!closed) {
      close();
      client.end(reason);
    }
  }

  /**
   * Forwards a leader's frame after the link has processed it.
   *
   * @param isUrgentRenewal whether the worker may be waiting for a lease renewal
   */
  void received(
      ShardLink link, DispatchResponse frame, List<Result> results, boolean isUrgentRenewal) {
    if (!sentStatus
        || isUrgentRenewal
        || frame.getBatchesCount() > 0
        || frame.getLostCount() > 0
        || frame.getExhausted()
        || frame.getDrained()
        || !results.isEmpty()) {
      ConsumeResponse.Builder rest = response().addAllLost(frame.getLostList());
      client.send(
          frame.getBatchesList(),
          results,
          sentStatus ? rest.build() : rest.setStatus(status()).build());
      sentStatus = true;
    }
    if (closed) {
      return;
    }
    if (client.isReady()) {
      link.confirmRead();
    }
    lend(frame.getHasWork() ? link : null);
    if (links.stream().allMatch(ShardLink::hasLeft)) {
      end(null);
    }
  }

  /**
   * Lends all free slots to the next shard that has work, so that the shard can send several
   * batches per frame.
   *
   * @param asking the link that requested slots. This link receives a response even if no slot is
   *     free, so that the shard leader can try another worker
   */
  void lend(@Nullable ShardLink asking) {
    boolean isIsolated = isolate();
    if (!lends()) {
      return;
    }
    int free =
        draining || isIsolated ? 0 : handlers() - links.stream().mapToInt(ShardLink::slots).sum();
    int first = nextLender;
    for (int i = 0; i < links.size(); i++) {
      ShardLink link = links.get((first + i) % links.size());
      if (link.hasWork() && free > 0) {
        link.lend(free);
        free = 0;
        nextLender = (first + i + 1) % links.size();
      } else if (link == asking) {
        link.lend(0);
      } else if (awaitsReports && !link.hasReported()) {
        free = 0;
      }
    }
  }

  private int handlers() {
    return worker.getConcurrency() - stuckHandlers;
  }

  /**
   * Confirms a leader's request for exclusive use of the worker (isolation) once the worker holds
   * no batches from other shards. Returns whether any leader is requesting isolation.
   */
  private boolean isolate() {
    ShardLink asking = null;
    for (ShardLink link : links) {
      if (link.isolation() == Isolation.CONFIRMED) {
        return true;
      }
      asking = asking == null && link.isolation() == Isolation.REQUESTED ? link : asking;
    }
    ShardLink first = asking;
    if (first != null && links.stream().allMatch(link -> link == first || link.isUnused())) {
      first.confirmIsolation();
    }
    return first != null;
  }

  private void tick() {
    followSplits();
    links.forEach(ShardLink::check);
    // End the call early enough for the worker to reclaim its leases through another node while the
    // leases are still valid.
    if (links.stream().allMatch(ShardLink::isCutOff)
        || (!isDurable && links.stream().anyMatch(ShardLink::endangersLeases))) {
      end(GroupErrors.noLeader(0, "this node cannot reach the leader; reconnect to another node"));
      return;
    }
    // Give up a shard's leases if none of the nodes that the worker tried has reached that shard
    // for a long time. Delivery from the other shards can then continue.
    List<Long> lost =
        links.stream()
            .filter(link -> !isDurable && link.isCutOff())
            .flatMap(link -> link.loseAll().stream())
            .toList();
    if (!lost.isEmpty() || (sentStatus && ++ticks % TICKS_PER_STATUS == 0 && client.isReady())) {
      client.send(List.of(), List.of(), response().addAllLost(lost).setStatus(status()).build());
    }
  }

  /** Starts a response frame that tells the worker how long its leases remain valid. */
  private ConsumeResponse.Builder response() {
    long heldNanos = Long.MAX_VALUE;
    for (ShardLink link : links) {
      if (link.hasLeases() && !link.isConfirmed()) {
        return ConsumeResponse.newBuilder();
      }
      heldNanos = link.hasLeases() ? Math.min(heldNanos, link.heldNanos()) : heldNanos;
    }
    return isDurable || heldNanos == Long.MAX_VALUE
        ? ConsumeResponse.newBuilder()
        : ConsumeResponse.newBuilder()
            .setHeldMillis(Math.max(1, TimeUnit.NANOSECONDS.toMillis(heldNanos)));
  }

  /** Returns whether every leader has sent all batches that it can send now. */
  boolean isExhausted() {
    return links.stream().allMatch(ShardLink::isExhausted);
  }

  /** Returns whether no leader will send further batches, and all settlements have a result. */
  boolean isDrained() {
    return links.stream().allMatch(ShardLink::isDrained);
  }

  GroupStatus status() {
    boolean busy = draining || links.stream().mapToInt(ShardLink::batches).sum() >= handlers();
    GroupStatus.Builder sum =
        GroupStatus.newBuilder()
            .setIdleBecause(busy ? GroupStatus.Idle.WORKER_BUSY : GroupStatus.Idle.NOTHING_NEW);
    for (ShardLink link : links) {
      GroupStatus part = link.status();
      sum.setIdleBecauseValue(Math.max(sum.getIdleBecauseValue(), part.getIdleBecauseValue()))
          .setLimitedByValue(Math.max(sum.getLimitedByValue(), part.getLimitedByValue()))
          .setBacklog(sum.getBacklog() + part.getBacklog())
          .setOldestAgeMillis(Math.max(sum.getOldestAgeMillis(), part.getOldestAgeMillis()))
          .setInFlight(sum.getInFlight() + part.getInFlight())
          .setDeadLetters(sum.getDeadLetters() + part.getDeadLetters());
    }
    return sum.build();
  }
}
