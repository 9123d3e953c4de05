package org.raftbroker.server;

import com.google.protobuf.ByteString;
import io.grpc.ManagedChannel;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.LongSupplier;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.Publisher;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.raft.Shards;
import org.raftbroker.storage.StoreException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Exercises the publish path before clients do, to trigger class loading and JIT compilation.
 * Otherwise the first few thousand publishes take seconds. The warm-up publishes through gRPC to a
 * {@link Sandbox}, which stores the messages. To exercise Raft, it also sends the real shards
 * messages that every replica rejects. Thread-safe.
 */
final class WarmUp {
  private static final Logger log = LoggerFactory.getLogger(WarmUp.class);

  /**
   * The number of warm-up rounds, chosen to exceed the JIT's compilation threshold of 200 calls.
   * Each round produces at least one log entry.
   */
  private static final int ROUNDS = 250;

  private static final int PUBLISHES_PER_ROUND = 4;
  private static final ByteString BODY = ByteString.copyFrom(new byte[256]);

  /** How long leadership waits for the warm-up to begin, which requires an otherwise ready node. */
  private static final Duration BEGIN_TIMEOUT = Duration.ofMinutes(1);

  /** A temporary gRPC server that shares no messages, quotas or metrics with the node. */
  interface Sandbox {
    /** Starts the server, passes a channel to the client, and then deletes all messages. */
    void serve(Client client) throws IOException, InterruptedException;
  }

  interface Client {
    void run(ManagedChannel channel) throws InterruptedException;
  }

  private final Duration limit;
  private final Shards shards;
  private final Sandbox sandbox;
  private final LongSupplier nanos;
  private final long createdNanos;
  private final AtomicBoolean hasStarted = new AtomicBoolean();
  private volatile boolean isOver;
  private int completedRounds; // accessed only by the warm-up's thread

  /**
   * @param limit the maximum warm-up time; zero disables the warm-up
   */
  WarmUp(Duration limit, Shards shards, Sandbox sandbox, LongSupplier nanos) {
    this.limit = limit;
    this.shards = shards;
    this.sandbox = sandbox;
    this.nanos = nanos;
    this.createdNanos = nanos.getAsLong();
    this.isOver = limit.isZero();
  }

  /** Starts the warm-up unless it has already started. The warm-up occupies one thread. */
  void begin(Executor executor) {
    if (!isOver && hasStarted.compareAndSet(false, true)) {
      executor.execute(this::run);
    }
  }

  boolean isOver() {
    return isOver;
  }

  /** Returns whether the node is warm, or has been unable to warm up for too long. */
  boolean allowsLeadership() {
    return isOver || nanos.getAsLong() - createdNanos > BEGIN_TIMEOUT.plus(limit).toNanos();
  }

  /** Waits until a running warm-up has closed its sandbox. Interrupt its thread first. */
  synchronized void close() {
    isOver = true;
  }

  private synchronized void run() {
    if (isOver) {
      return;
    }
    long beganNanos = nanos.getAsLong();
    try {
      sandbox.serve(channel -> runRounds(channel, beganNanos + limit.toNanos()));
    } catch (IOException | StoreException e) {
      log.atWarn().setCause(e).log("warm-up failed; the first publishes may be slow");
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    } finally {
      log.atInfo()
          .addKeyValue("rounds", completedRounds + "/" + ROUNDS)
          .addKeyValue("millis", TimeUnit.NANOSECONDS.toMillis(nanos.getAsLong() - beganNanos))
          .log("warm-up ended");
      isOver = true;
    }
  }

  private void runRounds(ManagedChannel channel, long deadlineNanos) throws InterruptedException {
    for (int round = 0; round < ROUNDS; round++) {
      try {
        for (Future<?> response : send(channel, round)) {
          response.get(deadlineNanos - nanos.getAsLong(), TimeUnit.NANOSECONDS);
        }
        completedRounds++;
      } catch (ExecutionException e) {
        // Continue after a failed round (caused by a full disk, for example), because other
        // shards may still respond.
        log.atDebug().setCause(e).log("warm-up round failed");
      } catch (TimeoutException e) {
        log.atDebug().log("warm-up stopped at its time limit (node.warmUp)");
        return; // a cold node is slow, but works
      }
    }
  }

  /** Sends one round of requests. Each round uses a different subject, to reach all shards. */
  private List<Future<?>> send(ManagedChannel channel, int round) {
    Subject subject = new Subject("warm-up." + round);
    List<Future<?>> responses = new ArrayList<>();
    for (int i = 0; i < PUBLISHES_PER_ROUND; i++) {
      PublishRequest request =
          PublishRequest.newBuilder()
              .setSubject(subject.name())
              .setBody(BODY)
              .setIdempotencyKey(i % 2 == 0 ? "" : "key-" + i)
              .build();
      responses.add(BrokerGrpc.newFutureStub(channel).publish(request));
    }
    long neverReached = Long.MAX_VALUE - 1;
    NewMessage rejected =
        new NewMessage(
            subject,
            ByteString.EMPTY,
            0,
            Map.of(),
            null,
            neverReached,
            0,
            List.of(),
            Publisher.NONE);
    responses.add(shards.of(subject).publish(List.of(rejected)));
    return responses;
  }
}
