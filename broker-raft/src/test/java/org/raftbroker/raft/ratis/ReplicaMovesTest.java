package org.raftbroker.raft.ratis;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.consensus.RaftConfig;
import org.raftbroker.raft.consensus.ReplicaStatus.Role;
import org.raftbroker.raft.replica.DurableFiles;
import org.raftbroker.raft.replica.Quarantine;

/** Tests replicas that join, leave or lose their disks while the other replicas keep running. */
@Execution(ExecutionMode.CONCURRENT)
@Tag("slow")
class ReplicaMovesTest {
  private static final Subject ORDERS = new Subject("orders");
  private static final RaftConfig QUICK =
      new RaftConfig(Duration.ofMillis(400), 4 << 20, 96 << 20, 1 << 20, 100, 10, 64 << 20);
  private static final int MESSAGES = 300;

  @TempDir Path directory;

  @Test
  void movesReplicaWithAllItsDataToAnotherNode() throws Exception {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, QUICK)) {
      publish(cluster, "before");
      cluster.start("n4");
      assertThat(cluster.node("n4").shard(0).status().replica().role()).isEqualTo(Role.ABSENT);
      String leader = cluster.awaitLeader(0);

      // Remove the leader's replica, which is the hardest case.
      List<String> placement =
          List.of("n1", "n2", "n3", "n4").stream().filter(id -> !id.equals(leader)).toList();
      cluster.place(List.of(placement));

      cluster.awaitVoters(0, placement.toArray(String[]::new));
      publishMore(cluster, "n4");
      cluster.node("n4").shard(0).reads().readBarrier().get(10, TimeUnit.SECONDS);
      assertThat(cluster.node("n4").body(ORDERS, 1)).isEqualTo("before-0");
      assertThat(directory.resolve(leader).resolve("store").resolve("0")).doesNotExist();
      assertThat(directory.resolve(leader).resolve("quarantine").resolve("0")).doesNotExist();
    }
  }

  @Test
  void addedNodeRemainsVoterAfterFullRestart() throws Exception {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, QUICK)) {
      publish(cluster, "before");
      cluster.start("n4");
      cluster.start("n5");
      cluster.place(List.of(List.of("n3", "n4", "n5")));
      cluster.awaitVoters(0, "n3", "n4", "n5");
      for (String id : List.of("n1", "n2", "n3", "n4", "n5")) {
        cluster.stop(id);
      }
      for (String id : List.of("n4", "n5", "n3")) {
        cluster.start(id);
      }

      assertThat(cluster.node(cluster.awaitLeader(0)).body(ORDERS, MESSAGES))
          .isEqualTo("before-" + (MESSAGES - 1));
      cluster.awaitVoters(0, "n3", "n4", "n5");
    }
  }

  @Test
  void voterWithReplacedDiskDoesNotVoteUntilCaughtUp() throws Exception {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, QUICK)) {
      publish(cluster, "before");
      cluster.place(List.of(ThreeReplicas.IDS));
      String leader = cluster.awaitLeader(0);
      String lost =
          ThreeReplicas.IDS.stream().filter(id -> !id.equals(leader)).findFirst().orElseThrow();
      cluster.stop(lost);
      DurableFiles.deleteTree(directory.resolve(lost));
      // Stop all but the leader. The replica that lost its disk must not count towards a quorum.
      for (String other : ThreeReplicas.IDS) {
        if (!other.equals(lost) && !other.equals(leader)) {
          cluster.stop(other);
        }
      }
      cluster.start(lost);
      ThreeReplicas.Node empty = cluster.node(lost);
      await()
          .during(Duration.ofSeconds(4))
          .atMost(ThreeReplicas.TIMEOUT)
          .until(() -> empty.shard(0).status().replica().term() == 0);
      assertThat(Files.exists(directory.resolve(lost).resolve("store").resolve("0"))).isFalse();

      for (String other : ThreeReplicas.IDS) {
        if (!other.equals(lost) && !other.equals(leader)) {
          cluster.start(other);
        }
      }

      await()
          .atMost(ThreeReplicas.TIMEOUT)
          .until(() ->
              empty.shard(0).status().replica().role() == Role.FOLLOWER
                  || empty.shard(0).status().replica().role() == Role.LEADER);
      cluster.awaitVoters(0, "n1", "n2", "n3");
      cluster.awaitSameHead(ORDERS, MESSAGES);
      publishMore(cluster, lost);
    }
  }

  @Test
  void replacesReplicaOfDeadNode() throws Exception {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, QUICK)) {
      publish(cluster, "before");
      cluster.stop("n2");
      cluster.start("n4");

      cluster.place(List.of(List.of("n1", "n3", "n4")));

      cluster.awaitVoters(0, "n1", "n3", "n4");
      cluster.start("n2"); // n2 missed the change, and discovers that it is no longer a voter
      cluster.awaitVoters(0, "n1", "n3", "n4");
      publishMore(cluster, "n1");
    }
  }

  /**
   * Regression test: the replica never rejoined, because no node tells a replica that it was
   * removed from the voters while it was down.
   */
  @Test
  void memberRejoinsAfterBeingDrainedAndReactivatedWhileDown() throws Exception {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, QUICK)) {
      publish(cluster, "before");
      cluster.stop("n2");
      cluster.start("n4");
      cluster.place(List.of(List.of("n1", "n3", "n4")));
      cluster.awaitVoters(0, "n1", "n3", "n4");
      cluster.place(List.of(List.of("n1", "n2", "n3")));

      cluster.start("n2");

      cluster.awaitVoters(0, "n1", "n2", "n3");
      assertThat(cluster.node("n2").body(ORDERS, MESSAGES)).isEqualTo("before-" + (MESSAGES - 1));
      publishMore(cluster, "n2");
    }
  }

  /**
   * Regression test: a learner's log was not repaired after a crash. The replica never started
   * again, but still counted as a voter.
   */
  @Test
  void replicaResumesCatchUpAfterCrash() throws Exception {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, QUICK)) {
      publish(cluster, "before");
      cluster.place(List.of(ThreeReplicas.IDS));
      cluster.stop("n3");
      new Quarantine(directory.resolve("n3/quarantine/0"))
          .set(new Quarantine.Mark(Quarantine.Step.REJOINING, "it is new here", true));
      tearTheLog(directory.resolve("n3"));

      cluster.start("n3");

      cluster.awaitVoters(0, "n1", "n2", "n3");
      cluster.awaitSameHead(ORDERS, MESSAGES);
      assertThat(directory.resolve("n3/quarantine/0")).doesNotExist();
    }
  }

  /**
   * Regression test: after a power failure during catch-up, the new replicas waited for a leader,
   * which could not be elected without their votes.
   */
  @Test
  void joiningReplicasParticipateInLeaderElection() throws Exception {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, QUICK)) {
      publish(cluster, "before");
      cluster.place(List.of(ThreeReplicas.IDS));
      for (String id : ThreeReplicas.IDS) {
        cluster.stop(id);
      }
      for (String id : List.of("n2", "n3")) {
        new Quarantine(directory.resolve(id).resolve("quarantine/0"))
            .set(new Quarantine.Mark(Quarantine.Step.REJOINING, "it is new here", true));
      }

      for (String id : ThreeReplicas.IDS) {
        cluster.start(id);
      }

      cluster.awaitVoters(0, "n1", "n2", "n3");
      cluster.awaitSameHead(ORDERS, MESSAGES);
    }
  }

  /**
   * Regression test: a replica was considered caught up as soon as others reported it as a voter,
   * regardless of its lag.
   */
  @Test
  void catchUpCompletesOnlyWhenReplicaHasAllPublishedMessages() throws Exception {
    RaftConfig slow =
        new RaftConfig(Duration.ofMillis(400), 4 << 20, 96 << 20, 1 << 30, 1 << 30, 10, 8 << 20);
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, slow)) {
      cluster.place(List.of(ThreeReplicas.IDS));
      cluster.stop("n3");
      cluster.awaitLeader(0);
      Path mark = directory.resolve("n3/quarantine/0");
      new Quarantine(mark)
          .set(new Quarantine.Mark(Quarantine.Step.REJOINING, "it is new here", true));
      String megabyte = "x".repeat(1 << 20);
      for (int i = 0; i < 20; i++) {
        cluster.node("n1").publish(ORDERS, megabyte);
      }

      cluster.start("n3");

      // Wait until the replica serves; its head is still 0 just after the marker is removed.
      var shard = cluster.node("n3").ratis.shards().of(ORDERS);
      await().atMost(ThreeReplicas.TIMEOUT).until(shard.status()::servesLocally);
      assertThat(shard.reads().localHead(ORDERS)).isEqualTo(20);
      assertThat(mark).doesNotExist();
    }
  }

  private static void tearTheLog(Path data) throws IOException {
    try (Stream<Path> files = Files.walk(data.resolve("raft"))) {
      Path open =
          files
              .filter(file -> file.getFileName().toString().startsWith("log_inprogress"))
              .findFirst()
              .orElseThrow();
      LogScan scan = LogScan.of(Files.readAllBytes(open));
      try (FileChannel log = FileChannel.open(open, StandardOpenOption.WRITE)) {
        // Simulate a torn write with the first bytes of a 300-byte entry.
        log.write(ByteBuffer.wrap(new byte[] {(byte) 0xac, 2, 8, 1, 16, 7, 26, 9}), scan.end());
      }
    }
  }

  /**
   * Regression test: each new snapshot deleted the snapshot that was being sent, and the log
   * entries after it.
   */
  @Test
  void replicaCatchesUpWhilePublishesTriggerNewSnapshots() throws Exception {
    // The catch-up rate must exceed the publish rate, or the replica would never catch up. It is
    // still low enough that ten snapshots are taken during the transfer.
    int catchUpBytesPerSecond = 32 << 20;
    RaftConfig slow =
        new RaftConfig(
            Duration.ofMillis(400), 4 << 20, 96 << 20, 1 << 20, 100, 10, catchUpBytesPerSecond);
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, slow)) {
      byte[] random = new byte[600_000];
      new Random(5).nextBytes(random);
      String body = new String(random, StandardCharsets.ISO_8859_1);
      for (int i = 0; i < 40; i++) {
        cluster.node("n1").publish(ORDERS, body);
      }
      cluster.start("n4");
      cluster.place(List.of(List.of("n1", "n2", "n4")));
      CompletableFuture<Void> arrived =
          CompletableFuture.runAsync(
              () -> cluster.awaitVoters(0, "n1", "n2", "n4"), Thread.ofPlatform().daemon()::start);

      while (!arrived.isDone()) {
        try {
          cluster.node("n1").publish(ORDERS, body.substring(0, 30_000));
        } catch (CompletionException e) {
          assertThat(e)
              .hasCauseInstanceOf(BrokerException.class); // publishes may fail during an election
        }
      }

      arrived.get();
    }
  }

  @Test
  void throttlesCatchUpTraffic() throws Exception {
    RaftConfig slow =
        new RaftConfig(Duration.ofMillis(400), 4 << 20, 96 << 20, 1 << 30, 1 << 30, 10, 8 << 20);
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, slow)) {
      String megabyte = "x".repeat(1 << 20);
      for (int i = 0; i < 20; i++) {
        cluster.node("n1").publish(ORDERS, megabyte);
      }
      cluster.start("n4");

      long begin = System.nanoTime();
      cluster.place(List.of(List.of("n2", "n3", "n4")));
      cluster.awaitVoters(0, "n2", "n3", "n4");

      // The first chunk is not delayed, but each later chunk waits for the preceding chunks.
      assertThat(Duration.ofNanos(System.nanoTime() - begin)).isGreaterThan(Duration.ofSeconds(1));
    }
  }

  @Test
  void removesReplicaThatHasUnappliedEntries() throws Exception {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, QUICK)) {
      String leader = cluster.awaitLeader(0);
      List<String> others = new ArrayList<>(ThreeReplicas.IDS);
      others.remove(leader);
      ThreeReplicas.Node removed = cluster.node(others.get(0));
      cluster.start("n4");
      removed.applying.lock();
      try {
        for (int i = 0; i < MESSAGES; i++) {
          cluster.node(leader).publish(ORDERS, "behind-" + i);
        }
        cluster.place(List.of(List.of(leader, others.get(1), "n4")));
        // Ratis has deregistered the replica, but waits for its last entries to be applied.
        await()
            .atMost(ThreeReplicas.TIMEOUT)
            .until(() -> removed.shard(0).status().replica().term() == 0);
      } finally {
        removed.applying.unlock();
      }

      await()
          .atMost(ThreeReplicas.TIMEOUT)
          .until(() -> removed.shard(0).status().replica().role() == Role.ABSENT);
    }
  }

  private static void publish(ThreeReplicas cluster, String name) {
    for (int i = 0; i < MESSAGES; i++) {
      cluster.node("n1").publish(ORDERS, name + "-" + i);
    }
  }

  private static void publishMore(ThreeReplicas cluster, String at) {
    await()
        .atMost(ThreeReplicas.TIMEOUT)
        .ignoreExceptions()
        .until(() -> cluster.node(at).publish(ORDERS, "more").id(0) > MESSAGES);
  }
}
