package org.raftbroker.server.grpc.call;

import io.grpc.Context;
import io.grpc.Grpc;
import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import io.grpc.Status;
import java.net.InetSocketAddress;
import java.util.ArrayDeque;
import java.util.Objects;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.server.access.Access;
import org.raftbroker.server.access.Caller;
import org.raftbroker.server.transport.ConnectionLimit;
import org.raftbroker.server.transport.EventLoops;
import org.raftbroker.server.transport.MeteredCall;
import org.raftbroker.tls.PeerIdentity;

/**
 * Starts a call only after its caller has been authenticated. Runs on event loops and never blocks.
 */
public record Authentication(
    Access access,
    ClientCertificates certificates,
    ConnectionLimit connections,
    ProxyRateLimits rateLimits,
    EventLoops loops,
    RequestObserver observer)
    implements ServerInterceptor {
  private static final Metadata.Key<String> AUTHORIZATION =
      Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER);
  static final Metadata.Key<String> FORWARDED_FOR =
      Metadata.Key.of("x-forwarded-for", Metadata.ASCII_STRING_MARSHALLER);
  private static final Context.Key<Caller> CALLER = Context.key("raftbroker-caller");

  /** The longest text form of an IPv6 address. */
  private static final int MAX_ADDRESS_LENGTH = 45;

  /** Returns the current caller. Valid only while a handler is starting its call. */
  public static Caller caller() {
    return Objects.requireNonNull(CALLER.get(), "the service has no authentication interceptor");
  }

  @Override
  public <Q, A> ServerCall.Listener<Q> interceptCall(
      ServerCall<Q, A> call, Metadata headers, ServerCallHandler<Q, A> next) {
    CompletableFuture<Caller> caller = authenticate(call, headers);
    if (caller.isDone()) {
      return start(caller, call, headers, next);
    }
    // Charge the headers to the call, because they stay in memory until the token is verified.
    MeteredCall meter = MeteredCall.current();
    meter.setRetained(LimitsConfig.MAX_METADATA_BYTES);
    Waiting<Q> waiting =
        new Waiting<>(() -> {
          meter.setRetained(0);
          return start(caller, call, headers, next);
        });
    var _ = caller.whenCompleteAsync((known, rejection) -> waiting.start(), loops.current());
    return waiting;
  }

  /** Returns a variant of this interceptor that also admits a proxy calling on its own behalf. */
  public ServerInterceptor orProxy() {
    return new ServerInterceptor() {
      @Override
      public <Q, A> ServerCall.Listener<Q> interceptCall(
          ServerCall<Q, A> call, Metadata headers, ServerCallHandler<Q, A> next) {
        // A call without this header comes from the proxy itself, because Envoy adds the header to
        // all forwarded calls.
        if (isFromProxy(call) && !headers.containsKey(FORWARDED_FOR)) {
          MeteredCall.current().chargeToClient("proxy");
          return next.startCall(call, headers);
        }
        return Authentication.this.interceptCall(call, headers, next);
      }
    };
  }

  private CompletableFuture<Caller> authenticate(ServerCall<?, ?> call, Metadata headers) {
    String authorization = headers.get(AUTHORIZATION);
    if (authorization != null) {
      MeteredCall.current().countHeaders(authorization.length());
      return access.authenticate(authorization, null, address(call, headers));
    }
    try {
      PeerIdentity direct = ClientCertificates.ofConnection(call);
      // Proxies are exempt from the expiry check: like node certificates, proxy certificates are
      // checked only at connection time.
      if (direct != null && direct.kind() != PeerIdentity.Kind.PROXY && access.hasExpired(direct)) {
        // Close the connection, because the client needs a new TLS handshake to present a renewed
        // certificate.
        connections.close(call.getAttributes().get(Grpc.TRANSPORT_ATTR_REMOTE_ADDR));
        throw new BrokerException(
            Reason.CREDENTIAL_EXPIRED,
            "the certificate for %s expired at %s; reconnect with a new certificate"
                .formatted(direct, direct.expires()));
      }
      return access.authenticate(null, certificates.of(call, headers), address(call, headers));
    } catch (BrokerException rejection) {
      return CompletableFuture.failedFuture(rejection);
    }
  }

  private <Q, A> ServerCall.Listener<Q> start(
      CompletableFuture<Caller> caller,
      ServerCall<Q, A> call,
      Metadata headers,
      ServerCallHandler<Q, A> next) {
    Context known;
    try {
      known = Context.current().withValue(CALLER, withRateLimit(caller.join(), call, headers));
    } catch (CompletionException rejection) {
      access
          .audit()
          .authenticationFailed(
              address(call, headers),
              String.valueOf(call.getMethodDescriptor().getBareMethodName()),
              rejection);
      rejectionOf(call, rejection).end(call, observer);
      return new ServerCall.Listener<>() {};
    }
    MeteredCall.current().chargeToClient(caller.join().client());
    MeteredCall.current().inbound().setPublisher(caller.join().publisher());
    Context before = known.attach();
    try {
      return next.startCall(call, headers);
    } finally {
      known.detach(before);
    }
  }

  /**
   * Client-side health checking takes any error but UNIMPLEMENTED for an unhealthy node (gRFC A17).
   * The client would make no calls, and so never learn what is wrong with its credential.
   */
  private static ErrorStatus rejectionOf(ServerCall<?, ?> call, CompletionException failure) {
    return HealthWatch.isWatch(call)
            && failure.getCause() instanceof BrokerException rejection
            && ErrorStatus.of(rejection).code() == Status.Code.UNAUTHENTICATED
        ? ErrorStatus.of(rejection, Status.Code.UNIMPLEMENTED)
        : ErrorStatus.of(failure);
  }

  private Caller withRateLimit(Caller caller, ServerCall<?, ?> call, Metadata headers) {
    return trustsProxyHeaders(call)
        ? caller.withRateLimit(rateLimits.of(remoteHost(call), headers))
        : caller;
  }

  /** An unsecured node cannot identify proxies, and trusts every caller anyway. */
  private boolean trustsProxyHeaders(ServerCall<?, ?> call) {
    return isFromProxy(call) || !certificates.exist();
  }

  private static boolean isFromProxy(ServerCall<?, ?> call) {
    PeerIdentity direct = ClientCertificates.ofConnection(call);
    return direct != null && direct.kind() == PeerIdentity.Kind.PROXY;
  }

  /**
   * Returns the client's IP address. Behind a proxy, this is the last forwarded address, because
   * the client can forge the earlier entries.
   */
  private String address(ServerCall<?, ?> call, Metadata headers) {
    String forwarded = trustsProxyHeaders(call) ? headers.get(FORWARDED_FOR) : null;
    if (forwarded != null) {
      String last = forwarded.substring(forwarded.lastIndexOf(',') + 1).strip();
      if (last.length() <= MAX_ADDRESS_LENGTH) {
        return last;
      }
    }
    return remoteHost(call);
  }

  private static String remoteHost(ServerCall<?, ?> call) {
    return call.getAttributes().get(Grpc.TRANSPORT_ATTR_REMOTE_ADDR)
            instanceof InetSocketAddress from
        ? from.getHostString()
        : "";
  }

  /**
   * Buffers a call's events until its handler has started. There are few events, because no message
   * has been requested yet. Confined to its event loop.
   */
  private static final class Waiting<Q> extends ServerCall.Listener<Q> {
    private final Queue<Consumer<ServerCall.Listener<Q>>> events = new ArrayDeque<>();
    private @Nullable Runnable start;
    private ServerCall.@Nullable Listener<Q> handler;

    Waiting(Supplier<ServerCall.Listener<Q>> starter) {
      this.start = Context.current().wrap(() -> continueWith(starter.get()));
    }

    /** Starts the handler, unless the call was cancelled. */
    void start() {
      if (start != null) {
        start.run();
        start = null;
      }
    }

    private void continueWith(ServerCall.Listener<Q> started) {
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
      start = null;
      pass(ServerCall.Listener::onCancel);
    }

    @Override
    public void onComplete() {
      pass(ServerCall.Listener::onComplete);
    }
  }
}
