package org.raftbroker.systemtests.storage;

import static org.assertj.core.api.Assertions.assertThat;

import com.datastax.oss.driver.api.core.CqlSession;
import com.google.protobuf.ByteString;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.original.BrokerGrpc;
import org.raftbroker.systemtests.original.FetchRequest;
import org.raftbroker.systemtests.original.IncIdxRequest;
import org.raftbroker.systemtests.original.PublishRequest;
import org.raftbroker.systemtests.original.SubscribeRequest;
import org.raftbroker.systemtests.support.DatabaseTier;
import org.raftbroker.systemtests.support.Inbox;
import org.raftbroker.systemtests.support.OwnCluster;

/**
 * Follows the messages of a client with the original int32 API through three nodes into both
 * databases.
 */
@Tag("system")
@Order(1)
@Timeout(value = 8, unit = TimeUnit.MINUTES)
class EndToEndTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(1);
  private static final String SUBJECT = "orders";

  @RegisterExtension final OwnCluster clusters = new OwnCluster();

  @Test
  void messagesSurviveALeaderKillAndAreReadBackFromTheDatabases(@TempDir Path directory)
      throws Exception {
    try (DatabaseTier databases = DatabaseTier.start(directory)) {
      LocalCluster cluster =
          clusters.start(new ClusterSpec(3, 1, databases.settings()), directory.resolve("nodes"));
      int leader = cluster.leaderOf(0);
      int follower = leader % 3 + 1;
      var subscribe = SubscribeRequest.newBuilder().setSubject(SUBJECT).build();
      var reserve = IncIdxRequest.newBuilder().setSubject(SUBJECT).build();

      try (var inbox =
          Inbox.open(cluster.client(follower), BrokerGrpc.getSubscribeMethod(), subscribe)) {
        assertThat(broker(cluster, leader).broadcast(message("transient")).getAck()).isTrue();
        assertThat(inbox.take().getBody().toStringUtf8()).isEqualTo("transient");
        assertThat(broker(cluster, leader).publish(message("before")).getId()).isEqualTo(1);
        assertThat(broker(cluster, follower).incIdx(reserve).getNewIdx()).isEqualTo(2);

        cluster.node(leader).kill();

        assertThat(broker(cluster, cluster.leaderOf(0)).publish(message("after")).getId())
            .isEqualTo(3);
        assertThat(inbox.take().getBody().toStringUtf8()).isEqualTo("before");
        assertThat(inbox.take().getBody().toStringUtf8()).isEqualTo("after");
      }
      cluster.restoreAllNodes();
      DatabaseTier.awaitEvicted(cluster, SUBJECT);

      var fetch = FetchRequest.newBuilder().setSubject(SUBJECT).setId(1).build();
      assertThat(broker(cluster, follower).fetch(fetch).getBody().toStringUtf8())
          .isEqualTo("before");
      assertThat(bodiesInCassandra(databases)).containsExactly("before", "after");
      assertThat(databases.catalogRow(SUBJECT)).containsEntry("last_id", 3L);
    }
  }

  private static List<String> bodiesInCassandra(DatabaseTier databases) {
    try (CqlSession session = databases.session()) {
      return session
          .execute(
              "SELECT blobAsText(body) FROM raftbroker.messages WHERE subject = ? AND bucket = 0",
              SUBJECT)
          .map(row -> row.getString(0))
          .all();
    }
  }

  private static BrokerGrpc.BrokerBlockingStub broker(LocalCluster cluster, int node) {
    return BrokerGrpc.newBlockingStub(cluster.client(node).channel()).withDeadlineAfter(TIMEOUT);
  }

  private static PublishRequest message(String body) {
    return PublishRequest.newBuilder()
        .setSubject(SUBJECT)
        .setBody(ByteString.copyFromUtf8(body))
        .build();
  }
}
