package org.raftbroker.spring;

import io.micrometer.observation.Observation;
import io.micrometer.observation.ObservationRegistry;
import io.micrometer.observation.transport.SenderContext;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.proto.PublishRequest;
import org.springframework.core.log.LogAccessor;

/**
 * Publishes objects as messages. For other operations, use the {@link BrokerClient} bean.
 * Thread-safe.
 */
public final class BrokerTemplate {
  private static final LogAccessor log = new LogAccessor(BrokerTemplate.class);

  private final BrokerClient client;
  private final Bodies bodies;
  private final ObservationRegistry observations;

  BrokerTemplate(BrokerClient client, Bodies bodies, ObservationRegistry observations) {
    this.client = client;
    this.bodies = bodies;
    this.observations = observations;
  }

  /**
   * Publishes one message exactly once. A subject's messages are stored in call order, and shutdown
   * waits for them. Blocks while too many messages are pending. Failures are also logged, in case
   * the caller ignores the future.
   *
   * @param body a {@code byte[]}, a {@code String}, a protobuf message, or a value to send as JSON
   * @return a future that completes with the message ID once the message is on disk, or fails with
   *     {@link org.raftbroker.client.BrokerClientException}
   */
  public CompletableFuture<Long> publish(String subject, Object body) {
    return publish(subject, body, message -> {});
  }

  /**
   * Publishes like {@link #publish(String, Object)}, after {@code customizer} has set the message's
   * headers, idempotency key, delay or expiration.
   */
  public CompletableFuture<Long> publish(
      String subject, Object body, Consumer<PublishRequest.Builder> customizer) {
    var message = PublishRequest.newBuilder().setSubject(subject).setBody(bodies.write(body));
    customizer.accept(message);
    var context =
        new SenderContext<PublishRequest.Builder>(
            (carrier, name, value) -> message.putHeaders(name, value));
    context.setCarrier(message);
    Observation observation =
        Observation.createNotStarted("raftbroker.template", () -> context, observations)
            .highCardinalityKeyValue("messaging.destination.name", subject)
            .start();
    CompletableFuture<Long> id;
    try {
      id = client.publish(message.build());
    } catch (RuntimeException e) {
      observation.error(e).stop();
      throw e;
    }
    // allOf leaves a failure unread, so closing the client reports it even if the process exits
    // before this callback has run.
    var unused =
        CompletableFuture.allOf(id)
            .whenComplete(
                (none, wrapped) -> {
                  if (wrapped != null && !id.isCancelled()) {
                    Throwable failure = Objects.requireNonNullElse(wrapped.getCause(), wrapped);
                    log.error("cannot publish to " + subject + ": " + failure.getMessage());
                    observation.error(failure);
                  }
                  observation.stop();
                });
    return id;
  }
}
