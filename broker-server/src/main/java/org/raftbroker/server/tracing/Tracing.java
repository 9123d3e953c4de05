package org.raftbroker.server.tracing;

import io.opentelemetry.api.common.AttributeKey;
import io.opentelemetry.api.common.Attributes;
import io.opentelemetry.api.trace.Span;
import io.opentelemetry.api.trace.SpanBuilder;
import io.opentelemetry.api.trace.SpanContext;
import io.opentelemetry.api.trace.SpanKind;
import io.opentelemetry.api.trace.StatusCode;
import io.opentelemetry.api.trace.Tracer;
import io.opentelemetry.api.trace.propagation.W3CTraceContextPropagator;
import io.opentelemetry.context.Context;
import io.opentelemetry.context.propagation.TextMapGetter;
import io.opentelemetry.exporter.otlp.http.trace.OtlpHttpSpanExporter;
import io.opentelemetry.sdk.resources.Resource;
import io.opentelemetry.sdk.trace.SdkTracerProvider;
import io.opentelemetry.sdk.trace.export.BatchSpanProcessor;
import io.opentelemetry.sdk.trace.export.SpanExporter;
import io.opentelemetry.sdk.trace.samplers.Sampler;
import java.net.URI;
import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.Reason;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.server.grpc.broker.MessageTracer;
import org.raftbroker.server.grpc.call.WireFormat;
import org.raftbroker.storage.Outcome;

/**
 * Creates spans for messages whose headers have a sampled trace context ({@code traceparent}, <a
 * href="https://www.w3.org/TR/trace-context/">W3C</a>) and sends the spans to a collector. It never
 * starts a trace: publishers decide which messages are traced. All spans of a message are children
 * of the span identified by its headers; the headers are never modified.
 *
 * <p>Creating a span never blocks: the span is queued, or dropped if the queue is full.
 * Thread-safe.
 */
public final class Tracing implements MessageTracer, AutoCloseable {
  private static final String CONTEXT_HEADER = "traceparent";
  private static final Duration SEND_EVERY = Duration.ofSeconds(1);
  private static final Duration CLOSE_TIMEOUT = Duration.ofSeconds(2);

  private static final AttributeKey<String> SYSTEM = AttributeKey.stringKey("messaging.system");
  private static final AttributeKey<String> SUBJECT =
      AttributeKey.stringKey("messaging.destination.name");
  private static final AttributeKey<String> MESSAGE_ID =
      AttributeKey.stringKey("messaging.message.id");
  private static final AttributeKey<Long> BODY_BYTES =
      AttributeKey.longKey("messaging.message.body.size");
  private static final AttributeKey<String> CLIENT = AttributeKey.stringKey("client.address");
  private static final AttributeKey<String> OPERATION =
      AttributeKey.stringKey("messaging.operation.name");
  private static final AttributeKey<String> OPERATION_TYPE =
      AttributeKey.stringKey("messaging.operation.type");
  private static final AttributeKey<Long> BATCH_SIZE =
      AttributeKey.longKey("messaging.batch.message_count");
  private static final AttributeKey<String> ERROR_TYPE = AttributeKey.stringKey("error.type");
  private static final AttributeKey<String> GROUP =
      AttributeKey.stringKey("messaging.consumer.group.name");
  private static final AttributeKey<String> WORKER = AttributeKey.stringKey("messaging.client.id");
  private static final AttributeKey<Long> ATTEMPT =
      AttributeKey.longKey("raftbroker.delivery.attempt");
  private static final AttributeKey<Long> SHARD = AttributeKey.longKey("raftbroker.shard");
  private static final AttributeKey<Long> DELAY_MILLIS =
      AttributeKey.longKey("raftbroker.delivery.delay_ms");

  private static final TextMapGetter<Map<String, String>> HEADERS =
      (headers, key) -> headers == null ? null : headers.get(key);

  private final SdkTracerProvider provider;
  private final Tracer tracer;

  /** Sends the spans of this node to a collector that accepts OTLP over HTTP. */
  public Tracing(URI collector, String cluster, String nodeId, String version) {
    Attributes node =
        Attributes.builder()
            .put("service.name", "raftbroker")
            .put("service.namespace", cluster)
            .put("service.instance.id", nodeId)
            .put("service.version", version)
            .build();
    SpanExporter exporter =
        OtlpHttpSpanExporter.builder().setEndpoint(collector + "/v1/traces").build();
    this.provider =
        SdkTracerProvider.builder()
            .setResource(Resource.create(node))
            .setSampler(Sampler.parentBased(Sampler.alwaysOff()))
            // Spans are dropped once 2048 are queued, so memory stays bounded if the collector is
            // unreachable.
            .addSpanProcessor(
                BatchSpanProcessor.builder(exporter).setScheduleDelay(SEND_EVERY).build())
            .build();
    this.tracer = provider.get("org.raftbroker", version);
  }

  @Override
  public boolean follows(NewMessage message) {
    return message.headers().containsKey(CONTEXT_HEADER);
  }

  @Override
  public void onResponse(Publish publish, @Nullable Outcome outcome, @Nullable Throwable failure) {
    long nowNanos = System.nanoTime();
    long nowEpochNanos = TimeUnit.MILLISECONDS.toNanos(System.currentTimeMillis());
    for (int i = 0; i < publish.messages().size(); i++) {
      NewMessage message = publish.messages().get(i);
      Context parent = follows(message) ? context(message.headers()) : null;
      if (parent == null) {
        continue;
      }
      Span whole =
          span("publish", message.subject().name(), SpanKind.SERVER, parent)
              .setStartTimestamp(
                  nowEpochNanos - (nowNanos - publish.arrivedNanos()), TimeUnit.NANOSECONDS)
              .setAttribute(SHARD, (long) publish.shard())
              .setAttribute(OPERATION_TYPE, "send")
              .setAttribute(CLIENT, publish.clientAddress())
              .setAttribute(BODY_BYTES, (long) message.bodyBytes())
              .startSpan();
      if (message.count() > 1) {
        whole.setAttribute(BATCH_SIZE, (long) message.count());
      }
      Span commit =
          span("commit", message.subject().name(), SpanKind.INTERNAL, parent.with(whole))
              .setStartTimestamp(
                  nowEpochNanos - (nowNanos - publish.submittedNanos()), TimeUnit.NANOSECONDS)
              .startSpan();
      if (outcome == null) {
        BrokerException error =
            BrokerException.of(Objects.requireNonNull(failure), Reason.REPLICA_UNAVAILABLE);
        fail(whole, error);
        fail(commit, error);
      } else if (outcome.isDenied(i)) {
        fail(whole, WireFormat.rejection(message, outcome, i));
      } else {
        whole.setAttribute(MESSAGE_ID, Long.toString(outcome.id(i) - message.rest().size()));
      }
      commit.end(nowEpochNanos, TimeUnit.NANOSECONDS);
      whole.end(nowEpochNanos, TimeUnit.NANOSECONDS);
    }
  }

  private static void fail(Span span, BrokerException error) {
    span.setStatus(StatusCode.ERROR, String.valueOf(error.getMessage()))
        .setAttribute(ERROR_TYPE, error.reason().name());
  }

  @Override
  public void onDelivered(StoredMessage message, String clientAddress) {
    delivery(message.subject().name(), message.frame())
        .ifPresent(span -> span.setAttribute(CLIENT, clientAddress).startSpan().end());
  }

  @Override
  public void onDelivered(Attempt attempt) {
    delivery(attempt.subject(), attempt.frame().toByteArray())
        .ifPresent(span ->
            span.setAttribute(GROUP, attempt.group())
                .setAttribute(WORKER, attempt.worker())
                .setAttribute(ATTEMPT, (long) attempt.number())
                .startSpan()
                .end());
  }

  /** Returns the delivery span of an encoded message, if the message is traced. */
  private Optional<SpanBuilder> delivery(String subject, byte[] frame) {
    return Optional.ofNullable(context(MessageFrame.headers(frame)))
        .map(parent ->
            span("deliver", subject, SpanKind.PRODUCER, parent)
                .setAttribute(OPERATION_TYPE, "send")
                .setAttribute(BODY_BYTES, (long) MessageFrame.body(frame).remaining())
                .setAttribute(MESSAGE_ID, Long.toString(MessageFrame.id(frame)))
                .setAttribute(
                    DELAY_MILLIS,
                    System.currentTimeMillis() - MessageFrame.publishedAtMillis(frame)));
  }

  /** Flushes the queued spans, waiting at most two seconds for the collector. */
  @Override
  public void close() {
    provider.shutdown().join(CLOSE_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS);
  }

  /** The name omits the subject, because collectors create a metric series for each span name. */
  private SpanBuilder span(String step, String subject, SpanKind kind, Context parent) {
    return tracer
        .spanBuilder(step)
        .setSpanKind(kind)
        .setParent(parent)
        .setAttribute(SYSTEM, "raftbroker")
        .setAttribute(OPERATION, step)
        .setAttribute(SUBJECT, subject);
  }

  /** Returns the trace context from the headers, or null if it is absent or not sampled. */
  private static @Nullable Context context(Map<String, String> headers) {
    Context context =
        W3CTraceContextPropagator.getInstance().extract(Context.root(), headers, HEADERS);
    SpanContext span = Span.fromContext(context).getSpanContext();
    return span.isValid() && span.isSampled() ? context : null;
  }
}
