package org.raftbroker.raft.rpc;

import java.io.IOException;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketAddress;
import java.net.SocketException;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.raftbroker.time.DaemonThreads;
import org.raftbroker.tls.NodeCredentials;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Accepts only connections from peers that have authenticated as cluster members. Handshakes run in
 * parallel. If too many handshakes are pending, the oldest connection is closed. Thread-safe.
 */
public final class AuthenticatedServerSocket extends ServerSocket {
  private static final Logger log = LoggerFactory.getLogger(AuthenticatedServerSocket.class);

  private static final int MAX_CONCURRENT_AUTHENTICATIONS = 64;
  private static final long WARN_EVERY_NANOS = TimeUnit.MINUTES.toNanos(1);

  private final NodeCredentials credentials;
  private final Executor threads = Executors.newCachedThreadPool(new DaemonThreads("proof"));
  private final BlockingQueue<AuthenticatedSocket> proven = new LinkedBlockingQueue<>();

  // Guarded by itself; oldest first.
  private final Deque<Socket> unauthenticated = new ArrayDeque<>();

  // Guarded by "unauthenticated".
  private long nextWarningNanos = System.nanoTime();

  public AuthenticatedServerSocket(NodeCredentials credentials) throws IOException {
    this.credentials = credentials;
  }

  @Override
  public void bind(SocketAddress address, int backlog) throws IOException {
    super.bind(address, backlog);
    threads.execute(this::acceptAll);
  }

  private void acceptAll() {
    while (!isClosed()) {
      try {
        AuthenticatedSocket socket = new AuthenticatedSocket(credentials);
        implAccept(socket);
        synchronized (unauthenticated) {
          unauthenticated.add(socket);
          if (unauthenticated.size() > MAX_CONCURRENT_AUTHENTICATIONS) {
            unauthenticated.remove().close();
          }
        }
        threads.execute(() -> startAuthentication(socket));
      } catch (IOException e) {
        if (!isClosed()) {
          log.atWarn()
              .setCause(e)
              .addKeyValue("port", getLocalPort())
              .log("cannot accept a peer connection");
        }
      }
    }
  }

  private void startAuthentication(AuthenticatedSocket socket) {
    try {
      socket.authenticate(false);
      proven.add(socket);
      if (isClosed()) {
        closeWaiting();
      }
    } catch (IOException e) {
      warn(socket.getRemoteSocketAddress(), e);
      RpcConnection.close(socket);
    }
    synchronized (unauthenticated) {
      unauthenticated.remove(socket);
    }
  }

  /** Logs at most one line per minute, because the peer may retry in a tight loop. */
  private void warn(SocketAddress from, IOException why) {
    synchronized (unauthenticated) {
      long now = System.nanoTime();
      if (isClosed() || now - nextWarningNanos < 0) {
        return;
      }
      nextWarningNanos = now + WARN_EVERY_NANOS;
    }
    log.atWarn()
        .addKeyValue("port", getLocalPort())
        .addKeyValue("from", from)
        .addKeyValue("why", why.getMessage() == null ? why.toString() : why.getMessage())
        .log("connection rejected: the peer did not authenticate as a node of this cluster");
  }

  @Override
  public AuthenticatedSocket accept() throws IOException {
    try {
      AuthenticatedSocket socket = proven.take();
      if (!isClosed()) {
        return socket;
      }
      RpcConnection.close(socket);
      proven.add(socket); // wakes other waiting threads
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    throw new SocketException("the socket is closed");
  }

  @Override
  public void close() throws IOException {
    super.close();
    closeWaiting();
    // Do not shut down the threads, because a thread may have just accepted a connection. They exit
    // on their own.
  }

  /**
   * Closes the connections that are still waiting to be accepted, so that their peers detect the
   * shutdown.
   */
  private void closeWaiting() {
    List<Socket> waiting = new ArrayList<>();
    proven.drainTo(waiting);
    waiting.forEach(RpcConnection::close);
    proven.add(new AuthenticatedSocket(credentials)); // wakes a thread blocked in accept
  }
}
