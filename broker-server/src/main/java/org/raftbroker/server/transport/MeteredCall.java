package org.raftbroker.server.transport;

import io.grpc.Context;
import io.grpc.ServerStreamTracer;
import io.netty.handler.codec.http2.Http2Headers;
import java.util.ArrayDeque;
import java.util.Objects;
import java.util.Queue;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Counts the memory of one call for the {@link CallBudget}. A single request counts until its call
 * ends. A request of a stream counts until its handler has received it. Only touched on the call's
 * event loop.
 */
public final class MeteredCall {
  private static final Context.Key<Tracer> CURRENT = Context.key("raftbroker-metered-call");

  // Estimates of the objects of gRPC, Netty and a handler.
  private static final long CALL_BYTES = 4 << 10;
  private static final long FRAME_BYTES = 256;

  /** gRPC's flag and length before each message. */
  private static final int PREFIX_BYTES = 5;

  private final MeteredConnection connection;

  /** For each HTTP/2 frame that gRPC still keeps, the value of {@code received} after it. */
  private final Queue<Long> frameEnds = new ArrayDeque<>(1);

  private boolean isStream;
  private long headerBytes;
  private long received;
  private long delivered;
  private long decompressed;
  private long keptByHandler;
  private long bytes;
  private boolean ended;

  MeteredCall(MeteredConnection connection) {
    this.connection = connection;
  }

  /**
   * Returns where the handler of a stream reports how many bytes it keeps because its client does
   * not read. Call it while the handler starts its call.
   */
  public static LongConsumer keptByHandler() {
    return Objects.requireNonNull(CURRENT.get(), "the server has no budget for calls")::onKept;
  }

  long bytes() {
    return bytes;
  }

  /** Counts the two headers that gRPC keeps. */
  void onHeaders(Http2Headers headers) {
    headerBytes += length(headers.authority()) + length(headers.path());
    recount();
  }

  private static int length(@Nullable CharSequence header) {
    return header == null ? 0 : header.length();
  }

  void onData(int length) {
    received += length;
    frameEnds.add(received);
    recount();
  }

  void end() {
    ended = true;
    recount();
  }

  private void recount() {
    long requests = isStream ? received - delivered : Math.max(received, decompressed);
    long now =
        ended
            ? 0
            : CALL_BYTES + headerBytes + requests + frameEnds.size() * FRAME_BYTES + keptByHandler;
    connection.count(now - bytes);
    bytes = now;
  }

  /** Passes on what only gRPC knows of a call. */
  static final class Tracer extends ServerStreamTracer {
    private @Nullable MeteredCall call;

    @Override
    public Context filterContext(Context context) {
      return context.withValue(CURRENT, this);
    }

    @Override
    public void serverCallStarted(ServerCallInfo<?, ?> info) {
      MeteredConnection connection = info.getAttributes().get(MeteredConnection.KEY);
      call = connection == null ? null : connection.newestCall();
      if (call != null) {
        call.isStream = !info.getMethodDescriptor().getType().clientSendsOneMessage();
      }
    }

    @Override
    public void inboundMessageRead(int number, long wireBytes, long uncompressedBytes) {
      if (call != null) {
        call.delivered += PREFIX_BYTES + wireBytes;
        while (!call.frameEnds.isEmpty() && call.frameEnds.element() <= call.delivered) {
          call.frameEnds.remove();
        }
        call.recount();
      }
    }

    @Override
    public void inboundUncompressedSize(long more) {
      if (call != null) {
        call.decompressed += more;
        call.recount();
      }
    }

    private void onKept(long kept) {
      if (call != null && kept != call.keptByHandler) {
        call.keptByHandler = kept;
        call.recount();
        call.connection.enforceOnItsLoop();
      }
    }
  }
}
