package org.raftbroker.raft.rpc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.raftbroker.localservers.PortBlock;
import org.raftbroker.tls.NodeCredentials;

class RpcServerTest {
  private static final NodeCredentials N1 = new NodeCredentials("test", "n1", null);
  private static final int MAX_BYTES = 1_000;
  private static final int ECHO = 0;
  private static final int REJECT = 1;
  private static final int WAIT = 2;

  private final CountDownLatch slow = new CountDownLatch(1);
  private final AtomicInteger asked = new AtomicInteger();
  private final AtomicReference<String> clusterId = new AtomicReference<>("");
  private final int port = PortBlock.onePort();
  private final String address = "127.0.0.1:" + port;
  private final RpcServer server =
      new RpcServer(
          new InetSocketAddress(InetAddress.getLoopbackAddress(), port),
          N1.withClusterId(clusterId::get),
          MAX_BYTES,
          this::response);

  @BeforeEach
  void start() throws IOException {
    server.start();
  }

  @Test
  void rejectsForeignClusterIdOnceLocalIdIsKnown() throws IOException {
    NodeCredentials survivor = new NodeCredentials("test", "n2", null).withClusterId(() -> "old");
    try (RpcConnection earlier = RpcConnection.open("n1", address, survivor)) {
      var _ = earlier.call(ECHO, new byte[0], () -> {}); // awaits the server's handshake
      clusterId.set("restored");

      assertThatThrownBy(() -> earlier.call(ECHO, new byte[0], () -> {}))
          .hasMessageContaining("n2 belongs to cluster old, but n1 belongs to cluster restored");
    }
    assertThatThrownBy(() -> RpcConnection.open("n1", address, survivor))
        .hasMessageContaining("n1 belongs to cluster restored, but n2 belongs to cluster old");
  }

  @AfterEach
  void stop() throws IOException {
    slow.countDown();
    server.close();
  }

  private byte[] response(String from, int method, byte[] request) throws IOException {
    asked.incrementAndGet();
    if (method == REJECT) {
      throw new IOException("not today");
    }
    if (method == WAIT) {
      try {
        slow.await();
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
      }
    }
    return request;
  }

  @Test
  void servesSequentialCallsEvenAfterAnError() throws IOException {
    try (RpcConnection connection = RpcConnection.open("n1", address, N1)) {
      assertThat(connection.call(ECHO, new byte[] {1, 2}, () -> {})).containsExactly(1, 2);
      assertThatThrownBy(() -> connection.call(REJECT, new byte[0], () -> {}))
          .isInstanceOf(RpcConnection.RejectedException.class)
          .hasMessage("not today");
      assertThat(connection.call(ECHO, new byte[0], () -> {})).isEmpty();
    }
  }

  /** Regression test: a connection that was accepted during the shutdown stayed open. */
  @Test
  void closeAlsoClosesAConnectionThatIsBeingAccepted() throws IOException {
    for (int round = 0; round < 300; round++) {
      var local = new InetSocketAddress(InetAddress.getLoopbackAddress(), PortBlock.onePort());
      try (Socket client = new AuthenticatedSocket(N1)) {
        try (RpcServer closing = new RpcServer(local, N1, MAX_BYTES, this::response)) {
          closing.start();
          client.connect(local);
        }

        client.setSoTimeout(10_000);
        assertThat(client.getInputStream().read()).isEqualTo(-1);
      }
    }
  }

  @Test
  void keepalivesPreventTimeoutOfSlowCall() throws IOException {
    AtomicInteger signs = new AtomicInteger();

    try (RpcConnection connection = RpcConnection.open("n1", address, N1)) {
      byte[] response =
          connection.call(
              WAIT,
              new byte[] {7},
              () -> {
                if (signs.incrementAndGet()
                    == 6) { // without keepalives, the call would have failed
                  slow.countDown();
                }
              });

      assertThat(response).containsExactly(7);
    }
  }

  @Test
  void closingConnectionAbortsCall() throws Exception {
    RpcConnection connection = RpcConnection.open("n1", address, N1);
    CountDownLatch waits = new CountDownLatch(1);
    CompletableFuture<byte[]> call =
        CompletableFuture.supplyAsync(
            () -> {
              try {
                return connection.call(WAIT, new byte[0], waits::countDown);
              } catch (IOException e) {
                throw new IllegalStateException(e);
              }
            },
            Thread.ofPlatform().daemon()::start);
    waits.await();

    connection.close();

    assertThatThrownBy(call::join).hasRootCauseInstanceOf(IOException.class);
  }

  @Test
  void rejectsForeignClusterAndDisconnectsOnOversizedRequest() throws IOException {
    NodeCredentials foreign = new NodeCredentials("other", "n2", null);

    assertThatThrownBy(() -> RpcConnection.open("n1", address, foreign))
        .isInstanceOf(IOException.class);
    try (RpcConnection connection = RpcConnection.open("n1", address, N1)) {
      assertThatThrownBy(() -> connection.call(ECHO, new byte[MAX_BYTES + 1], () -> {}))
          .isInstanceOf(IOException.class);
    }

    assertThat(asked).hasValue(0);
  }

  /**
   * Regression test: an unauthenticated client could occupy all handshake threads, and no node
   * could connect.
   */
  @Test
  void evictsIdleUnauthenticatedConnections() throws IOException {
    List<Socket> silent = new ArrayList<>();
    try {
      for (int i = 0; i < 200; i++) {
        silent.add(new Socket(InetAddress.getLoopbackAddress(), port));
      }

      try (RpcConnection connection = RpcConnection.open("n1", address, N1)) {
        assertThat(connection.call(ECHO, new byte[] {1}, () -> {})).containsExactly(1);
      }
    } finally {
      for (Socket socket : silent) {
        socket.close();
      }
    }
  }

  @Test
  void rejectsUnexpectedNodeAtAddress() {
    assertThatThrownBy(() -> RpcConnection.open("n2", address, N1))
        .hasMessageEndingWith("is node n1, not n2");
  }

  /**
   * Regression test: each vote needed a TLS handshake, so simultaneous elections never finished.
   */
  @Test
  void poolReusesConnectionUntilItBreaks() throws IOException {
    List<RpcConnection> opened = new ArrayList<>();
    ConnectionPool pool =
        new ConnectionPool(
            "n1",
            () -> {
              opened.add(0, RpcConnection.open("n1", address, N1));
              return opened.get(0);
            });

    assertThatThrownBy(() -> pool.call(REJECT, new byte[0], 10_000)).hasMessage("not today");
    assertThat(pool.call(ECHO, new byte[] {1}, 10_000)).containsExactly(1);
    assertThat(opened).hasSize(1);

    opened.get(0).close();
    assertThat(pool.call(ECHO, new byte[] {2}, 10_000)).containsExactly(2);
    assertThat(pool.take()).isSameAs(opened.get(0));
    assertThat(opened).hasSize(2);
  }

  @Test
  void poolDoesNotReturnLateResponseToNextCall() throws IOException {
    ConnectionPool pool = new ConnectionPool("n1", () -> RpcConnection.open("n1", address, N1));

    assertThatThrownBy(() -> pool.call(WAIT, new byte[] {1}, 1))
        .hasMessageContaining("within 1 ms");
    slow.countDown();

    assertThat(pool.call(ECHO, new byte[] {2}, 10_000)).containsExactly(2);
  }

  @Test
  void poolLimitsConcurrentHandshakes() throws Exception {
    Semaphore started = new Semaphore(0);
    CompletableFuture<RpcConnection> handshake = new CompletableFuture<>();
    ConnectionPool pool =
        new ConnectionPool(
            "n1",
            () -> {
              started.release();
              return handshake.orTimeout(30, TimeUnit.SECONDS).join();
            });
    for (int i = 0; i < ConnectionPool.MAX_HANDSHAKES; i++) {
      new Thread(new FutureTask<>(pool::take)).start();
    }
    started.acquire(ConnectionPool.MAX_HANDSHAKES);

    assertThatThrownBy(pool::take).hasMessageContaining("cannot connect to n1");
    handshake.complete(RpcConnection.open("n1", address, N1));
    assertThat(pool.take()).isSameAs(handshake.join());
  }
}
