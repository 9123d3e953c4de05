package org.raftbroker.server.grpc.broker;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.grpc.CallOptions;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor.MethodType;
import io.grpc.Status.Code;
import io.grpc.stub.ClientCallStreamObserver;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.MetadataUtils;
import io.grpc.stub.StreamObserver;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.awaitility.Awaitility;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.engine.TestShard;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Layout;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.PublishResult;
import org.raftbroker.proto.PublishStreamRequest;
import org.raftbroker.proto.PublishStreamResponse;
import org.raftbroker.server.grpc.RawMethod;
import org.raftbroker.server.grpc.Received;
import org.raftbroker.server.grpc.Rejection;
import org.raftbroker.server.grpc.TestLimits;
import org.raftbroker.server.grpc.TestNode;
import org.raftbroker.server.grpc.call.LimitsConfig;

/** Tests publish streams with a real client. */
final class PublishStreamTest {
  private static final ByteString BODY = ByteString.copyFromUtf8("body");
  private static final ByteString KIB = ByteString.copyFrom(new byte[1024]);
  private static final ByteString MIB = ByteString.copyFrom(new byte[1 << 20]);

  @TempDir Path directory;

  private @Nullable TestNode started;

  @AfterEach
  void stop() {
    node().close();
  }

  @Test
  void assignsConsecutiveIdsInOrderAcrossFramesAndShards() throws Exception {
    started = TestNode.alone(directory);
    Received<PublishStreamRequest, PublishStreamResponse> responses = Received.all();
    ClientCallStreamObserver<PublishStreamRequest> requests = open(responses);
    long seed = System.nanoTime();
    Random random = new Random(seed);
    List<String> subjects = new ArrayList<>();
    int messages = 100_000;
    while (subjects.size() < messages) {
      PublishStreamRequest.Builder frame = PublishStreamRequest.newBuilder();
      int size = Math.min(1 + random.nextInt(200), messages - subjects.size());
      for (int i = 0; i < size; i++) {
        String subject = "subject." + random.nextInt(10);
        subjects.add(subject);
        frame.addMessages(PublishRequest.newBuilder().setSubject(subject).setBody(BODY));
      }
      requests.onNext(frame.build());
    }
    requests.onCompleted();

    Map<String, Long> lastIds = new HashMap<>();
    int responded = 0;
    while (responded < messages) {
      for (PublishResult result : responses.next().getResultsList()) {
        String subject = subjects.get(responded++);
        assertThat(result.getId())
            .as("seed %d, message %d", seed, responded)
            .isEqualTo(lastIds.merge(subject, 1L, Long::sum));
      }
    }
    assertThat(responses.end()).isNull();
    assertThat(node().requests.published).hasValue(messages);
  }

  @Test
  void rejectedMessagesGetErrorsInOrderAndOthersSucceed() throws Exception {
    started = TestNode.alone(directory);
    Received<PublishStreamRequest, PublishStreamResponse> responses = Received.all();
    ClientCallStreamObserver<PublishStreamRequest> requests = open(responses);
    ByteString tooLarge = ByteString.copyFrom(new byte[LimitsConfig.DEFAULT.maxBodyBytes() + 1]);

    requests.onNext(
        PublishStreamRequest.newBuilder()
            .addMessages(message("orders"))
            .addMessages(message("bad subject"))
            .addMessages(message("orders").toBuilder().setBody(tooLarge))
            .addMessages(message("orders"))
            .build());
    requests.onNext(frame("$reserved"));
    requests.onNext(frame("orders"));
    requests.onCompleted();

    List<PublishResult> results = take(responses, 6);
    assertThat(results).extracting(PublishResult::getId).containsExactly(1L, 0L, 0L, 2L, 0L, 3L);
    assertThat(Rejection.of(results.get(1).getError()).reason()).isEqualTo("SUBJECT_INVALID");
    Rejection large = Rejection.of(results.get(2).getError());
    assertThat(large.code()).isEqualTo(Code.RESOURCE_EXHAUSTED);
    assertThat(large.reason()).isEqualTo("BODY_TOO_LARGE");
    assertThat(Rejection.of(results.get(4).getError()).code()).isEqualTo(Code.PERMISSION_DENIED);
    assertThat(responses.end()).isNull();
    assertThat(node().requests.errors).hasSize(3);
  }

  @Test
  void unaryPublishTimesOutAtItsDeadline() {
    started = TestNode.alone(directory).holdPublishes();
    PublishRequest request = PublishRequest.newBuilder().setSubject("orders").build();

    // Retry, because on a busy machine the node may not respond 100 ms before the deadline.
    Awaitility.await()
        .atMost(30, TimeUnit.SECONDS)
        .until(
            () ->
                Rejection.of(
                    () -> node().broker().withDeadlineAfter(1, TimeUnit.SECONDS).publish(request)),
            rejection ->
                rejection.code() == Code.UNAVAILABLE && rejection.reason().equals("TIMED_OUT"));
  }

  @Test
  void shardOutageReturnsRetryableErrorAndEndsTheStream() throws Exception {
    started = TestNode.alone(directory).holdPublishes();
    Received<PublishStreamRequest, PublishStreamResponse> responses = Received.all();
    ClientCallStreamObserver<PublishStreamRequest> requests = open(responses);
    requests.onNext(frame("orders"));
    Awaitility.await().atMost(10, TimeUnit.SECONDS).until(() -> node().heldMessages() == 1);
    node()
        .replicas
        .forEach(
            shard -> shard.failPublishes(new BrokerException(Reason.NO_QUORUM, "no majority")));

    Rejection rejection = Rejection.of(take(responses, 1).get(0).getError());

    assertThat(rejection.code()).isEqualTo(Code.UNAVAILABLE);
    assertThat(rejection.reason()).isEqualTo("NO_QUORUM");
    assertThat(rejection.retryMillis()).isEqualTo(500);
    assertThat(Rejection.of(responses.end()).reason()).isEqualTo("NO_QUORUM");
  }

  /** Regression test: once the disk had space again, later messages overtook the client's retry. */
  @Test
  void temporaryRejectionAlsoRejectsLaterMessagesOfTheSubject() throws Exception {
    started = TestNode.alone(directory);
    Received<PublishStreamRequest, PublishStreamResponse> responses = Received.all();
    ClientCallStreamObserver<PublishStreamRequest> requests = open(responses);
    rejectPublishes(diskFull(Duration.ofHours(1)));
    requests.onNext(frame("orders"));
    assertThat(take(responses, 1)).allMatch(PublishResult::hasError);
    rejectPublishes(null);

    requests.onNext(frame("orders"));
    requests.onNext(frame("invoices"));

    List<PublishResult> results = take(responses, 2);
    assertThat(Rejection.of(results.get(0).getError()).reason()).isEqualTo("DISK_FULL");
    assertThat(results.get(1).getId()).isOne();
  }

  @Test
  void temporaryRejectionEndsTheStreamWhenTheClientMayRetry() throws Exception {
    started = TestNode.alone(directory);
    Received<PublishStreamRequest, PublishStreamResponse> responses = Received.all();
    rejectPublishes(diskFull(Duration.ofMillis(50)));

    open(responses).onNext(frame("orders"));

    assertThat(Rejection.of(take(responses, 1).get(0).getError()).retryMillis()).isEqualTo(50);
    Rejection end = Rejection.of(responses.end());
    assertThat(end.reason()).isEqualTo("DISK_FULL");
    assertThat(end.retryMillis()).isOne();
  }

  @Test
  void manyRejectedSubjectsEndTheStreamImmediately() throws Exception {
    started = TestNode.alone(directory);
    Received<PublishStreamRequest, PublishStreamResponse> responses = Received.all();
    rejectPublishes(diskFull(Duration.ofHours(1)));
    PublishStreamRequest.Builder frame = PublishStreamRequest.newBuilder();
    for (int i = 0; i < 9_000; i++) {
      frame.addMessages(message("jobs." + i));
    }

    open(responses).onNext(frame.build());

    assertThat(take(responses, 9_000)).allMatch(PublishResult::hasError);
    assertThat(Rejection.of(responses.end()).reason()).isEqualTo("DISK_FULL");
  }

  @Test
  void malformedFrameClosesStreamAfterPendingResponses() throws Exception {
    started = TestNode.alone(directory);
    Received<byte[], byte[]> responses = Received.all();
    StreamObserver<byte[]> requests =
        ClientCalls.asyncBidiStreamingCall(
            node()
                .channel()
                .newCall(
                    RawMethod.of("broker.Broker/PublishStream", MethodType.BIDI_STREAMING),
                    CallOptions.DEFAULT),
            responses);

    requests.onNext(frame("orders").toByteArray());
    requests.onNext(new byte[] {(byte) 0xff, (byte) 0xff});
    requests.onNext(frame("orders").toByteArray());

    Rejection end = Rejection.of(responses.end());
    assertThat(end.code()).isEqualTo(Code.INVALID_ARGUMENT);
    assertThat(end.reason()).isEqualTo("MALFORMED_REQUEST");
    assertThat(PublishStreamResponse.parseFrom(responses.next()).getResults(0).getId())
        .isEqualTo(1);
    assertThat(responses.waiting()).isZero();
  }

  @Test
  void emptyFrameClosesTheStream() throws Exception {
    started = TestNode.alone(directory);
    Received<PublishStreamRequest, PublishStreamResponse> responses = Received.all();
    open(responses).onNext(PublishStreamRequest.getDefaultInstance());

    Rejection end = Rejection.of(responses.end());
    assertThat(end.code()).isEqualTo(Code.INVALID_ARGUMENT);
    assertThat(end.reason()).isEqualTo("BATCH_INVALID");
  }

  @Test
  void serverStopsReadingWhileTooManyMessagesAreInFlight() throws Exception {
    started =
        TestNode.alone(directory, TestLimits.with(Map.of("maxUnansweredMessages", 100)))
            .holdPublishes();
    Received<PublishStreamRequest, PublishStreamResponse> responses = Received.all();
    ClientCallStreamObserver<PublishStreamRequest> requests = open(responses);
    int messages = 10_000;
    for (int i = 0; i < messages; i++) {
      requests.onNext(
          PublishStreamRequest.newBuilder()
              .addMessages(message("orders").toBuilder().setBody(KIB))
              .build());
    }
    // The client sends 10 MB, which is far more than the connection's flow-control windows allow.
    Awaitility.await().atMost(10, TimeUnit.SECONDS).until(() -> node().heldMessages() >= 100);
    Awaitility.await()
        .during(300, TimeUnit.MILLISECONDS)
        .atMost(10, TimeUnit.SECONDS)
        .until(() -> node().heldMessages() == 100);
    assertThat(requests.isReady()).isFalse();

    node().releasePublishes();
    requests.onCompleted();

    List<PublishResult> results = take(responses, messages);
    for (int i = 0; i < messages; i++) {
      assertThat(results.get(i).getId()).isEqualTo(i + 1);
    }
    assertThat(responses.end()).isNull();
  }

  /** Regression test: frames beyond the pending limit were received and then rejected. */
  @Test
  void streamsWaitWhileTooManyBytesArePending() throws Exception {
    started = TestNode.alone(directory).holdPublishes();
    List<Received<PublishStreamRequest, PublishStreamResponse>> streams = new ArrayList<>();
    for (int i = 0; i < 24; i++) {
      streams.add(Received.all());
      var requests = open(streams.get(i));
      for (int frame = 0; frame < 4; frame++) {
        requests.onNext(
            PublishStreamRequest.newBuilder().addMessages(large("import." + i)).build());
      }
    }

    awaitBackpressure();
    node().releasePublishes();

    for (var responses : streams) {
      assertThat(take(responses, 4))
          .extracting(PublishResult::getId)
          .containsExactly(1L, 2L, 3L, 4L);
    }
    Awaitility.await().until(() -> node().pending.weight() == 0);
  }

  /** Regression test: all calls uploaded at once, and most were then cancelled. */
  @Test
  void unaryCallsWaitBeforeUploading() {
    started = TestNode.alone(directory).holdPublishes();
    var stub = BrokerGrpc.newFutureStub(node().channel());
    var calls = IntStream.range(0, 100).mapToObj(i -> stub.publish(large("import"))).toList();

    awaitBackpressure();
    node().releasePublishes();

    calls.forEach(call -> assertThat(call).succeedsWithin(Duration.ofMinutes(1)));
  }

  @Test
  void excessCallsGetAnErrorWithAReason() throws Exception {
    started = TestNode.alone(directory).holdPublishes();
    var stub = BrokerGrpc.newFutureStub(node().channel());
    var request = message("import").toBuilder().setBody(MIB.substring(0, 70_000)).build();
    var calls = IntStream.range(0, 800).mapToObj(i -> stub.publish(request)).toList();

    Awaitility.await()
        .atMost(1, TimeUnit.MINUTES)
        .until(() -> calls.stream().anyMatch(Future::isDone));

    Future<?> shed = calls.stream().filter(Future::isDone).findFirst().orElseThrow();
    assertThatThrownBy(shed::get)
        .cause()
        .satisfies(e -> assertThat(Rejection.of(e).reason()).isEqualTo("TOO_MANY_PENDING"));
    node().releasePublishes();
  }

  /** Regression test: gRPC reset the stream, so the client saw only CANCELLED. */
  @Test
  void oversizedFrameClosesStreamWithAReasonAfterPendingResponses() throws Exception {
    started = TestNode.alone(directory);
    Received<PublishStreamRequest, PublishStreamResponse> responses = Received.all();
    var requests = open(responses);

    requests.onNext(frame("orders"));
    requests.onNext(
        PublishStreamRequest.newBuilder()
            .addAllMessages(Collections.nCopies(20, large("orders")))
            .build());

    assertThat(take(responses, 1).get(0).getId()).isOne();
    assertThat(Rejection.of(responses.end()).reason()).isEqualTo("BODY_TOO_LARGE");
  }

  private void awaitBackpressure() {
    Awaitility.await()
        .atMost(1, TimeUnit.MINUTES)
        .until(() -> node().pending.waiting() >= 4 && node().heldMessages() == 8);
  }

  private static PublishRequest large(String subject) {
    return message(subject).toBuilder().setBody(MIB).build();
  }

  @Test
  void unorderedResultsDoNotWaitForAnotherShard() throws Exception {
    started = TestNode.alone(directory);
    String[] subjects = subjectsOfDifferentShards();
    shardOf(subjects[0]).holdPublishes();
    Received<PublishStreamRequest, PublishStreamResponse> responses = Received.all();

    openUnordered(responses)
        .onNext(frame(subjects[0]).toBuilder().addMessages(message(subjects[1])).build());

    assertThat(take(responses, 1).get(0).getSequence()).isEqualTo(2);
    assertThat(responses.next().getResultsList()).as("a heartbeat").isEmpty();
    node().releasePublishes();
    assertThat(take(responses, 1).get(0).getSequence()).isOne();
  }

  @Test
  void unorderedStreamFencesASubjectUntilTheClientResumesIt() throws Exception {
    started = TestNode.alone(directory);
    Received<PublishStreamRequest, PublishStreamResponse> responses = Received.all();
    var requests = openUnordered(responses);
    rejectPublishes(new BrokerException(Reason.NO_QUORUM, "no majority"));
    requests.onNext(frame("orders"));
    assertThat(take(responses, 1)).allMatch(PublishResult::hasError);
    rejectPublishes(null);

    requests.onNext(frame("orders"));
    assertThat(take(responses, 1)).allMatch(PublishResult::hasError);
    requests.onNext(frame("orders").toBuilder().addResumedSubjects("orders").build());

    assertThat(take(responses, 1))
        .containsExactly(PublishResult.newBuilder().setId(1).setSequence(3).build());
  }

  private StreamObserver<PublishStreamRequest> openUnordered(
      StreamObserver<PublishStreamResponse> responses) {
    Metadata headers = new Metadata();
    headers.put(Metadata.Key.of("publish-results", Metadata.ASCII_STRING_MARSHALLER), "unordered");
    return node()
        .asyncBroker()
        .withInterceptors(MetadataUtils.newAttachHeadersInterceptor(headers))
        .publishStream(responses);
  }

  @Test
  @Tag("slow")
  void appliesBackpressureWhenTheClientDoesNotReadResponses() throws Exception {
    started = TestNode.alone(directory, TestLimits.with(Map.of("maxUnansweredMessages", 1000)));
    Received<PublishStreamRequest, PublishStreamResponse> responses = Received.manual();
    ClientCallStreamObserver<PublishStreamRequest> requests = open(responses);
    int messages = 100_000;
    for (int i = 0; i < messages / 1000; i++) {
      PublishStreamRequest.Builder frame = PublishStreamRequest.newBuilder();
      for (int j = 0; j < 1000; j++) {
        // Use invalid messages, because errors produce large responses.
        frame.addMessages(message("not allowed"));
      }
      requests.onNext(frame.build());
    }

    Awaitility.await()
        .during(300, TimeUnit.MILLISECONDS)
        .atMost(20, TimeUnit.SECONDS)
        .until(() -> node().requests.errors.size(), n -> n > 0 && n < messages / 2);

    responses.request(Integer.MAX_VALUE);
    requests.onCompleted();
    assertThat(take(responses, messages)).allMatch(PublishResult::hasError);
    assertThat(responses.end()).isNull();
  }

  @Test
  void halfClosedStreamSendsAllResponsesBeforeClosing() throws Exception {
    started = TestNode.alone(directory).holdPublishes();
    Received<PublishStreamRequest, PublishStreamResponse> responses = Received.all();
    ClientCallStreamObserver<PublishStreamRequest> requests = open(responses);
    requests.onNext(frame("orders"));
    requests.onNext(frame("invoices"));
    requests.onCompleted();
    Awaitility.await().atMost(10, TimeUnit.SECONDS).until(() -> node().heldMessages() == 2);
    assertThat(responses.hasEnded()).isFalse();

    node().releasePublishes();

    assertThat(take(responses, 2)).extracting(PublishResult::getId).containsExactly(1L, 1L);
    assertThat(responses.end()).isNull();
  }

  @Test
  void frameResponseWaitsForThePreviousFrame() throws Exception {
    started = TestNode.alone(directory).holdPublishes();
    Received<PublishStreamRequest, PublishStreamResponse> responses = Received.all();
    ClientCallStreamObserver<PublishStreamRequest> requests = open(responses);
    String[] subjects = subjectsOfDifferentShards();
    requests.onNext(frame(subjects[0]));
    requests.onNext(
        PublishStreamRequest.newBuilder()
            .addMessages(message(subjects[1]))
            .addMessages(message("bad subject"))
            .build());
    Awaitility.await().atMost(10, TimeUnit.SECONDS).until(() -> node().heldMessages() == 2);

    shardOf(subjects[1]).releasePublishes();
    Awaitility.await()
        .during(200, TimeUnit.MILLISECONDS)
        .atMost(10, TimeUnit.SECONDS)
        .until(() -> responses.waiting() == 0);
    shardOf(subjects[0]).releasePublishes();

    List<PublishResult> results = take(responses, 3);
    assertThat(results).extracting(PublishResult::getId).containsExactly(1L, 1L, 0L);
    requests.onCompleted();
    assertThat(responses.end()).isNull();
  }

  @Test
  void cancelledStreamIsReleased() throws Exception {
    started =
        TestNode.alone(directory, TestLimits.with(Map.of("maxStreamsPerConnection", 1)))
            .holdPublishes();
    Received<PublishStreamRequest, PublishStreamResponse> responses = Received.all();
    open(responses).onNext(frame("orders"));
    Awaitility.await().atMost(10, TimeUnit.SECONDS).until(() -> node().heldMessages() == 1);

    responses.cancel();
    node().releasePublishes();

    assertThat(Rejection.of(responses.end()).code()).isEqualTo(Code.CANCELLED);
    // The node accepts another stream only after the first one has ended.
    Awaitility.await()
        .atMost(10, TimeUnit.SECONDS)
        .until(() -> {
          Received<PublishStreamRequest, PublishStreamResponse> second = Received.all();
          open(second).onNext(frame("orders"));
          return Awaitility.await()
                  .atMost(10, TimeUnit.SECONDS)
                  .until(() -> second.hasEnded() || second.waiting() > 0, done -> done)
              && second.waiting() > 0;
        });
  }

  @Test
  void stoppingNodeRespondsToReceivedFramesAndClosesTheStream() throws Exception {
    started = TestNode.alone(directory).holdPublishes();
    Received<PublishStreamRequest, PublishStreamResponse> responses = Received.all();
    open(responses).onNext(frame("orders"));
    Awaitility.await().atMost(10, TimeUnit.SECONDS).until(() -> node().heldMessages() == 1);

    node().server.drain();
    assertThat(responses.hasEnded()).isFalse();
    node().releasePublishes();

    assertThat(take(responses, 1).get(0).getId()).isEqualTo(1);
    Rejection end = Rejection.of(responses.end());
    assertThat(end.code()).isEqualTo(Code.UNAVAILABLE);
    assertThat(end.reason()).isEqualTo("SHUTTING_DOWN");
    assertThat(end.retryMillis()).isPositive();
  }

  private TestNode node() {
    if (started == null) {
      throw new IllegalStateException("the test starts its node first");
    }
    return started;
  }

  private void rejectPublishes(@Nullable BrokerException error) {
    node().replicas.forEach(replica -> replica.shard.admission().fence(error));
  }

  private static BrokerException diskFull(Duration retryDelay) {
    return new BrokerException(
        Reason.DISK_FULL,
        "the disk is full",
        Map.of(BrokerException.RETRY_MILLIS, Long.toString(retryDelay.toMillis())));
  }

  /** Returns subjects that belong to different shards, found by trying successive names. */
  private String[] subjectsOfDifferentShards() {
    String first = "a0";
    for (int i = 1; ; i++) {
      if (shardOf("a" + i) != shardOf(first)) {
        return new String[] {first, "a" + i};
      }
    }
  }

  private TestShard shardOf(String subject) {
    List<TestShard> replicas = node().replicas;
    return replicas.get(Layout.of(replicas.size()).shardOf(new Subject(subject)));
  }

  private ClientCallStreamObserver<PublishStreamRequest> open(
      StreamObserver<PublishStreamResponse> responses) {
    return (ClientCallStreamObserver<PublishStreamRequest>)
        node().asyncBroker().publishStream(responses);
  }

  private static List<PublishResult> take(Received<?, PublishStreamResponse> responses, int results)
      throws InterruptedException {
    List<PublishResult> taken = new ArrayList<>();
    while (taken.size() < results) {
      taken.addAll(responses.next().getResultsList());
    }
    assertThat(taken).hasSize(results);
    return taken;
  }

  private static PublishStreamRequest frame(String subject) {
    return PublishStreamRequest.newBuilder().addMessages(message(subject)).build();
  }

  private static PublishRequest message(String subject) {
    return PublishRequest.newBuilder().setSubject(subject).setBody(BODY).build();
  }
}
