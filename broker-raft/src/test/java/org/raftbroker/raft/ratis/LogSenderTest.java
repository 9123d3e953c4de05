package org.raftbroker.raft.ratis;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.consensus.RaftConfig;

@Tag("slow")
class LogSenderTest {
  private static final Subject ORDERS = new Subject("orders");
  private static final int PUBLISHES = 20;

  private static final RaftConfig SMALL_FILES =
      new RaftConfig(
          Duration.ofMillis(700), 256 << 10, 96 << 20, 256 << 20, 200_000, 2_000, 64 << 20);

  @TempDir Path directory;

  @Test
  void followersLearnCommitIndexWithoutAnotherEntry() throws Exception {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, RaftConfig.DEFAULT)) {
      ThreeReplicas.Node leader = cluster.node(cluster.awaitLeader(0));
      leader.publish(ORDERS, "first");
      long before = leader.shard(0).status().replica().commitIndex();

      List<Duration> delays = new ArrayList<>();
      for (int id = 2; id <= PUBLISHES + 1; id++) {
        leader.publish(ORDERS, "next");
        long acknowledged = System.nanoTime();
        for (ThreeReplicas.Node node : cluster.running()) {
          while (!node.appliedIds.contains((long) id)) {
            LockSupport.parkNanos(200_000); // yields the CPU to the replicas
          }
        }
        delays.add(Duration.ofNanos(System.nanoTime() - acknowledged));
      }

      assertThat(leader.shard(0).status().replica().commitIndex() - before)
          .isBetween((long) PUBLISHES, PUBLISHES + 5L); // includes a few internal entries
      Collections.sort(delays);
      // Waiting for the next heartbeat (every 350 ms) would add 175 ms on average.
      assertThat(delays.get(PUBLISHES / 2)).isLessThan(Duration.ofMillis(100));
    }
  }

  /**
   * Regression test: replication to a follower stopped if a snapshot removed a log segment while it
   * was being sent.
   */
  @Test
  void followerCatchesUpAfterSegmentReadFailure() throws Exception {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, SMALL_FILES)) {
      await().atMost(ThreeReplicas.TIMEOUT).until(() -> cluster.awaitLeader(0).equals("n1"));
      cluster.stop("n3");
      for (int i = 0; i < 10; i++) {
        cluster.node("n1").publish(ORDERS, "x".repeat(SMALL_FILES.segmentBytes() / 2));
      }
      Path unreadable = middleOfTheLog(directory.resolve("n1"));
      Path aside = directory.resolve("aside");
      Files.move(unreadable, aside);
      cluster.start("n3");
      ReplicatedShard follower = cluster.node("n3").shard(0);
      await()
          .atMost(ThreeReplicas.TIMEOUT)
          .until(() -> "n1".equals(follower.status().replica().leaderId()));
      // Wait long enough for the leader to retry reading the file several times.
      await()
          .during(Duration.ofMillis(500))
          .atMost(ThreeReplicas.TIMEOUT)
          .until(() -> follower.reads().localHead(ORDERS) < 10);

      Files.move(aside, unreadable);

      cluster.awaitSameHead(ORDERS, 10);
    }
  }

  /** Returns a middle segment of a node's log. The node must host only one Raft group. */
  private static Path middleOfTheLog(Path node) throws IOException {
    try (Stream<Path> groups = Files.list(node.resolve("raft"))) {
      List<LogFiles.Segment> segments = new LogFiles(groups.findFirst().orElseThrow()).segments();
      return segments.get(segments.size() / 2).file();
    }
  }
}
