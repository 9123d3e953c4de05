package org.raftbroker.raft.rpc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.raftbroker.tls.NodeCredentials;

class AuthenticatedServerSocketTest {
  private static final NodeCredentials N1 = new NodeCredentials("test", "n1", null);

  /** Relies on Awaitility to fail the test on an uncaught exception in any thread. */
  @Test
  void toleratesIncomingConnectionDuringClose() {
    AtomicInteger rounds = new AtomicInteger();

    await()
        .atMost(Duration.ofMinutes(2)) // for all rounds, which start 1,000 threads
        .pollInterval(Duration.ofNanos(1))
        .until(() -> {
          connectAndClose();
          return rounds.incrementAndGet() == 500;
        });
  }

  private static void connectAndClose() throws IOException {
    try (ServerSocket server = new AuthenticatedServerSocket(N1)) {
      server.bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0));
      new Socket(server.getInetAddress(), server.getLocalPort()).close();
    }
  }

  @Test
  void closeAlsoClosesUnacceptedConnections() throws IOException {
    try (Socket client = new AuthenticatedSocket(N1)) {
      try (ServerSocket server = new AuthenticatedServerSocket(N1)) {
        server.bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0));
        client.connect(server.getLocalSocketAddress());
      }

      client.setSoTimeout(5_000);
      assertThat(client.getInputStream().read()).isEqualTo(-1);
    }
  }
}
