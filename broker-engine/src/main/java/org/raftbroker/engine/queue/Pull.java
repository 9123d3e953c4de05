package org.raftbroker.engine.queue;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.IntConsumer;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Group;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.proto.ConsumeResponse;
import org.raftbroker.proto.GroupStatus;
import org.raftbroker.proto.Lease;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.Worker;
import org.raftbroker.proto.peer.DispatchedBatch;
import org.raftbroker.proto.peer.DispatchedMessage;
import org.raftbroker.time.Scheduler;

/**
 * Collects the response to one {@code Pull} call from all shards, and releases the messages that do
 * not reach the caller. Confined to the call's event loop.
 */
public final class Pull {
  /** Leaves a margin below gRPC's default message size limit of 4 MiB. */
  private static final int MAX_BYTES = 3 << 20;

  /** How long the first message waits for slow shards to fill the response. */
  private static final Duration LINGER = Duration.ofMillis(250);

  /** How long past its wait time an empty call waits for a shard that may have messages. */
  private static final Duration GRACE = Duration.ofSeconds(1);

  /** How long to keep releasing messages after the call has ended. Covers a leader election. */
  private static final Duration DRAIN_TIMEOUT = Duration.ofSeconds(5);

  private final Scheduler loop;
  private final Relay relay;
  private final IntConsumer retainedBytes;
  private final CompletableFuture<Result> result = new CompletableFuture<>();
  private final List<Received> received = new ArrayList<>();
  private final List<Scheduler.Timer> timers = new ArrayList<>();
  private int bytes;
  private boolean hasWaited;
  private boolean isClosed;

  /** The leased messages, one per batch, and the group's status. */
  public record Result(List<DispatchedBatch> batches, GroupStatus status) {}

  /** What became of the response. */
  public enum Outcome {
    DELIVERED,
    /** The call ended before it had a response. */
    UNSENT,
    /** The call was cancelled while its response was being sent. */
    ABORTED
  }

  private record Received(DispatchedBatch batch, int bytes, long nanos) {
    Received withoutContent() {
      var message = DispatchedMessage.newBuilder().setLease(lease());
      return new Received(DispatchedBatch.newBuilder().addMessages(message).build(), bytes, nanos);
    }

    Settlement.Builder settlement(Settlement.Action action) {
      return Settlement.newBuilder().setLease(lease()).setAction(action);
    }

    Lease lease() {
      return batch.getMessages(0).getLease();
    }
  }

  /**
   * Creates the call without starting it.
   *
   * @param worker a validated worker, whose concurrency is the maximum number of messages
   * @param leaseMillis the visibility timeout, or 0 for the group's lease duration
   * @param retainedBytes is told the size of the collected messages
   * @throws BrokerException if a leader may run version 1.1, which ignores the visibility timeout
   */
  public Pull(
      LeaderRouter leaders,
      Scheduler loop,
      Worker worker,
      Group group,
      long leaseMillis,
      IntConsumer retainedBytes) {
    leaders.shards().get(GroupService.SHARD).requireLevel(FeatureLevel.ISOLATION);
    this.loop = loop;
    this.retainedBytes = retainedBytes;
    this.relay = new Relay(leaders, loop, worker, group.id(), true, new Collector());
    relay.visibilityMillis = leaseMillis > 0 ? leaseMillis : group.settings().getLeaseMillis();
  }

  /**
   * Starts the call. The future completes on the event loop, or fails with a {@link
   * BrokerException}. In either case, the caller must {@link #close} the call.
   */
  public CompletableFuture<Result> start(Duration wait) {
    timers.add(
        loop.schedule(
            wait,
            () -> {
              hasWaited = true;
              advance();
            }));
    timers.add(loop.schedule(wait.plus(GRACE), this::respond));
    relay.start();
    return result;
  }

  /** Ends the call, and returns the messages that the caller did not get to the group. */
  public void close(Outcome outcome) {
    if (!isClosed && !relay.isClosed()) {
      isClosed = true;
      relay.drain();
      if (outcome == Outcome.ABORTED) {
        failLargest();
      }
      if (outcome != Outcome.DELIVERED) {
        release(received);
      }
      received.clear();
      timers.add(loop.schedule(DRAIN_TIMEOUT, this::stop));
      advance();
    }
  }

  /**
   * Counts an attempt for the likeliest cause of an abort. If it were released, it would be the
   * oldest message again, and would abort every later call too.
   */
  private void failLargest() {
    received.stream()
        .max(Comparator.comparingInt(Received::bytes))
        .ifPresent(largest -> {
          received.remove(largest);
          String reason =
              "the worker aborted a response of %s bytes; check its maximum message size and its deadline"
                  .formatted(bytes);
          relay.settle(
              List.of(largest.settlement(Settlement.Action.RETRY).setReason(reason).build()));
        });
  }

  private void advance() {
    if (isClosed) {
      if (relay.isDrained()) {
        stop();
      }
    } else if (received.size() == relay.worker.getConcurrency()
        || (relay.isExhausted() && (hasWaited || !received.isEmpty()))) {
      respond();
    }
  }

  private void respond() {
    if (!result.isDone() && !isClosed) {
      GroupStatus status = relay.status();
      relay.drain();
      result.complete(new Result(received.stream().map(this::withRemainingLease).toList(), status));
      received.replaceAll(Received::withoutContent);
    }
  }

  private DispatchedBatch withRemainingLease(Received one) {
    long elapsedMillis = TimeUnit.NANOSECONDS.toMillis(loop.nanoTime() - one.nanos);
    return one.batch.toBuilder()
        .setLeaseMillis(Math.max(1, one.batch.getLeaseMillis() - elapsedMillis))
        .build();
  }

  private void release(List<Received> unwanted) {
    relay.settle(
        unwanted.stream().map(one -> one.settlement(Settlement.Action.RELEASE).build()).toList());
  }

  private void stop() {
    relay.close();
    timers.forEach(Scheduler.Timer::cancel);
  }

  private final class Collector implements Relay.Client {
    @Override
    public boolean isReady() {
      return true;
    }

    @Override
    public void send(
        List<DispatchedBatch> batches, List<Relay.Result> results, ConsumeResponse rest) {
      received.removeIf(one -> rest.getLostList().contains(one.lease().getToken()));
      List<Received> surplus = new ArrayList<>();
      for (DispatchedBatch batch : batches) {
        Received one = new Received(batch, batch.getSerializedSize(), loop.nanoTime());
        if (fits(batch)) {
          add(one);
        } else {
          surplus.add(one);
        }
      }
      if (!surplus.isEmpty()) {
        respond();
        release(surplus);
      }
      advance();
    }

    private boolean fits(DispatchedBatch batch) {
      return !result.isDone()
          && !isClosed
          && received.size() < relay.worker.getConcurrency()
          && (received.isEmpty() || bytes + batch.getSerializedSize() <= MAX_BYTES);
    }

    private void add(Received one) {
      if (received.isEmpty()) {
        timers.add(loop.schedule(LINGER, Pull.this::respond));
      }
      received.add(one);
      bytes += one.bytes;
      retainedBytes.accept(bytes);
    }

    @Override
    public void end(@Nullable BrokerException reason) {
      if (received.isEmpty() && reason != null) {
        result.completeExceptionally(reason);
      }
      respond();
      stop();
    }
  }
}
