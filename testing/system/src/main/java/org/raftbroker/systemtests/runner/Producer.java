package org.raftbroker.systemtests.runner;

import com.google.protobuf.ByteString;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.IntFunction;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.Publisher;
import org.raftbroker.systemtests.load.Pacer;

/** Publishes numbered messages to random subjects with the Java client, on its own thread. */
final class Producer implements AutoCloseable {
  interface Listener {
    void acknowledged(String subject, long id, String body);
  }

  private final Map<String, Long> heads = new ConcurrentHashMap<>();
  private final FutureTask<Long> publishing;
  private volatile boolean stopped;

  /**
   * Starts publishing to the subjects {@code prefix.0}, {@code prefix.1} and so on.
   *
   * @param bodies returns the body for a message number
   */
  Producer(
      BrokerClient client,
      String prefix,
      int subjects,
      int perSecond,
      long seed,
      IntFunction<String> bodies,
      Listener listener) {
    publishing =
        new FutureTask<>(() -> {
          Random random = new Random(seed);
          Pacer pace = new Pacer(perSecond);
          List<CompletableFuture<?>> responses = new ArrayList<>();
          try (Publisher publisher = client.publisher()) {
            while (!stopped) {
              pace.await();
              String subject = prefix + "." + random.nextInt(subjects);
              String body = bodies.apply(responses.size());
              responses.add(
                  publisher
                      .publish(subject, ByteString.copyFromUtf8(body))
                      .thenAccept(id -> {
                        heads.merge(subject, id, Math::max);
                        listener.acknowledged(subject, id, body);
                      }));
            }
          }
          responses.forEach(CompletableFuture::join);
          return (long) responses.size();
        });
    new Thread(publishing, "producer-" + prefix).start();
  }

  void stop() {
    stopped = true;
  }

  /** Waits for all acknowledgements after {@link #stop}, and returns the message count. */
  long awaitAcknowledged() throws InterruptedException, ExecutionException, TimeoutException {
    return publishing.get(Wait.WAIT_LIMIT.toSeconds(), TimeUnit.SECONDS);
  }

  /** Returns the highest acknowledged ID of each subject. */
  Map<String, Long> heads() {
    return Map.copyOf(heads);
  }

  @Override
  public void close() {
    stop();
    publishing.cancel(true);
  }
}
