package org.raftbroker.raft.rpc;

import java.io.BufferedInputStream;
import java.io.BufferedOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.raftbroker.time.DaemonThreads;
import org.raftbroker.time.Scheduler;
import org.raftbroker.time.SystemScheduler;
import org.raftbroker.tls.NodeCredentials;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Serves peer RPCs, with one thread per connection. During a slow call, it sends a keepalive every
 * half second, so that the caller can tell a slow disk from a dead node.
 */
public final class RpcServer implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(RpcServer.class);

  static final int KEEPALIVE_MILLIS = 500;
  private static final int BACKLOG = 256;

  /**
   * The unit in which both sides report the progress of a large request. It is large enough that a
   * link too slow to deliver the request before the write timeout does not appear alive.
   */
  static final int CHUNK_BYTES = 256 << 10;

  // Kinds of frames that the server sends.
  static final int RESPONSE = 0;
  static final int REJECTION = 1;
  private static final int PULSE = 2;

  private final InetSocketAddress address;
  private final NodeCredentials credentials;
  private final Responses responses;
  private final int maxRequestBytes;
  private final ExecutorService threads;
  private final Scheduler keepalive;
  private final Set<Connection> connections = ConcurrentHashMap.newKeySet();
  private volatile @Nullable ServerSocket socket;

  /** Handles requests. Called concurrently from many threads; may block. */
  public interface Responses {
    /**
     * Handles a call from node {@code from}. Throwing an {@link IOException} rejects the call and
     * sends the exception message to the caller.
     */
    byte[] answer(String from, int method, byte[] request) throws IOException;

    /**
     * Called after each chunk of a large request except the last. Only the beginning of {@code
     * request} has been filled. Throwing an {@link IOException} closes the connection.
     */
    default void onProgress(String from, int method, byte[] request) throws IOException {}
  }

  /** Creates the server without starting it. */
  public RpcServer(
      InetSocketAddress address,
      NodeCredentials credentials,
      int maxRequestBytes,
      Responses responses) {
    this.address = address;
    this.credentials = credentials;
    this.responses = responses;
    this.maxRequestBytes = maxRequestBytes;
    this.threads = Executors.newCachedThreadPool(new DaemonThreads("rpc"));
    this.keepalive = SystemScheduler.create("rpc-keepalive", 1);
  }

  /** Opens the port; fails if it is in use. */
  public void start() throws IOException {
    AuthenticatedServerSocket opened = new AuthenticatedServerSocket(credentials);
    socket = opened;
    opened.setReuseAddress(true);
    opened.bind(address, BACKLOG);
    threads.execute(() -> acceptAll(opened));
    Duration period = Duration.ofMillis(KEEPALIVE_MILLIS);
    keepalive.every(period, period, () -> connections.forEach(Connection::keepalive));
  }

  private void acceptAll(AuthenticatedServerSocket socket) {
    while (!socket.isClosed()) {
      try {
        serve(new Connection(socket.accept()));
      } catch (IOException e) {
        if (!socket.isClosed()) {
          log.atWarn().setCause(e).log("incoming peer connection failed");
        }
      }
    }
  }

  private void serve(Connection connection) throws IOException {
    connections.add(connection);
    try {
      threads.execute(connection);
    } catch (RejectedExecutionException closed) {
      connection.peer.close();
    }
  }

  private final class Connection implements Runnable {
    private final AuthenticatedSocket peer;
    private final DataInputStream in;

    // Guarded by itself.
    private final DataOutputStream out;

    // The arrival time of the current call, or 0 if idle.
    private volatile long busySinceNanos;

    Connection(AuthenticatedSocket peer) throws IOException {
      this.peer = peer;

      // Enable TCP keepalive to detect hosts that fail without closing their connections.
      peer.setKeepAlive(true);
      this.in =
          new DataInputStream(
              new BufferedInputStream(peer.getInputStream(), RpcConnection.BUFFER_BYTES));
      this.out =
          new DataOutputStream(
              new BufferedOutputStream(peer.getOutputStream(), RpcConnection.BUFFER_BYTES));
    }

    @Override
    public void run() {
      try (peer) {
        while (true) {
          int length = in.readInt();
          int method = in.readByte();
          if (length < 0 || length > maxRequestBytes) {
            throw new IOException(
                "the request is " + length + " bytes; the limit is " + maxRequestBytes);
          }
          answer(method, read(method, length));
        }
      } catch (EOFException e) {
        // The peer closed the connection.
      } catch (IOException e) {
        log.atDebug().setCause(e).addKeyValue("from", peer).log("peer connection closed");
      } finally {
        connections.remove(this);
      }
    }

    private byte[] read(int method, int length) throws IOException {
      byte[] request = new byte[length];
      for (int offset = 0; offset < length; offset += CHUNK_BYTES) {
        if (offset > 0) {
          peer.requireSameCluster();
          responses.onProgress(peer.peerId(), method, request);
          write(PULSE, new byte[0]);
        }
        in.readFully(request, offset, Math.min(CHUNK_BYTES, length - offset));
      }
      return request;
    }

    private void answer(int method, byte[] request) throws IOException {
      // Set the lowest bit, because 0 means idle.
      busySinceNanos = System.nanoTime() | 1;
      byte[] answer;
      int kind = RESPONSE;
      try {
        peer.requireSameCluster();
        answer = responses.answer(peer.peerId(), method, request);
      } catch (IOException | RuntimeException e) {
        log.atDebug().setCause(e).addKeyValue("method", method).log("rejected a peer request");
        kind = REJECTION;
        answer = String.valueOf(e.getMessage()).getBytes(StandardCharsets.UTF_8);
      }
      busySinceNanos = 0;
      write(kind, answer);
    }

    private void write(int kind, byte[] answer) throws IOException {
      synchronized (out) {
        out.writeInt(answer.length);
        out.writeByte(kind);
        out.write(answer);
        out.flush();
      }
    }

    /** Sends a keepalive. The caller ignores a keepalive that arrives after the response. */
    void keepalive() {
      long since = busySinceNanos;
      if (since != 0
          && System.nanoTime() - since > TimeUnit.MILLISECONDS.toNanos(KEEPALIVE_MILLIS) / 2) {
        try {
          write(PULSE, new byte[0]);
        } catch (IOException e) {
          log.atDebug().setCause(e).log("the caller has closed the connection");
        }
      }
    }
  }

  /** Closes all connections. In-flight responses are lost. */
  @Override
  public void close() throws IOException {
    keepalive.close();
    ServerSocket opened = socket;
    if (opened != null) {
      opened.close();
    }
    // Shut down first, so that a connection that this loop misses is rejected.
    threads.shutdown();
    for (Connection connection : connections) {
      connection.peer.close();
    }
  }
}
