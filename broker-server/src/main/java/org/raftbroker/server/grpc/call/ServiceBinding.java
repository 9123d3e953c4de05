package org.raftbroker.server.grpc.call;

import com.google.protobuf.Message;
import io.grpc.MethodDescriptor;
import io.grpc.ServerCallHandler;
import io.grpc.ServerMethodDefinition;
import io.grpc.ServerServiceDefinition;
import io.grpc.ServiceDescriptor;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import org.raftbroker.server.grpc.call.UnaryHandler.Kind;
import org.raftbroker.server.transport.EventLoops;
import org.raftbroker.time.FairLimiter;

/**
 * Binds handlers to the methods of a generated service and replaces the generated marshallers.
 * Names and schema stay the same, so reflection still shows the public API.
 */
public final class ServiceBinding {
  private final ServiceDescriptor generated;
  private final LimitsConfig limits;
  private final EventLoops loops;
  private final RequestObserver observer;
  private final List<ServerMethodDefinition<?, ?>> methods = new ArrayList<>();
  private @Nullable FairLimiter publishes;

  public ServiceBinding(
      ServiceDescriptor generated,
      LimitsConfig limits,
      EventLoops loops,
      RequestObserver observer) {
    this.generated = generated;
    this.limits = limits;
    this.loops = loops;
    this.observer = observer;
  }

  /** Sets the limit that all methods of kind {@code PUBLISH} share. */
  public ServiceBinding limitPublishes(FairLimiter pending) {
    publishes = pending;
    return this;
  }

  private FairLimiter limit(Kind kind) {
    return kind == Kind.PUBLISH
        ? Objects.requireNonNull(publishes)
        : FairLimiter.perKey(Kind.MAX_BYTES);
  }

  /**
   * Binds a unary administrative method. {@code does} runs on event loops, so it must not block. It
   * may throw instead of failing the future, which may complete on any thread.
   */
  public <Q, A> ServiceBinding unary(
      MethodDescriptor<Q, A> method, UnaryHandler.Method<Q, A> does) {
    return unary(Kind.ADMIN, method, does);
  }

  public <Q, A> ServiceBinding unary(
      Kind kind, MethodDescriptor<Q, A> method, UnaryHandler.Method<Q, A> does) {
    return unary(kind, method, does, (request, response, nanos) -> {});
  }

  public <Q, A> ServiceBinding unary(
      Kind kind,
      MethodDescriptor<Q, A> method,
      UnaryHandler.Method<Q, A> does,
      UnaryHandler.Completed<Q, A> responded) {
    return bind(
        method.toBuilder(requests(method), method.getResponseMarshaller()).build(),
        new UnaryHandler<>(kind, does, responded, limit(kind), loops, observer));
  }

  /** Binds an administrative method whose calls go to the audit log. */
  public <Q extends Message, A> ServiceBinding audited(
      MethodDescriptor<Q, A> method, UnaryHandler.Method<Q, A> does) {
    return unary(method, new Audit<>(String.valueOf(method.getBareMethodName()), false, does));
  }

  /** Binds an administrative method that is called so often that the audit log only samples it. */
  public <Q extends Message, A> ServiceBinding sampled(
      MethodDescriptor<Q, A> method, UnaryHandler.Method<Q, A> does) {
    return unary(method, new Audit<>(String.valueOf(method.getBareMethodName()), true, does));
  }

  /** Binds a unary method with an encoded response. */
  public <Q> ServiceBinding encodedUnary(
      Kind kind,
      MethodDescriptor<Q, ?> method,
      UnaryHandler.Method<Q, Encoded> does,
      UnaryHandler.Completed<Q, Encoded> responded) {
    return encoded(method, new UnaryHandler<>(kind, does, responded, limit(kind), loops, observer));
  }

  /** Binds a method of one of gRPC's standard services, so that the same limits apply to it. */
  public <Q, A> void standard(ServerMethodDefinition<Q, A> definition) {
    MethodDescriptor<Q, A> method = definition.getMethodDescriptor();
    bind(
        method.toBuilder(requests(method), method.getResponseMarshaller()).build(),
        new StandardHandler<>(definition));
  }

  /** Binds a method whose handler returns encoded responses. */
  public <Q> ServiceBinding encoded(
      MethodDescriptor<Q, ?> method, ServerCallHandler<Request<Q>, Encoded> handler) {
    return bind(method.toBuilder(requests(method), Encoded.MARSHALLER).build(), handler);
  }

  public ServerServiceDefinition build() {
    ServiceDescriptor.Builder descriptor =
        ServiceDescriptor.newBuilder(generated.getName())
            .setSchemaDescriptor(generated.getSchemaDescriptor());
    methods.forEach(method -> descriptor.addMethod(method.getMethodDescriptor()));
    ServerServiceDefinition.Builder service = ServerServiceDefinition.builder(descriptor.build());
    methods.forEach(service::addMethod);
    return service.build();
  }

  private <Q, A> ServiceBinding bind(
      MethodDescriptor<Request<Q>, A> method, ServerCallHandler<Request<Q>, A> handler) {
    methods.add(
        ServerMethodDefinition.create(
            method,
            (call, headers) ->
                new ScheduledListener<>(handler, call, headers, loops.scheduler(), observer)));
    return this;
  }

  private <Q> RequestMarshaller<Q> requests(MethodDescriptor<Q, ?> method) {
    return RequestMarshaller.of(method, limits);
  }
}
