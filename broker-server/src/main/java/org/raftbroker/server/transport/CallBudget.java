package org.raftbroker.server.transport;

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
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Limits the memory that the open calls of a gRPC port keep, whatever their methods. Over the
 * limit, the client that keeps the most loses calls. Refusing new calls instead would let one
 * client lock out the others, and a refused call keeps its memory until the client ends it, too.
 *
 * <p>It is a handler of the port's own channel, which receives each accepted connection. Any
 * thread.
 */
@ChannelHandler.Sharable
public final class CallBudget extends ChannelInboundHandlerAdapter {
  private static final Logger log = LoggerFactory.getLogger(CallBudget.class);

  private static final long WARNING_PERIOD_NANOS = TimeUnit.MINUTES.toNanos(1);

  private final long maxBytes = Runtime.getRuntime().maxMemory() / 4;

  /** Above this, an event loop no longer waits for another one to free memory. */
  private final long urgentBytes = maxBytes + maxBytes / 4;

  private final Map<Ends, MeteredConnection> connections = new ConcurrentHashMap<>();
  private final AtomicLong bytes = new AtomicLong();
  private volatile long nextWarningNanos = System.nanoTime();

  private record Ends(SocketAddress remote, SocketAddress local) {}

  /** Makes a server report its calls. Its port must have this handler. */
  public void watch(NettyServerBuilder server) {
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
                remote == null || local == null ? null : connections.get(new Ends(remote, local));
            if (connection == null) {
              return transport; // it was closed during this read
            }
            connection.meterCalls();
            return transport.toBuilder().set(MeteredConnection.KEY, connection).build();
          }
        });
  }

  /**
   * Counts a connection for this client from now on, unless it has one already. Until then it
   * belongs to the strangers, who together count as one client. On the connection's event loop.
   */
  public static void admit(Attributes transport, String client) {
    MeteredConnection connection = transport.get(MeteredConnection.KEY);
    if (connection != null) {
      connection.admit(client);
    }
  }

  @Override
  public void channelRead(ChannelHandlerContext port, Object accepted) {
    Channel channel = (Channel) accepted;
    channel.pipeline().addFirst(new MeteredConnection(channel, this));
    port.fireChannelRead(channel);
  }

  void add(Channel channel, MeteredConnection connection) {
    Ends ends = new Ends(channel.remoteAddress(), channel.localAddress());
    connections.put(ends, connection);
    var unused = channel.closeFuture().addListener(closed -> connections.remove(ends, connection));
  }

  void count(long more) {
    bytes.addAndGet(more);
  }

  boolean isExceeded() {
    return bytes.get() > maxBytes;
  }

  /** Frees memory if the limit is exceeded. On an event loop, but not inside a handler's call. */
  void enforce() {
    while (isExceeded()) {
      List<MeteredConnection> candidates =
          connections.values().stream().filter(connection -> connection.bytes() > 0).toList();
      if (bytes.get() > urgentBytes) {
        candidates = candidates.stream().filter(MeteredConnection::isOnThisLoop).toList();
      }
      if (candidates.isEmpty()) {
        return;
      }
      MeteredConnection greediest = greediest(candidates);
      warn(greediest);
      if (!greediest.isOnThisLoop()) {
        greediest.enforceOnItsLoop();
        return;
      }
      greediest.shed();
    }
  }

  private static MeteredConnection greediest(Collection<MeteredConnection> candidates) {
    return candidates.stream()
        .collect(Collectors.groupingBy(MeteredConnection::client))
        .values()
        .stream()
        .max(
            Comparator.comparingLong(
                ofClient -> ofClient.stream().mapToLong(MeteredConnection::bytes).sum()))
        .flatMap(
            ofClient -> ofClient.stream().max(Comparator.comparingLong(MeteredConnection::rank)))
        .orElseThrow();
  }

  private void warn(MeteredConnection greediest) {
    long now = System.nanoTime();
    if (now - nextWarningNanos >= 0) {
      nextWarningNanos = now + WARNING_PERIOD_NANOS;
      log.atWarn()
          .addKeyValue("client", greediest.client())
          .addKeyValue("limit", maxBytes)
          .log("open calls use a quarter of the heap; cancelling some of the client with the most");
    }
  }
}
