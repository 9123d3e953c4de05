package org.raftbroker.server.grpc.broker;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.grpc.Channel;
import io.grpc.ClientInterceptor;
import io.grpc.ClientInterceptors;
import io.grpc.Metadata;
import io.grpc.stub.MetadataUtils;
import io.grpc.stub.StreamObserver;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.proto.Append;
import org.raftbroker.proto.AppendMessage;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.IncIdxRequest;
import org.raftbroker.proto.PublishBatchRequest;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.PublishResult;
import org.raftbroker.proto.PublishStreamRequest;
import org.raftbroker.proto.PublishStreamResponse;
import org.raftbroker.proto.admin.Tenant;
import org.raftbroker.server.grpc.Received;
import org.raftbroker.server.grpc.Rejection;
import org.raftbroker.server.grpc.TestNode;

/** Tests rate limits with a real client, which sends the headers of a proxy. */
final class ThrottlingTest {
  private static final Duration TIMEOUT = Duration.ofSeconds(20);

  private final Received<PublishStreamRequest, PublishStreamResponse> responses = Received.all();
  private TestNode node;

  @BeforeEach
  void start(@TempDir Path directory) {
    node = TestNode.alone(directory);
  }

  @AfterEach
  void stop() {
    node.close();
  }

  /** Regression test: Envoy counted only calls, so batches and streams had no limit. */
  @Test
  void everyUnaryMethodCountsAgainstBothKindsOfLimit() {
    node.setTenants(tenant().setBytesPerSecond(1).build());
    for (String owner : List.of("tenant", "client")) {
      var broker =
          BrokerGrpc.newBlockingStub(proxied("a", "0", owner.equals("client") ? "1" : "0"))
              .withDeadlineAfter(TIMEOUT);
      PublishRequest message = message(owner + ".needs-26-seconds", 0);
      List<ThrowingCallable> calls =
          List.of(
              () -> broker.publish(message),
              () -> broker.broadcast(message),
              () ->
                  broker.publishBatch(
                      PublishBatchRequest.newBuilder().addMessages(message).build()),
              () ->
                  broker.incIdx(
                      IncIdxRequest.newBuilder().setSubject(message.getSubject()).build()));

      assertThat(calls)
          .map(Rejection::of)
          .allSatisfy(rejection -> {
            assertThat(rejection.reason()).isEqualTo("RATE_LIMITED");
            assertThat(rejection.message()).startsWith(owner);
            assertThat(rejection.retryMillis()).isPositive();
          });
    }
    assertThat(node.requests.published).hasValue(0);
  }

  @Test
  void everyMessageOfAnAppendCountsAgainstBothKindsOfLimit() {
    node.setTenants(tenant().setMessagesPerSecond(1).build());
    for (String owner : List.of("tenant", "client")) {
      var broker =
          BrokerGrpc.newBlockingStub(proxied("a", owner.equals("client") ? "1" : "0", "0"))
              .withDeadlineAfter(TIMEOUT);

      Rejection rejection = Rejection.of(() -> broker.publish(append(owner + ".a", 26)));

      assertThat(rejection.reason()).isEqualTo("RATE_LIMITED");
      assertThat(rejection.message()).startsWith(owner);
    }
  }

  @Test
  void throttledAppendsStayWholeAndInOrder() throws Exception {
    var requests = open(proxied("a", "1000", "0"), "ordered");

    requests.onNext(
        frame("orders", 1).toBuilder()
            .addMessages(append("orders", 900))
            .addMessages(append("orders", 400))
            .addMessages(message("orders", 0))
            .build());

    assertThat(take(4)).extracting(PublishResult::getId).containsExactly(1L, 901L, 1_301L, 1_302L);
    assertThat(node.requests.throttled).hasValueGreaterThan(400);
  }

  private static PublishRequest append(String subject, int count) {
    var messages = Collections.nCopies(count, AppendMessage.getDefaultInstance());
    return PublishRequest.newBuilder()
        .setAppend(Append.newBuilder().setSubject(subject).addAllMessages(messages))
        .build();
  }

  @Test
  void streamIsSlowedDownWithoutReordering() throws Exception {
    var requests = open(proxied("a", "1000", "0"), "ordered");
    long began = System.nanoTime();

    IntStream.of(900, 500, 1, 599).forEach(count -> requests.onNext(frame("orders", count)));
    requests.onCompleted();

    assertThat(take(2_000))
        .extracting(PublishResult::getId)
        .isEqualTo(LongStream.rangeClosed(1, 2_000).boxed().toList());
    assertThat(System.nanoTime() - began).isGreaterThan(TimeUnit.SECONDS.toNanos(1));
    assertThat(responses.end()).isNull();
    Awaitility.await().atMost(TIMEOUT).until(() -> node.pending.weight() == 0);
  }

  @Test
  void openStreamReportsThrottlingAndAdoptsTheLatestLimitOfItsProxy() throws Exception {
    open(proxied("a", "0", "1"), "unordered")
        .onNext(frame("x".repeat(200), 10).toBuilder().setMaxWaitMillis(3_600_000).build());
    assertThat(responses.next().getThrottled()).isTrue();

    assertThat(
            BrokerGrpc.newBlockingStub(proxied("b", "0", "1MiB"))
                .publish(message("other", 0))
                .getId())
        .isOne();

    assertThat(take(10)).noneMatch(PublishResult::hasError);
    assertThat(node.requests.throttled).hasValue(10);
  }

  @Test
  void otherSubjectsPassAThrottledTenantWhoseOrderSurvivesAPolicyChange() throws Exception {
    node.setTenants(tenant().setBytesPerSecond(1).build());
    var requests = open(node.channel(), "unordered");
    requests.onNext(
        frameOfBytes("tenant.a", 1_000)
            .setMaxWaitMillis(3_600_000)
            .addMessages(message("free", 0))
            .build());
    assertThat(take(1).get(0).getSequence()).isEqualTo(2);

    // A new name has a new bucket, which pays for a small message at once.
    node.setTenants(tenant().setName("renamed").setBytesPerSecond(20).build());
    requests.onNext(frame("tenant.a", 1));
    requests.onNext(frame("free", 1));
    assertThat(take(1).get(0).getSequence()).isEqualTo(4);

    node.setTenants();
    assertThat(take(2))
        .extracting(result -> result.getSequence() + "=" + result.getId())
        .containsOnly("1=1", "3=2");
  }

  /** Regression test: it waited until its timeout, and delayed the client's other subjects. */
  @Test
  void messageThatCanNeverPassFailsAtOnceAndPermanently() throws Exception {
    var requests = open(proxied("a", "10", "0"), "unordered");

    requests.onNext(
        PublishStreamRequest.newBuilder()
            .addMessages(append("orders", 1_000))
            .addMessages(message("orders", 0))
            .setMaxWaitMillis(60_000)
            .build());

    List<PublishResult> results = take(2);
    assertThat(Rejection.of(results.get(0).getError()).reason()).isEqualTo("BATCH_INVALID");
    assertThat(results.get(1).getId()).isOne();
  }

  /** Regression test: the stream stopped reading, so calls on other subjects timed out. */
  @Test
  void tenantThatFillsAStreamOfCallsIsRejectedSoThatOtherSubjectsPass() throws Exception {
    node.setTenants(tenant().setBytesPerSecond(1_000).build());
    var requests = open(node.channel(), "unordered");

    Collections.nCopies(20, frameOfBytes("tenant.a", 1 << 19).setMaxWaitMillis(80_000_000).build())
        .forEach(requests::onNext);
    requests.onNext(frame("free", 1));

    Awaitility.await().atMost(TIMEOUT).until(() -> node.requests.published.get() == 1);
    assertThat(take(21)).filteredOn(PublishResult::hasError).hasSize(20);
  }

  @Test
  void throttledUploadsStayAtTheirSendersAndDoNotDelayOtherClients() {
    node.setTenants(tenant().setBytesPerSecond(1).build());
    var large = frameOfBytes("tenant.a", 1 << 20).setMaxWaitMillis(Integer.MAX_VALUE).build();
    for (int stream = 0; stream < 60; stream++) {
      open(proxied("greedy" + stream % 3, "0", "0"), "unordered").onNext(large);
    }
    Awaitility.await().atMost(TIMEOUT).until(() -> node.requests.throttled.get() >= 15);

    assertThat(node.broker().publish(message("free", 4 << 20)).getId()).isOne();

    assertThat(node.requests.throttled).hasValueLessThan(25);
    node.setTenants();
    Awaitility.await().atMost(TIMEOUT).until(() -> node.requests.published.get() == 61);
    assertThat(responses.hasEnded()).isFalse();
  }

  /**
   * Regression test: messages were stored long after their calls had timed out, and blocked later
   * calls.
   */
  @Test
  void overdueMessageFailsTogetherWithTheLaterMessagesOfItsSubject() throws Exception {
    var requests = open(proxied("a", "0", "100"), "unordered");

    requests.onNext(frameOfBytes("orders", 2_000).setMaxWaitMillis(100).build());
    requests.onNext(frame("orders", 1_000));

    assertThat(take(1_001))
        .map(result -> Rejection.of(result.getError()).reason())
        .containsOnly("RATE_LIMITED");
    requests.onNext(frame("orders", 1).toBuilder().addResumedSubjects("orders").build());
    assertThat(take(1).get(0).getId()).isOne();
  }

  /**
   * Regression test: the 1.3 libraries state no maximum wait. With a timeout below 25 s, all of
   * their calls timed out, and were stored afterwards.
   */
  @Test
  void withoutAMaximumWaitAMessageMayBeSlowButNoBacklogForms() throws Exception {
    var requests = open(proxied("a", "0", "1000"), "unordered");
    var slow = frameOfBytes("orders", 2_500).build();
    node.holdPublishes();

    Collections.nCopies(3, slow).forEach(requests::onNext);
    Awaitility.await().atMost(TIMEOUT).until(() -> node.heldMessages() > 0);
    node.releasePublishes();

    // An earlier fence could also reject the first message, which has paid.
    assertThat(take(3))
        .map(result -> result.hasError() ? Rejection.of(result.getError()).reason() : "stored")
        .containsExactly("stored", "RATE_LIMITED", "RATE_LIMITED");
  }

  /** Regression test: the stream used up its client's memory for uploads. */
  @Test
  void throttledStreamLeavesRoomForOtherUploadsOfItsClient() {
    node.setTenants(tenant().setBytesPerSecond(1).build());
    Collections.nCopies(3, frameOfBytes("tenant.a", 3 << 20).build())
        .forEach(open(node.channel(), "ordered")::onNext);
    Awaitility.await().atMost(TIMEOUT).until(() -> node.requests.throttled.get() == 2);

    assertThat(node.broker().publish(message("free", 1 << 20)).getId()).isOne();
  }

  /** Regression test: the node cancelled streams that had almost paid, so that nothing passed. */
  @Test
  void newcomersAreRejectedWhenThrottledMessagesFillTheMemory() throws Exception {
    node.setTenants(tenant().setBytesPerSecond(1).build());
    var large = frameOfBytes("tenant.a", 2 << 20).setMaxWaitMillis(Integer.MAX_VALUE).build();

    for (int client = 0; client < 24; client++) {
      open(proxied("c" + client, "0", "0"), "unordered").onNext(large);
    }

    assertThat(take(8))
        .map(result -> Rejection.of(result.getError()).reason())
        .containsOnly("RATE_LIMITED");
    assertThat(responses.hasEnded()).isFalse();
  }

  @Test
  void largeCallsWaitInsteadOfFailing() {
    var broker = BrokerGrpc.newFutureStub(proxied("a", "0", "16MiB")).withDeadlineAfter(TIMEOUT);
    PublishRequest large = message("orders", 1 << 20);
    long began = System.nanoTime();

    var calls = Stream.generate(() -> broker.broadcast(large)).limit(48).toList();

    assertThat(calls).allSatisfy(call -> assertThat(call).succeedsWithin(TIMEOUT));
    assertThat(System.nanoTime() - began).isGreaterThan(TimeUnit.SECONDS.toNanos(2));
  }

  /** Regression test: one throttled client could trigger the alert for slow publishes. */
  @Test
  void publishLatencyExcludesTheWaitForALimit() {
    var broker = BrokerGrpc.newBlockingStub(proxied("a", "0", "1000")).withDeadlineAfter(TIMEOUT);

    assertThat(broker.publish(message("orders", 3_000)).getId()).isOne();

    Awaitility.await().atMost(TIMEOUT).until(() -> node.requests.published.get() == 1);
    assertThat(node.requests.lastPublishNanos).hasValueLessThan(TimeUnit.SECONDS.toNanos(2));
  }

  @Test
  void invalidFrameEndsTheStreamAfterTheThrottledMessages() throws Exception {
    var requests = open(proxied("a", "100", "0"), "unordered");

    requests.onNext(frame("orders", 150));
    requests.onNext(frame("orders", 0));

    assertThat(take(150)).noneMatch(PublishResult::hasError);
    assertThat(Rejection.of(responses.end()).reason()).isEqualTo("BATCH_INVALID");
  }

  @Test
  void shutdownDoesNotWaitForThrottledMessages() throws Exception {
    open(proxied("a", "1", "0"), "unordered").onNext(frame("orders", 1_000));
    take(1);

    node.server.drain();

    assertThat(Rejection.of(responses.end()).reason()).isEqualTo("SHUTTING_DOWN");
  }

  private static Tenant.Builder tenant() {
    return Tenant.newBuilder().setName("shop").addSubjects("tenant.>");
  }

  private Channel proxied(String client, String messages, String bytes) {
    return ClientInterceptors.intercept(
        node.channel(),
        header("x-forwarded-for", client),
        header("raftbroker-messages-per-second", messages),
        header("raftbroker-bytes-per-second", bytes));
  }

  private static ClientInterceptor header(String name, String value) {
    Metadata headers = new Metadata();
    headers.put(Metadata.Key.of(name, Metadata.ASCII_STRING_MARSHALLER), value);
    return MetadataUtils.newAttachHeadersInterceptor(headers);
  }

  private StreamObserver<PublishStreamRequest> open(Channel channel, String results) {
    return BrokerGrpc.newStub(channel)
        .withInterceptors(header("publish-results", results))
        .publishStream(responses);
  }

  private List<PublishResult> take(int count) throws InterruptedException {
    List<PublishResult> results = new ArrayList<>();
    while (results.size() < count) {
      results.addAll(responses.next().getResultsList());
    }
    return results;
  }

  private static PublishStreamRequest frame(String subject, int count) {
    return PublishStreamRequest.newBuilder()
        .addAllMessages(Collections.nCopies(count, message(subject, 0)))
        .build();
  }

  private static PublishRequest message(String subject, int bytes) {
    return PublishRequest.newBuilder()
        .setSubject(subject)
        .setBody(ByteString.copyFrom(new byte[bytes]))
        .build();
  }

  private static PublishStreamRequest.Builder frameOfBytes(String subject, int bytes) {
    return PublishStreamRequest.newBuilder().addMessages(message(subject, bytes));
  }
}
