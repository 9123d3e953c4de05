package org.raftbroker.server.transport;

import io.netty.buffer.ByteBuf;
import io.netty.channel.Channel;
import io.netty.channel.ChannelDuplexHandler;
import io.netty.channel.ChannelHandler;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.handler.codec.http2.Http2ConnectionHandler;
import java.net.SocketAddress;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/**
 * Limits the memory of connections on which nobody has authenticated yet. Refusing their calls is
 * not enough: a call keeps its memory until the client ends it, too. Over the limit, the oldest of
 * these connections are closed.
 *
 * <p>It is a handler of the port's own channel, which receives each accepted connection. Any
 * thread.
 */
@ChannelHandler.Sharable
public final class Strangers extends ChannelInboundHandlerAdapter {
  private static final long MAX_BYTES = 32 << 20;

  // Estimates, which allow a thousand connections or eight thousand calls.
  private static final long CONNECTION_BYTES = 32 << 10;
  private static final long CALL_BYTES = 4 << 10;

  private final Map<SocketAddress, Channel> byAddress = new ConcurrentHashMap<>();

  // Guarded by this; oldest first.
  private final Map<Channel, Long> bytesByConnection = new LinkedHashMap<>();
  private long bytes;

  @Override
  public void channelRead(ChannelHandlerContext port, Object accepted) {
    Channel connection = (Channel) accepted;
    connection.pipeline().addFirst(new Meter(connection));
    port.fireChannelRead(connection);
  }

  /** Stops counting a client's connection, because it has authenticated. */
  public void admit(@Nullable SocketAddress client) {
    Channel connection = client == null ? null : byAddress.remove(client);
    if (connection != null) {
      forget(connection);
    }
  }

  private synchronized void add(Channel connection) {
    bytesByConnection.put(connection, 0L);
    update(connection, CONNECTION_BYTES);
  }

  /** Records what a connection may use by now, and returns whether it is still counted. */
  private synchronized boolean update(Channel connection, long now) {
    Long before = bytesByConnection.replace(connection, now);
    if (before == null) {
      return false;
    }
    bytes += now - before;
    while (bytes > MAX_BYTES) {
      cut(bytesByConnection.keySet().iterator().next());
    }
    return true;
  }

  private synchronized boolean forget(Channel connection) {
    Long counted = bytesByConnection.remove(connection);
    bytes -= counted == null ? 0 : counted;
    return counted != null;
  }

  /** Closes a stranger's connection without its handlers, which would wait for its calls. */
  private void cut(Channel connection) {
    if (forget(connection)) {
      connection.config().setAutoRead(false);
      connection.eventLoop().execute(() -> connection.unsafe().close(connection.voidPromise()));
    }
  }

  /**
   * Counts the bytes that one connection has sent, and its open calls. Only touched on its event
   * loop.
   */
  private final class Meter extends ChannelDuplexHandler {
    private final Channel connection;
    private long received;

    Meter(Channel connection) {
      this.connection = connection;
    }

    @Override
    public void channelActive(ChannelHandlerContext context) {
      SocketAddress client = connection.remoteAddress();
      byAddress.put(client, connection);
      add(connection);
      var unused =
          connection
              .closeFuture()
              .addListener(
                  closed -> {
                    byAddress.remove(client, connection);
                    forget(connection);
                  });
      context.fireChannelActive();
    }

    @Override
    public void channelRead(ChannelHandlerContext context, Object data) {
      received += ((ByteBuf) data).readableBytes();
      context.fireChannelRead(data);
      if (!count()) {
        connection.pipeline().remove(this);
      }
    }

    /** Counts again, because calls that arrive with the handshake begin only after their read. */
    @Override
    public void flush(ChannelHandlerContext context) {
      context.flush();
      count();
    }

    private boolean count() {
      if (!connection.isWritable()) {
        cut(connection); // it does not read its refusals
      }
      Http2ConnectionHandler http2 = connection.pipeline().get(Http2ConnectionHandler.class);
      long calls = http2 == null ? 0 : http2.connection().numActiveStreams();
      return update(connection, CONNECTION_BYTES + received + calls * CALL_BYTES);
    }
  }
}
