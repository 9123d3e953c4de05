package org.raftbroker.raft.ratis;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.lang.management.ManagementFactory;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.consensus.RaftConfig;

/** Runs in isolation, because it measures the heap usage of the test JVM. */
@Tag("slow")
@Isolated
class SlowFollowerTest {
  private static final Subject ORDERS = new Subject("orders");
  private static final int MIB = 1 << 20;
  private static final int PUBLISHES = 100;

  /**
   * A follower accepts 16 MiB of unapplied entries. The long timeout avoids elections, because a
   * replica that cannot apply entries could not respond as the leader.
   */
  private static final RaftConfig CALM =
      new RaftConfig(Duration.ofSeconds(3), 4 << 20, 32 << 20, 256 << 20, 200_000, 2_000, 64 << 20);

  @TempDir Path directory;

  /** Ratis keeps in memory every entry that the follower has in its log but not in its store. */
  @Test
  void followerAcceptsOnlyTheEntriesThatFitIntoItsMemory() throws Exception {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, CALM)) {
      // Wait until n1 leads. Otherwise leadership would move to n1 later, even if n1 cannot apply
      // entries.
      await().atMost(ThreeReplicas.TIMEOUT).until(() -> cluster.awaitLeader(0).equals("n1"));
      ThreeReplicas.Node leader = cluster.node("n1");
      ThreeReplicas.Node slow = cluster.node("n2");
      long before = usedBytes();

      slow.applying.lock();
      try {
        for (int i = 0; i < PUBLISHES; i++) {
          leader.publish(ORDERS, "x".repeat(MIB));
        }
        long last = leader.shard(0).status().replica().commitIndex();
        await()
            .during(Duration.ofSeconds(1))
            .atMost(ThreeReplicas.TIMEOUT)
            .until(() -> slow.shard(0).status().replica().commitIndex() < last - PUBLISHES / 2);

        assertThat(usedBytes() - before).isLessThan(PUBLISHES * MIB * 3L / 4);
      } finally {
        slow.applying.unlock();
      }
      cluster.awaitSameHead(ORDERS, PUBLISHES);
    }
  }

  private static long usedBytes() {
    System.gc();
    return ManagementFactory.getMemoryMXBean().getHeapMemoryUsage().getUsed();
  }
}
