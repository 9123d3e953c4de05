package org.raftbroker.server.grpc;

import io.grpc.Context;
import io.grpc.Grpc;
import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import java.net.InetSocketAddress;
import java.util.ArrayDeque;
import java.util.Objects;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.server.access.Access;
import org.raftbroker.server.access.Caller;
import org.raftbroker.server.transport.CallBudget;
import org.raftbroker.server.transport.ConnectionLimit;
import org.raftbroker.server.transport.EventLoops;
import org.raftbroker.tls.PeerIdentity;

/** Starts a call only after its caller is known. Runs on event loops and never blocks. */
record Authentication(
    Access access,
    ClientCertificates certificates,
    ConnectionLimit connections,
    EventLoops loops,
    RequestObserver observer)
    implements ServerInterceptor {
  private static final Metadata.Key<String> AUTHORIZATION =
      Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER);
  private static final Metadata.Key<String> FORWARDED_FOR =
      Metadata.Key.of("x-forwarded-for", Metadata.ASCII_STRING_MARSHALLER);
  private static final Context.Key<Caller> CALLER = Context.key("raftbroker-caller");

  /** Returns the caller, while a handler starts its call. */
  static Caller caller() {
    return Objects.requireNonNull(CALLER.get(), "the service is not behind authentication");
  }

  @Override
  public <Q, A> ServerCall.Listener<Q> interceptCall(
      ServerCall<Q, A> call, Metadata headers, ServerCallHandler<Q, A> next) {
    CompletableFuture<Caller> caller = authenticate(call, headers);
    if (caller.isDone()) {
      return start(caller, call, headers, next);
    }
    Waiting<Q> waiting = new Waiting<>();
    var unused =
        caller.whenCompleteAsync(
            (known, refusal) -> waiting.continueWith(start(caller, call, headers, next)),
            Context.current().fixedContextExecutor(loops.current()));
    return waiting;
  }

  /** Returns the same check, which also admits a proxy that calls for itself. */
  ServerInterceptor orProxy() {
    return new ServerInterceptor() {
      @Override
      public <Q, A> ServerCall.Listener<Q> interceptCall(
          ServerCall<Q, A> call, Metadata headers, ServerCallHandler<Q, A> next) {
        PeerIdentity direct = ClientCertificates.ofConnection(call);
        // Envoy adds this header to the calls of its clients.
        boolean isOwn =
            direct != null
                && direct.kind() == PeerIdentity.Kind.PROXY
                && !headers.containsKey(FORWARDED_FOR);
        return isOwn
            ? next.startCall(call, headers)
            : Authentication.this.interceptCall(call, headers, next);
      }
    };
  }

  private CompletableFuture<Caller> authenticate(ServerCall<?, ?> call, Metadata headers) {
    String authorization = headers.get(AUTHORIZATION);
    if (authorization != null) {
      return access.authenticate(authorization, null);
    }
    try {
      PeerIdentity direct = ClientCertificates.ofConnection(call);
      // A proxy is checked only when it connects, like a node's calls to another.
      if (direct != null && direct.kind() != PeerIdentity.Kind.PROXY && access.hasExpired(direct)) {
        // Only a new handshake can present a renewed certificate.
        connections.close(call.getAttributes().get(Grpc.TRANSPORT_ATTR_REMOTE_ADDR));
        throw new BrokerException(
            Reason.CREDENTIAL_EXPIRED,
            "the certificate of %s expired at %s; connect with a new one"
                .formatted(direct, direct.expires()));
      }
      return access.authenticate(null, certificates.of(call, headers));
    } catch (BrokerException refusal) {
      return CompletableFuture.failedFuture(refusal);
    }
  }

  private <Q, A> ServerCall.Listener<Q> start(
      CompletableFuture<Caller> caller,
      ServerCall<Q, A> call,
      Metadata headers,
      ServerCallHandler<Q, A> next) {
    Context known;
    try {
      known = Context.current().withValue(CALLER, caller.join());
    } catch (CompletionException refusal) {
      ErrorStatus.of(refusal).end(call, observer);
      return new ServerCall.Listener<>() {};
    }
    CallBudget.admit(call.getAttributes(), client(call, caller.join()));
    Context before = known.attach();
    try {
      return next.startCall(call, headers);
    } finally {
      known.detach(before);
    }
  }

  /** Returns who pays for a call's memory. Without security, only addresses tell clients apart. */
  private String client(ServerCall<?, ?> call, Caller caller) {
    return !certificates.exist()
            && call.getAttributes().get(Grpc.TRANSPORT_ATTR_REMOTE_ADDR)
                instanceof InetSocketAddress from
        ? from.getHostString()
        : caller.principal().name();
  }

  /**
   * Keeps a call's events until its handler has started. They are few: no message is requested yet.
   * Only touched on its event loop.
   */
  private static final class Waiting<Q> extends ServerCall.Listener<Q> {
    private final Queue<Consumer<ServerCall.Listener<Q>>> events = new ArrayDeque<>();
    private ServerCall.@Nullable Listener<Q> handler;

    void continueWith(ServerCall.Listener<Q> started) {
      while (!events.isEmpty()) {
        events.remove().accept(started); // may add further events
      }
      handler = started;
    }

    private void pass(Consumer<ServerCall.Listener<Q>> event) {
      if (handler == null) {
        events.add(event);
      } else {
        event.accept(handler);
      }
    }

    @Override
    public void onMessage(Q message) {
      pass(listener -> listener.onMessage(message));
    }

    @Override
    public void onHalfClose() {
      pass(ServerCall.Listener::onHalfClose);
    }

    @Override
    public void onReady() {
      pass(ServerCall.Listener::onReady);
    }

    @Override
    public void onCancel() {
      pass(ServerCall.Listener::onCancel);
    }

    @Override
    public void onComplete() {
      pass(ServerCall.Listener::onComplete);
    }
  }
}
