package org.raftbroker.raft.ratis;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.raftbroker.raft.ratis.ThreeReplicas.TIMEOUT;

import com.google.protobuf.ByteString;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.cluster.ListSnapshotRequest;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.consensus.CatchUpStatus;
import org.raftbroker.raft.consensus.RaftConfig;
import org.raftbroker.raft.replica.DurableFiles;
import org.raftbroker.storage.rocksdb.StoreConfig;

/**
 * Regression tests: a replica that had missed a few snapshots was sent the whole store, in one
 * attempt.
 */
@Tag("slow")
class ReturningReplicaTest {
  private static final int MIB = 1 << 20;
  private static final int BODY_BYTES = 100_000;
  private static final Subject ORDERS = new Subject("orders");
  private static final RaftConfig SHORT_LOG =
      new RaftConfig(Duration.ofMillis(700), 256 << 10, 96 * MIB, MIB, 200_000, 2, 4 * MIB);

  private static final RaftConfig SLOW_COPY =
      new RaftConfig(Duration.ofMillis(700), 256 << 10, 96 * MIB, MIB, 200_000, 2, MIB);

  @TempDir Path directory;

  private final Random random = new Random(1);
  private long head;

  @Test
  void returningReplicaReceivesTheLogAfterAnElectionAndRestarts() throws IOException {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, SHORT_LOG)) {
      publish(cluster, 150);
      cluster.awaitSameHead(ORDERS, head);
      cluster.stop("n3");
      publishUntilRetained(cluster);
      for (String id : List.of("n1", "n2")) {
        cluster.stop(id);
        cluster.start(id);
        cluster.awaitLeader(0);
      }
      publish(cluster, 10);

      cluster.start("n3");

      cluster.awaitSameHead(ORDERS, head);
      assertThat(cluster.node("n3").skipsAhead).as("one start, no snapshot").hasValue(1);
      await()
          .atMost(TIMEOUT)
          .until(() -> cluster.running().stream().allMatch(node -> retainedBytes(node) == 0));
    }
  }

  @Test
  void logIsNotKeptBeyondTheCostOfASnapshot() throws IOException {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, SHORT_LOG)) {
      publish(cluster, 1);
      cluster.stop("n3");
      long missed = cluster.node("n1").shard(0).status().replica().commitIndex() + 1;

      await()
          .atMost(TIMEOUT)
          .until(() -> {
            cluster.propose(0, Command.noOp(BODY_BYTES));
            return cluster.running().stream()
                .allMatch(node -> node.firstIndex(0) > missed && retainedBytes(node) == 0);
          });
      publish(cluster, 1);
      cluster.start("n3");

      cluster.awaitSameHead(ORDERS, head);
      assertThat(cluster.node("n3").skipsAhead).as("one start and one snapshot").hasValue(2);
    }
  }

  @Test
  void deletionDeadlineEndsTheRetention() throws IOException {
    StoreConfig soon = new StoreConfig(4 * MIB, 8 * MIB, Duration.ofSeconds(4));
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, SHORT_LOG, soon, null)) {
      publish(cluster, 150);
      cluster.stop("n3");
      Subject secret = new Subject("secret");
      cluster.node("n1").publish(secret, "x".repeat(2_000));
      long secretIndex = cluster.node("n1").shard(0).status().replica().commitIndex();
      publishUntilRetained(cluster);

      cluster.node("n1").shard(0).delete(secret).join();

      await()
          .atMost(TIMEOUT)
          .until(
              () -> cluster.running().stream().allMatch(node -> node.firstIndex(0) > secretIndex));
    }
  }

  @Test
  void downloadContinuesAfterBothSidesRestartAndEndsWithTheLog() throws IOException {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, SHORT_LOG)) {
      cluster.place(List.of(ThreeReplicas.IDS));
      publish(cluster, 300);
      cluster.stop("n3");
      DurableFiles.deleteTree(directory.resolve("n3"));
      cluster.start("n3");
      await().atMost(TIMEOUT).until(() -> downloadedBytes(cluster) > 12 * MIB);
      publish(cluster, 20);
      Map<String, Object> before = downloadedFiles();

      for (String id : List.of("n3", "n1", "n2")) {
        cluster.stop(id);
        cluster.start(id);
      }
      publish(cluster, 20);

      cluster.awaitSameHead(ORDERS, head);
      cluster.awaitVoters(0, "n1", "n2", "n3");
      assertThat(fileKeys(cluster.node("n3").ratis.replicas.get(0).tables()).values())
          .as("the store has the files that arrived before the restarts")
          .containsAnyElementsOf(before.values());
      assertThat(cluster.node("n3").skipsAhead).as("one start and one snapshot").hasValue(2);
      assertThat(downloadedFiles()).isEmpty();
    }
  }

  /**
   * Regression test: a new leader asked a learner for a second snapshot. It released the log that
   * the learner needed, and a learner without room for a second copy deleted its first.
   */
  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void learnerContinuesWithTheLogAfterAnElection(boolean crashes) throws IOException {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, SHORT_LOG)) {
      cluster.place(List.of(ThreeReplicas.IDS));
      publish(cluster, 700); // the download outlasts the publishes below
      cluster.stop("n3");
      DurableFiles.deleteTree(directory.resolve("n3"));
      cluster.start("n3");
      await().atMost(TIMEOUT).until(() -> downloadedBytes(cluster) > 0);
      publish(cluster, 200);
      // Ratis promotes a learner that lacks fewer than a thousand entries.
      for (int i = 0; i < 1_100; i++) {
        cluster.node("n1").publish(ORDERS, "small");
        head++;
      }
      ThreeReplicas.Node before = cluster.node("n3");
      await().atMost(TIMEOUT).until(() -> !before.appliedIds.isEmpty() && !isCopying(before));
      if (crashes) {
        failWithUnappliedEntries(cluster, before);
      }
      String leader = cluster.awaitLeader(0);

      cluster.stop(leader);
      assertThat(before.appliedIds).as("it is still behind").doesNotContain(head);
      if (crashes) {
        cluster.stop("n3");
        cluster.start("n3");
      }
      cluster.start(leader);

      ThreeReplicas.Node learner = cluster.node("n3");
      await()
          .atMost(TIMEOUT)
          .pollInterval(Duration.ofMillis(10))
          .failFast("the leader asked for a second snapshot", () -> isCopying(learner))
          .until(() -> learner.appliedIds.contains(head));
    }
  }

  /** Regression test: a download kept the source's old snapshot for ten minutes. */
  @Test
  void deletionDeadlineEndsTheLeaseOfADownload() throws IOException {
    StoreConfig soon = new StoreConfig(4 * MIB, 8 * MIB, Duration.ofSeconds(4));
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, SLOW_COPY, soon, null)) {
      cluster.place(List.of(ThreeReplicas.IDS));
      Subject secret = new Subject("secret");
      cluster.node("n1").publish(secret, "x".repeat(2_000));
      publish(cluster, 600);
      cluster.stop("n3");
      DurableFiles.deleteTree(directory.resolve("n3"));
      cluster.start("n3");
      await().atMost(TIMEOUT).until(() -> downloadedBytes(cluster) > 0);
      List<File> leased = snapshots("n1", "n2");

      cluster.node("n1").shard(0).delete(secret).join();

      await().atMost(TIMEOUT).until(() -> leased.stream().noneMatch(File::exists));
      assertThat(downloadedBytes(cluster)).as("the download is still running").isPositive();
    }
  }

  /** Regression test: the source rewrote the files that had arrived, so the copy never ended. */
  @Test
  void downloadEndsWhileTheSourceKeepsErasing() throws IOException {
    StoreConfig soon = new StoreConfig(4 * MIB, 8 * MIB, Duration.ofSeconds(2));
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, SLOW_COPY, soon, null)) {
      cluster.place(List.of(ThreeReplicas.IDS));
      ReplicatedShard shard = cluster.node("n1").shard(0);
      int keys = 80;
      for (int key = 0; key < keys; key++) {
        publish(shard, new Subject("key." + key));
      }
      cluster.stop("n3");
      DurableFiles.deleteTree(directory.resolve("n3"));
      cluster.start("n3");

      await()
          .atMost(TIMEOUT)
          .pollInterval(Duration.ofMillis(250))
          .until(() -> {
            Subject key = new Subject("key." + random.nextInt(keys));
            shard.delete(key).join();
            publish(shard, key);
            return cluster.node("n3").skipsAhead.get() > 1;
          });
    }
  }

  @Test
  void interruptedDownloadReturnsToItsSnapshotWhileThatIsUsable() throws IOException {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, SHORT_LOG)) {
      publish(cluster, 1);
      cluster.awaitSameHead(ORDERS, head);
      RatisReplica replica = cluster.node("n1").ratis.replicas.get(0);
      var source = new SnapshotSource(replica);
      var first = source.list(ListSnapshotRequest.newBuilder().setMinIndex(1).build());
      publish(cluster, 1);
      cluster.awaitSameHead(ORDERS, head);
      var resume = ListSnapshotRequest.newBuilder().setResumedSnapshot(first.getName());

      var tooOld = source.list(resume.setMinIndex(first.getIndex() + 1).build());
      var usable = source.list(resume.setMinIndex(first.getIndex()).build());

      assertThat(tooOld.getIndex()).isGreaterThan(first.getIndex());
      assertThat(usable).isEqualTo(first);
    }
  }

  private List<File> snapshots(String... ids) {
    return Stream.of(ids)
        .map(id -> group(id).resolve("sm").toFile())
        .flatMap(parent -> Stream.of(parent.listFiles()))
        .toList();
  }

  private Path group(String id) {
    return directory.resolve(id + "/raft/" + RaftGroupHandle.id("test", 0).getUuid());
  }

  /** Fails a replica once the others have purged entries that are only in its log. */
  private static void failWithUnappliedEntries(ThreeReplicas cluster, ThreeReplicas.Node node) {
    node.applying.lock();
    try {
      long soon = node.ratis.replicas.get(0).appliedIndex() + 10;
      await()
          .atMost(TIMEOUT)
          .until(() -> Stream.of("n1", "n2").allMatch(id -> cluster.node(id).firstIndex(0) > soon));
      node.failsToApply = true;
    } finally {
      node.applying.unlock();
    }
  }

  private static boolean isCopying(ThreeReplicas.Node node) {
    CatchUpStatus status = node.shard(0).status().replica().catchUp();
    return status != null && status.isSnapshot();
  }

  private static long downloadedBytes(ThreeReplicas cluster) {
    CatchUpStatus status = cluster.node("n3").shard(0).status().replica().catchUp();
    return status != null && status.isSnapshot() ? status.receivedBytes() : 0;
  }

  private Map<String, Object> downloadedFiles() throws IOException {
    Path download = group("n3").resolve("tmp/download");
    File[] files = download.toFile().listFiles((parent, name) -> name.length() == 32);
    return fileKeys(files == null ? List.of() : Stream.of(files).map(File::toPath).toList());
  }

  /** Identifies files by their inode and modification time, which hard links share. */
  private static Map<String, Object> fileKeys(List<Path> files) throws IOException {
    Map<String, Object> keys = new HashMap<>();
    for (Path file : files) {
      keys.put(file.toString(), Files.readAttributes(file, "fileKey,lastModifiedTime"));
    }
    return keys;
  }

  private static long retainedBytes(ThreeReplicas.Node node) {
    return node.ratis.replicas.get(0).retainedBytes();
  }

  private void publishUntilRetained(ThreeReplicas cluster) {
    await()
        .atMost(TIMEOUT)
        .until(() -> {
          publish(cluster, 2);
          return cluster.running().stream().allMatch(node -> retainedBytes(node) > MIB);
        });
  }

  private void publish(ThreeReplicas cluster, int messages) {
    ReplicatedShard shard = cluster.node(cluster.awaitLeader(0)).shard(0);
    for (int i = 0; i < messages; i++) {
      publish(shard, ORDERS);
      head++;
    }
  }

  private void publish(ReplicatedShard shard, Subject subject) {
    byte[] body = new byte[BODY_BYTES];
    random.nextBytes(body);
    var message = NewMessages.of(subject, ByteString.copyFrom(body), 0, Map.of(), null);
    shard.publish(List.of(message)).join();
  }
}
