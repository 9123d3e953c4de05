package org.raftbroker.server.grpc.call;

import static org.assertj.core.api.Assertions.assertThat;

import com.code_intelligence.jazzer.junit.FuzzTest;
import com.google.protobuf.ByteString;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import com.google.protobuf.UnknownFieldSet;
import com.sun.management.ThreadMXBean;
import io.grpc.MethodDescriptor;
import io.grpc.MethodDescriptor.PrototypeMarshaller;
import io.grpc.health.v1.HealthGrpc;
import io.grpc.reflection.v1.ServerReflectionGrpc;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import java.util.zip.GZIPOutputStream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import org.raftbroker.engine.queue.GroupDefinition;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.Reason;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.ConsumeRequest;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.PublishBatchRequest;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.SubscribeRequest;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.CreateGroupRequest;
import org.raftbroker.server.grpc.broker.WorkerFormat;

/**
 * Checks every method that clients can call. A batch of 4.5 million empty messages (9 KB gzipped)
 * once exhausted the heap before any limit or permission was checked.
 */
final class RequestDecoderTest {
  private static final LimitsConfig LIMITS = LimitsConfig.DEFAULT;
  private static final ThreadMXBean THREADS = (ThreadMXBean) ManagementFactory.getThreadMXBean();
  private static final int UNKNOWN_FIELD = 15;

  static List<MethodDescriptor<?, ?>> methods() {
    return Stream.of(
            BrokerGrpc.getServiceDescriptor(),
            AdminGrpc.getServiceDescriptor(),
            HealthGrpc.getServiceDescriptor(),
            ServerReflectionGrpc.getServiceDescriptor())
        .flatMap(service -> service.getMethods().stream())
        .toList();
  }

  @ParameterizedTest(name = "{index}")
  @MethodSource("methods")
  void limitsDecodedSizeOfEveryRepeatedField(MethodDescriptor<?, ?> method) {
    for (int size : new int[] {RequestDecoder.MAX_CONTROL_BYTES - 100, 1 << 20}) {
      for (ByteString frame : floods(prototype(method).getDescriptorForType(), size)) {
        byte[] bytes = frame.toByteArray();
        long before = THREADS.getCurrentThreadAllocatedBytes();

        Optional<Message> decoded = decode(method, bytes, false);

        assertThat(THREADS.getCurrentThreadAllocatedBytes() - before)
            .as(method.getFullMethodName())
            .isLessThan(16 << 20);
        assertThat(decoded.map(Message::getSerializedSize).orElse(0))
            .isLessThan(RequestDecoder.MAX_CONTROL_BYTES);
      }
    }
  }

  @Test
  void acceptsAFullBatchWithTenHeadersPerMessage() {
    PublishRequest.Builder message = PublishRequest.newBuilder().setSubject("orders");
    IntStream.range(0, 10).forEach(i -> message.putHeaders("h" + i, "v"));
    var batch =
        PublishBatchRequest.newBuilder()
            .addAllMessages(Collections.nCopies(LIMITS.maxBatchMessages(), message.build()))
            .build();

    assertThat(decode(BrokerGrpc.getPublishBatchMethod(), batch.toByteArray(), false))
        .contains(batch);
  }

  @Test
  void handlesGzipStreamWithManyEmptyMembers() throws IOException {
    ByteString members = ByteString.copyFrom(Collections.nCopies(200_000, gzip(ByteString.EMPTY)));

    assertThat(decode(BrokerGrpc.getPublishMethod(), members.toByteArray(), true))
        .isIn(Optional.empty(), Optional.of(PublishRequest.getDefaultInstance()));
  }

  static Stream<Arguments> seeds() throws IOException {
    ByteString publish =
        PublishRequest.newBuilder().setSubject("a.b").putHeaders("k", "v").build().toByteString();
    return Stream.of(publish, field(1, publish), gzip(publish))
        .map(seed -> Arguments.of(seed.toByteArray()));
  }

  /** Fuzz test (see {@code ./dev fuzz}): only a {@link BrokerException} may be thrown. */
  @Tag("fuzz")
  @MethodSource("seeds")
  @FuzzTest(maxDuration = "30s")
  void decodesOrRejectsAnyBytes(byte @Nullable [] bytes) {
    if (bytes != null) {
      decode(BrokerGrpc.getPublishBatchMethod(), bytes, true);
      methods()
          .forEach(method -> decode(method, bytes, false).ifPresent(RequestDecoderTest::validate));
    }
  }

  private static void validate(Message request) {
    try {
      if (request instanceof PublishRequest publish) {
        byte[] stored =
            MessageFrame.encode(new WireFormat(LIMITS).toNewMessage(publish), 1, 1, 0, 0, 0);
        assertThat(MessageResponse.parseFrom(stored).getHeadersMap())
            .isEqualTo(publish.getHeadersMap());
      } else if (request instanceof SubscribeRequest subscribe) {
        assertThat(SubjectPattern.ALL.covers(SubjectPattern.of(subscribe.getSubject()))).isTrue();
        WireFormat.start(subscribe);
      } else if (request instanceof ConsumeRequest consume) {
        WorkerFormat.checked(consume.getWorker(), "worker");
        WorkerFormat.checked(consume.getSettlementsList(), 0);
      } else if (request instanceof CreateGroupRequest group) {
        GroupDefinition.created(group.getSettings());
      }
    } catch (BrokerException e) {
      assertThat(e.getMessage()).as("must fit into a trailer").hasSizeLessThan(2_000);
    } catch (InvalidProtocolBufferException e) {
      throw new AssertionError("a stored message cannot be decoded", e);
    }
  }

  private static Optional<Message> decode(
      MethodDescriptor<?, ?> method, byte[] frame, boolean isCompressed) {
    try {
      return Optional.of(
          (Message)
              new Request<>(new RequestDecoder<>(method, LIMITS), frame, isCompressed).message());
    } catch (BrokerException e) {
      assertThat(e.reason())
          .isIn(Reason.MALFORMED_REQUEST, Reason.BODY_TOO_LARGE, Reason.BATCH_INVALID);
      return Optional.empty();
    }
  }

  private static Message prototype(MethodDescriptor<?, ?> method) {
    return (Message) ((PrototypeMarshaller<?>) method.getRequestMarshaller()).getMessagePrototype();
  }

  /**
   * Returns one request for each list, nested message and unknown field. Each request repeats that
   * field many times with an empty value.
   */
  private static List<ByteString> floods(Descriptor type, int size) {
    List<ByteString> floods = new ArrayList<>(List.of(repeated(UNKNOWN_FIELD, size)));
    for (FieldDescriptor field : type.getFields()) {
      boolean isMessage = field.getType() == FieldDescriptor.Type.MESSAGE;
      if (isMessage || field.isRepeated()) {
        floods.add(repeated(field.getNumber(), size));
      }
      if (isMessage) {
        floods(field.getMessageType(), size)
            .forEach(nested -> floods.add(field(field.getNumber(), nested)));
      }
    }
    return floods;
  }

  private static ByteString repeated(int number, int size) {
    String empty = field(number, ByteString.EMPTY).toString(StandardCharsets.ISO_8859_1);
    return ByteString.copyFrom(empty.repeat(size / empty.length()), StandardCharsets.ISO_8859_1);
  }

  private static ByteString field(int number, ByteString content) {
    return UnknownFieldSet.Field.newBuilder()
        .addLengthDelimited(content)
        .build()
        .toByteString(number);
  }

  private static ByteString gzip(ByteString content) throws IOException {
    ByteString.Output out = ByteString.newOutput();
    try (GZIPOutputStream gzip = new GZIPOutputStream(out)) {
      content.writeTo(gzip);
    }
    return out.toByteString();
  }
}
