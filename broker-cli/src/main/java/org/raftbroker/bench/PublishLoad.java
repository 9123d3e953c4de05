package org.raftbroker.bench;

import com.google.protobuf.ByteString;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.Publisher;
import org.raftbroker.client.RetryPolicy;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.PublishResponse;

/** Publishes from all clients, with a limited number of in-flight messages in total. */
final class PublishLoad implements Load {
  /**
   * The seed for message bodies. Random bodies are incompressible, and a fixed seed makes them
   * reproducible.
   */
  private static final long BODY_SEED = 7;

  /**
   * The size of the random buffer from which bodies are sliced. It is much larger than a
   * compression block, so that bodies do not compress.
   */
  private static final int NOISE_BYTES = 1 << 20;

  private final List<Caller> callers = new ArrayList<>();
  private final Subjects subjects;
  private final Meter meter;
  private final Duration timeout;
  private final int bodyBytes;
  private final ByteString randomBytes;

  /** Publishes a message through either the streaming or the unary RPC. */
  interface Mode {
    CompletableFuture<Long> publish(String subject, ByteString body) throws InterruptedException;
  }

  /**
   * @param outstanding maximum number of in-flight messages across all clients; if it is lower than
   *     the number of clients, some clients are not used
   * @param limit total number of messages to publish as fast as possible; {@link Long#MAX_VALUE} to
   *     publish until stopped, at the configured rate
   */
  PublishLoad(
      Clients clients,
      BenchSettings settings,
      PublishMode mode,
      int outstanding,
      long limit,
      Subjects subjects,
      Meter meter) {
    this.subjects = subjects;
    this.meter = meter;
    this.timeout = settings.timeout();
    this.bodyBytes = settings.bodyBytes();
    this.randomBytes = ByteString.copyFrom(randomBytes(NOISE_BYTES + bodyBytes));
    int used = Math.min(outstanding, clients.all().size());
    double ratePerSecond = limit == Long.MAX_VALUE ? settings.ratePerSecond() : 0;
    long startNanos = System.nanoTime();
    for (int i = 0; i < used; i++) {
      Mode publishMode = modeOf(clients.all().get(i).broker(), mode);
      // Spread the clients over the subjects, so that even a short run reaches all of them.
      int client = i;
      long first = (long) i * (subjects.count() / used) + Math.min(i, subjects.count() % used);
      callers.add(
          new Caller(
              Pacer.of(ratePerSecond / used, startNanos),
              Math.toIntExact(share(outstanding, used, i)),
              limit == Long.MAX_VALUE ? limit : share(limit, used, i),
              (caller, number, intended) ->
                  publish(
                      caller,
                      publishMode,
                      (int) ((first + number) % subjects.count()),
                      body(number * used + client),
                      intended)));
    }
  }

  @Override
  public void start() {
    callers.forEach(Caller::start);
  }

  @Override
  public void stop() {
    Caller.stop(callers, timeout, "publish responses");
  }

  @Override
  public void check(long failed) {
    subjects.checkDense(failed, meter);
  }

  /** Waits until all messages up to the limit have been published. */
  void finish(Duration atMost) {
    Waiting.forAll(
        callers.stream().map(Caller::finished).toList(), atMost, "messages to be published");
  }

  private static Mode modeOf(BrokerClient client, PublishMode mode) {
    if (mode == PublishMode.UNARY) {
      String keyPrefix = "#" + Long.toHexString(new SecureRandom().nextLong()) + "-";
      AtomicLong count = new AtomicLong();
      return (subject, body) -> {
        var request = PublishRequest.newBuilder().setSubject(subject).setBody(body);
        request.setIdempotencyKey(keyPrefix + count.incrementAndGet());
        return client
            .call(BrokerGrpc.getPublishMethod(), request.build(), RetryPolicy.ALWAYS)
            .thenApply(PublishResponse::getId);
      };
    }
    Publisher publisher = client.publisher(); // closed together with the client
    return publisher::publish;
  }

  private ByteString body(long number) {
    int from = (int) (number * bodyBytes % NOISE_BYTES);
    return randomBytes.substring(from, from + bodyBytes);
  }

  private void publish(
      Caller caller, Mode publishMode, int subject, ByteString body, long intendedNanos)
      throws InterruptedException {
    var unused =
        publishMode
            .publish(subjects.name(subject), body)
            .whenComplete((id, failure) -> responded(caller, subject, intendedNanos, id, failure));
  }

  private void responded(
      Caller caller,
      int subject,
      long intendedNanos,
      @Nullable Long id,
      @Nullable Throwable failure) {
    if (id == null) {
      meter.failed(Clients.code(failure));
    } else {
      meter.done(intendedNanos);
      subjects.acknowledge(subject, id, meter);
    }
    caller.settled();
  }

  static long share(long total, int parts, int part) {
    return total / parts + (part < total % parts ? 1 : 0);
  }

  static byte[] randomBytes(int bytes) {
    byte[] randomBytes = new byte[bytes];
    new Random(BODY_SEED).nextBytes(randomBytes);
    return randomBytes;
  }
}
