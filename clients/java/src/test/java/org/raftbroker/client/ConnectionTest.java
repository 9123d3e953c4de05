package org.raftbroker.client;

import static org.assertj.core.api.Assertions.assertThat;

import io.grpc.CallOptions;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.raftbroker.proto.BrokerGrpc;

final class ConnectionTest {
  private final List<Socket> sockets = new CopyOnWriteArrayList<>();
  private final ExecutorService threads = Executors.newCachedThreadPool();

  /** Regression test: each failed call replaced the connection, and aborted a slow handshake. */
  @ParameterizedTest(name = "the first takes {0} ms, and later ones {1} ms")
  @CsvSource({"2500, 600000", "600000, 0"})
  void attemptsRace(long firstMillis, long laterMillis) throws Exception {
    try (FailingNode node = FailingNode.serving();
        ServerSocket proxy = new ServerSocket(0, 0, InetAddress.getLoopbackAddress());
        BrokerClient client = BrokerClient.connect("127.0.0.1:" + proxy.getLocalPort())) {
      var _ =
          threads.submit(() -> {
            for (long millis = firstMillis; ; millis = laterMillis) {
              forward(proxy.accept(), node, millis);
            }
          });

      assertThat(
              client
                  .withAttemptTimeout(Duration.ofMillis(100))
                  .withRetryFor(Duration.ofMinutes(1))
                  .fetch("orders", 1))
          .succeedsWithin(Duration.ofSeconds(30));
    } finally {
      threads.shutdownNow();
      for (Socket socket : sockets) {
        socket.close();
      }
    }
  }

  /**
   * Regression test: the publisher polled a call in the middle of its start, and failed all
   * messages.
   */
  @Test
  void deferredCallIsNotReadyBeforeItHasStarted() {
    ManagedChannel channel =
        Grpc.newChannelBuilder("127.0.0.1:1", InsecureChannelCredentials.create()).build();
    var call =
        new DeferredCall<>(BrokerGrpc.getPublishStreamMethod(), CallOptions.DEFAULT, () -> channel);
    call.release();

    assertThat(call.isReady()).isFalse();
    channel.shutdownNow();
  }

  private void forward(Socket client, FailingNode node, long delayMillis) throws IOException {
    Socket server =
        new Socket(
            InetAddress.getLoopbackAddress(),
            Integer.parseInt(node.address().replaceAll(".*:", "")));
    sockets.addAll(List.of(client, server));
    var _ = threads.submit(() -> client.getInputStream().transferTo(server.getOutputStream()));
    var _ =
        threads.submit(() -> {
          Thread.sleep(delayMillis); // simulates a slow handshake; waits for no event
          return server.getInputStream().transferTo(client.getOutputStream());
        });
  }
}
