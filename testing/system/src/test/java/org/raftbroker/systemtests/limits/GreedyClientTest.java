package org.raftbroker.systemtests.limits;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.grpc.protobuf.StatusProto;
import java.time.Duration;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.FetchRequest;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.SubscribeRequest;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.NodeClient;
import org.raftbroker.systemtests.support.Rejection;
import org.raftbroker.systemtests.support.SharedCluster;

/**
 * Tests that a node keeps serving other clients while one client requests more data than fits in
 * memory. Regression test: sixty large responses that the client did not read crashed a node within
 * a second.
 */
@Tag("system")
@SharedCluster.Usual
@Tag("slow")
class GreedyClientTest {
  private static final String LARGE = "greedy.large";
  private static final int LARGEST_BODY_BYTES = 4 << 20;

  /** The memory limit of the containers in {@code deploy} and {@code docker}. */
  private static final long CONTAINER_BYTES = 768L << 20;

  private static final int WINDOW_BYTES = 64 << 10;
  private static final Duration DEADLINE = Duration.ofSeconds(10);
  private static final Duration TIMEOUT = Duration.ofSeconds(20);

  private long pid;

  @BeforeEach
  void publishALargeMessage(LocalCluster cluster) {
    pid = cluster.node(1).pid();
    PublishRequest large =
        PublishRequest.newBuilder()
            .setSubject(LARGE)
            .setBody(ByteString.copyFrom(new byte[LARGEST_BODY_BYTES]))
            .build();
    assertThat(cluster.client(1).broker(DEADLINE).publish(large).getId()).isPositive();
  }

  @AfterEach
  void othersAreServed(LocalCluster cluster) {
    assertThat(cluster.node(1).pid()).isEqualTo(pid);
    assertThat(cluster.node(1).residentBytes()).isLessThan(CONTAINER_BYTES);
    assertThat(cluster.client(1).publish("greedy.other", "still served")).isPositive();
    assertThat(cluster.client(1).broker(DEADLINE).fetch(fetch(LARGE)).getBody().size())
        .isEqualTo(LARGEST_BODY_BYTES);
  }

  @Test
  void rejectsUnreadFetchesBeforeTheyExhaustMemory(LocalCluster cluster) {
    try (NodeClient greedy = cluster.clientWithSmallWindow(1, WINDOW_BYTES)) {
      Queue<Rejection> rejections = new ConcurrentLinkedQueue<>();
      for (int i = 0; i < 60; i++) {
        askAndNeverRead(greedy, BrokerGrpc.getFetchMethod(), fetch(LARGE), rejections);
      }

      Awaitility.await().atMost(TIMEOUT).until(() -> rejections.size() > 30);

      assertThat(rejections)
          .allSatisfy(rejection -> {
            assertThat(rejection.code()).isEqualTo(Status.Code.RESOURCE_EXHAUSTED);
            assertThat(rejection.reason()).isEqualTo("SLOW_CONSUMER");
            assertThat(rejection.message()).contains("4194", "a quarter of its heap", "read");
          });
      othersAreServed(cluster);
    }
  }

  @Test
  void appliesBackpressureToUnreadSubscriptions(LocalCluster cluster) {
    SubscribeRequest fromTheFirst =
        SubscribeRequest.newBuilder().setSubject(LARGE).setFromId(1).build();
    try (NodeClient greedy = cluster.clientWithSmallWindow(1, WINDOW_BYTES)) {
      Queue<Rejection> rejections = new ConcurrentLinkedQueue<>();
      for (int i = 0; i < 200; i++) {
        askAndNeverRead(greedy, BrokerGrpc.getSubscribeMethod(), fromTheFirst, rejections);
      }
      Awaitility.await("all are in place")
          .atMost(TIMEOUT)
          .until(() -> cluster.describe(1).getSubscriptions() >= 200);

      Awaitility.await("the node does not grow")
          .during(Duration.ofSeconds(2))
          .atMost(TIMEOUT)
          .until(() -> cluster.node(1).residentBytes() < CONTAINER_BYTES);
      othersAreServed(cluster);

      assertThat(rejections).isEmpty();
    }
  }

  private static FetchRequest fetch(String subject) {
    return FetchRequest.newBuilder().setSubject(subject).setId(1).build();
  }

  private static <Q, A> void askAndNeverRead(
      NodeClient client, MethodDescriptor<Q, A> method, Q request, Queue<Rejection> rejections) {
    ClientCall<Q, A> call = client.channel().newCall(method, CallOptions.DEFAULT);
    call.start(
        new ClientCall.Listener<>() {
          @Override
          public void onClose(Status status, Metadata trailers) {
            if (status.getCode() != Status.Code.UNAVAILABLE) {
              rejections.add(
                  Rejection.of(StatusProto.fromStatusAndTrailers(status, trailers), status));
            }
          }
        },
        new Metadata());
    call.sendMessage(request);
    call.halfClose();
  }
}
