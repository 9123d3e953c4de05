package org.raftbroker.server.transport;

import com.google.rpc.Status;
import io.grpc.Attributes;
import io.grpc.Grpc;
import io.grpc.Metadata;
import io.grpc.ServerStreamTracer;
import io.grpc.ServerTransportFilter;
import io.grpc.netty.NettyServerBuilder;
import io.netty.channel.Channel;
import io.netty.channel.ChannelHandler;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import java.net.SocketAddress;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.server.transport.MeteredConnection.Share;
import org.raftbroker.time.FairLimiter;
import org.raftbroker.time.SystemScheduler;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Limits the memory retained by all open calls on a gRPC port. Above the limit, it finds the client
 * that retains the most memory and cancels that client's calls. Rejecting new calls instead would
 * let one client lock out the others, and a rejected call also retains memory until the client
 * closes it.
 *
 * <p>Installed as a handler on the listening channel, where it sees each accepted connection.
 * Thread-safe.
 */
@ChannelHandler.Sharable
public final class CallBudget extends ChannelInboundHandlerAdapter {
  private static final Logger log = LoggerFactory.getLogger(CallBudget.class);

  private static final long WARNING_PERIOD_NANOS = TimeUnit.MINUTES.toNanos(1);
  private static final int SHED_FRACTION = 32;

  private final long maxBytes;

  /**
   * The hard memory limit. Normally, only the event loop that serves the largest memory consumer
   * cancels calls. Above this limit, other event loops do not wait for that loop: each may cancel
   * the calls of the largest consumer that it serves.
   */
  private final long urgentBytes;

  private final Map<Ends, MeteredConnection> connections = new ConcurrentHashMap<>();
  private final AtomicLong bytes = new AtomicLong();
  private final AtomicBoolean isHandedOff = new AtomicBoolean();
  private volatile long nextWarningNanos = System.nanoTime();

  private final EventLoops loops;
  private final ResponseBudget responses;
  private final FairLimiter uploads;
  private final ThrottleBudget throttled;
  private final int maxRequestBytes;
  private final Function<BrokerException, Status> statuses;
  private final AtomicInteger requestStreams = new AtomicInteger();

  private record Ends(@Nullable SocketAddress remote, @Nullable SocketAddress local) {
    static Ends of(Channel channel) {
      return new Ends(channel.remoteAddress(), channel.localAddress());
    }
  }

  /**
   * Creates the budget.
   *
   * @param responseBytes the size of the separate {@link ResponseBudget}
   * @param maxRequestBytes the largest request that the server accepts
   * @param statuses converts the errors with which calls are ended
   */
  public CallBudget(
      EventLoops loops,
      long maxBytes,
      long responseBytes,
      int maxRequestBytes,
      Function<BrokerException, Status> statuses) {
    this.loops = loops;
    this.maxBytes = maxBytes;
    this.urgentBytes = maxBytes + maxBytes / 4;
    this.responses = new ResponseBudget(responseBytes, new SystemScheduler(loops.next()));
    this.uploads = FairLimiter.shared(maxBytes / 4);
    this.throttled = new ThrottleBudget(maxBytes);
    this.maxRequestBytes = maxRequestBytes;
    this.statuses = statuses;
  }

  /** Returns the part of the budget from which {@link InboundFlow} reserves large requests. */
  FairLimiter uploads() {
    return uploads;
  }

  ThrottleBudget throttled() {
    return throttled;
  }

  int maxRequestBytes() {
    return maxRequestBytes;
  }

  void countStreams(int more) {
    requestStreams.addAndGet(more);
  }

  /** Returns how far each stream of requests may run ahead of its handler. */
  long readAheadBytes() {
    return maxBytes / 8 / Math.max(2, requestStreams.get());
  }

  Status status(BrokerException cause) {
    return statuses.apply(cause);
  }

  BrokerException exceededBy(MeteredCall call) {
    return new BrokerException(
        call.hasRequest() ? Reason.OVERLOADED : Reason.TOO_MANY_PENDING,
        "open calls use more than %s bytes on this node, and %s uses the most; open fewer calls at a time, or increase BROKER_MEMORY"
            .formatted(maxBytes, call.client()));
  }

  public ResponseBudget responses() {
    return responses;
  }

  /**
   * Configures a server to report its calls. This handler must be installed on the server's
   * listening channel.
   *
   * @param maxResets how many streams a client's connection may reset within 10 s
   */
  public void watch(NettyServerBuilder server, int maxResets) {
    server.flowControlWindow(InboundFlow.WINDOW_BYTES);
    server.addStreamTracerFactory(
        new ServerStreamTracer.Factory() {
          @Override
          public ServerStreamTracer newServerStreamTracer(String method, Metadata headers) {
            return new MeteredCall.Tracer();
          }
        });
    server.addTransportFilter(
        new ServerTransportFilter() {
          @Override
          public Attributes transportReady(Attributes transport) {
            SocketAddress remote = transport.get(Grpc.TRANSPORT_ATTR_REMOTE_ADDR);
            SocketAddress local = transport.get(Grpc.TRANSPORT_ATTR_LOCAL_ADDR);
            MeteredConnection connection =
                Objects.requireNonNull(connections.get(new Ends(remote, local)));
            connection.meterCalls(maxResets);
            return transport.toBuilder().set(MeteredConnection.KEY, connection).build();
          }
        });
  }

  /**
   * Charges a connection to the proxy that has opened it. Must be called on the connection's event
   * loop.
   */
  public static void chargeToProxy(Attributes transport, String proxy) {
    MeteredConnection connection = MeteredConnection.of(transport);
    connection.authenticate(proxy);
    connection.markShared();
  }

  @Override
  public void channelRead(ChannelHandlerContext port, Object accepted) {
    Channel channel = (Channel) accepted;
    channel.pipeline().addFirst(new MeteredConnection(channel, this));
    port.fireChannelRead(channel);
  }

  void add(Channel channel, MeteredConnection connection) {
    connections.put(Ends.of(channel), connection);
    channel.pipeline().addFirst(new ReadThrottle(loops.scheduler()));
  }

  void remove(Channel channel, MeteredConnection connection) {
    connections.remove(Ends.of(channel), connection);
  }

  void count(long more) {
    bytes.addAndGet(more);
  }

  boolean isExceeded() {
    return bytes.get() > maxBytes;
  }

  /**
   * Frees memory if the limit is exceeded. Must be called on an event loop, but not from within a
   * handler.
   */
  void enforce() {
    while (isExceeded() && (!isHandedOff.get() || bytes.get() > urgentBytes)) {
      List<Share> all =
          connections.values().stream()
              .flatMap(MeteredConnection::shares)
              .filter(share -> share.bytes() > 0)
              .toList();
      // Find the client that uses the most memory, and then its largest connection owner. The
      // second step tells unauthenticated clients apart by address.
      List<Share> greediest =
          largestGroup(largestGroup(all, Share::client), Share::connectionOwner);
      if (greediest.isEmpty()) {
        return;
      }
      Share first = Collections.max(greediest, Comparator.comparingLong(Share::rank));
      warn(first);
      if (!first.isOnThisLoop()) {
        handOff(first);
        greediest = largestGroup(all.stream().filter(Share::isOnThisLoop).toList(), Share::client);
        if (bytes.get() <= urgentBytes || sum(greediest) < maxBytes / 4) {
          return;
        }
      }
      shed(greediest);
    }
  }

  private void handOff(Share share) {
    if (isHandedOff.compareAndSet(false, true)) {
      share
          .loop()
          .execute(() -> {
            isHandedOff.set(false);
            enforce();
          });
    }
  }

  /**
   * Frees memory held by clients on this event loop, in priority order. Frees more than necessary,
   * so that the search for the largest memory user rarely has to run.
   */
  private void shed(List<Share> shares) {
    long target = bytes.get() - sum(shares) / SHED_FRACTION;
    for (Share share :
        shares.stream()
            .filter(Share::isOnThisLoop)
            .sorted(Comparator.comparingLong(Share::rank).reversed())
            .toList()) {
      share.shed();
      if (bytes.get() <= target) {
        return;
      }
    }
  }

  private static List<Share> largestGroup(List<Share> shares, Function<Share, Object> key) {
    return shares.stream().collect(Collectors.groupingBy(key)).values().stream()
        .max(Comparator.comparingLong(CallBudget::sum))
        .orElse(List.of());
  }

  private static long sum(List<Share> shares) {
    return shares.stream().mapToLong(Share::bytes).sum();
  }

  private void warn(Share greediest) {
    long now = System.nanoTime();
    if (now - nextWarningNanos >= 0) {
      nextWarningNanos = now + WARNING_PERIOD_NANOS;
      log.atWarn()
          .addKeyValue("client", greediest.client())
          .addKeyValue("limit", maxBytes)
          .log(
              "open calls exceed their memory budget; cancelling calls of the client with"
                  + " the highest usage");
    }
  }
}
