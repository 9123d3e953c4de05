package org.raftbroker.server.transport;

import com.google.rpc.Status;
import io.grpc.Attributes;
import io.netty.buffer.ByteBuf;
import io.netty.channel.Channel;
import io.netty.channel.ChannelDuplexHandler;
import io.netty.channel.ChannelHandlerContext;
import io.netty.handler.codec.http2.DefaultHttp2Headers;
import io.netty.handler.codec.http2.DefaultHttp2LocalFlowController;
import io.netty.handler.codec.http2.Http2ConnectionAdapter;
import io.netty.handler.codec.http2.Http2ConnectionHandler;
import io.netty.handler.codec.http2.Http2Error;
import io.netty.handler.codec.http2.Http2Exception;
import io.netty.handler.codec.http2.Http2FrameListenerDecorator;
import io.netty.handler.codec.http2.Http2Headers;
import io.netty.handler.codec.http2.Http2Stream;
import io.netty.util.concurrent.EventExecutor;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;

/**
 * Tracks the memory usage of one connection for the {@link CallBudget}, and frees memory on demand.
 * A proxy's connection carries calls from many clients, so each client has its own {@link Share}.
 * Confined to the event loop, except for the fields that the budget reads to choose a share.
 */
final class MeteredConnection extends ChannelDuplexHandler {
  static final Attributes.Key<MeteredConnection> KEY = Attributes.Key.create("raftbroker-meter");

  /** The client name under which all unauthenticated connections and calls are accounted. */
  static final String UNAUTHENTICATED = "unauthenticated";

  /** The estimated memory used by a handshake, including the TLS buffers. */
  private static final long HANDSHAKE_BYTES = 32 << 10;

  private static final long RESET_WINDOW_NANOS = TimeUnit.SECONDS.toNanos(10);

  private final Channel channel;
  private final CallBudget budget;
  private final long acceptedNanos = System.nanoTime();
  private final Map<String, Share> shares = new ConcurrentHashMap<>();
  private final Map<Integer, MeteredCall> callByStream = new HashMap<>();
  private final Set<MeteredCall> withUnreadResponses = new LinkedHashSet<>();
  private final AtomicBoolean enforcing = new AtomicBoolean();
  private final Share unauthenticated = share(UNAUTHENTICATED);
  private volatile Share owner = unauthenticated;
  private @Nullable Frames frames;

  /**
   * The bytes received before authentication. All of them are counted, because the handshake may
   * retain them.
   */
  private long handshakeBytes;

  private long unsentBytes;
  private int newestStream;
  private boolean isShared;
  private boolean closed;

  MeteredConnection(Channel channel, CallBudget budget) {
    this.channel = channel;
    this.budget = budget;
  }

  static MeteredConnection of(Attributes transport) {
    return Objects.requireNonNull(transport.get(KEY), "the server has no call budget");
  }

  EventExecutor loop() {
    return channel.eventLoop();
  }

  Share share(String client) {
    return shares.computeIfAbsent(client, Share::new);
  }

  Stream<Share> shares() {
    return shares.values().stream();
  }

  /** Makes the client this connection's owner, unless the connection already has an owner. */
  void authenticate(String client) {
    if (owner == unauthenticated) {
      owner.count(-handshakeBytes - unsentBytes);
      unsentBytes = 0;
      owner = share(client);
      ConnectionOwner.authenticate(channel, client);
    }
  }

  /**
   * Marks the connection as shared and disables its stream reset limit. Otherwise, one client of a
   * proxy could exceed the limit and disconnect all other clients.
   */
  void markShared() {
    isShared = true;
  }

  /**
   * Marks this as a peer connection. Peer connections are exempt from throttling, because they
   * carry traffic for all clients.
   */
  void markPeer() {
    markShared();
    channel.pipeline().get(ReadThrottle.class).disable();
  }

  /** Returns the call whose headers are being read. */
  MeteredCall newestCall() {
    return Objects.requireNonNull(callByStream.get(newestStream));
  }

  /** Returns how far a stream's outbound flow-control window is below its initial size. */
  long windowDecrease(Http2Stream stream) {
    var controller = Objects.requireNonNull(frames).http2.encoder().flowController();
    return (long) controller.initialWindowSize() - controller.windowSize(stream);
  }

  /** Sets the inbound window that is restored whenever gRPC has consumed half of it. */
  void setWindow(Http2Stream stream, int bytes) {
    changeWindow(
        stream, flow -> flow.incrementWindowSize(stream, bytes - flow.initialWindowSize(stream)));
  }

  /** Lets the client send this many bytes in addition to the stream's window, once. */
  void openWindow(Http2Stream stream, int bytes) {
    changeWindow(
        stream,
        flow -> {
          float ratio = flow.windowUpdateRatio(stream);
          flow.incrementWindowSize(stream, bytes);
          flow.windowUpdateRatio(stream, Math.nextDown(1f)); // forces a WINDOW_UPDATE frame
          flow.windowUpdateRatio(stream, ratio);
          flow.incrementWindowSize(stream, -bytes);
        });
  }

  private interface WindowChange {
    void apply(DefaultHttp2LocalFlowController flow) throws Http2Exception;
  }

  private void changeWindow(Http2Stream stream, WindowChange change) {
    if (closed || stream.state() == Http2Stream.State.CLOSED) {
      return;
    }
    Http2ConnectionHandler http2 = Objects.requireNonNull(frames).http2;
    ChannelHandlerContext context = channel.pipeline().context(http2);
    try {
      change.apply((DefaultHttp2LocalFlowController) http2.decoder().flowController());
    } catch (Http2Exception e) {
      http2.onError(context, true, e);
    }
    context.flush();
  }

  /** Ends a call with an error, and frees its memory without waiting for the client. */
  void reset(MeteredCall call, BrokerException cause) {
    if (!closed) {
      Objects.requireNonNull(frames).reset(call.stream(), budget.status(cause));
    }
  }

  void watchResponses(MeteredCall call) {
    withUnreadResponses.add(call);
  }

  @Override
  public void channelActive(ChannelHandlerContext context) {
    budget.add(channel, this);
    var _ = channel.closeFuture().addListener(done -> releaseAll());
    countHandshake(HANDSHAKE_BYTES);
    context.fireChannelActive();
    budget.enforce();
  }

  @Override
  public void handlerRemoved(ChannelHandlerContext context) {
    budget.remove(channel, this);
  }

  @Override
  public void channelRead(ChannelHandlerContext context, Object data) {
    countHandshake(((ByteBuf) data).readableBytes());
    context.fireChannelRead(data);
    countUnsent();
    budget.enforce();
  }

  @Override
  public void flush(ChannelHandlerContext context) {
    withUnreadResponses.removeIf(MeteredCall::releaseWritten);
    context.flush();
    countUnsent();
  }

  @Override
  public void channelWritabilityChanged(ChannelHandlerContext context) {
    countUnsent();
    context.fireChannelWritabilityChanged();
  }

  /**
   * Accounts for the socket's unsent bytes, because errors and ping responses bypass flow control.
   */
  private void countUnsent() {
    long unsent = channel.isActive() ? channel.bytesBeforeWritable() : 0;
    if (unsent != Long.MAX_VALUE) { // Netty returns this value while closing the channel
      owner.count(unsent - unsentBytes);
      unsentBytes = unsent;
    }
  }

  private void countHandshake(long more) {
    if (owner == unauthenticated) {
      handshakeBytes += more;
      owner.count(more);
    }
  }

  /** Starts metering calls. Call it after the HTTP/2 preface, before the first call. */
  void meterCalls(int maxResets) {
    Http2ConnectionHandler http2 = channel.pipeline().get(Http2ConnectionHandler.class);
    frames = new Frames(http2, maxResets);
    http2.decoder().frameListener(frames);
    setWindow(http2.connection().connectionStream(), InboundFlow.MAX_WINDOW_BYTES);
    http2
        .connection()
        .addListener(
            new Http2ConnectionAdapter() {
              @Override
              public void onStreamActive(Http2Stream stream) {
                newestStream = stream.id();
                callByStream.put(
                    newestStream, new MeteredCall(MeteredConnection.this, stream, budget));
              }

              @Override
              public void onStreamClosed(Http2Stream stream) {
                MeteredCall call = callByStream.remove(stream.id());
                if (call != null) {
                  withUnreadResponses.remove(call);
                  call.end();
                }
              }
            });
  }

  /**
   * Closes the connection immediately, bypassing the handlers' graceful shutdown, which would wait
   * for open calls.
   */
  private void abort() {
    releaseAll();
    channel.unsafe().close(channel.voidPromise());
  }

  private void releaseAll() {
    shares.values().forEach(share -> share.count(-share.bytes));
    closed = true;
  }

  /** The memory that one client uses on this connection. */
  final class Share {
    private final String client;
    private final ResponseBudget.Flow flow;
    private volatile long bytes;

    private Share(String client) {
      this.client = client;
      this.flow = new ResponseBudget.Flow(client);
    }

    String client() {
      return client;
    }

    ConnectionOwner connectionOwner() {
      return ConnectionOwner.of(channel).network();
    }

    long bytes() {
      return bytes;
    }

    ResponseBudget.Reservation openReservation(Consumer<BrokerException> reset) {
      return budget.responses().open(flow, reset);
    }

    /**
     * Returns the priority for load shedding; the share with the highest value is shed first.
     * Authenticated shares are ranked by size. Unauthenticated connections are ranked by age,
     * because a new connection may be about to authenticate.
     */
    long rank() {
      return owner == unauthenticated ? -acceptedNanos : bytes;
    }

    EventExecutor loop() {
      return channel.eventLoop();
    }

    boolean isOnThisLoop() {
      return loop().inEventLoop();
    }

    void count(long more) {
      if (closed || more == 0) {
        return;
      }
      budget.count(more);
      bytes = more + bytes(); // safe: this thread is the only writer
      if (more > 0) {
        enforceOnItsLoop();
      } else if (bytes == 0 && this != owner && this != unauthenticated) {
        shares.remove(client);
      }
    }

    private void enforceOnItsLoop() {
      if (budget.isExceeded() && enforcing.compareAndSet(false, true)) {
        loop()
            .execute(() -> {
              enforcing.set(false);
              budget.enforce();
            });
      }
    }

    /**
     * Frees at least a quarter of this share, by ending calls if that suffices: first those that
     * have not been uploaded yet, and then the largest.
     */
    void shed() {
      long keptBytes = bytes - Math.max(1, bytes / 4);
      if (owner != unauthenticated && frames != null) {
        List<MeteredCall> victims =
            callByStream.values().stream()
                .filter(call -> call.share() == this)
                .sorted(
                    Comparator.comparing((MeteredCall call) -> call.inbound().isWaiting())
                        .thenComparingLong(MeteredCall::bytes)
                        .thenComparingInt(call -> call.stream().id())
                        .reversed())
                .toList();
        for (int i = 0; i < victims.size() && bytes > keptBytes; i++) {
          MeteredCall call = victims.get(i);
          reset(call, budget.exceededBy(call));
        }
      }
      if (bytes > keptBytes && this == owner) {
        abort();
      }
    }
  }

  /** Intercepts each HTTP/2 frame before it reaches gRPC. */
  private final class Frames extends Http2FrameListenerDecorator {
    private final Http2ConnectionHandler http2;
    private final int maxResets;
    private long resetWindowStartNanos = System.nanoTime();
    private int resets;

    Frames(Http2ConnectionHandler http2, int maxResets) {
      super(http2.decoder().frameListener());
      this.http2 = http2;
      this.maxResets = maxResets;
    }

    /**
     * Ends a call on both sides. The gRPC server sees a cancellation. The client receives the
     * status ahead of any queued responses, which are dropped.
     */
    void reset(Http2Stream stream, Status status) {
      if (stream.state() == Http2Stream.State.CLOSED) {
        return;
      }
      ChannelHandlerContext context = channel.pipeline().context(http2);
      if (stream.state().localSideOpen()) {
        var _ =
            http2
                .encoder()
                .frameWriter()
                .writeHeaders(
                    context, stream.id(), trailers(stream, status), 0, true, context.newPromise());
      }
      try {
        super.onRstStreamRead(context, stream.id(), Http2Error.CANCEL.code());
      } catch (Http2Exception e) {
        http2.onError(context, false, e);
      }
      var _ =
          http2.resetStream(context, stream.id(), Http2Error.NO_ERROR.code(), context.newPromise());
      stream.close(); // do not wait for the client to read the frame
      context.flush();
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
      if (closed) {
        return;
      }
      MeteredCall call = callByStream.get(stream);
      if (call != null) {
        call.countHeaders(length(headers.authority()) + length(headers.path()));
      }
      super.onHeadersRead(context, stream, headers, dependency, weight, exclusive, padding, last);
      // Enforce the budget for each call, because header compression lets a single read start
      // thousands of calls with large headers.
      budget.enforce();
    }

    private static Http2Headers trailers(Http2Stream stream, Status status) {
      Http2Headers headers = new DefaultHttp2Headers();
      if (!stream.isHeadersSent()) {
        headers.status("200").add("content-type", "application/grpc");
      }
      return headers
          .addInt("grpc-status", status.getCode())
          .add(
              "grpc-message",
              URLEncoder.encode(status.getMessage(), StandardCharsets.UTF_8).replace('+', ' '))
          .add("grpc-status-details-bin", Base64.getEncoder().encodeToString(status.toByteArray()));
    }

    private static int length(@Nullable CharSequence header) {
      return header == null ? 0 : header.length();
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
      call.inbound().onData(data, last);
      // Copy the data, because even a one-byte slice would retain the entire read buffer.
      ByteBuf copy = context.alloc().buffer(data.readableBytes());
      try {
        return super.onDataRead(context, stream, copy.writeBytes(data), padding, last);
      } finally {
        copy.release();
        budget.enforce(); // per frame, because one read may contain many compressed requests
      }
    }

    @Override
    public void onWindowUpdateRead(ChannelHandlerContext context, int stream, int increment)
        throws Http2Exception {
      MeteredCall call = callByStream.get(stream);
      if (call != null) {
        call.onWindowUpdate(increment);
      }
      super.onWindowUpdateRead(context, stream, increment);
    }

    /** Mitigates the rapid reset attack (CVE-2023-44487). */
    @Override
    public void onRstStreamRead(ChannelHandlerContext context, int stream, long code)
        throws Http2Exception {
      long now = System.nanoTime();
      if (now - resetWindowStartNanos > RESET_WINDOW_NANOS) {
        resetWindowStartNanos = now;
        resets = 0;
      }
      if (!isShared && ++resets > maxResets) {
        throw Http2Exception.connectionError(
            Http2Error.ENHANCE_YOUR_CALM, "too many stream resets");
      }
      super.onRstStreamRead(context, stream, code);
    }
  }
}
