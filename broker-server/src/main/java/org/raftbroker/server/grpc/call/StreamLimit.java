package org.raftbroker.server.grpc.call;

import io.grpc.Attributes;
import io.grpc.ForwardingServerCallListener.SimpleForwardingServerCallListener;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerTransportFilter;
import java.util.concurrent.atomic.AtomicInteger;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;

/**
 * Limits the number of long-lived streams per connection. Excess streams are rejected with an
 * error, because at the transport's own concurrency limit they would be queued silently, possibly
 * forever.
 */
public record StreamLimit(int maxStreams, RequestObserver observer) {
  private static final Attributes.Key<AtomicInteger> OPEN_STREAMS =
      Attributes.Key.create("raftbroker-open-streams");

  /** Returns the transport filter that {@link #bound} requires. */
  public static ServerTransportFilter counting() {
    return new ServerTransportFilter() {
      @Override
      public Attributes transportReady(Attributes attributes) {
        return attributes.toBuilder().set(OPEN_STREAMS, new AtomicInteger()).build();
      }
    };
  }

  public <Q, A> ServerCallHandler<Q, A> bound(ServerCallHandler<Q, A> handler) {
    return (call, headers) -> {
      AtomicInteger open = call.getAttributes().get(OPEN_STREAMS);
      if (open == null) {
        throw new IllegalStateException(
            "the stream counter is missing from the connection attributes");
      }
      if (open.incrementAndGet() > maxStreams) {
        open.decrementAndGet();
        reject(call);
        return new ServerCall.Listener<>() {};
      }
      return new Counted<>(handler.startCall(call, headers), open);
    };
  }

  private void reject(ServerCall<?, ?> call) {
    ErrorStatus.of(
            new BrokerException(
                Reason.TOO_MANY_STREAMS,
                "this connection has "
                    + maxStreams
                    + " streams open, which is the limit (limits.maxStreamsPerConnection); close"
                    + " a stream, or open another connection"))
        .end(call, observer);
  }

  /**
   * Counts a stream towards the limit until it closes. gRPC calls exactly one of {@code onCancel}
   * and {@code onComplete}, once.
   */
  private static final class Counted<Q> extends SimpleForwardingServerCallListener<Q> {
    private final AtomicInteger open;

    Counted(ServerCall.Listener<Q> listener, AtomicInteger open) {
      super(listener);
      this.open = open;
    }

    @Override
    public void onCancel() {
      open.decrementAndGet();
      super.onCancel();
    }

    @Override
    public void onComplete() {
      open.decrementAndGet();
      super.onComplete();
    }
  }
}
