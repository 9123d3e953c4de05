package org.raftbroker.systemtests.support;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;

/**
 * A proxy in front of one node that can drop the node's responses: the node has processed a
 * request, but the client never gets the response. It can also throttle or blackhole its
 * connections. Each direction of a connection has a thread.
 */
public final class LossyProxy implements AutoCloseable {
  private static final int BUFFER_BYTES = 64 << 10;

  private final ServerSocket server;
  private final AtomicLong transferred = new AtomicLong();
  // Guarded by this.
  private final List<Socket> sockets = new ArrayList<>();
  private volatile int nodePort;
  private volatile boolean losesResponses;
  private volatile long bytesPerSecond = Long.MAX_VALUE;
  // Connections are numbered in accept order; those up to this number drop all traffic.
  private volatile int lastSilent;
  private volatile int accepted;
  private volatile @Nullable Random cuts;

  public LossyProxy(int nodePort) {
    this.nodePort = nodePort;
    try {
      server = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    start(this::accept);
  }

  public int port() {
    return server.getLocalPort();
  }

  /** Returns the bytes forwarded in both directions. */
  public long transferredBytes() {
    return transferred.get();
  }

  /** Drops everything that the node sends from now on. */
  public void loseResponses() {
    losesResponses = true;
  }

  /** Limits the bandwidth in each direction of each connection. */
  public void limitTo(long bytesPerSecond) {
    this.bytesPerSecond = bytesPerSecond;
  }

  /**
   * Silently drops all traffic on the open connections, like a firewall. New connections still
   * work.
   */
  public void silence() {
    lastSilent = accepted;
  }

  /** Closes each new connection after 100 kB to 1 MB in one direction, or after 1 to 5 s. */
  public void cutAtRandom(long seed) {
    cuts = new Random(seed);
  }

  /** Closes the open connections. New connections receive their responses. */
  public synchronized void disconnect() {
    sockets.forEach(LossyProxy::close);
    losesResponses = false;
  }

  /** Routes new connections to another node, like a Kubernetes Service. */
  public void routeTo(int otherPort) {
    nodePort = otherPort;
  }

  /** Closes all connections and stops accepting new connections. */
  public synchronized void cut() {
    close(server);
    sockets.forEach(LossyProxy::close);
  }

  private void accept() {
    for (int count = 1; !server.isClosed(); count++) {
      int number = count;
      try {
        Socket client = server.accept();
        Socket node = new Socket(InetAddress.getLoopbackAddress(), nodePort);
        client.setTcpNoDelay(true);
        node.setTcpNoDelay(true);
        accepted = number;
        synchronized (this) {
          sockets.add(client);
          sockets.add(node);
        }
        Random random = cuts;
        long maxBytes = random == null ? Long.MAX_VALUE : random.nextInt(100_000, 1_000_000);
        if (random != null) {
          CompletableFuture.delayedExecutor(random.nextInt(1_000, 5_000), TimeUnit.MILLISECONDS)
              .execute(() -> close(client));
        }
        start(() -> pump(client, node, false, number, maxBytes));
        start(() -> pump(node, client, true, number, maxBytes));
      } catch (IOException cutOrNodeGone) {
        // The client sees a closed connection.
      }
    }
  }

  private void pump(Socket from, Socket to, boolean responses, int number, long maxBytes) {
    long left = maxBytes;
    byte[] buffer = new byte[BUFFER_BYTES];
    try (from;
        to) {
      InputStream in = from.getInputStream();
      OutputStream out = to.getOutputStream();
      for (int n = in.read(buffer); n >= 0 && n <= left; n = in.read(buffer)) {
        left -= n;
        if (number > lastSilent && !(responses && losesResponses)) {
          LockSupport.parkNanos(TimeUnit.SECONDS.toNanos(n) / bytesPerSecond);
          transferred.addAndGet(n);
          out.write(buffer, 0, n);
        }
      }
    } catch (IOException broken) {
      // Both ends are closed, as after a network failure.
    }
  }

  private static void start(Runnable work) {
    Thread thread = new Thread(work, "lossy-wire");
    thread.setDaemon(true);
    thread.start();
  }

  private static void close(AutoCloseable each) {
    try {
      each.close();
    } catch (Exception e) {
      throw new IllegalStateException(e);
    }
  }

  @Override
  public void close() {
    cut();
  }
}
