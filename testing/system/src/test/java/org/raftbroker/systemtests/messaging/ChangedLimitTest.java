package org.raftbroker.systemtests.messaging;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestReporter;
import org.raftbroker.proto.BrokerGrpc.BrokerBlockingStub;
import org.raftbroker.proto.FetchRequest;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.admin.Replica;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.load.Load;
import org.raftbroker.systemtests.load.LoadPlan;
import org.raftbroker.systemtests.support.FinalChecks;
import org.raftbroker.systemtests.support.SharedCluster;

/**
 * The maximum body size is a per-node setting, so it may temporarily differ between nodes.
 * Regression test: each node applied its own limit to log entries too. A log with a larger entry
 * was then permanently treated as corrupt on every node.
 */
@Tag("system")
@SharedCluster.Usual
@Tag("slow")
class ChangedLimitTest {
  private static final String LIMIT = "BROKER_LIMITS_MAXBODYBYTES";
  private static final Duration DEADLINE = Duration.ofSeconds(20);
  private static final Duration TIMEOUT = Duration.ofMinutes(1);

  /** More subjects than shards, so that each shard gets some of the large messages. */
  private static final List<String> SUBJECTS =
      List.of("limit.a", "limit.b", "limit.c", "limit.d", "limit.e", "limit.f");

  @Test
  void shardsStayAvailableDuringRollingLimitChanges(LocalCluster cluster, TestReporter reporter)
      throws InterruptedException {
    try (Load load = Load.start(LoadPlan.mixed("limit.load"), cluster.clients(), 13)) {
      restartWith(cluster, 2, "8MiB");
      publishAt(cluster, 2, 6 << 20);
      assertEveryReplicaServes(cluster);

      for (int n = 1; n <= cluster.size(); n++) {
        restartWith(cluster, n, "1MiB");
        assertEveryReplicaServes(cluster);
      }

      for (int n = 1; n <= cluster.size(); n++) {
        for (String subject : SUBJECTS) {
          assertThat(bodyBytes(cluster, n, subject)).isEqualTo(6 << 20);
        }
      }
      load.awaitAcknowledged(100, TIMEOUT);
      FinalChecks.verify(load, reporter);
    }
  }

  @AfterEach
  void restoreTheLimit(LocalCluster cluster) {
    for (int n = 1; n <= cluster.size(); n++) {
      cluster.node(n).environment().remove(LIMIT);
      cluster.node(n).kill();
    }
  }

  private static void restartWith(LocalCluster cluster, int n, String limit) {
    cluster.node(n).terminate();
    cluster.node(n).awaitEnd(TIMEOUT);
    cluster.node(n).environment().put(LIMIT, limit);
    cluster.restart(n);
  }

  private static void publishAt(LocalCluster cluster, int n, int bytes) {
    ByteString body = ByteString.copyFrom(new byte[bytes]);
    for (String subject : SUBJECTS) {
      PublishRequest request =
          PublishRequest.newBuilder().setSubject(subject).setBody(body).build();
      assertThat(broker(cluster, n).publish(request).getId()).isEqualTo(1);
    }
  }

  private static int bodyBytes(LocalCluster cluster, int n, String subject) {
    FetchRequest request = FetchRequest.newBuilder().setSubject(subject).setId(1).build();
    return broker(cluster, n).fetch(request).getBody().size();
  }

  private static BrokerBlockingStub broker(LocalCluster cluster, int n) {
    return cluster.client(n).broker(DEADLINE).withWaitForReady(); // the node has just restarted
  }

  private static void assertEveryReplicaServes(LocalCluster cluster) {
    cluster.awaitAllReplicas();
    for (int n = 1; n <= cluster.size(); n++) {
      assertThat(cluster.describe(n).getReplicasList())
          .hasSize(cluster.shards())
          .extracting(Replica::getProblem)
          .containsOnly("");
    }
  }
}
