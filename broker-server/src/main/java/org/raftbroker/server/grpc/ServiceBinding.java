package org.raftbroker.server.grpc;

import com.google.protobuf.Message;
import com.google.protobuf.Parser;
import io.grpc.MethodDescriptor;
import io.grpc.MethodDescriptor.PrototypeMarshaller;
import io.grpc.ServerCallHandler;
import io.grpc.ServerMethodDefinition;
import io.grpc.ServerServiceDefinition;
import io.grpc.ServiceDescriptor;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.raftbroker.server.transport.EventLoops;

/**
 * Binds handlers to the methods of a generated service and replaces the generated marshallers.
 * Names and schema stay the same, so reflection still shows the public contract.
 */
final class ServiceBinding {
  private final ServiceDescriptor generated;
  private final LimitsConfig limits;
  private final EventLoops loops;
  private final RequestObserver observer;
  private final List<ServerMethodDefinition<?, ?>> methods = new ArrayList<>();

  ServiceBinding(
      ServiceDescriptor generated,
      LimitsConfig limits,
      EventLoops loops,
      RequestObserver observer) {
    this.generated = generated;
    this.limits = limits;
    this.loops = loops;
    this.observer = observer;
  }

  /**
   * Binds a method with one request and one response. {@code does} runs on event loops, so it must
   * not block. It may throw instead of failing the future, which may complete on any thread.
   */
  <Q, A> ServiceBinding unary(MethodDescriptor<Q, A> method, UnaryHandler.Method<Q, A> does) {
    return unary(method, does, (request, answer, nanos) -> {});
  }

  <Q, A> ServiceBinding unary(
      MethodDescriptor<Q, A> method,
      UnaryHandler.Method<Q, A> does,
      UnaryHandler.Answered<Q, A> answered) {
    return bind(
        method.toBuilder(requests(method), method.getResponseMarshaller()).build(),
        new UnaryHandler<>(does, answered, loops, observer, null));
  }

  /** Binds a unary method whose calls go to the audit log. */
  <Q extends Message, A> ServiceBinding audited(
      MethodDescriptor<Q, A> method, UnaryHandler.Method<Q, A> does) {
    return unary(method, new Audit<>(String.valueOf(method.getBareMethodName()), does));
  }

  /** Binds a unary method with an encoded response; {@code unread} limits those of mere reads. */
  <Q> ServiceBinding encodedUnary(
      MethodDescriptor<Q, ?> method,
      UnaryHandler.Method<Q, Encoded> does,
      UnaryHandler.Answered<Q, Encoded> answered,
      @Nullable UnreadAnswers unread) {
    return encoded(method, new UnaryHandler<>(does, answered, loops, observer, unread));
  }

  /** Binds a method whose handler returns encoded responses. */
  <Q> ServiceBinding encoded(
      MethodDescriptor<Q, ?> method, ServerCallHandler<Request<Q>, Encoded> handler) {
    return bind(method.toBuilder(requests(method), Encoded.MARSHALLER).build(), handler);
  }

  ServerServiceDefinition build() {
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
    methods.add(ServerMethodDefinition.create(method, handler));
    return this;
  }

  @SuppressWarnings("unchecked") // a message's parser parses messages of its class
  private <Q> RequestMarshaller<Q> requests(MethodDescriptor<Q, ?> method) {
    var marshaller = (PrototypeMarshaller<Q>) method.getRequestMarshaller();
    Message type = (Message) marshaller.getMessagePrototype();
    return new RequestMarshaller<>(
        (Parser<Q>) type.getParserForType(), type.getDescriptorForType().getName(), limits);
  }
}
