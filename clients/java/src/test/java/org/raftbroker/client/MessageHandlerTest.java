package org.raftbroker.client;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.raftbroker.proto.LeasedMessage;

class MessageHandlerTest {
  @Test
  void asyncHandlerFailsWhenItsFutureFails() {
    IOException failure = new IOException("boom");
    MessageHandler handler = MessageHandler.awaiting(d -> CompletableFuture.failedStage(failure));

    Delivery delivery = new Delivery(LeasedMessage.getDefaultInstance(), () -> false);

    assertThatThrownBy(() -> handler.handle(delivery)).isSameAs(failure);
  }
}
