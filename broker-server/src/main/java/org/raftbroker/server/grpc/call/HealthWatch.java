package org.raftbroker.server.grpc.call;

import io.grpc.ForwardingServerCall.SimpleForwardingServerCall;
import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import io.grpc.Status;
import io.grpc.health.v1.HealthCheckResponse;
import io.grpc.health.v1.HealthCheckResponse.ServingStatus;
import io.grpc.health.v1.HealthGrpc;
import io.netty.util.concurrent.EventExecutor;
import java.util.concurrent.TimeUnit;
import org.raftbroker.server.transport.EventLoops;

/**
 * Ends a health watch that came through a proxy when this node is not serving. The client takes the
 * status for that of the proxy, and would avoid it although other nodes can serve its calls.
 */
public record HealthWatch(EventLoops loops) implements ServerInterceptor {
  /** Paces the client, which watches again at once and may reach this node again. */
  private static final long DELAY_SECONDS = 1;

  private static final Status NOT_SERVING =
      Status.UNAVAILABLE.withDescription(
          "this node is not serving; watch again to reach another node");

  static boolean isWatch(ServerCall<?, ?> call) {
    return call.getMethodDescriptor()
        .getFullMethodName()
        .equals(HealthGrpc.getWatchMethod().getFullMethodName());
  }

  @Override
  public <Q, A> ServerCall.Listener<Q> interceptCall(
      ServerCall<Q, A> call, Metadata headers, ServerCallHandler<Q, A> next) {
    boolean isProxied = isWatch(call) && headers.containsKey(Authentication.FORWARDED_FOR);
    return next.startCall(isProxied ? new ProxiedWatch<>(call, loops.current()) : call, headers);
  }

  /** The health service sends from any thread, so each step moves to the call's event loop. */
  private static final class ProxiedWatch<Q, A> extends SimpleForwardingServerCall<Q, A> {
    private final EventExecutor loop;
    private boolean isEnding;

    ProxiedWatch(ServerCall<Q, A> call, EventExecutor loop) {
      super(call);
      this.loop = loop;
    }

    @Override
    public void sendMessage(A response) {
      loop.execute(() -> send(response));
    }

    private void send(A response) {
      if (isEnding) {
        return;
      }
      super.sendMessage(response);
      if (((HealthCheckResponse) response).getStatus() == ServingStatus.NOT_SERVING) {
        isEnding = true;
        var _ =
            loop.schedule(
                () -> close(NOT_SERVING, new Metadata()), DELAY_SECONDS, TimeUnit.SECONDS);
      }
    }
  }
}
