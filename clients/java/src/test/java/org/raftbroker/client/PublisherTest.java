package org.raftbroker.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

final class PublisherTest {
  /** Regression test: after an interrupt, closing dropped the in-flight messages silently. */
  @Test
  void interruptedCloseReportsTheMessagesThatItAborts() throws InterruptedException {
    try (BrokerClient client = BrokerClient.connect("127.0.0.1:1")) {
      Publisher publisher = client.publisher();
      for (int i = 0; i < 100; i++) {
        var _ = publisher.publish("a", ByteString.EMPTY);
      }

      Thread.currentThread().interrupt();
      try {
        // If the close interrupts a retry, the error first says that the messages may be stored.
        assertThatThrownBy(publisher::close)
            .hasMessageMatching("(.*: )?100 of the publisher's messages failed.*");
      } finally {
        assertThat(Thread.interrupted()).isTrue();
      }
    }
  }

  /** Regression test: closing cancelled the calls. */
  @Test
  void closingTheClientFlushesItsPublishes() throws IOException {
    try (FailingNode node = FailingNode.failing(1, FailingNode.NO_QUORUM)) {
      CompletableFuture<Long> id;
      try (BrokerClient client = BrokerClient.connect(node.address())) {
        id = client.publish("a", ByteString.EMPTY);
      }

      assertThat(id).isCompletedWithValue(1L);
    }
  }

  /** Regression test: revoking a replaced API key failed all pending messages. */
  @Test
  void acceptedStreamIsReopenedAfterItsCredentialIsRevoked() throws IOException {
    try (FailingNode node = FailingNode.serving();
        BrokerClient client = BrokerClient.connect(node.address())) {
      client.publish("a", ByteString.EMPTY).join();

      node.revokeStreams(1);
      assertThat(client.publish("a", ByteString.EMPTY).join()).isEqualTo(1);

      node.revokeStreams(3);
      assertThatThrownBy(client.publish("a", ByteString.EMPTY)::join)
          .hasMessageContaining("UNAUTHENTICATED");
    }
  }

  @Test
  void closingTheClientReportsItsUnreadFailures() {
    BrokerClient client = BrokerClient.connect("127.0.0.1:1");
    var _ = client.publish("a", ByteString.EMPTY);

    assertThatThrownBy(client::close).hasMessageStartingWith("1 of the publisher's");
    assertThatThrownBy(client.publish("a", ByteString.EMPTY)::join)
        .hasMessageContaining("the client is closed");
  }

  @Test
  void fullClientBlocksItsCallersUntilThereIsRoom() throws IOException {
    try (ServerSocket silent = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
        BrokerClient client = BrokerClient.connect("127.0.0.1:" + silent.getLocalPort())) {
      ByteString body = ByteString.copyFrom(new byte[1 << 20]);
      var stalled = IntStream.range(0, 10).mapToObj(n -> client.publish("a" + n, body)).toList();

      Thread.currentThread().interrupt(); // fails the calls that would block
      var blocked = client.publish("b", ByteString.EMPTY);
      assertThat(stalled).noneMatch(CompletableFuture::isDone);
      stalled.get(0).cancel(false);
      var admitted = client.publish("b", ByteString.EMPTY);

      assertThat(Thread.interrupted()).isTrue();
      assertThatThrownBy(() -> blocked.getNow(0L)).hasMessageContaining("interrupted");
      assertThat(admitted.cancel(false)).isTrue();
      stalled.forEach(id -> id.cancel(false));
    }
  }

  /** Regression test: a tenant at its quota filled the window, and blocked all other callers. */
  @Test
  void stalledSubjectLeavesRoomForOtherCallers() throws IOException {
    try (ServerSocket silent = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
        BrokerClient client = BrokerClient.connect("127.0.0.1:" + silent.getLocalPort())) {
      ByteString body = ByteString.copyFrom(new byte[1 << 20]);

      Thread.currentThread().interrupt(); // fails the calls that would block
      var stalled = Stream.generate(() -> client.publish("a", body)).limit(10).toList();
      var other = client.publish("b", ByteString.EMPTY);
      stalled.getFirst().cancel(false);
      var afterRelease = client.publish("a", ByteString.EMPTY);

      assertThat(Thread.interrupted()).isTrue();
      assertThat(other.cancel(false)).isTrue();
      assertThat(afterRelease.cancel(false)).isTrue();
      assertThat(stalled.subList(1, 5)).allMatch(id -> id.cancel(false));
      stalled
          .subList(5, 10)
          .forEach(id -> assertThatThrownBy(id::join).hasMessageContaining("interrupted"));
    }
  }
}
