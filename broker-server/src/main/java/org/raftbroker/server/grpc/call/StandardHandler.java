package org.raftbroker.server.grpc.call;

import io.grpc.ForwardingServerCall.SimpleForwardingServerCall;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor.MethodType;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerMethodDefinition;
import org.raftbroker.server.transport.MeteredCall;

/** Adapts a handler of gRPC's health or reflection service, which expects decoded requests. */
record StandardHandler<Q, A>(ServerMethodDefinition<Q, A> method)
    implements ServerCallHandler<Request<Q>, A> {
  @Override
  @SuppressWarnings(
      "unchecked") // safe: only the marshaller, which handlers ignore, uses the request type
  public ServerCall.Listener<Request<Q>> startCall(
      ServerCall<Request<Q>, A> call, Metadata headers) {
    MeteredCall meter = MeteredCall.current();
    ServerCall.Listener<Q> handler =
        method.getServerCallHandler().startCall((ServerCall<Q, A>) withEarlyHeaders(call), headers);
    return new ServerCall.Listener<>() {
      @Override
      public void onMessage(Request<Q> request) {
        handler.onMessage(request.message());
        meter.setRetained(request.heapBytes());
      }

      @Override
      public void onHalfClose() {
        handler.onHalfClose();
      }

      @Override
      public void onReady() {
        handler.onReady();
      }

      @Override
      public void onCancel() {
        handler.onCancel();
      }

      @Override
      public void onComplete() {
        handler.onComplete();
      }
    };
  }

  /** Sends the headers of a bidirectional call at once, because its client may wait for them. */
  private ServerCall<Request<Q>, A> withEarlyHeaders(ServerCall<Request<Q>, A> call) {
    if (call.getMethodDescriptor().getType() != MethodType.BIDI_STREAMING) {
      return call;
    }
    call.sendHeaders(new Metadata());
    return new SimpleForwardingServerCall<>(call) {
      @Override
      public void sendHeaders(Metadata alreadySent) {}
    };
  }
}
