package org.raftbroker.bench;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.grpc.MethodDescriptor;
import java.io.ByteArrayInputStream;
import java.nio.ByteBuffer;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.raftbroker.proto.MessageBatch;
import org.raftbroker.proto.MessageResponse;

/** Compares the hand-written parsers with the generated classes. */
class SubscribeMethodsTest {
  @Test
  void decodesDeliveredMessage() {
    MessageResponse message = message(42, 256);

    assertThat(parse(SubscribeMethods.SINGLE, message))
        .containsExactly(new Delivered(42, 41, 256, 1234, 5));
  }

  @Test
  void decodesBodyWithoutTimestamp() {
    MessageResponse message =
        MessageResponse.newBuilder().setId(1).setBody(ByteString.copyFromUtf8("short")).build();

    assertThat(parse(SubscribeMethods.SINGLE, message))
        .containsExactly(new Delivered(1, 0, 5, 0, 0));
  }

  @Test
  void decodesBatches() {
    MessageBatch batch =
        MessageBatch.newBuilder().addMessages(message(7, 12)).addMessages(message(8, 5000)).build();

    assertThat(parse(SubscribeMethods.BATCHES, batch))
        .isEqualTo(List.of(new Delivered(7, 6, 12, 1234, 5), new Delivered(8, 7, 5000, 1234, 5)));
  }

  private static List<Delivered> parse(
      MethodDescriptor<?, List<Delivered>> method, Message response) {
    return method.parseResponse(new ByteArrayInputStream(response.toByteArray()));
  }

  private static MessageResponse message(long id, int bodyBytes) {
    ByteBuffer body = ByteBuffer.allocate(bodyBytes).putLong(1234).putInt(5);
    return MessageResponse.newBuilder()
        .setSubject("orders")
        .setId(id)
        .setPreviousId(id - 1)
        .setChecksum(-1)
        .setPublishedAtMillis(99)
        .putHeaders("k", "v")
        .setBody(ByteString.copyFrom(body.rewind()))
        .build();
  }
}
