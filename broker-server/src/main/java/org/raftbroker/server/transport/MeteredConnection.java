package org.raftbroker.server.transport;

import io.grpc.Attributes;
import io.netty.buffer.ByteBuf;
import io.netty.channel.Channel;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.handler.codec.http2.Http2ConnectionAdapter;
import io.netty.handler.codec.http2.Http2ConnectionHandler;
import io.netty.handler.codec.http2.Http2Error;
import io.netty.handler.codec.http2.Http2Exception;
import io.netty.handler.codec.http2.Http2FrameListenerDecorator;
import io.netty.handler.codec.http2.Http2Headers;
import io.netty.handler.codec.http2.Http2Stream;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;

/**
 * Counts the memory of one connection for the {@link CallBudget}, and frees it on demand. Only
 * touched on the connection's event loop, except for what the budget reads to choose a connection.
 */
final class MeteredConnection extends ChannelInboundHandlerAdapter {
  static final Attributes.Key<MeteredConnection> KEY = Attributes.Key.create("raftbroker-meter");

  private static final String STRANGERS = "strangers";

  /** An estimate, with the buffers of a handshake. */
  private static final long STRANGER_BYTES = 32 << 10;

  private final Channel channel;
  private final CallBudget budget;
  private final long acceptedNanos = System.nanoTime();
  private final Map<Integer, MeteredCall> callByStream = new HashMap<>();
  private final AtomicBoolean enforcing = new AtomicBoolean();

  private volatile @Nullable String client;
  private volatile long bytes;

  /** All that a stranger has sent counts, because a handshake may keep it. */
  private long strangerBytes;

  private long unsentBytes;
  private int newestStream;
  private boolean closed;

  MeteredConnection(Channel channel, CallBudget budget) {
    this.channel = channel;
    this.budget = budget;
  }

  String client() {
    String known = client;
    return known == null ? STRANGERS : known;
  }

  long bytes() {
    return bytes;
  }

  /**
   * Returns a number that is highest for the connection of a client that should shed first: the
   * largest, or the oldest of the strangers, since a new one may be about to authenticate.
   */
  long rank() {
    return client == null ? -acceptedNanos : bytes;
  }

  boolean isOnThisLoop() {
    return channel.eventLoop().inEventLoop();
  }

  void enforceOnItsLoop() {
    if (budget.isExceeded() && enforcing.compareAndSet(false, true)) {
      channel
          .eventLoop()
          .execute(
              () -> {
                enforcing.set(false);
                budget.enforce();
              });
    }
  }

  void admit(String name) {
    if (client == null) {
      client = name;
      count(-strangerBytes);
    }
  }

  void count(long more) {
    if (!closed && more != 0) {
      budget.count(more);
      bytes = more + bytes(); // only this thread writes it
    }
  }

  /** Returns the call whose headers are being read. */
  @Nullable MeteredCall newestCall() {
    return callByStream.get(newestStream);
  }

  @Override
  public void channelActive(ChannelHandlerContext context) {
    budget.add(channel, this);
    var unused = channel.closeFuture().addListener(done -> forget());
    countStranger(STRANGER_BYTES);
    context.fireChannelActive();
    budget.enforce();
  }

  @Override
  public void channelRead(ChannelHandlerContext context, Object data) {
    countStranger(((ByteBuf) data).readableBytes());
    context.fireChannelRead(data);
    // Refusals and answers to pings are not subject to flow control.
    long unsent = channel.bytesBeforeWritable();
    count(unsent - unsentBytes);
    unsentBytes = unsent;
    budget.enforce();
  }

  @Override
  public void channelWritabilityChanged(ChannelHandlerContext context) {
    if (channel.isWritable()) {
      count(-unsentBytes);
      unsentBytes = 0;
    }
    context.fireChannelWritabilityChanged();
  }

  private void countStranger(long more) {
    if (client == null) {
      strangerBytes += more;
      count(more);
    }
  }

  /** Starts to count calls. Call it when HTTP/2 has begun, before the first call. */
  void meterCalls() {
    Http2ConnectionHandler http2 = channel.pipeline().get(Http2ConnectionHandler.class);
    http2.decoder().frameListener(new Frames(http2));
    http2
        .connection()
        .addListener(
            new Http2ConnectionAdapter() {
              @Override
              public void onStreamActive(Http2Stream stream) {
                newestStream = stream.id();
                callByStream.put(newestStream, new MeteredCall(MeteredConnection.this));
              }

              @Override
              public void onStreamClosed(Http2Stream stream) {
                MeteredCall call = callByStream.remove(stream.id());
                if (call != null) {
                  call.end();
                }
              }
            });
  }

  /**
   * Frees at least a quarter of this connection's memory. It cancels the largest calls, so that the
   * others can finish; they may belong to other clients of a proxy.
   */
  void shed() {
    long keptBytes = bytes - Math.max(1, bytes / 4);
    if (client != null) {
      List<Integer> largestFirst =
          callByStream.entrySet().stream()
              .sorted(
                  Comparator.comparingLong(
                          (Map.Entry<Integer, MeteredCall> call) -> call.getValue().bytes())
                      .thenComparing(Map.Entry::getKey)
                      .reversed())
              .map(Map.Entry::getKey)
              .toList();
      for (int i = 0; i < largestFirst.size() && bytes > keptBytes; i++) {
        cancel(largestFirst.get(i));
      }
    }
    if (bytes > keptBytes) {
      cut();
    }
  }

  /** Cancels a call towards gRPC, as if the client had done it, and towards the client. */
  private void cancel(int stream) {
    ChannelHandlerContext context = channel.pipeline().context(Http2ConnectionHandler.class);
    Http2ConnectionHandler http2 = (Http2ConnectionHandler) context.handler();
    Http2Stream open = http2.connection().stream(stream);
    if (open == null) {
      return;
    }
    try {
      http2.decoder().frameListener().onRstStreamRead(context, stream, Http2Error.CANCEL.code());
    } catch (Http2Exception tooManyResets) {
      cut();
      return;
    }
    var unused = http2.resetStream(context, stream, Http2Error.CANCEL.code(), context.newPromise());
    open.close(); // now, and not only when the client has taken the frame
    context.flush();
  }

  /** Closes the connection without its handlers, which would wait for its calls. */
  private void cut() {
    forget();
    channel.unsafe().close(channel.voidPromise());
  }

  private void forget() {
    count(-bytes);
    closed = true;
  }

  /** Sees each frame of a call before gRPC does. */
  private final class Frames extends Http2FrameListenerDecorator {
    Frames(Http2ConnectionHandler http2) {
      super(http2.decoder().frameListener());
    }

    @Override
    public void onHeadersRead(
        ChannelHandlerContext context,
        int stream,
        Http2Headers headers,
        int dependency,
        short weight,
        boolean exclusive,
        int padding,
        boolean last)
        throws Http2Exception {
      super.onHeadersRead(context, stream, headers, dependency, weight, exclusive, padding, last);
      MeteredCall call = callByStream.get(stream);
      if (call != null) {
        call.onHeaders(headers);
      }
    }

    @Override
    public int onDataRead(
        ChannelHandlerContext context, int stream, ByteBuf data, int padding, boolean last)
        throws Http2Exception {
      MeteredCall call = callByStream.get(stream);
      if (call == null || closed) {
        return data.readableBytes() + padding;
      }
      call.onData(data.readableBytes());
      // Without a copy, one waiting byte would keep the whole buffer of its read.
      ByteBuf copy = context.alloc().buffer(data.readableBytes());
      try {
        return super.onDataRead(context, stream, copy.writeBytes(data), padding, last);
      } finally {
        copy.release();
        budget.enforce(); // not only after the read, which may have many compressed requests
      }
    }
  }
}
