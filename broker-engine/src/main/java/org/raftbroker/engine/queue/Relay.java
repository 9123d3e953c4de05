package org.raftbroker.engine.queue;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.queue.dispatch.Refusals;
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
 * One worker's stream, at the node that the worker is connected to. It keeps a {@link ShardLink} to
 * the leader of each shard, so that the worker sees neither shards, elections nor splits.
 *
 * <p>With several shards, slots stay here until a leader reports work. They are then lent in turn,
 * and come back with the end of their batch. So an idle shard never holds a slot, and a busy one
 * cannot keep it.
 *
 * <p>Only touched on the call's event loop.
 */
public final class Relay {
  /** The worker's end. Called on its event loop. */
  public interface Client {
    /** Returns whether its connection has accepted what was sent. */
    boolean isReady();

    /** Sends batches, each in the wire form of {@code Batch}, and then the rest. */
    void send(List<DispatchedBatch> batches, List<Result> results, ConsumeResponse rest);

    /** Ends the call; with null, because the worker has left. */
    void end(@Nullable BrokerException reason);
  }

  /** What became of a settlement. */
  public record Result(Lease lease, SettleStatus status) {}

  private static final Duration TICK = Duration.ofMillis(250);

  /** The contract promises a status every 2 s. */
  private static final int TICKS_PER_STATUS = 4;

  /** Beyond this heap of settlements, the worker's requests wait in its connection. */
  private static final int MAX_UNANSWERED_BYTES = 4 << 20;

  final Leaders leaders;
  final Scheduler loop;
  final Worker worker;
  final long groupId;
  final boolean isDurable;

  private final Client client;
  private final List<ShardLink> links = new ArrayList<>();
  private Layout layout;
  private Scheduler.@Nullable Timer timer;
  private int ticks;
  private int nextLender;
  private int stuckHandlers;
  private boolean sentStatus;
  private boolean draining;
  private boolean leaving;
  private boolean closed;

  /**
   * Starts nothing yet.
   *
   * @param worker valid, with a name, a session and its concurrency
   * @param isDurable whether its leases outlive the call, as those of {@code Receive} do
   */
  public Relay(
      Leaders leaders,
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
    return Leaders.shardOf(lease.getSubject(), layout);
  }

  /** Returns whether several shards share the worker's slots. */
  boolean lends() {
    return links.size() > 1;
  }

  /** Divides the links of the shards that were split. They connect again with their next check. */
  private void followSplits() {
    while (layout.count() < leaders.count()) {
      links.add(links.get(layout.parentOf(layout.count()).number()).split());
      layout = layout.atLeast(links.size());
    }
  }

  public void start() {
    timer = loop.every(TICK, TICK, this::tick);
    links.forEach(ShardLink::connect);
  }

  public void settle(List<Settlement> settlements) {
    settlements.stream()
        .collect(Collectors.groupingBy(settlement -> shardOf(settlement.getLease())))
        .forEach((shard, own) -> links.get(shard).settle(own));
  }

  /** Returns whether to read the worker's next request. */
  public boolean acceptsMore() {
    return client.isReady() && unansweredBytes() < MAX_UNANSWERED_BYTES;
  }

  /** Returns the heap bytes of the settlements that wait for a leader's response. */
  public int unansweredBytes() {
    return links.stream().mapToInt(ShardLink::unansweredBytes).sum();
  }

  public void drain() {
    if (!draining) {
      draining = true;
      links.forEach(link -> link.send(state()));
    }
  }

  /** Releases what the worker holds, and ends the call when all its settlements are answered. */
  public void leave() {
    draining = true;
    leaving = true;
    links.forEach(link -> link.send(state()));
  }

  /** Records how many of the worker's handlers cannot take a batch. */
  public void setStuckHandlers(int count) {
    stuckHandlers = count;
    links.forEach(link -> link.send(state()));
    lend(null);
  }

  /** Returns what each new link must repeat. */
  DispatchRequest state() {
    return DispatchRequest.newBuilder()
        .setDrain(draining)
        .setLeave(leaving)
        .setStuckHandlers(stuckHandlers)
        .build();
  }

  /** Continues, because the worker's connection has accepted what was sent. */
  public void onReady() {
    links.forEach(ShardLink::confirmRead);
  }

  /** Ends the links. The worker keeps its leases if it returns in time. */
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
   * Passes on a leader's frame, after its link has recorded it.
   *
   * @param isBack whether the worker may be waiting for a new time for its leases
   */
  void received(ShardLink link, DispatchResponse frame, List<Result> results, boolean isBack) {
    if (!sentStatus
        || isBack
        || frame.getBatchesCount() > 0
        || frame.getLostCount() > 0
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
   * Lends all free slots to the next shard that has work, so that their batches share frames.
   *
   * @param asking gets an answer even if no slot is free, so that it asks another worker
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
      }
    }
  }

  private int handlers() {
    return worker.getConcurrency() - stuckHandlers;
  }

  /**
   * Confirms the isolation that a leader asks for, once the other shards have nothing at the
   * worker. Returns whether any leader asks.
   */
  private boolean isolate() {
    ShardLink asking = null;
    for (ShardLink link : links) {
      if (link.isIsolated()) {
        return true;
      }
      asking = asking == null && link.asksForIsolation() ? link : asking;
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
    // In time for the worker to state its leases at another node, before they become unsafe.
    if (links.stream().allMatch(ShardLink::isCutOff)
        || (!isDurable && links.stream().anyMatch(ShardLink::endangersLeases))) {
      end(Refusals.noLeader(0, "this node reaches none; continue at another node"));
      return;
    }
    // No node of the worker has reached these shards for long, but the others must continue.
    List<Long> lost =
        links.stream()
            .filter(link -> !isDurable && link.isCutOff())
            .flatMap(link -> link.loseAll().stream())
            .toList();
    if (!lost.isEmpty() || (sentStatus && ++ticks % TICKS_PER_STATUS == 0 && client.isReady())) {
      client.send(List.of(), List.of(), response().addAllLost(lost).setStatus(status()).build());
    }
  }

  /** Begins a frame with the time for which the worker may rely on its leases. */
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

  private GroupStatus status() {
    boolean busy = draining || links.stream().mapToInt(ShardLink::batches).sum() >= handlers();
    GroupStatus.Builder sum =
        GroupStatus.newBuilder()
            .setIdleBecause(busy ? GroupStatus.Idle.WORKER_BUSY : GroupStatus.Idle.NOTHING_NEW);
    for (ShardLink link : links) {
      GroupStatus part = link.status();
      sum.setIdleBecauseValue(Math.max(sum.getIdleBecauseValue(), part.getIdleBecauseValue()))
          .setBacklog(sum.getBacklog() + part.getBacklog())
          .setOldestAgeMillis(Math.max(sum.getOldestAgeMillis(), part.getOldestAgeMillis()))
          .setInFlight(sum.getInFlight() + part.getInFlight())
          .setDeadLetters(sum.getDeadLetters() + part.getDeadLetters());
    }
    return sum.build();
  }
}
