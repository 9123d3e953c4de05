package org.raftbroker.systemtests.failover;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.grpc.Status;
import java.time.Duration;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.raftbroker.proto.BrokerGrpc.BrokerBlockingStub;
import org.raftbroker.proto.FetchRequest;
import org.raftbroker.proto.IncIdxRequest;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.support.Rejection;
import org.raftbroker.systemtests.support.SharedCluster;

/**
 * Tests the loss of two of three nodes. The survivor must reject calls promptly, and the cluster
 * must recover without operator action.
 */
@Tag("system")
@SharedCluster.Usual
@Tag("slow")
class MajorityLostTest {
  /**
   * The call deadline. It exceeds a failed election and the survivor's own timeout combined, so
   * that the survivor rejects the call itself. With a shorter deadline, the node would respond just
   * before the deadline, and on a busy machine the client might see DEADLINE_EXCEEDED.
   */
  private static final Duration DEADLINE = Duration.ofSeconds(9);

  private static final Duration RECOVERY_TIMEOUT = Duration.ofSeconds(30);

  @Test
  void survivorReturnsUnavailableWithinTheCallersDeadline(LocalCluster cluster) {
    cluster.node(2).kill();
    cluster.node(3).kill();

    // Send calls both before and after the survivor detects the failure. Use enough subjects to
    // cover shards that it led and shards that it followed.
    for (int i = 0; i < 6; i++) {
      String subject = "majority-lost." + i;
      assertThat(Rejection.of(() -> survivor(cluster).publish(publish(subject, "lost?"))))
          .as("publish on %s", subject)
          .returns(Status.Code.UNAVAILABLE, Rejection::code)
          .returns("NO_QUORUM", Rejection::reason);
    }
    IncIdxRequest reserve = IncIdxRequest.newBuilder().setSubject("majority-lost.0").build();
    assertThat(Rejection.of(() -> survivor(cluster).incIdx(reserve)))
        .returns(Status.Code.UNAVAILABLE, Rejection::code);
    FetchRequest fetch = FetchRequest.newBuilder().setSubject("majority-lost.0").setId(7).build();
    assertThat(Rejection.of(() -> survivor(cluster).fetch(fetch)))
        .returns(Status.Code.UNAVAILABLE, Rejection::code);
  }

  @Test
  void clusterServesAgainOnceAMajorityIsBack(LocalCluster cluster) {
    cluster.node(1).kill();
    cluster.node(3).kill();
    Rejection rejection =
        Rejection.of(() ->
            cluster.client(2).broker(DEADLINE).publish(publish("majority-lost.back", "lost?")));
    assertThat(rejection.code()).isEqualTo(Status.Code.UNAVAILABLE);

    cluster.restart(3);

    Awaitility.await("publishing at the node that never stopped")
        .atMost(RECOVERY_TIMEOUT)
        .ignoreExceptions()
        .until(() -> cluster.client(2).publish("majority-lost.back", "there") > 0);
  }

  private static BrokerBlockingStub survivor(LocalCluster cluster) {
    return cluster.client(1).broker(DEADLINE);
  }

  private static PublishRequest publish(String subject, String body) {
    return PublishRequest.newBuilder()
        .setSubject(subject)
        .setBody(ByteString.copyFromUtf8(body))
        .build();
  }
}
