package org.raftbroker.server;

import com.google.common.util.concurrent.Futures;
import com.google.protobuf.ByteString;
import io.grpc.ManagedChannel;
import io.grpc.health.v1.HealthCheckRequest;
import io.grpc.health.v1.HealthGrpc;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.Shard;
import org.raftbroker.raft.Shards;
import org.raftbroker.time.Scheduler;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the code of a publish before clients do, so that Java has loaded and compiled it. Otherwise
 * the first thousands of publishes wait for seconds. It calls the node's own gRPC port, and sends
 * messages through the log that every replica refuses, so nothing is stored. Any thread.
 */
final class WarmUp {
  private static final Logger log = LoggerFactory.getLogger(WarmUp.class);

  /** Java compiles a method after 200 calls. Each round is at least one log entry. */
  private static final int ROUNDS = 250;

  private static final int CALLS_PER_ROUND = 2;

  /** No subject ever reaches the id that this message expects. */
  private static final NewMessage REFUSED =
      new NewMessage(
          new Subject("warm-up"), ByteString.EMPTY, 0, Map.of(), null, Long.MAX_VALUE - 1, 0);

  private final Duration limit;
  private final List<Shard> shards;
  private final Supplier<ManagedChannel> ownPort;
  private final AtomicBoolean hasBegun = new AtomicBoolean();
  private volatile boolean isOver;

  /**
   * @param limit most time that it takes; zero for no warm-up
   * @param ownPort opens a new channel to this node
   */
  WarmUp(Duration limit, Shards shards, Supplier<ManagedChannel> ownPort) {
    this.limit = limit;
    this.shards = List.copyOf(shards.all());
    this.ownPort = ownPort;
    this.isOver = limit.isZero();
  }

  /** Begins, unless it has begun before. It then blocks one thread of the scheduler. */
  void begin(Scheduler scheduler) {
    if (!isOver && hasBegun.compareAndSet(false, true)) {
      scheduler.execute(() -> run(scheduler));
    }
  }

  boolean isOver() {
    return isOver;
  }

  private void run(Scheduler clock) {
    long beganNanos = clock.nanoTime();
    long deadlineNanos = beganNanos + limit.toNanos();
    ManagedChannel channel = ownPort.get();
    int round = 0;
    try {
      for (; round < ROUNDS && clock.nanoTime() - deadlineNanos < 0; round++) {
        for (Future<?> answer : send(channel, shards.get(round % shards.size()))) {
          answer.get(deadlineNanos - clock.nanoTime(), TimeUnit.NANOSECONDS);
        }
      }
    } catch (ExecutionException | TimeoutException e) {
      // Full disks, for example. A cold node is slow, but works.
      log.atDebug().setCause(e).log("warm-up ended early");
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    } finally {
      channel.shutdownNow();
      isOver = true;
    }
    log.atInfo()
        .addKeyValue("rounds", round)
        .addKeyValue("millis", TimeUnit.NANOSECONDS.toMillis(clock.nanoTime() - beganNanos))
        .log("node warmed up");
  }

  private static List<Future<?>> send(ManagedChannel channel, Shard shard) {
    HealthGrpc.HealthFutureStub health = HealthGrpc.newFutureStub(channel);
    return List.of(
        shard.publish(List.of(REFUSED)),
        Futures.allAsList(
            Stream.generate(() -> health.check(HealthCheckRequest.getDefaultInstance()))
                .limit(CALLS_PER_ROUND)
                .toList()));
  }
}
