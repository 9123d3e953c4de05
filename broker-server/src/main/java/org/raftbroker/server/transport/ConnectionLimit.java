package org.raftbroker.server.transport;

import com.sun.management.UnixOperatingSystemMXBean;
import io.netty.channel.Channel;
import io.netty.channel.ChannelHandler;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import java.lang.management.ManagementFactory;
import java.net.SocketAddress;
import java.util.Iterator;
import java.util.LinkedHashSet;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Limits the number of open connections of a port. At the limit, a new connection replaces an old
 * one that is not in use, so that idle clients cannot keep others out. If all connections are in
 * use, the new one is closed.
 *
 * <p>It is a handler of the port's own channel, which receives each accepted connection. Any
 * thread.
 */
@ChannelHandler.Sharable
public final class ConnectionLimit extends ChannelInboundHandlerAdapter {
  private static final Logger log = LoggerFactory.getLogger(ConnectionLimit.class);

  /** How a client uses its connection. Connections are closed in this order. */
  public enum Use {
    /** It has not sent a request since it connected. */
    NEVER,
    /** It has sent requests, and none is in progress. If it is closed, the client reconnects. */
    NOT_NOW,
    NOW
  }

  /** An idle connection needs 7 KiB of heap: together, they need up to an eighth of it. */
  private static final int HEAP_BYTES_OF_ONE = 64 * 1024;

  /** How many connections are checked to find one to close, before the next search continues. */
  private static final int SEARCHED = 64;

  private final int maxConnections;
  private final String limit;
  private final Function<Channel, Use> use;
  private final LongAdder refused = new LongAdder();

  // Guarded by this. Ordered by when they were accepted or last found in use, oldest first.
  private final Set<Channel> open = new LinkedHashSet<>();
  private boolean isFull;

  /**
   * Creates the limit.
   *
   * @param limit where the limit comes from, for the operator
   * @param use returns how a connection is used; called on any thread, and again on the
   *     connection's own thread before it is closed
   */
  public ConnectionLimit(int maxConnections, String limit, Function<Channel, Use> use) {
    this.maxConnections = maxConnections;
    this.limit = limit;
    this.use = use;
  }

  /** Returns a limit that fits the heap and half of the files that this process may open. */
  public static ConnectionLimit ofThisProcess(Function<Channel, Use> use) {
    long byHeap = Runtime.getRuntime().maxMemory() / HEAP_BYTES_OF_ONE;
    // The store, the log and other nodes need the other half: without files, a shard stops.
    long byFiles =
        ManagementFactory.getOperatingSystemMXBean() instanceof UnixOperatingSystemMXBean system
            ? system.getMaxFileDescriptorCount() / 2
            : Long.MAX_VALUE;
    return new ConnectionLimit(
        (int) Math.min(Integer.MAX_VALUE, Math.min(byHeap, byFiles)),
        byHeap < byFiles
            ? "16 for each MiB of heap; a larger heap takes more (-Xmx)"
            : "half of the files that the process may open; raise that (ulimit -n)",
        use);
  }

  @Override
  public void channelRead(ChannelHandlerContext context, Object accepted) {
    Channel connection = (Channel) accepted;
    if (!admit(connection)) {
      refused.increment();
      connection.unsafe().closeForcibly();
      return;
    }
    var unused = connection.closeFuture().addListener(closed -> remove(connection));
    context.fireChannelRead(connection);
  }

  private synchronized boolean admit(Channel connection) {
    if (open.size() >= maxConnections) {
      sayThatItIsFull();
      Channel leaving = findOneToClose();
      if (leaving == null) {
        return false;
      }
      open.remove(leaving);
      leaving.eventLoop().execute(() -> closeUnlessInUse(leaving));
    }
    open.add(connection);
    return true;
  }

  private void sayThatItIsFull() {
    if (!isFull) {
      isFull = true;
      log.atWarn()
          .addKeyValue("connections", open.size())
          .addKeyValue("limit", limit)
          .log("connection limit reached; closing unused connections for new ones");
    }
  }

  private @Nullable Channel findOneToClose() {
    Channel notInUse = null;
    for (int i = Math.min(SEARCHED, open.size()); i > 0; i--) {
      Iterator<Channel> oldest = open.iterator();
      Channel next = oldest.next();
      switch (use.apply(next)) {
        case NEVER -> {
          return next;
        }
        case NOT_NOW -> notInUse = notInUse == null ? next : notInUse;
        case NOW -> {}
      }
      oldest.remove();
      open.add(next);
    }
    return notInUse;
  }

  private void closeUnlessInUse(Channel leaving) {
    if (use.apply(leaving) != Use.NOW) {
      refused.increment();
      // Closes it without its handlers. They would say good-bye and wait up to ten seconds for a
      // client that may never answer.
      leaving.unsafe().close(leaving.voidPromise());
    } else if (leaving.isOpen()) {
      synchronized (this) {
        open.add(leaving); // temporarily exceeds the limit by one
      }
    }
  }

  private synchronized void remove(Channel connection) {
    open.remove(connection);
    if (open.size() < maxConnections / 2) {
      isFull = false;
    }
  }

  /** Tells a client to open a new connection, and closes this one after its calls. */
  public synchronized void close(@Nullable SocketAddress client) {
    for (Channel connection : open) {
      if (Objects.equals(connection.remoteAddress(), client)) {
        // Later, so that the answer to the current call goes first.
        connection
            .eventLoop()
            .execute(
                () -> {
                  var unused = connection.close();
                });
      }
    }
  }

  /** Returns the number of open connections. */
  public synchronized int connections() {
    return open.size();
  }

  /** Returns how many connections have been closed because of the limit since the start. */
  public long refused() {
    return refused.sum();
  }
}
