package org.raftbroker.raft.ratis;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.HexFormat;
import java.util.List;
import java.util.Random;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.consensus.RaftConfig;
import org.raftbroker.raft.consensus.ReplicaStatus;
import org.raftbroker.raft.replica.DurableFiles;
import org.raftbroker.storage.StoreException;

/** Tests replicas whose files are corrupted while the other replicas keep running. */
@Execution(ExecutionMode.CONCURRENT)
@Tag("slow")
class DamageTest {
  private static final Subject ORDERS = new Subject("orders");
  private static final RaftConfig NO_SNAPSHOTS =
      new RaftConfig(Duration.ofMillis(400), 4 << 20, 96 << 20, 1 << 30, 1_000_000, 10, 64 << 20);
  private static final RaftConfig MANY_SNAPSHOTS =
      new RaftConfig(Duration.ofMillis(400), 4 << 20, 96 << 20, 1 << 30, 1, 10, 64 << 20);
  private static final int MESSAGES = 40;

  @TempDir Path directory;

  @Test
  void rebuildsReplicaFromPeersAfterLogBitFlip() throws Exception {
    damageIsHealed(data -> {
      Path segment = newestSegment(data);
      byte[] bytes = read(segment);
      bytes[400] ^= 1;
      write(segment, bytes);
    });
  }

  @Test
  void doesNotRecreateMissingLog() throws Exception {
    damageIsHealed(data -> {
      for (Path group : children(data.resolve("raft"))) {
        delete(group);
      }
    });
  }

  @ParameterizedTest
  @ValueSource(strings = {"", "garbage"})
  void rebuildsReplicaWhoseVotersAreCorrupt(String content) throws Exception {
    damageIsHealed(data -> overwrite(data, "raft-meta.conf", content));
  }

  @Test
  void ignoresCorruptCopyOfInitialVoters() throws Exception {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, NO_SNAPSHOTS)) {
      long id = cluster.node("n1").publish(ORDERS, "before").id(0);
      cluster.awaitSameHead(ORDERS, id);
      cluster.stop("n3");
      // Ratis reads the initial voters only until it has applied a membership.
      for (Path group : children(directory.resolve("n3/raft"))) {
        Files.delete(group.resolve("current").resolve("raft-meta.conf"));
      }
      overwrite(directory.resolve("n3"), "raft-meta.bootstrap", "garbage");
      cluster.start("n3");

      assertThat(cluster.node("n3").shard(0).status().replica().problem()).isNull();
      cluster.awaitSameHead(ORDERS, cluster.node("n1").publish(ORDERS, "after").id(0));
    }
  }

  private static void overwrite(Path data, String metadataFile, String content) {
    for (Path group : children(data.resolve("raft"))) {
      write(
          group.resolve("current").resolve(metadataFile), content.getBytes(StandardCharsets.UTF_8));
    }
  }

  @Test
  void restoresCorruptVoteFileFromTermRecord() throws Exception {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, NO_SNAPSHOTS)) {
      long id = cluster.node("n1").publish(ORDERS, "before").id(0);
      cluster.awaitSameHead(ORDERS, id);
      cluster.stop("n3");
      // Simulate a full disk, which can leave the Raft metadata file empty.
      overwrite(directory.resolve("n3"), "raft-meta", "");
      cluster.start("n3");

      assertThat(cluster.node("n3").shard(0).status().replica().problem()).isNull();
      cluster.stop("n2");
      cluster.awaitLeader(0);
      assertThat(cluster.node("n3").publish(ORDERS, "after").id(0)).isEqualTo(id + 1);
    }
  }

  /**
   * Regression test: reads of corrupt data failed over to other nodes, and no node reported the
   * corruption.
   */
  @Test
  void detectsStoreBitFlipOnFirstReadAndRepairsIt() throws Exception {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, MANY_SNAPSHOTS)) {
      publishUntilSnapshots(cluster);
      cluster.stop("n3");
      flipABitInTheMessages(directory.resolve("n3"));
      cluster.start("n3");
      ThreeReplicas.Node damaged = cluster.node("n3");

      assertThatThrownBy(() -> damaged.shard(0).reader().read(ORDERS, 1, 1 << 20))
          .isInstanceOf(StoreException.class);

      assertThat(damaged.shard(0).status().replica().role())
          .isEqualTo(ReplicaStatus.Role.QUARANTINED);
      awaitHealed(cluster, "n3");
      assertThat(bodies(damaged)).containsExactlyElementsOf(bodies(cluster.node("n1")));
    }
  }

  @Test
  void scrubDetectsCorruptionInUnreadData() throws Exception {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, MANY_SNAPSHOTS)) {
      publishUntilSnapshots(cluster);
      cluster.node("n2").ratis.scrub.check(0);
      assertThat(cluster.node("n2").shard(0).status().replica().problem()).isNull();
      cluster.stop("n3");
      flipABitInTheMessages(directory.resolve("n3"));
      cluster.start("n3");

      cluster.node("n3").ratis.scrub.check(0);

      assertThat(cluster.node("n3").shard(0).status().replica().role())
          .isEqualTo(ReplicaStatus.Role.QUARANTINED);
      awaitHealed(cluster, "n3");
    }
  }

  /**
   * Regression test: nodes sent snapshots without checking them first. The leader's corruption
   * spread to every replaced disk, until no node had the messages any more.
   */
  @Test
  void corruptionDoesNotSpreadToReplacedDisks() throws Exception {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, MANY_SNAPSHOTS)) {
      publishUntilSnapshots(cluster);
      List<String> published = bodies(cluster.node("n1"));
      String leader = cluster.awaitLeader(0);
      cluster.stop(leader);
      flipABitInTheMessages(directory.resolve(leader));
      cluster.start(leader);
      cluster.place(List.of(ThreeReplicas.IDS));
      await()
          .atMost(ThreeReplicas.TIMEOUT)
          .until(() -> {
            cluster
                .node(cluster.awaitLeader(0))
                .shard(0)
                .transferLeadership(leader)
                .exceptionally(why -> "")
                .join();
            return cluster.awaitLeader(0).equals(leader);
          });

      for (String id : inTurn(leader)) {
        cluster.stop(id);
        delete(directory.resolve(id));
        cluster.start(id);
        awaitHealed(cluster, id);
      }

      for (ThreeReplicas.Node node : cluster.running()) {
        awaitHealed(cluster, node.id);
        assertThat(bodies(node)).as(node.id).containsExactlyElementsOf(published);
      }
    }
  }

  /** Returns all node IDs, with the given corrupt node last. */
  private static List<String> inTurn(String last) {
    return Stream.concat(ThreeReplicas.IDS.stream().filter(id -> !id.equals(last)), Stream.of(last))
        .toList();
  }

  /** Publishes until every node's latest snapshot contains all messages. */
  private static void publishUntilSnapshots(ThreeReplicas cluster) {
    Random random = new Random(11);
    long before = 0;
    for (int i = 1; i <= MESSAGES; i++) {
      if (i == MESSAGES) {
        cluster.awaitSameHead(ORDERS, i - 1);
        before = cluster.node("n1").shard(0).status().replica().appliedIndex();
      }
      byte[] body = new byte[1_000]; // random, so that it cannot be compressed
      random.nextBytes(body);
      cluster.node("n1").publish(ORDERS, HexFormat.of().formatHex(body));
    }
    long withoutTheLast = before;
    for (ThreeReplicas.Node node : cluster.running()) {
      await()
          .atMost(ThreeReplicas.TIMEOUT)
          .until(() -> node.shard(0).status().replica().snapshotIndex() > withoutTheLast);
    }
    cluster.awaitSameHead(ORDERS, MESSAGES);
  }

  private static void awaitHealed(ThreeReplicas cluster, String id) {
    await()
        .atMost(ThreeReplicas.TIMEOUT)
        .untilAsserted(() -> {
          assertThat(cluster.node(id).shard(0).status().replica().problem()).isNull();
          assertThat(cluster.node(id).shard(0).status().replica().role())
              .isIn(ReplicaStatus.Role.FOLLOWER, ReplicaStatus.Role.LEADER);
        });
    cluster.awaitSameHead(ORDERS, MESSAGES);
  }

  /** Returns the messages in the node's own store. */
  private static List<String> bodies(ThreeReplicas.Node node) {
    return node.shard(0).reader().read(ORDERS, 1, 1 << 20).stream()
        .map(message -> new String(message.frame(), StandardCharsets.ISO_8859_1))
        .toList();
  }

  /** Flips a bit in the largest SST file, which holds messages and is not read at startup. */
  private static void flipABitInTheMessages(Path data) {
    Path largest =
        children(data.resolve("store/0")).stream()
            .flatMap(store -> children(store).stream())
            .filter(file -> file.getFileName().toString().endsWith(".sst"))
            .max(Comparator.comparingLong(file -> file.toFile().length()))
            .orElseThrow();
    byte[] bytes = read(largest);
    bytes[bytes.length / 2] ^= 1;
    write(largest, bytes);
  }

  private void damageIsHealed(Consumer<Path> damage) throws Exception {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, NO_SNAPSHOTS)) {
      for (int i = 1; i <= MESSAGES; i++) {
        cluster.node("n1").publish(ORDERS, "body-" + i);
      }
      cluster.awaitSameHead(ORDERS, MESSAGES);
      cluster.stop("n3");
      damage.accept(directory.resolve("n3"));
      cluster.start("n3");
      ThreeReplicas.Node damaged = cluster.node("n3");

      assertThat(damaged.shard(0).status().replica().role())
          .isEqualTo(ReplicaStatus.Role.QUARANTINED);
      assertThat(damaged.shard(0).status().replica().problem()).isNotEmpty();
      cluster.awaitLeader(0);
      assertThat(cluster.node("n1").publish(ORDERS, "meanwhile").id(0)).isEqualTo(MESSAGES + 1);

      await()
          .atMost(ThreeReplicas.TIMEOUT)
          .until(() ->
              damaged.shard(0).status().replica().role() == ReplicaStatus.Role.FOLLOWER
                  && !Files.exists(directory.resolve("n3/quarantine/0")));
      cluster.awaitSameHead(ORDERS, MESSAGES + 1);
      assertThat(damaged.body(ORDERS, 1)).isEqualTo("body-1");
      assertThat(children(directory.resolve("n3/quarantine")))
          .as("the damaged files are kept")
          .isNotEmpty();

      // Verify that the rebuilt replica votes: with n2 stopped, n1 needs it for a quorum.
      cluster.stop("n2");
      cluster.awaitLeader(0);
      assertThat(cluster.node("n3").publish(ORDERS, "again").id(0)).isEqualTo(MESSAGES + 2);
    }
  }

  private static Path newestSegment(Path data) {
    for (Path group : children(data.resolve("raft"))) {
      for (Path file : children(group.resolve("current"))) {
        if (file.getFileName().toString().startsWith("log_")) {
          return file;
        }
      }
    }
    throw new IllegalStateException("no log in " + data);
  }

  private static List<Path> children(Path directory) {
    try (Stream<Path> children = Files.list(directory)) {
      return children.toList();
    } catch (IOException e) {
      throw new IllegalStateException(e);
    }
  }

  private static byte[] read(Path file) {
    try {
      return Files.readAllBytes(file);
    } catch (IOException e) {
      throw new IllegalStateException(e);
    }
  }

  private static void write(Path file, byte[] bytes) {
    try {
      Files.write(file, bytes);
    } catch (IOException e) {
      throw new IllegalStateException(e);
    }
  }

  private static void delete(Path tree) {
    try {
      DurableFiles.deleteTree(tree);
    } catch (IOException e) {
      throw new IllegalStateException(e);
    }
  }
}
