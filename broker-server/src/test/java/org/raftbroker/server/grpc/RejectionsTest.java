package org.raftbroker.server.grpc;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.MethodDescriptor.MethodType;
import io.grpc.Status;
import io.grpc.Status.Code;
import io.grpc.stub.ClientCalls;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.Collections;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import org.raftbroker.proto.Append;
import org.raftbroker.proto.AppendMessage;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.FetchRequest;
import org.raftbroker.proto.IncIdxRequest;
import org.raftbroker.proto.PublishBatchRequest;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.SubscribeRequest;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.TransferLeadershipRequest;
import org.raftbroker.server.grpc.broker.BatchErrors;
import org.raftbroker.server.grpc.call.LimitsConfig;

/** Tests that each kind of invalid input gets the expected error. */
final class RejectionsTest {
  @TempDir static Path directory;
  private static TestNode node;

  @BeforeAll
  static void start() {
    node = TestNode.alone(directory);
  }

  @AfterAll
  static void stop() {
    node.close();
  }

  static Stream<Arguments> badInputs() {
    return Stream.of(
        // Invalid subjects, for every request type with a subject.
        invalid("Publish", publish(""), "SUBJECT_INVALID", "subject"),
        invalid("Publish", publish("é".repeat(128)), "SUBJECT_INVALID", "subject"),
        invalid("Publish", publish("a".repeat(1 << 20)), "SUBJECT_INVALID", "subject"),
        invalid("Publish", publish("a b"), "SUBJECT_INVALID", "subject"),
        invalid("Publish", publish("a\0b"), "SUBJECT_INVALID", "subject"),
        invalid("Publish", publish("a\u202eb"), "SUBJECT_INVALID", "subject"),
        invalid("Publish", publish("a\u200bb"), "SUBJECT_INVALID", "subject"),
        invalid("Publish", publish("a..b"), "SUBJECT_INVALID", "subject"),
        invalid("Publish", publish(".a"), "SUBJECT_INVALID", "subject"),
        invalid("Publish", publish("a."), "SUBJECT_INVALID", "subject"),
        invalid("Publish", publish("*"), "WILDCARD_NOT_ALLOWED", "subject"),
        invalid("Publish", publish("orders.>"), "WILDCARD_NOT_ALLOWED", "subject"),
        bad("Publish", publish("$sys.x"), Code.PERMISSION_DENIED, "SUBJECT_RESERVED", null),
        invalid("Fetch", fetch(">", 1), "WILDCARD_NOT_ALLOWED", "subject"),
        invalid("Fetch", fetch("", 1), "SUBJECT_INVALID", "subject"),
        invalid("Broadcast", publish("a b"), "SUBJECT_INVALID", "subject"),
        invalid("IncIdx", incIdx("", 1), "SUBJECT_INVALID", "subject"),
        invalid("Subscribe", subscribe("a*"), "SUBJECT_INVALID", "subject"),
        invalid("Subscribe", subscribe("a.>.b"), "SUBJECT_INVALID", "subject"),
        invalid(
            "Subscribe",
            subscribe("a.*").toBuilder().setFromId(1).build(),
            "START_INVALID",
            "from_id"),
        invalid(
            "Subscribe",
            subscribe("a.*").toBuilder().setFromPosition(ByteString.copyFromUtf8("?")).build(),
            "START_INVALID",
            "from_position"),
        invalid(
            "Subscribe",
            subscribe("a").toBuilder().setFromPosition(ByteString.EMPTY).build(),
            "START_INVALID",
            "from_position"),
        invalid(
            "Publish",
            publish("a").toBuilder().setExpectedLastId(-1).build(),
            "ID_INVALID",
            "expected_last_id"),
        invalid(
            "Publish",
            publish("a").toBuilder().setDeliverAfterMillis(-1).build(),
            "DELAY_INVALID",
            "deliver_after_millis"),
        invalid(
            "Publish",
            publish("a").toBuilder().setDeliverAfterMillis(Long.MAX_VALUE).build(),
            "DELAY_INVALID",
            "deliver_after_millis"),
        invalid(
            "Publish",
            publish("a").toBuilder().setDeliverAfterMillis(1_000).setExpirationSeconds(1).build(),
            "DELAY_INVALID",
            "deliver_after_millis"),
        invalid(
            "Broadcast",
            publish("a").toBuilder().setExpectedLastId(0).build(),
            "MALFORMED_REQUEST",
            ""),
        bad("Subscribe", subscribe("$x"), Code.PERMISSION_DENIED, "SUBJECT_RESERVED", null),
        invalid("SubscribeBatches", subscribe(""), "SUBJECT_INVALID", "subject"),
        // Invalid appends.
        invalid("Publish", append("a b", 2, 0).build(), "SUBJECT_INVALID", "subject"),
        invalid("Publish", append("a", 0, 0).build(), "BATCH_INVALID", "append.messages"),
        invalid("Publish", append("a", 1_001, 0).build(), "BATCH_INVALID", "append.messages"),
        invalid("Publish", append("a", 2, 0).setSubject("a").build(), "MALFORMED_REQUEST", ""),
        invalid("Publish", append("a", 2, 0).putHeaders("k", "v").build(), "MALFORMED_REQUEST", ""),
        invalid(
            "Publish",
            append("a", 2, 0).setBody(ByteString.copyFromUtf8("b")).build(),
            "MALFORMED_REQUEST",
            ""),
        invalid(
            "Publish",
            append("a", 1, 0)
                .mergeAppend(
                    Append.newBuilder()
                        .addMessages(AppendMessage.newBuilder().putHeaders("", "v"))
                        .build())
                .build(),
            "HEADERS_INVALID",
            "headers"),
        invalid("Broadcast", append("a", 2, 0).build(), "MALFORMED_REQUEST", ""),
        bad(
            "Publish",
            append("a", 2, 2 << 20).build(),
            Code.RESOURCE_EXHAUSTED,
            "BODY_TOO_LARGE",
            null),
        invalid("Fetch", fetch("a", 1).toBuilder().setLast(true).build(), "ID_INVALID", "id"),
        // Other invalid message fields.
        invalid(
            "Publish",
            publish("a").toBuilder().setExpirationSeconds(-1).build(),
            "EXPIRATION_INVALID",
            "expirationSeconds"),
        invalid(
            "Publish",
            publish("a").toBuilder().setExpirationSeconds(Integer.MIN_VALUE).build(),
            "EXPIRATION_INVALID",
            "expirationSeconds"),
        invalid(
            "Publish",
            publish("a").toBuilder().putHeaders("", "v").build(),
            "HEADERS_INVALID",
            "headers"),
        invalid(
            "Publish",
            publish("a").toBuilder().putHeaders("k".repeat(129), "v").build(),
            "HEADERS_INVALID",
            "headers"),
        invalid(
            "Publish",
            publish("a").toBuilder().putHeaders("k", "v".repeat(16 * 1024)).build(),
            "HEADERS_INVALID",
            "headers"),
        invalid(
            "Publish",
            publish("a").toBuilder().setIdempotencyKey("é".repeat(65)).build(),
            "IDEMPOTENCY_KEY_INVALID",
            "idempotency_key"),
        bad(
            "Publish",
            publish("a").toBuilder()
                .setBody(zeros(LimitsConfig.DEFAULT.maxBodyBytes() + 1))
                .build(),
            Code.RESOURCE_EXHAUSTED,
            "BODY_TOO_LARGE",
            null),
        bad(
            "Publish",
            publish("a").toBuilder().setBody(zeros(LimitsConfig.DEFAULT.maxRequestBytes())).build(),
            Code.RESOURCE_EXHAUSTED,
            "BODY_TOO_LARGE",
            null),
        // Invalid IDs, counts and start positions.
        invalid("Fetch", fetch("a", 0), "ID_INVALID", "id"),
        invalid("Fetch", fetch("a", -1), "ID_INVALID", "id"),
        invalid("Fetch", fetch("a", Long.MIN_VALUE), "ID_INVALID", "id"),
        bad("Fetch", fetch("a", 1), Code.NOT_FOUND, "ID_NOT_PUBLISHED", null),
        bad("Fetch", fetch("a", Long.MAX_VALUE), Code.NOT_FOUND, "ID_NOT_PUBLISHED", null),
        invalid("IncIdx", incIdx("a", -1), "COUNT_INVALID", "count"),
        invalid("IncIdx", incIdx("a", 1_000_001), "COUNT_INVALID", "count"),
        invalid(
            "Subscribe",
            subscribe("a").toBuilder().setFromId(0).build(),
            "START_INVALID",
            "from_id"),
        invalid(
            "SubscribeBatches",
            subscribe("a").toBuilder().setFromTimeMillis(-1).build(),
            "START_INVALID",
            "from_time_millis"),
        // Batches that are invalid as a whole.
        invalid(
            "PublishBatch", PublishBatchRequest.getDefaultInstance(), "BATCH_INVALID", "messages"),
        invalid("PublishBatch", batch(10_001, 0), "BATCH_INVALID", "messages"),
        invalid("PublishBatch", batch(3, 2 << 20), "BATCH_INVALID", "messages"));
  }

  @ParameterizedTest(name = "{index} {0} {3}")
  @MethodSource("badInputs")
  void invalidInputReturnsTheExpectedError(
      String method, byte[] request, Code code, String reason, @Nullable String field) {
    int errors = node.requests.errors.size();

    Rejection rejection = Rejection.of(() -> call(method, request));

    assertThat(rejection.code()).isEqualTo(code);
    assertThat(rejection.reason()).isEqualTo(reason);
    assertThat(rejection.domain()).isEqualTo("raftbroker");
    assertThat(rejection.field()).isEqualTo(field);
    assertThat(rejection.message()).isNotEmpty().hasSizeLessThan(400);
    assertThat(node.requests.errors.subList(errors, errors + 1))
        .containsExactly(new RecordedRequests.Failed(method, code, reason));
  }

  @Test
  void malformedRequestIsAClientError() {
    byte[] invalidUtf8 = {1 << 3 | 2, 2, (byte) 0xc3, (byte) 0x28};
    byte[] truncated = {1 << 3 | 2, 100, 'a'};
    byte[] randomBytes = {(byte) 0xff, (byte) 0xff, (byte) 0xff, 7};
    for (String method :
        new String[] {"Publish", "PublishBatch", "Fetch", "Broadcast", "IncIdx", "Subscribe"}) {
      for (byte[] bytes : new byte[][] {truncated, randomBytes}) {
        Rejection rejection = Rejection.of(() -> call(method, bytes));
        assertThat(rejection.code()).as(method).isEqualTo(Code.INVALID_ARGUMENT);
        assertThat(rejection.reason()).isEqualTo("MALFORMED_REQUEST");
      }
    }
    assertThat(Rejection.of(() -> call("Publish", invalidUtf8)).reason())
        .isEqualTo("MALFORMED_REQUEST");
  }

  @Test
  void rejectsUnaryCallWithZeroOrTwoRequests() throws Exception {
    assertThat(unaryWith(0).reason()).isEqualTo("MALFORMED_REQUEST");
    // The transport itself rejects this call. The call must end, and must not look like a broker
    // error.
    assertThat(unaryWith(2).code()).isEqualTo(Code.CANCELLED);
  }

  @Test
  void unknownMethodsAndPathsAreUnimplemented() {
    for (String path : new String[] {"broker.Broker/publish", "broker.broker/Publish", "x/y"}) {
      Rejection rejection =
          Rejection.of(() ->
              ClientCalls.blockingUnaryCall(
                  node.channel(), RawMethod.unary(path), CallOptions.DEFAULT, new byte[0]));
      assertThat(rejection.code()).as(path).isEqualTo(Code.UNIMPLEMENTED);
    }
  }

  @Test
  void rejectsBodyThatExceedsTheLimitAfterDecompression() {
    PublishRequest bomb = publish("a").toBuilder().setBody(zeros(200 << 20)).build();

    Rejection rejection =
        Rejection.of(() ->
            BrokerGrpc.newBlockingStub(node.channel())
                .withCompression("gzip")
                .withDeadlineAfter(20, TimeUnit.SECONDS)
                .publish(bomb));

    assertThat(rejection.code()).isEqualTo(Code.RESOURCE_EXHAUSTED);
    assertThat(rejection.reason()).isEqualTo("BODY_TOO_LARGE");
  }

  @Test
  void onlyTheFirstErrorsOfABatchHaveDetails() {
    var batch =
        PublishBatchRequest.newBuilder()
            .addAllMessages(Collections.nCopies(BatchErrors.MAX_DETAILED + 1, publish("")))
            .addMessages(publish("after.errors"));

    var results = node.broker().publishBatch(batch.build()).getResultsList();

    assertThat(results.get(0).getError().getMessage()).contains("subject");
    assertThat(results.get(BatchErrors.MAX_DETAILED).getError().toString())
        .contains("omitted", "SUBJECT_INVALID");
    assertThat(results.get(BatchErrors.MAX_DETAILED + 1).getId()).isEqualTo(1);
  }

  @Test
  void acceptsCompressedRequest() {
    assertThat(
            BrokerGrpc.newBlockingStub(node.channel())
                .withCompression("gzip")
                .publish(publish("zipped").toBuilder().setBody(zeros(1 << 20)).build())
                .getId())
        .isEqualTo(1);
  }

  @Test
  void rejectsUnknownShard() {
    AdminGrpc.AdminBlockingStub admin = AdminGrpc.newBlockingStub(node.channel());
    for (int shard : new int[] {-1, 3}) {
      Rejection rejection =
          Rejection.of(() ->
              admin.transferLeadership(
                  TransferLeadershipRequest.newBuilder().setShard(shard).build()));
      assertThat(rejection.code()).isEqualTo(Code.INVALID_ARGUMENT);
      assertThat(rejection.reason()).isEqualTo("SHARD_INVALID");
      assertThat(rejection.field()).isEqualTo("shard");
    }
    Rejection nobody =
        Rejection.of(() ->
            admin.transferLeadership(
                TransferLeadershipRequest.newBuilder().setToMemberId("n9").build()));
    assertThat(nobody.code()).isEqualTo(Code.FAILED_PRECONDITION);
    assertThat(nobody.reason()).isEqualTo("TRANSFER_FAILED");
  }

  /** Makes a publish call with the given number of requests, and returns its error. */
  private static Rejection unaryWith(int requests) throws Exception {
    // Use a streaming method type, because a unary gRPC client always sends exactly one request.
    ClientCall<byte[], byte[]> call =
        node.channel()
            .newCall(
                RawMethod.of("broker.Broker/Publish", MethodType.BIDI_STREAMING),
                CallOptions.DEFAULT);
    CompletableFuture<Rejection> end = new CompletableFuture<>();
    call.start(
        new ClientCall.Listener<>() {
          @Override
          public void onClose(Status status, Metadata trailers) {
            end.complete(Rejection.of(status.asRuntimeException(trailers)));
          }
        },
        new Metadata());
    call.request(1);
    for (int i = 0; i < requests; i++) {
      call.sendMessage(publish("a").toByteArray());
    }
    call.halfClose();
    return end.get(20, TimeUnit.SECONDS);
  }

  private static void call(String method, byte[] request) {
    String name = "broker.Broker/" + method;
    CallOptions options = CallOptions.DEFAULT.withDeadlineAfter(20, TimeUnit.SECONDS);
    if (method.startsWith("Subscribe")) {
      MethodDescriptor<byte[], byte[]> stream = RawMethod.of(name, MethodType.SERVER_STREAMING);
      ClientCalls.blockingServerStreamingCall(node.channel(), stream, options, request).next();
    } else {
      ClientCalls.blockingUnaryCall(node.channel(), RawMethod.unary(name), options, request);
    }
  }

  private static Arguments invalid(String method, Message request, String reason, String field) {
    return bad(method, request, Code.INVALID_ARGUMENT, reason, field);
  }

  private static Arguments bad(
      String method, Message request, Code code, String reason, @Nullable String field) {
    return Arguments.of(method, request.toByteArray(), code, reason, field);
  }

  private static PublishRequest publish(String subject) {
    return PublishRequest.newBuilder()
        .setSubject(subject)
        .setBody(ByteString.copyFrom("body", StandardCharsets.UTF_8))
        .build();
  }

  private static FetchRequest fetch(String subject, long id) {
    return FetchRequest.newBuilder().setSubject(subject).setId(id).build();
  }

  private static IncIdxRequest incIdx(String subject, int count) {
    return IncIdxRequest.newBuilder().setSubject(subject).setCount(count).build();
  }

  private static SubscribeRequest subscribe(String subject) {
    return SubscribeRequest.newBuilder().setSubject(subject).build();
  }

  private static PublishBatchRequest batch(int messages, int bodyBytes) {
    PublishBatchRequest.Builder batch = PublishBatchRequest.newBuilder();
    for (int i = 0; i < messages; i++) {
      batch.addMessages(publish("a").toBuilder().setBody(zeros(bodyBytes)));
    }
    return batch.build();
  }

  private static ByteString zeros(int count) {
    return ByteString.copyFrom(new byte[count]);
  }

  private static PublishRequest.Builder append(String subject, int count, int bodyBytes) {
    var message =
        AppendMessage.newBuilder().setBody(ByteString.copyFrom(new byte[bodyBytes])).build();
    return PublishRequest.newBuilder()
        .setAppend(
            Append.newBuilder()
                .setSubject(subject)
                .addAllMessages(Collections.nCopies(count, message)));
  }
}
