package org.raftbroker.raft.ratis;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.SplitShard;
import org.raftbroker.raft.consensus.RaftConfig;
import org.raftbroker.raft.replica.DurableFiles;

/**
 * Tests splits with real Raft groups, to cover what the simulator lacks: files, votes and
 * snapshots.
 */
@Tag("slow")
class ReplicaClonerTest {
  private static final RaftConfig SHORT_LOG =
      new RaftConfig(Duration.ofMillis(400), 16 << 10, 96 << 20, 1 << 20, 20, 2, 64 << 20);
  private static final List<Subject> SUBJECTS =
      IntStream.range(0, 8).mapToObj(i -> new Subject("orders." + i)).toList();
  private static final List<List<String>> TWO_SHARDS =
      List.of(ThreeReplicas.IDS, ThreeReplicas.IDS);

  @TempDir Path directory;
  private long rounds;

  @Test
  void followerRejoinsAfterMissingSplitAndSnapshot() throws IOException {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, SHORT_LOG)) {
      publish(cluster, "n3");
      cluster.stop("n3");
      cluster.split(HashRange.ALL);
      long splitIndex = cluster.node("n1").shard(0).reader().split().logIndex();
      await()
          .atMost(ThreeReplicas.TIMEOUT)
          .until(() -> {
            publish(cluster, "n1");
            // The log is kept only while it is smaller than the store.
            cluster.propose(0, Command.noOp(64 << 10));
            return hasDropped(cluster, "n1", splitIndex) && hasDropped(cluster, "n2", splitIndex);
          });

      cluster.place(TWO_SHARDS);
      cluster.start("n3");

      assertEverythingIsOn(cluster, "n3");
      assertThat(cluster.node("n3").skipsAhead)
          .as("two starts and two snapshots")
          .hasValueGreaterThan(3);
    }
  }

  private static boolean hasDropped(ThreeReplicas cluster, String id, long index) {
    return cluster.node(id).firstIndex(0) > index;
  }

  /** Regression test: the child's leader had forgotten the term of the entry before its log. */
  @Test
  void followerThatMissedASplitReceivesTheLogsOfBothShards() throws IOException {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, SHORT_LOG)) {
      publish(cluster, "n3");
      cluster.stop("n3");
      cluster.split(HashRange.ALL);
      long splitIndex = cluster.node("n1").shard(0).reader().split().logIndex();
      await()
          .atMost(ThreeReplicas.TIMEOUT)
          .until(() -> {
            publish(cluster, "n1");
            return cluster.running().stream()
                .allMatch(node -> node.shard(1).status().replica().snapshotIndex() > splitIndex);
          });

      cluster.place(TWO_SHARDS);
      cluster.start("n3");

      assertEverythingIsOn(cluster, "n3");
      assertThat(cluster.node("n3").skipsAhead).as("two starts, no snapshot").hasValue(2);
    }
  }

  @Test
  void childReplicaClonedByLaggingFollowerSurvivesRestart() throws IOException {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, RaftConfig.DEFAULT)) {
      publish(cluster, "n3");
      cluster.stop("n3");
      cluster.split(HashRange.ALL);
      publish(cluster, "n1");
      cluster.place(TWO_SHARDS);
      cluster.start("n3");
      assertEverythingIsOn(cluster, "n3");
      assertThat(cluster.node("n3").skipsAhead).as("two starts, no snapshot").hasValue(2);

      for (String id : ThreeReplicas.IDS) {
        cluster.stop(id);
      }
      cluster.start("n2");
      cluster.start("n3");
      publish(cluster, "n3");

      assertEverythingIsOn(cluster, "n3");
    }
  }

  /**
   * Regression test: nodes whose parent replica had failed waited for a copy of the child shard,
   * which has no quorum without them.
   */
  @Test
  void followersThatFailDuringASplitCloneTheChildAfterTheirRestart() throws IOException {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, RaftConfig.DEFAULT)) {
      publish(cluster, "n1");
      String leader = cluster.awaitLeader(0);
      List<String> followers = ThreeReplicas.IDS.stream().filter(id -> !id.equals(leader)).toList();
      for (String id : followers) {
        Files.createFile(directory.resolve(id).resolve("staging")); // the clone needs a directory
      }
      cluster.proposeSplit(HashRange.ALL);
      for (String id : followers) {
        ReplicatedShard parent = cluster.node(id).shard(0);
        await()
            .atMost(ThreeReplicas.TIMEOUT)
            .until(() -> parent.status().replica().problem() != null);
      }

      cluster.place(TWO_SHARDS);
      await()
          .during(Duration.ofSeconds(3))
          .atMost(ThreeReplicas.TIMEOUT)
          .until(() ->
              followers.stream()
                  .allMatch(id -> cluster.node(id).shard(1).status().replica().isAbsent()));
      for (String id : followers) {
        Files.delete(directory.resolve(id).resolve("staging"));
      }

      cluster.awaitLeader(1);
      followers.forEach(id -> assertEverythingIsOn(cluster, id));
    }
  }

  @Test
  void retainsSplitEntryUntilChildShardIsRunning() throws IOException {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, SHORT_LOG)) {
      // Only n1 clones the shard, as if the other nodes had crashed. The parent keeps its quorum.
      cluster.propose(
          0, new SplitShard(HashRange.ALL, Map.of("n1", "127.0.0.1:1", "n4", "127.0.0.1:2")));
      ReplicatedShard parent = cluster.node(cluster.awaitLeader(0)).shard(0);
      long splitIndex = parent.reader().split().logIndex();

      await()
          .during(Duration.ofSeconds(3))
          .atMost(ThreeReplicas.TIMEOUT)
          .until(() -> {
            parent.writer().writeEmptyEntry().join();
            return parent.status().replica().appliedIndex()
                    > splitIndex + SHORT_LOG.snapshotEveryEntries()
                && parent.status().replica().snapshotIndex() < splitIndex;
          });

      assertThat(parent.reader().split().isConfirmed()).isFalse();
    }
  }

  @Test
  void nodeWithReplacedDiskDoesNotCloneChildReplica() throws IOException {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, RaftConfig.DEFAULT)) {
      publish(cluster, "n3");
      cluster.split(HashRange.ALL);
      publish(cluster, "n3");
      cluster.stop("n3");
      DurableFiles.deleteTree(directory.resolve("n3"));

      // The parent's log still contains the split entry, which lists n3 as a voter.
      cluster.place(List.of(ThreeReplicas.IDS, List.of("n1", "n2")));
      cluster.start("n3");

      ReplicatedShard parent = cluster.node("n3").shard(0);
      await().atMost(ThreeReplicas.TIMEOUT).until(parent.status()::servesLocally);
      assertThat(parent.reader().split().range()).isEqualTo(HashRange.ALL.kept());
      assertThat(directory.resolve("n3/term/1")).doesNotExist();
      assertThat(cluster.node("n3").shard(1).status().replica().isAbsent()).isTrue();
    }
  }

  @Test
  void rejectsMisroutedMessageWithoutAssumingAnotherSplit() throws IOException {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, RaftConfig.DEFAULT)) {
      cluster.split(HashRange.ALL);
      Subject kept =
          SUBJECTS.stream().filter(HashRange.ALL.kept()::contains).findAny().orElseThrow();
      NewMessage message =
          NewMessages.of(kept, ByteString.EMPTY, 0, Map.of(), null, NewMessage.ANY_HEAD, 0);
      publish(cluster, "n1");

      assertThat(cluster.node("n1").shard(1).publish(List.of(message)))
          .failsWithin(ThreeReplicas.TIMEOUT)
          .withThrowableThat()
          .withMessageContaining("a subject that belongs to another shard");

      publish(cluster, "n1");
      assertThat(cluster.node("n1").shard(1).range()).isEqualTo(HashRange.ALL.child());
    }
  }

  /** Publishes one more message on each subject. */
  private void publish(ThreeReplicas cluster, String id) {
    rounds++;
    for (Subject subject : SUBJECTS) {
      assertThat(cluster.node(id).publish(subject, body(rounds)).id(0)).isEqualTo(rounds);
    }
  }

  private static String body(long id) {
    return "message " + id + " ".repeat(1_000);
  }

  private void assertEverythingIsOn(ThreeReplicas cluster, String id) {
    for (Subject subject : SUBJECTS) {
      cluster.awaitSameHead(subject, rounds);
      for (long round = 1; round <= rounds; round++) {
        assertThat(cluster.node(id).body(subject, round)).isEqualTo(body(round));
      }
    }
  }
}
