package org.raftbroker.raft.ratis;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.lang.management.ManagementFactory;
import java.lang.management.ThreadMXBean;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.consensus.RaftConfig;

/** Runs in isolation, because it measures CPU usage within the test JVM. */
@Tag("slow")
@Isolated
class FollowerDownTest {
  private static final Subject ORDERS = new Subject("orders");

  @TempDir Path directory;

  /**
   * Regression test: the thread that sends to an unreachable follower never paused. With dozens of
   * shards, these threads took the CPU time that publishers needed.
   */
  @Test
  void unreachableFollowerDoesNotCauseHighLeaderCpuUsage() throws Exception {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, RaftConfig.DEFAULT)) {
      String before = cluster.awaitLeader(0);
      cluster.stop(before.equals("n1") ? "n2" : "n1");
      cluster.node(cluster.awaitLeader(0)).publish(ORDERS, "while it is down");
      // Wait until the follower counts as slow.
      Thread.sleep(RaftConfig.DEFAULT.electionTimeout().multipliedBy(4).toMillis());

      long begun = senderNanos();
      Thread.sleep(3_000); // the measurement interval

      assertThat(Duration.ofNanos(senderNanos() - begun)).isLessThan(Duration.ofMillis(75));
    }
  }

  @Test
  void reportsAMemberThatRespondsOnlyOnItsGrpcPort() throws Exception {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, RaftConfig.DEFAULT)) {
      cluster.place(List.of(ThreeReplicas.IDS));
      ThreeReplicas.Node node = cluster.node("n1");
      var peer = node.addresses.probeTargets("n2").get(0);
      node.addresses.responded(peer, peer, true);
      node.ratis.checkPeerPorts();

      cluster.stop("n2");

      assertThatThrownBy(node.ratis::checkPeerPorts)
          .hasMessageContaining("the Raft port of n2 is unreachable");
    }
  }

  /** Returns the CPU time of all threads that send the log to followers. */
  private static long senderNanos() {
    ThreadMXBean threads = ManagementFactory.getThreadMXBean();
    return Arrays.stream(threads.getThreadInfo(threads.getAllThreadIds()))
        .filter(thread -> thread != null && thread.getThreadName().contains("LogAppender"))
        .mapToLong(thread -> threads.getThreadCpuTime(thread.getThreadId()))
        .sum();
  }
}
