package org.raftbroker.spring;

import com.google.protobuf.InvalidProtocolBufferException;
import io.micrometer.observation.Observation;
import io.micrometer.observation.ObservationRegistry;
import io.micrometer.observation.transport.SenderContext;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.BrokerClientException;
import org.raftbroker.client.ReadOptions;
import org.raftbroker.client.StartAt;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.PublishRequest;
import org.springframework.core.log.LogAccessor;

/**
 * Publishes and reads objects as messages. For other operations, use the {@link BrokerClient} bean.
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
   *     {@link BrokerClientException}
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
    return send(subject, message, message::putHeaders);
  }

  /**
   * Publishes 1 to 1,000 objects atomically, unless the subject has a message after {@code
   * expectedLastId}. Otherwise like {@link #publish(String, Object)}.
   *
   * @param expectedLastId the ID of the last message that the caller has read; 0 if there is none
   * @return a future for the last of the consecutive IDs. A conflict fails it with {@code
   *     UNEXPECTED_LAST_ID}, and is not logged
   */
  public CompletableFuture<Long> append(String subject, long expectedLastId, List<?> values) {
    return append(subject, values, request -> request.setExpectedLastId(expectedLastId));
  }

  /** Appends after {@code customizer} has set the condition, headers or other options, if any. */
  public CompletableFuture<Long> append(
      String subject, List<?> values, Consumer<PublishRequest.Builder> customizer) {
    var request = PublishRequest.newBuilder();
    var append = request.getAppendBuilder().setSubject(subject);
    values.forEach(value -> append.addMessagesBuilder().setBody(bodies.write(value)));
    customizer.accept(request);
    return send(
        subject,
        request,
        (name, value) ->
            request
                .getAppendBuilder()
                .getMessagesBuilderList()
                .forEach(each -> each.putHeaders(name, value)));
  }

  /**
   * A message whose body was converted to an object.
   *
   * @param id the message's ID, which the next append can expect
   */
  public record Stored<T>(String subject, long id, Map<String, String> headers, T value) {}

  /** Reads to the end like {@link BrokerClient#read(String, StartAt)}, and converts the bodies. */
  public <T> Stream<Stored<T>> read(String subject, StartAt start, Class<T> type)
      throws InterruptedException {
    return read(subject, ReadOptions.from(start), type);
  }

  /**
   * Reads to the end like {@link BrokerClient#read(String, ReadOptions)}, and converts the bodies.
   */
  public <T> Stream<Stored<T>> read(String subject, ReadOptions options, Class<T> type)
      throws InterruptedException {
    return client.read(subject, options).map(message -> convert(message, type));
  }

  /** Reads the last message like {@link BrokerClient#last}, and converts its body. */
  public <T> CompletableFuture<Optional<Stored<T>>> last(String subject, Class<T> type) {
    return client.last(subject).thenApply(last -> last.map(message -> convert(message, type)));
  }

  private <T> Stored<T> convert(MessageResponse message, Class<T> type) {
    try {
      T value = type.cast(bodies.read(message.getBody(), type));
      return new Stored<>(message.getSubject(), message.getId(), message.getHeadersMap(), value);
    } catch (InvalidProtocolBufferException | ReflectiveOperationException e) {
      throw new IllegalArgumentException(
          "message %s of %s is not a %s"
              .formatted(message.getId(), message.getSubject(), type.getName()),
          e);
    }
  }

  private CompletableFuture<Long> send(
      String subject, PublishRequest.Builder message, BiConsumer<String, String> putHeader) {
    var context =
        new SenderContext<PublishRequest.Builder>(
            (carrier, name, value) -> putHeader.accept(name, value));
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
    var _ =
        CompletableFuture.allOf(id)
            .whenComplete((none, wrapped) -> {
              if (wrapped != null && !id.isCancelled()) {
                Throwable failure = Objects.requireNonNullElse(wrapped.getCause(), wrapped);
                if (!(message.hasAppend() && isConflict(failure))) {
                  log.error("cannot publish to " + subject + ": " + failure.getMessage());
                }
                observation.error(failure);
              }
              observation.stop();
            });
    return id;
  }

  private static boolean isConflict(Throwable failure) {
    return failure instanceof BrokerClientException rejection && rejection.lastId().isPresent();
  }
}
