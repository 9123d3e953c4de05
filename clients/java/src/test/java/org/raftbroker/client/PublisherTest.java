package org.raftbroker.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import org.junit.jupiter.api.Test;

final class PublisherTest {
  /** Regression test: after an interrupt, closing dropped the in-flight messages silently. */
  @Test
  void interruptedCloseReportsTheMessagesThatItAborts() throws InterruptedException {
    try (BrokerClient client = BrokerClient.connect("127.0.0.1:1")) {
      Publisher publisher = client.publisher();
      for (int i = 0; i < 100; i++) {
        var unused = publisher.publish("a", ByteString.EMPTY);
      }

      Thread.currentThread().interrupt();
      try {
        assertThatThrownBy(publisher::close).hasMessageStartingWith("100 of the publisher's");
      } finally {
        assertThat(Thread.interrupted()).isTrue();
      }
    }
  }
}
