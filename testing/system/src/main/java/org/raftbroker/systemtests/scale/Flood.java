package org.raftbroker.systemtests.scale;

import com.google.protobuf.ByteString;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.LongAdder;
import org.jspecify.annotations.Nullable;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.Publisher;
import org.raftbroker.systemtests.cluster.GrowingCluster;
import org.raftbroker.systemtests.cluster.NodePlace;

/**
 * Publishes random bodies to random subjects, as fast as a cluster acknowledges them. Each node
 * gets one Java client, which knows all addresses and has a dedicated thread.
 */
public final class Flood implements AutoCloseable {
  private static final int SUBJECTS = 10_000;

  /** Longer than the default timeout, because a throttled disk writes store files slowly. */
  private static final Duration ATTEMPT_TIMEOUT = Duration.ofSeconds(30);

  /** The retry period, which lets a node with a full disk delete old log segments. */
  private static final Duration RETRY_FOR = Duration.ofSeconds(5);

  private final List<BrokerClient> clients = new ArrayList<>();
  private final List<Thread> threads = new ArrayList<>();
  private final LongAdder acknowledged = new LongAdder();
  private final CompletableFuture<Throwable> firstFailure = new CompletableFuture<>();

  private Flood() {}

  /**
   * Starts the clients.
   *
   * @param window maximum number of in-flight messages per client
   */
  public static Flood start(GrowingCluster cluster, int bodyBytes, int window) {
    List<String> addresses = new ArrayList<>();
    for (int n = 1; n <= cluster.size(); n++) {
      NodePlace place = cluster.node(n).place();
      addresses.add(place.clientHost() + ":" + place.grpcPort());
    }
    Flood flood = new Flood();
    for (int n = 1; n <= cluster.size(); n++) {
      BrokerClient client =
          BrokerClient.builder(addresses.toArray(String[]::new))
              .attemptTimeout(ATTEMPT_TIMEOUT)
              .retryFor(RETRY_FOR)
              .build();
      flood.clients.add(client);
      flood.threads.add(new Thread(() -> flood.publish(client.publisher(), bodyBytes, window)));
      Collections.rotate(addresses, -1);
    }
    flood.threads.forEach(Thread::start);
    return flood;
  }

  private void publish(Publisher publisher, int bodyBytes, int window) {
    ThreadLocalRandom random = ThreadLocalRandom.current();
    Semaphore room = new Semaphore(window);
    byte[] body = new byte[bodyBytes];
    try {
      while (!firstFailure.isDone()) {
        room.acquire();
        random.nextBytes(body);
        var unused =
            publisher
                .publish("flood." + random.nextInt(SUBJECTS), ByteString.copyFrom(body))
                .whenComplete((id, failure) -> responded(room, failure));
      }
    } catch (InterruptedException closed) {
      Thread.currentThread().interrupt();
    }
  }

  private void responded(Semaphore room, @Nullable Throwable failure) {
    if (failure == null) {
      acknowledged.increment();
    } else {
      firstFailure.complete(failure);
    }
    room.release();
  }

  public long acknowledged() {
    return acknowledged.sum();
  }

  /** Returns a future for the first publish failure, which stops all clients. */
  public CompletableFuture<Throwable> firstFailure() {
    return firstFailure;
  }

  @Override
  public void close() {
    threads.forEach(Thread::interrupt);
    clients.forEach(BrokerClient::close);
  }
}
