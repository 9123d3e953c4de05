package org.raftbroker.server.peer;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.grpc.Context;
import io.grpc.stub.StreamObserver;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.BroadcastResponse;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.SubscribeRequest;
import org.raftbroker.raft.command.Command.AppendBatch;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.server.grpc.TestNode;
import org.raftbroker.server.membership.Membership;
import org.raftbroker.server.membership.Presence;
import org.raftbroker.server.membership.StaticMembership;
import org.raftbroker.storage.Outcome;

/** Tests the connections between two nodes. */
final class PeerConnectionsTest {
  private static final Subject ORDERS = new Subject("orders");
  private static final PeerConfig SHORT_TIMEOUTS =
      new PeerConfig(Duration.ofMillis(50), Duration.ofSeconds(1), Duration.ofSeconds(1));

  @TempDir Path directory;
  private final Member first = TestNode.member("n1");
  private final Member second = TestNode.member("n2");
  private final List<TestNode> nodes = new ArrayList<>();
  private int starts;
  private TestNode here;

  @BeforeEach
  void startOne() {
    here = start("n1", PeerConfig.DEFAULT);
  }

  @AfterEach
  void stop() {
    nodes.forEach(TestNode::close);
  }

  @Test
  void forwardedSubmissionsCompleteInOrder() throws Exception {
    start("n2", PeerConfig.DEFAULT);
    List<CompletableFuture<List<Outcome>>> responses = new ArrayList<>();
    for (int i = 0; i < 1000; i++) {
      responses.add(here.peers.forward("n2", 0, List.of(submission("a" + i), submission("b" + i))));
    }

    for (int i = 0; i < 1000; i++) {
      List<Outcome> outcomes = get(responses.get(i));
      assertThat(outcomes)
          .extracting(outcome -> outcome.id(0))
          .containsExactly(2L * i + 1, 2L * i + 2);
    }
  }

  @Test
  void forwardingOutlivesTheOriginatingClientCall() throws Exception {
    start("n2", PeerConfig.DEFAULT);
    Context.CancellableContext call = Context.current().withCancellation();
    get(call.call(() -> here.peers.forward("n2", 0, List.of(submission("a")))));
    call.cancel(null);
    CompletableFuture<List<Outcome>> second = here.peers.forward("n2", 0, List.of(submission("b")));

    assertThat(get(second).get(0).id(0)).isEqualTo(2);
  }

  @Test
  void peerRejectionFailsOnlyThatCall() throws Exception {
    start("n2", PeerConfig.DEFAULT);
    CompletableFuture<List<Outcome>> bad = here.peers.forward("n2", 99, List.of(submission("a")));
    CompletableFuture<List<Outcome>> valid = here.peers.forward("n2", 0, List.of(submission("a")));

    assertThatThrownBy(() -> get(bad)).hasMessageContaining("peer n2 rejected");
    assertThat(get(valid).get(0).id(0)).isEqualTo(1);
  }

  @Test
  void failsFastWhileAPeerIsDownAndReconnectsPromptly() throws Exception {
    assertThatThrownBy(() -> get(here.peers.forward("n2", 0, List.of(submission("a")))))
        .hasMessageContaining("UNAVAILABLE");
    start("n2", PeerConfig.DEFAULT);

    Awaitility.await()
        .atMost(2, TimeUnit.SECONDS)
        .pollInterval(50, TimeUnit.MILLISECONDS)
        .ignoreExceptions()
        .until(() -> get(here.peers.forward("n2", 0, List.of(submission("a")))).size() == 1);
  }

  /**
   * Regression test: after a call failed because a node had not started yet, that node was wrongly
   * reported as not having confirmed a new API key.
   */
  @Test
  void earlierConnectionFailureDoesNotFailAMapRequest() throws Exception {
    assertThatThrownBy(() -> get(here.peers.awaitMap("n2", 0))).hasMessageContaining("UNAVAILABLE");
    start("n2", PeerConfig.DEFAULT);

    assertThat(get(here.peers.awaitMapOnceConnected("n2", 0))).isNotNull();
  }

  @Test
  void brokenConnectionFailsInFlightCalls() throws Exception {
    TestNode there = start("n2", PeerConfig.DEFAULT).holdPublishes();
    CompletableFuture<List<Outcome>> one = here.peers.forward("n2", 0, List.of(submission("a")));
    CompletableFuture<List<Outcome>> two = here.peers.forward("n2", 1, List.of(submission("a")));
    Awaitility.await().atMost(10, TimeUnit.SECONDS).until(() -> there.heldMessages() == 2);

    there.server.close(Duration.ZERO);

    assertThatThrownBy(() -> get(one)).hasMessageContaining("forwarding to peer n2 ended");
    assertThatThrownBy(() -> get(two)).hasMessageContaining("forwarding to peer n2 ended");
  }

  /**
   * A call on a stream that was just cancelled must fail like the others, not as an internal error.
   */
  @Test
  void raceWithStreamCancellationCausesNoInternalError() throws Exception {
    TestNode impatient = start("n2", SHORT_TIMEOUTS);
    here.close();
    nodes.remove(here);
    here = start("n1", PeerConfig.DEFAULT).holdPublishes();
    long end = System.nanoTime() + 3 * SHORT_TIMEOUTS.forwardTimeout().toNanos();
    List<CompletableFuture<List<Outcome>>> calls = new ArrayList<>();
    while (System.nanoTime() < end) {
      calls.add(impatient.peers.forward("n1", 0, List.of(submission("a"))));
    }

    for (CompletableFuture<List<Outcome>> call : calls) {
      assertThatThrownBy(() -> get(call)).hasMessageContaining("forwarding to peer n1 ended");
    }
  }

  @Test
  @Tag("slow")
  void timesOutUnresponsivePeer() throws Exception {
    TestNode impatient = start("n2", SHORT_TIMEOUTS);
    // Connect first, because in a cold JVM connecting can exceed both calls' timeouts.
    get(impatient.peers.awaitMapOnceConnected("n1", 0));
    here.holdPublishes();
    CompletableFuture<List<Outcome>> call =
        impatient.peers.forward("n1", 0, List.of(submission("a")));

    assertThatThrownBy(() -> get(call)).hasMessageContaining("no response within");
    // The next call uses a new stream. It may also time out, so check only that the call reaches
    // the peer.
    var _ = impatient.peers.forward("n1", 0, List.of(submission("b"), submission("c")));
    Awaitility.await().until(() -> here.heldMessages() >= 2);
  }

  @Test
  void callsFailForUnknownMembersAndAfterClose() {
    assertThatThrownBy(() -> get(here.peers.forward("n9", 0, List.of(submission("a")))))
        .hasMessageContaining("n9");
    here.peers.close();
    assertThatThrownBy(() -> get(here.peers.forward("n2", 0, List.of(submission("a")))))
        .hasMessageContaining("stopping");
  }

  @Test
  void rejectsACallThatIsMeantForThePreviousOwnerOfTheAddress() throws Exception {
    start("n2", PeerConfig.DEFAULT);
    Member previous = new Member("n3", second.grpc(), second.raft(), second.http());
    PeerConnections peers =
        new PeerConnections(
            StaticMembership.of(first, List.of(previous)),
            TestNode.CREDENTIALS,
            PeerConfig.DEFAULT,
            here.loops);

    assertThatThrownBy(() -> get(peers.forward("n3", 0, List.of(submission("a")))))
        .hasMessageContaining("is for node n3, but this is node n2");
    peers.close();
  }

  @Test
  void reachesMovedPeerAtItsNewAddress() throws Exception {
    TestNode there = start("n2", PeerConfig.DEFAULT);
    Membership membership = StaticMembership.of(first, List.of());
    PeerConnections peers =
        new PeerConnections(membership, TestNode.CREDENTIALS, PeerConfig.DEFAULT, here.loops);
    Member nowhere = TestNode.member("n2");
    membership.report(nowhere, Presence.UP);
    assertThatThrownBy(() -> get(peers.forward("n2", 0, List.of(submission("a")))))
        .hasMessageContaining("UNAVAILABLE");

    membership.report(nowhere, Presence.FAILED);
    membership.report(second, Presence.UP);

    assertThat(get(peers.forward("n2", 0, List.of(submission("a"))))).hasSize(1);
    assertThat(there.port()).isEqualTo(second.grpc().port());
    membership.report(second, Presence.LEFT);
    assertThat(peers.peers()).isEmpty();
    peers.close();
  }

  @Test
  void broadcastReachesAllNodesAndCountsUnreachableNodes() throws Exception {
    TestNode there = start("n2", PeerConfig.DEFAULT);
    LinkedBlockingQueue<MessageResponse> received = new LinkedBlockingQueue<>();
    subscribe(here, received);
    subscribe(there, received);
    PublishRequest message =
        PublishRequest.newBuilder()
            .setSubject("orders")
            .setBody(ByteString.copyFromUtf8("now"))
            .putHeaders("k", "v")
            .build();

    BroadcastResponse both = here.broker().broadcast(message);

    assertThat(both.getReached()).isEqualTo(2);
    assertThat(both.getUnreachableNodes()).isZero();
    for (int i = 0; i < 2; i++) {
      MessageResponse got = received.poll(10, TimeUnit.SECONDS);
      assertThat(got).isNotNull();
      assertThat(got.getId()).isZero();
      assertThat(got.getBody().toStringUtf8()).isEqualTo("now");
      assertThat(got.getHeadersMap()).containsEntry("k", "v");
    }

    there.server.close(Duration.ZERO);
    BroadcastResponse one = here.broker().broadcast(message);
    assertThat(one.getAck()).isTrue();
    assertThat(one.getReached()).isEqualTo(1);
    assertThat(one.getUnreachableNodes()).isEqualTo(1);
  }

  /**
   * Peers keep their streams open as long as possible, so waiting for the streams to close would
   * block forever.
   */
  @Test
  void stoppingNodeDoesNotWaitForItsPeers() throws Exception {
    TestNode there = start("n2", PeerConfig.DEFAULT);
    get(there.peers.forward("n1", 0, List.of(submission("a"))));

    here.peerService.endStreams();

    assertThat(here.server.close(Duration.ofSeconds(10))).as("ended by themselves").isTrue();
  }

  @Test
  void stoppingNodeEndsAStreamThatOpensLate() throws Exception {
    TestNode there = start("n2", PeerConfig.DEFAULT);
    here.peerService.endStreams();

    // The request may arrive before or after the end of its stream.
    get(there.peers.forward("n1", 0, List.of(submission("a"))).exceptionally(ended -> List.of()));

    assertThat(here.server.close(Duration.ofSeconds(10))).as("ended by itself").isTrue();
  }

  private TestNode start(String id, PeerConfig config) {
    Path own = directory.resolve("start" + ++starts);
    TestNode node = TestNode.of(own, id, List.of(first, second), config);
    nodes.add(node);
    return node;
  }

  private static void subscribe(TestNode node, LinkedBlockingQueue<MessageResponse> received) {
    node.asyncBroker()
        .subscribe(
            SubscribeRequest.newBuilder().setSubject("orders").build(),
            new StreamObserver<>() {
              @Override
              public void onNext(MessageResponse message) {
                received.add(message);
              }

              @Override
              public void onError(Throwable ended) {}

              @Override
              public void onCompleted() {}
            });
    Awaitility.await().atMost(10, TimeUnit.SECONDS).until(() -> node.delivery.subscriptions() == 1);
  }

  private static <T> T get(CompletableFuture<T> future) throws Exception {
    return future.get(10, TimeUnit.SECONDS);
  }

  private static Submission submission(String body) {
    return new Submission(
        Submission.NO_ORIGIN,
        0,
        new AppendBatch(
            List.of(NewMessages.of(ORDERS, ByteString.copyFromUtf8(body), 0, Map.of(), null))));
  }
}
