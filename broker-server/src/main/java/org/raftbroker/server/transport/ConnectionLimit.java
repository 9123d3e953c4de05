package org.raftbroker.server.transport;

import com.sun.management.UnixOperatingSystemMXBean;
import io.netty.channel.Channel;
import io.netty.channel.ChannelHandler;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import java.lang.management.ManagementFactory;
import java.net.SocketAddress;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Limits the number of open connections on a port. At the limit, the {@link ConnectionOwner} with
 * the most connections loses one of them to make room for the new connection, so no client can lock
 * out another.
 *
 * <p>Installed as a handler on the listening channel, where it sees each accepted connection.
 * Thread-safe.
 */
@ChannelHandler.Sharable
public final class ConnectionLimit extends ChannelInboundHandlerAdapter {
  private static final Logger log = LoggerFactory.getLogger(ConnectionLimit.class);

  /**
   * Unauthenticated connections may claim one eighth of the connection limit. Beyond that share,
   * they can only evict each other.
   */
  private static final int UNAUTHENTICATED_FRACTION = 8;

  /** The heap that an idle connection uses. */
  private static final int HEAP_BYTES_PER_CONNECTION = 7 * 1024;

  private final int maxConnections;
  private final String limit;
  private final Predicate<Channel> isIdle;
  private final LongAdder rejected = new LongAdder();

  // The open connections, oldest first. Guarded by this.
  private final Set<Channel> open = new LinkedHashSet<>();
  private boolean isFull;

  /**
   * Creates the limit.
   *
   * @param limit a human-readable description of what determines the limit
   * @param isIdle whether an authenticated connection has no open calls; called on any thread
   */
  public ConnectionLimit(int maxConnections, String limit, Predicate<Channel> isIdle) {
    this.maxConnections = maxConnections;
    this.limit = limit;
    this.isIdle = isIdle;
  }

  /**
   * Returns a connection limit derived from a heap budget and half of the process's file descriptor
   * limit.
   */
  public static ConnectionLimit ofThisProcess(long heapBytes, Predicate<Channel> isIdle) {
    long byHeap = heapBytes / HEAP_BYTES_PER_CONNECTION;
    // Reserve half of the file descriptors for the store, the log and peer connections, because a
    // shard stops if no descriptors are left.
    long byFiles =
        ManagementFactory.getOperatingSystemMXBean() instanceof UnixOperatingSystemMXBean system
            ? system.getMaxFileDescriptorCount() / 2
            : Long.MAX_VALUE;
    return new ConnectionLimit(
        (int) Math.min(Integer.MAX_VALUE, Math.min(byHeap, byFiles)),
        byHeap < byFiles
            ? "determined by the heap size; increase BROKER_MEMORY to allow more"
            : "half of the open file limit; raise it to allow more (ulimit -n)",
        isIdle);
  }

  @Override
  public void channelRead(ChannelHandlerContext context, Object accepted) {
    Channel connection = (Channel) accepted;
    admit(connection);
    var _ = connection.closeFuture().addListener(closed -> remove(connection));
    context.fireChannelRead(connection);
  }

  private synchronized void admit(Channel connection) {
    if (open.size() >= maxConnections) {
      warnOnce();
      Channel evicted = chooseEviction();
      open.remove(evicted);
      rejected.increment();
      // Close the channel directly, because the handlers' graceful shutdown would wait for the
      // client.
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
          .log(
              "connection limit reached; closing connections of the client with the most"
                  + " connections");
    }
  }

  private Channel chooseEviction() {
    List<Channel> unauthenticated =
        open.stream().filter(each -> !ConnectionOwner.of(each).isAuthenticated()).toList();
    if (unauthenticated.size() > maxConnections / UNAUTHENTICATED_FRACTION) {
      return ofLargestOwner(unauthenticated)
          .get(0); // the oldest; newer connections may be authenticating
    }
    List<Channel> candidates = ofLargestOwner(open);
    return candidates.stream().filter(isIdle).findFirst().orElse(candidates.getLast());
  }

  /**
   * Finds the owner with the most connections, and returns those connections. In a tie, the owner
   * of the oldest connection is chosen. An IPv6 prefix may be one host or a whole LAN, so this
   * finds the largest prefix, and then its largest address.
   */
  private static List<Channel> ofLargestOwner(Collection<Channel> connections) {
    Map<ConnectionOwner, List<List<Channel>>> byNetwork = new LinkedHashMap<>();
    connections.stream()
        .collect(
            Collectors.groupingBy(ConnectionOwner::of, LinkedHashMap::new, Collectors.toList()))
        .forEach((owner, owned) ->
            byNetwork.computeIfAbsent(owner.network(), absent -> new ArrayList<>()).add(owned));
    return Collections.max(
        Collections.max(
            byNetwork.values(),
            Comparator.comparingInt(owners -> owners.stream().mapToInt(List::size).sum())),
        Comparator.comparingInt(List::size));
  }

  private synchronized void remove(Channel connection) {
    open.remove(connection);
    if (open.size() < maxConnections / 2) {
      isFull = false;
    }
  }

  /** Asks a client to reconnect, and closes its current connection once the calls have finished. */
  public synchronized void close(@Nullable SocketAddress client) {
    for (Channel connection : open) {
      if (Objects.equals(connection.remoteAddress(), client)) {
        // Defer the close, so that the response to the current call is sent first.
        connection
            .eventLoop()
            .execute(() -> {
              var _ = connection.close();
            });
      }
    }
  }

  /** Returns the number of open connections. */
  public synchronized int connections() {
    return open.size();
  }

  /** Returns how many connections have been closed because of the limit since startup. */
  public long rejected() {
    return rejected.sum();
  }
}
