package org.raftbroker.server;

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
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.Shards;
import org.raftbroker.time.Scheduler;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Exercises the publish path before clients do, to trigger class loading and JIT compilation.
 * Otherwise the first few thousand publishes take seconds. The warm-up calls the node's own gRPC
 * port and replicates messages that every replica rejects, so nothing is stored. Thread-safe.
 */
final class WarmUp {
  private static final Logger log = LoggerFactory.getLogger(WarmUp.class);

  /**
   * The number of warm-up rounds, chosen to exceed the JIT's compilation threshold of 200 calls.
   * Each round produces at least one log entry.
   */
  private static final int ROUNDS = 250;

  private final Duration limit;
  private final Shards shards;
  private final Supplier<ManagedChannel> ownPort;
  private final AtomicBoolean hasStarted = new AtomicBoolean();
  private volatile boolean isOver;

  /**
   * @param limit the maximum warm-up time; zero disables the warm-up
   * @param ownPort opens a new channel to this node
   */
  WarmUp(Duration limit, Shards shards, Supplier<ManagedChannel> ownPort) {
    this.limit = limit;
    this.shards = shards;
    this.ownPort = ownPort;
    this.isOver = limit.isZero();
  }

  /**
   * Starts the warm-up unless it has already started. The warm-up occupies one scheduler thread.
   */
  void begin(Scheduler scheduler) {
    if (!isOver && hasStarted.compareAndSet(false, true)) {
      scheduler.execute(() -> run(scheduler));
    }
  }

  boolean isOver() {
    return isOver;
  }

  private void run(Scheduler clock) {
    long beganNanos = clock.nanoTime();
    ManagedChannel channel = ownPort.get();
    int responded = 0;
    try {
      for (int round = 0; round < ROUNDS; round++) {
        try {
          for (Future<?> response : send(channel, new Subject("warm-up." + round))) {
            response.get(beganNanos + limit.toNanos() - clock.nanoTime(), TimeUnit.NANOSECONDS);
          }
          responded++;
        } catch (ExecutionException e) {
          // Continue after a failed round (caused by a full disk, for example), because other
          // shards may still respond.
          log.atDebug().setCause(e).log("warm-up round failed");
        }
      }
    } catch (TimeoutException e) {
      log.atDebug().log(
          "warm-up stopped at its time limit (node.warmUp)"); // a cold node is slow, but works
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    } finally {
      channel.shutdownNow();
      log.atInfo()
          .addKeyValue("rounds", responded + "/" + ROUNDS)
          .addKeyValue("millis", TimeUnit.NANOSECONDS.toMillis(clock.nanoTime() - beganNanos))
          .log("warm-up ended");
      isOver = true;
    }
  }

  /**
   * Sends one round of warm-up requests. Each round uses a different subject to spread the requests
   * across shards.
   */
  private List<Future<?>> send(ManagedChannel channel, Subject subject) {
    long neverReached = Long.MAX_VALUE - 1;
    NewMessage rejected =
        new NewMessage(subject, ByteString.EMPTY, 0, Map.of(), null, neverReached, 0);
    HealthGrpc.HealthFutureStub health = HealthGrpc.newFutureStub(channel);
    return List.of(
        shards.of(subject).publish(List.of(rejected)),
        health.check(HealthCheckRequest.getDefaultInstance()),
        health.check(HealthCheckRequest.getDefaultInstance()));
  }
}
