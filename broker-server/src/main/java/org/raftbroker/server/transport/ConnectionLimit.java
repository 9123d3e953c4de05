package org.raftbroker.server.transport;

import com.sun.management.UnixOperatingSystemMXBean;
import io.netty.channel.Channel;
import io.netty.channel.ChannelHandler;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import java.lang.management.ManagementFactory;
import java.net.SocketAddress;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Limits the number of open connections of a port. At the limit, a new connection replaces one of
 * the {@link ConnectionOwner} that has the most, so no client can lock out another.
 *
 * <p>It is a handler of the port's own channel, which receives each accepted connection. Any
 * thread.
 */
@ChannelHandler.Sharable
public final class ConnectionLimit extends ChannelInboundHandlerAdapter {
  private static final Logger log = LoggerFactory.getLogger(ConnectionLimit.class);

  /**
   * Connections that have not authenticated yet are entitled to an eighth of the slots. Beyond that
   * they only replace each other.
   */
  private static final int UNAUTHENTICATED_FRACTION = 8;

  /** An idle connection needs 7 KiB of heap: together, they need up to an eighth of it. */
  private static final int HEAP_BYTES_OF_ONE = 64 * 1024;

  private final int maxConnections;
  private final String limit;
  private final Predicate<Channel> isIdle;
  private final LongAdder refused = new LongAdder();

  // Guarded by this. Oldest first.
  private final Set<Channel> open = new LinkedHashSet<>();
  private boolean isFull;

  /**
   * Creates the limit.
   *
   * @param limit where the limit comes from, for the operator
   * @param isIdle whether an authenticated connection has no open calls; called on any thread
   */
  public ConnectionLimit(int maxConnections, String limit, Predicate<Channel> isIdle) {
    this.maxConnections = maxConnections;
    this.limit = limit;
    this.isIdle = isIdle;
  }

  /** Returns a limit that fits the heap and half of the files that this process may open. */
  public static ConnectionLimit ofThisProcess(Predicate<Channel> isIdle) {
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
        isIdle);
  }

  @Override
  public void channelRead(ChannelHandlerContext context, Object accepted) {
    Channel connection = (Channel) accepted;
    admit(connection);
    var unused = connection.closeFuture().addListener(closed -> remove(connection));
    context.fireChannelRead(connection);
  }

  private synchronized void admit(Channel connection) {
    if (open.size() >= maxConnections) {
      warnOnce();
      Channel evicted = chooseEviction();
      open.remove(evicted);
      refused.increment();
      // Bypasses the handlers, whose graceful shutdown would wait for the client.
      evicted.eventLoop().execute(() -> evicted.unsafe().close(evicted.voidPromise()));
    }
    open.add(connection);
  }

  private void warnOnce() {
    if (!isFull) {
      isFull = true;
      log.atWarn()
          .addKeyValue("connections", open.size())
          .addKeyValue("limit", limit)
          .log("connection limit reached; closing connections of the client with the most");
    }
  }

  private Channel chooseEviction() {
    List<Channel> unauthenticated =
        open.stream().filter(each -> !ConnectionOwner.of(each).isAuthenticated()).toList();
    if (unauthenticated.size() > maxConnections / UNAUTHENTICATED_FRACTION) {
      return ofLargestOwner(unauthenticated).get(0); // a newer one may be about to authenticate
    }
    List<Channel> candidates = ofLargestOwner(open);
    return candidates.stream()
        .filter(isIdle)
        .findFirst()
        .orElse(candidates.get(candidates.size() - 1));
  }

  /**
   * Returns the connections of the owner with the most. In a tie, the oldest connection decides.
   */
  private static List<Channel> ofLargestOwner(Collection<Channel> connections) {
    return Collections.max(
        connections.stream()
            .collect(
                Collectors.groupingBy(ConnectionOwner::of, LinkedHashMap::new, Collectors.toList()))
            .values(),
        Comparator.comparingInt(List::size));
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
