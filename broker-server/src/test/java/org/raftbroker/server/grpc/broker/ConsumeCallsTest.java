package org.raftbroker.server.grpc.broker;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import io.grpc.CallOptions;
import io.grpc.ManagedChannel;
import io.grpc.StatusRuntimeException;
import io.grpc.netty.NettyChannelBuilder;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.StreamObserver;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.function.Predicate;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.ConsumeRequest;
import org.raftbroker.proto.ConsumeResponse;
import org.raftbroker.proto.GroupStatus;
import org.raftbroker.proto.Lease;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.PullRequest;
import org.raftbroker.proto.PullResponse;
import org.raftbroker.proto.SettleRequest;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.Worker;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.CreateGroupRequest;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.proto.admin.Tenant;
import org.raftbroker.server.grpc.Received;
import org.raftbroker.server.grpc.RecordedRequests;
import org.raftbroker.server.grpc.Rejection;
import org.raftbroker.server.grpc.TestNode;

/** Tests the worker RPCs with a real client, relay and dispatcher. */
final class ConsumeCallsTest {
  private static final Worker WORKER =
      Worker.newBuilder().setGroup("jobs").setConcurrency(9).build();
  private static final ConsumeRequest JOIN = ConsumeRequest.newBuilder().setWorker(WORKER).build();

  private final TestNode node;
  private final Received<ConsumeRequest, ConsumeResponse> frames = Received.all();

  ConsumeCallsTest(@TempDir Path directory) {
    node = TestNode.withGroups(directory);
    AdminGrpc.newBlockingStub(node.channel())
        .createGroup(
            CreateGroupRequest.newBuilder()
                .setName("jobs")
                .setSettings(GroupSettings.newBuilder().addSubjects("jobs.*"))
                .build());
  }

  @AfterEach
  void stop() {
    node.close();
  }

  @Test
  void streamReportsTheResultOfEachSettlement() throws Exception {
    publish("jobs.a", 10);
    StreamObserver<ConsumeRequest> requests = consume(JOIN);
    Lease lease = nextLease();

    requests.onNext(settling(lease.toBuilder().setId(2).build()));
    assertThat(Rejection.of(nextResults().getResults(0).getError()).reason())
        .isEqualTo("LEASE_LOST");
    requests.onNext(settling(lease));
    var result = nextResults().getResults(0);

    assertThat(result.hasError()).isFalse();
    assertThat(result.getToken()).isEqualTo(lease.getToken());
    assertThat(result.getId()).isEqualTo(1);
    assertThat(node.requests.delivered).hasValue(1);
    assertThat(node.requests.errors)
        .map(RecordedRequests.Failed::reason)
        .containsExactly("LEASE_LOST");
  }

  @Test
  void halfCloseReleasesTheLeasesAndEndsTheStream() throws Exception {
    publish("jobs.a", 10);
    StreamObserver<ConsumeRequest> requests = consume(JOIN);
    nextLease();

    requests.onCompleted();

    assertThat(frames.end()).isNull();
    assertThat(pull(5_000).getBatches(0).getMessages(0).getLease().getAttempt()).isEqualTo(1);
  }

  /** Regression test: a clean shutdown made a large message in transit a suspect. */
  @Test
  void drainingWorkerReleasesALargeMessageWithoutBlame() throws Exception {
    publish("jobs.a", 1 << 20);
    StreamObserver<ConsumeRequest> requests = consume(JOIN);
    nextLease();

    requests.onNext(ConsumeRequest.newBuilder().setDrain(true).build());
    requests.onCompleted();

    assertThat(frames.end()).isNull();
    assertThat(pull(5_000).getBatches(0).getMessages(0).getLastFailure()).isEmpty();
  }

  @Test
  void halfCloseWhileJoiningEndsTheStream() throws Exception {
    consume(JOIN).onCompleted();

    assertThat(frames.end()).isNull();
  }

  @Test
  void workerMustBeInTheFirstFrame() throws Exception {
    consume(ConsumeRequest.getDefaultInstance());

    assertThat(Rejection.of(frames.end()).message()).contains("must be set in the first frame");
  }

  @Test
  void workerMustNotBeInALaterFrame() throws Exception {
    consume(JOIN).onNext(JOIN);

    assertThat(Rejection.of(frames.end()).message()).contains("only in the first frame");
  }

  @Test
  void streamWithoutARequestIsRejected() throws Exception {
    node.asyncBroker().consume(frames).onCompleted();

    assertThat(Rejection.of(frames.end()).message()).contains("ended without a request");
  }

  @Test
  void pullWithoutARequestIsRejected() throws Exception {
    Received<PullRequest, PullResponse> response = Received.all();
    var call = node.channel().newCall(BrokerGrpc.getPullMethod(), CallOptions.DEFAULT);

    ClientCalls.asyncClientStreamingCall(call, response).onCompleted();

    assertThat(Rejection.of(response.end()).message()).contains("ended without a request");
  }

  @Test
  void unknownGroupEndsTheStream() throws Exception {
    consume(ConsumeRequest.newBuilder().setWorker(WORKER.toBuilder().setGroup("other")).build());

    assertThat(Rejection.of(frames.end()).reason()).isEqualTo("GROUP_NOT_FOUND");
  }

  @Test
  void drainingWorkerIsBusy() throws Exception {
    consume(JOIN.toBuilder().setDrain(true).build());

    assertThat(next(ConsumeResponse::hasStatus).getStatus().getIdleBecause())
        .isEqualTo(GroupStatus.Idle.WORKER_BUSY);
  }

  @Test
  void workerWhoseHandlersAreAllStuckIsBusy() throws Exception {
    consume(JOIN.toBuilder().setStuckHandlers(WORKER.getConcurrency()).build());

    assertThat(next(ConsumeResponse::hasStatus).getStatus().getIdleBecause())
        .isEqualTo(GroupStatus.Idle.WORKER_BUSY);
  }

  @Test
  void largeBatchesGetFramesOfTheirOwn() throws Exception {
    List.of("jobs.a", "jobs.b", "jobs.c").forEach(subject -> publish(subject, 150_000));

    consume(JOIN);

    for (int i = 0; i < 3; i++) {
      assertThat(next(frame -> frame.getBatchesCount() > 0).getBatchesList()).hasSize(1);
    }
  }

  @Test
  void receivedLeaseOutlivesItsStreamAndIsSettledByACall() throws Exception {
    publish("jobs.a", 10);
    node.asyncBroker().receive(WORKER, frames);
    Lease lease = nextLease();

    frames.cancel();

    assertThat(pull(100).getBatchesList()).isEmpty();
    assertThat(isSettled(lease)).isTrue();
  }

  @Test
  void pulledMessageStaysLeasedAfterItsResponse() {
    publish("jobs.a", 10);

    Lease lease = pull(5_000).getBatches(0).getMessages(0).getLease();
    PullResponse second = pull(300);

    assertThat(second.getBatchesList()).isEmpty();
    assertThat(second.getStatus().getInFlight()).isEqualTo(1);
    assertThat(node.requests.delivered).hasValue(1);
    assertThat(isSettled(lease)).isTrue();
  }

  /** Regression test: the message was released, and so aborted every later call too. */
  @Test
  void abortedPullCostsOnlyItsLargestMessageAnAttempt() {
    publish("jobs.small", 10);
    publish("jobs.large", 1 << 20);
    ManagedChannel narrow =
        NettyChannelBuilder.forAddress("127.0.0.1", node.port())
            .usePlaintext()
            .flowControlWindow(64 << 10)
            .build();
    try {
      Received<PullRequest, PullResponse> unread = Received.manual();
      BrokerGrpc.newStub(narrow)
          .pull(pullRequest(5_000).toBuilder().setMaxMessages(2).build(), unread);
      await().until(() -> node.requests.delivered.get() == 2);

      unread.cancel();

      assertThat(List.of(pull(5_000), pull(5_000)))
          .map(response -> response.getBatches(0).getMessages(0))
          .map(leased ->
              leased.getLease().getSubject()
                  + " "
                  + leased.getLease().getAttempt()
                  + " "
                  + leased.getLastFailure())
          .satisfiesExactly(
              first -> assertThat(first).isEqualTo("jobs.small 1 "),
              second -> assertThat(second).startsWith("jobs.large 2 the worker aborted"));
    } finally {
      narrow.shutdownNow();
    }
  }

  @Test
  void cancelledLongPollCostsNoAttempt() {
    Received<PullRequest, PullResponse> waiting = Received.all();
    node.asyncBroker().pull(pullRequest(60_000), waiting);
    pull(100);

    waiting.cancel();
    pull(100);
    publish("jobs.a", 10);

    assertThat(pull(5_000).getBatches(0).getMessages(0).getLease().getAttempt()).isEqualTo(1);
  }

  @Test
  void cancelledStreamFreesItsQuotaAndLeavesTheGroup() throws Exception {
    node.setTenants(
        Tenant.newBuilder().setName("shop").addSubjects("jobs.>").setMaxSubscriptions(1).build());
    consume(JOIN);
    frames.next();
    assertThat(Rejection.of(() -> pull(1)).reason()).isEqualTo("QUOTA_EXCEEDED");

    frames.cancel();

    await().ignoreException(StatusRuntimeException.class).until(() -> pull(100).hasStatus());
    publish("jobs.a", 10);
    assertThat(pull(5_000).getBatchesList()).hasSize(1);
  }

  @Test
  void slowWorkerReceivesTheRestOnceItReads() throws Exception {
    int jobs = WORKER.getConcurrency();
    for (int i = 0; i < jobs; i++) {
      publish("jobs." + i, 1 << 20);
    }
    Received<ConsumeRequest, ConsumeResponse> slow = Received.manual();
    node.asyncBroker().consume(slow).onNext(JOIN);
    await().until(() -> node.requests.delivered.get() > 0);
    await().during(Duration.ofMillis(300)).until(() -> node.requests.delivered.get() < jobs);

    slow.request(Integer.MAX_VALUE);

    await().until(() -> node.requests.delivered.get() == jobs);
  }

  @Test
  void shutdownEndsOpenStreams() throws Exception {
    consume(JOIN);
    frames.next();

    node.server.close(Duration.ofSeconds(5));

    assertThat(Rejection.of(frames.end()).reason()).isEqualTo("SHUTTING_DOWN");
  }

  private void publish(String subject, int bytes) {
    ByteString body = ByteString.copyFrom(new byte[bytes]);
    node.broker().publish(PublishRequest.newBuilder().setSubject(subject).setBody(body).build());
  }

  private StreamObserver<ConsumeRequest> consume(ConsumeRequest first) {
    StreamObserver<ConsumeRequest> requests = node.asyncBroker().consume(frames);
    requests.onNext(first);
    return requests;
  }

  private PullResponse pull(long waitMillis) {
    return node.broker().pull(pullRequest(waitMillis));
  }

  private static PullRequest pullRequest(long waitMillis) {
    return PullRequest.newBuilder().setGroup("jobs").setWaitMillis(waitMillis).build();
  }

  private boolean isSettled(Lease lease) {
    var request = SettleRequest.newBuilder().setGroup("jobs").addSettlements(ack(lease)).build();
    return !node.broker().settle(request).getResults(0).hasError();
  }

  private static ConsumeRequest settling(Lease lease) {
    return ConsumeRequest.newBuilder().addSettlements(ack(lease)).build();
  }

  private static Settlement ack(Lease lease) {
    return Settlement.newBuilder().setLease(lease).setAction(Settlement.Action.ACK).build();
  }

  private Lease nextLease() throws InterruptedException {
    return next(frame -> frame.getBatchesCount() > 0).getBatches(0).getMessages(0).getLease();
  }

  private ConsumeResponse nextResults() throws InterruptedException {
    return next(frame -> frame.getResultsCount() > 0);
  }

  /** Skips up to a few seconds of status frames. */
  private ConsumeResponse next(Predicate<ConsumeResponse> wanted) throws InterruptedException {
    for (int skipped = 0; skipped < 20; skipped++) {
      ConsumeResponse frame = frames.next();
      if (wanted.test(frame)) {
        return frame;
      }
    }
    throw new AssertionError("the expected frame did not arrive");
  }
}
