package org.raftbroker.raft.ratis;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.raftbroker.raft.ratis.ThreeReplicas.TIMEOUT;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.consensus.RaftConfig;

/**
 * Regression test: a leader kept its leadership as long as it sent heartbeats, even though every
 * publish failed.
 */
@Execution(ExecutionMode.CONCURRENT)
@Tag("slow")
class LeadershipTest {
  private static final Subject ORDERS = new Subject("orders");

  @TempDir Path directory;
  private ThreeReplicas cluster;

  @BeforeEach
  void startWithThePreferredLeader() throws IOException {
    cluster = new ThreeReplicas(directory, 1, RaftConfig.DEFAULT);
    await().atMost(TIMEOUT).until(() -> cluster.awaitLeader(0).equals("n1"));
    cluster.node("n2").publish(ORDERS, "first");
    cluster.awaitSameHead(ORDERS, 1);
  }

  @AfterEach
  void stop() {
    cluster.close();
  }

  @Test
  void stalledLeaderStepsDownUntilItRecovers() {
    ThreeReplicas.Node stuck = cluster.node("n1");
    stuck.applying.lock();
    try {
      assertThat(cluster.node("n2").publish(ORDERS, "a").id(0)).isEqualTo(2);
      assertThat(cluster.node("n3").publish(ORDERS, "b").id(0)).isEqualTo(3);

      await().atMost(TIMEOUT).until(() -> !shard("n1").status().servesLocally());
      assertThat(shard("n1").status().impairment()).contains("has not applied an entry");
      assertThat(stuck.body(ORDERS, 3)).as("read at another replica").isEqualTo("b");
    } finally {
      stuck.applying.unlock();
    }

    await().atMost(TIMEOUT).until(() -> shard("n1").status().leads());
    assertThat(shard("n1").status().impairment()).isNull();
  }

  @Test
  void keepsLeaderIfAllReplicasAreStalled() {
    long term = shard("n1").status().replica().term();
    cluster.running().forEach(node -> node.applying.lock());
    try {
      var _ = shard("n1").publish(List.of(ThreeReplicas.message(ORDERS, "stops them")));
      await().atMost(TIMEOUT).until(() -> shard("n1").status().impairment() != null);

      await()
          .during(Duration.ofSeconds(3))
          .until(() -> shard("n2").status().replica().term() == term);
    } finally {
      cluster.running().forEach(node -> node.applying.unlock());
    }
  }

  @Test
  void replacesUnreachableLeaderUntilItIsReachableAgain() {
    cluster.unreachable.add("n1");

    assertThat(cluster.node("n2").publish(ORDERS, "a").id(0)).isEqualTo(2);
    assertThat(cluster.node("n1").publish(ORDERS, "b").id(0)).isEqualTo(3);
    await()
        .during(Duration.ofSeconds(12)) // longer than n1's leadership backoff
        .atMost(TIMEOUT)
        .until(() -> !shard("n1").status().leads());

    cluster.unreachable.clear();
    await().atMost(TIMEOUT).until(() -> shard("n1").status().leads());
  }

  @Test
  void keepsLeaderIfForwardingFailsBetweenAllNodes() {
    long term = shard("n1").status().replica().term();
    cluster.unreachable.addAll(ThreeReplicas.IDS);

    await().atMost(TIMEOUT).until(() -> shard("n2").status().impairment() != null);

    assertThat(shard("n2").status().impairment()).contains("is not responding to this node");
    assertThat(shard("n1").status().impairment()).isNull();
    await()
        .during(Duration.ofSeconds(3))
        .until(() -> shard("n2").status().replica().term() == term);
  }

  private ReplicatedShard shard(String id) {
    return cluster.node(id).shard(0);
  }
}
