package org.raftbroker.systemtests.support;

import com.google.protobuf.ByteString;
import io.grpc.Metadata;
import io.grpc.Status;
import io.grpc.protobuf.StatusProto;
import io.grpc.stub.StreamObserver;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.awaitility.Awaitility;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.PublishResponse;
import org.raftbroker.systemtests.cluster.NodeClient;

/**
 * Publishes at a constant rate regardless of response times, without retries or idempotency keys.
 * Any thread may read the recorded responses.
 */
public final class SteadyPublisher implements AutoCloseable {
  private static final Duration DEADLINE = Duration.ofSeconds(20);
  private static final Metadata.Key<String> PUSHBACK =
      Metadata.Key.of("grpc-retry-pushback-ms", Metadata.ASCII_STRING_MARSHALLER);

  private final NodeClient client;
  private final String subject;
  private final ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor();
  private final AtomicInteger offered = new AtomicInteger();
  private final AtomicInteger limited = new AtomicInteger();
  private final AtomicInteger responded = new AtomicInteger();
  private final Map<Long, String> acknowledged = new ConcurrentHashMap<>();
  private final List<Throwable> failures = new CopyOnWriteArrayList<>();

  private SteadyPublisher(NodeClient client, String subject) {
    this.client = client;
    this.subject = subject;
  }

  public static SteadyPublisher start(NodeClient client, String subject, int perSecond) {
    SteadyPublisher publisher = new SteadyPublisher(client, subject);
    var _ =
        publisher.timer.scheduleAtFixedRate(
            publisher::publish, 0, TimeUnit.SECONDS.toNanos(1) / perSecond, TimeUnit.NANOSECONDS);
    return publisher;
  }

  private void publish() {
    int number = offered.incrementAndGet();
    // The store keeps small and large bodies in different places.
    String body = client.node() + " " + number + ".".repeat(number % 2 * 300);
    PublishRequest request =
        PublishRequest.newBuilder()
            .setSubject(subject)
            .setBody(ByteString.copyFromUtf8(body))
            .build();
    BrokerGrpc.newStub(client.channel())
        .withDeadlineAfter(DEADLINE.toSeconds(), TimeUnit.SECONDS)
        .publish(
            request,
            new StreamObserver<>() {
              @Override
              public void onNext(PublishResponse response) {
                acknowledged.put(response.getId(), body);
              }

              @Override
              public void onError(Throwable failure) {
                if (isLimit(failure)) {
                  limited.incrementAndGet();
                } else {
                  failures.add(failure);
                }
                responded.incrementAndGet();
              }

              @Override
              public void onCompleted() {
                responded.incrementAndGet();
              }
            });
  }

  /** Returns whether a failure is a well-formed rate limit error, including a retry delay. */
  private static boolean isLimit(Throwable failure) {
    Rejection rejection =
        Rejection.of(StatusProto.fromThrowable(failure), Status.fromThrowable(failure));
    Metadata trailers = Status.trailersFromThrowable(failure);
    return rejection.code() == Status.Code.RESOURCE_EXHAUSTED
        && rejection.reason().equals("RATE_LIMITED")
        && rejection.hasRetryInfo()
        && trailers != null
        && "1000".equals(trailers.get(PUSHBACK));
  }

  public int offered() {
    return offered.get();
  }

  /** Returns how many publishes a rate limit has rejected. */
  public int limited() {
    return limited.get();
  }

  /** Returns the bodies acknowledged so far, keyed by ID. */
  public Map<Long, String> acknowledged() {
    return acknowledged;
  }

  /** Returns all failures that were not caused by a rate limit. */
  public List<Throwable> failures() {
    return failures;
  }

  /** Stops publishing, and returns when every publish has completed. */
  public void stop() {
    timer.shutdown();
    Awaitility.await("every publish is answered")
        .atMost(DEADLINE.plusSeconds(5))
        .until(() -> timer.isTerminated() && responded.get() == offered.get());
  }

  @Override
  public void close() {
    timer.shutdownNow();
  }
}
