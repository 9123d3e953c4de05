package org.raftbroker.raft.ratis;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.raftbroker.raft.ratis.ThreeReplicas.TIMEOUT;

import com.google.protobuf.ByteString;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.stream.Stream;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.consensus.RaftConfig;
import org.raftbroker.storage.rocksdb.StoreConfig;

/**
 * Regression test: the disk space of deleted messages was reclaimed only when new messages were
 * published.
 */
@Tag("slow")
class LogCompactionTest {
  private static final int MIB = 1 << 20;
  private static final int MESSAGES = 30;
  private static final Subject KEPT = new Subject("kept");
  private static final Subject ORDERS = new Subject("orders");

  /** The size of the remaining log and the retained message. */
  private static final long EMPTY_BYTES = 12 * MIB;

  @TempDir Path directory;
  private final Random random = new Random(1);

  @Test
  void reclaimsIdleShardDiskSpaceAfterDeletePurgeOrExpiry() throws IOException {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, RaftConfig.DEFAULT)) {
      ReplicatedShard shard = cluster.node("n2").shard(0);
      cluster.node("n1").publish(KEPT, "stays");

      fill(shard, 0);
      assertThat(bytes("n2", "")).isGreaterThan(MESSAGES * MIB);
      shard.delete(ORDERS).join();
      awaitEmpty();

      fill(shard, 0);
      shard.purge(ORDERS, 2 * MESSAGES - 1).join();
      awaitEmpty();

      fill(shard, 1);
      awaitEmpty();
      assertThat(cluster.node("n3").body(KEPT, 1)).isEqualTo("stays");
    }
  }

  /** Regression test: the bodies stayed in the store's files, the snapshot and the open segment. */
  @Test
  void deletedBodiesLeaveAllFilesOfAnIdleShard() throws IOException {
    StoreConfig soon = new StoreConfig(4 * MIB, 8 * MIB, Duration.ofSeconds(4));
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, RaftConfig.DEFAULT, soon, null)) {
      ThreeReplicas.Node node = cluster.node("n1");
      String secret = noise(40);
      String kept = noise(50_000);
      node.publish(KEPT, kept);
      node.publish(ORDERS, secret);
      node.publish(ORDERS, noise(2_000) + secret);
      for (ThreeReplicas.Node each : cluster.running()) {
        each.shard(0).reads().readBarrier().join();
        Objects.requireNonNull(each.ratis.replicas.get(0).stateMachine()).snapshot();
      }
      assertThat(filesWith(secret))
          .map(file -> file.getFileName().toString())
          .anyMatch(name -> name.startsWith("log_"))
          .anyMatch(name -> name.endsWith(".sst"));

      node.shard(0).delete(ORDERS).join();

      await()
          .atMost(TIMEOUT)
          .ignoreExceptionsMatching(
              e -> e instanceof IOException || e instanceof UncheckedIOException)
          .untilAsserted(() -> assertThat(filesWith(secret)).isEmpty());
      cluster.running().forEach(each -> assertThat(each.body(KEPT, 1)).isEqualTo(kept));
    }
  }

  private String noise(int length) {
    return random
        .ints(length, '!', '~')
        .collect(StringBuilder::new, StringBuilder::appendCodePoint, StringBuilder::append)
        .toString();
  }

  private List<Path> filesWith(String text) throws IOException {
    List<Path> found = new ArrayList<>();
    try (Stream<Path> all = Files.walk(directory)) {
      for (Path file :
          all.filter(Files::isRegularFile).filter(file -> !file.endsWith("ballast")).toList()) {
        byte[] bytes = Files.readAllBytes(file);
        boolean isLog = file.getFileName().toString().startsWith("log_");
        if ((isLog ? unmasked(bytes) : new String(bytes, ISO_8859_1)).contains(text)) {
          found.add(file);
        }
      }
    }
    return found;
  }

  /** Returns the content of a log segment's entries. */
  private static String unmasked(byte[] segment) throws IOException {
    StringBuilder content = new StringBuilder();
    InputStream in = new ByteArrayInputStream(segment, "RaftLog1".length(), segment.length);
    for (LogEntryProto entry = LogEntryProto.parseDelimitedFrom(in);
        entry != null && entry.getTerm() > 0;
        entry = LogEntryProto.parseDelimitedFrom(in)) {
      if (entry.hasStateMachineLogEntry()) {
        byte[] data = entry.getStateMachineLogEntry().getLogData().toByteArray();
        content.append(ISO_8859_1.decode(EntryMask.show(data)));
      }
      in.skipNBytes(Integer.BYTES); // the checksum
    }
    return content.toString();
  }

  /** Regression test: 2,000 entries were retained regardless of their size. */
  @Test
  void limitsSizeOfLogRetainedBeforeSnapshot() throws IOException {
    RaftConfig often =
        new RaftConfig(
            Duration.ofMillis(700), 2 * MIB, 96 * MIB, 4 * MIB, 200_000, 2_000, 64 * MIB);
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, often)) {
      fill(cluster.node("n1").shard(0), 0);

      await().atMost(TIMEOUT).ignoreExceptions().until(() -> bytes("n2", "log_") < EMPTY_BYTES);
    }
  }

  /** Regression test: shards hosted only on other nodes made local snapshots more frequent. */
  @Test
  void remoteShardsDoNotReduceLogBudget() throws IOException {
    RaftConfig tight =
        new RaftConfig(
            Duration.ofMillis(700), 2 * MIB, MIB / 8, 256 * MIB, 200_000, 2_000, 64 * MIB);
    int entries = RaftSettings.snapshotEveryEntries(tight, 1);
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 3, tight)) {
      cluster.place(List.of(List.of("n1"), List.of("n2"), List.of("n2")));
      cluster.awaitVoters(0, "n1");
      ReplicatedShard alone = cluster.node("n1").shard(0);
      List<ReplicatedShard> others =
          List.of(cluster.node("n1").shard(1), cluster.node("n1").shard(2));
      await()
          .atMost(TIMEOUT)
          .until(() -> others.stream().allMatch(s -> s.status().replica().isAbsent()));

      await()
          .atMost(TIMEOUT)
          .pollInterval(Duration.ofMillis(5))
          .until(() -> {
            alone.writer().writeEmptyEntry().join();
            return alone.status().replica().snapshotIndex() > 0;
          });

      assertThat(alone.status().replica().snapshotIndex()).isGreaterThan(entries * 9L / 10);
    }
  }

  private void fill(ReplicatedShard shard, int expirationSeconds) {
    byte[] body = new byte[MIB];
    for (int i = 0; i < MESSAGES; i++) {
      random.nextBytes(body);
      shard
          .publish(
              List.of(
                  NewMessages.of(
                      ORDERS, ByteString.copyFrom(body), expirationSeconds, Map.of(), null)))
          .join();
    }
  }

  private void awaitEmpty() {
    await()
        .atMost(Duration.ofMinutes(2))
        .ignoreExceptionsInstanceOf(UncheckedIOException.class) // files disappear meanwhile
        .until(() -> ThreeReplicas.IDS.stream().allMatch(id -> bytes(id, "") < EMPTY_BYTES));
  }

  /** Returns the size of a node's files with the given name prefix; hard links count once. */
  private long bytes(String node, String prefix) {
    Map<Object, Long> sizes = new HashMap<>();
    try (Stream<Path> all = Files.walk(directory.resolve(node))) {
      for (Path file : all.toList()) {
        String name = file.getFileName().toString();
        if (name.startsWith(prefix) && !name.equals("ballast")) {
          sizes.put(Files.getAttribute(file, "fileKey"), Files.size(file));
        }
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    return sizes.values().stream().mapToLong(Long::longValue).sum();
  }

  /**
   * Regression test: an entry was counted before it was stored. A concurrent snapshot then reset
   * the count without including the entry, and no further snapshot became due.
   */
  @Test
  void countsEntryTowardNextSnapshotOnlyAfterItIsStored() throws IOException {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, RaftConfig.DEFAULT)) {
      ThreeReplicas.Node node = cluster.node("n1");
      ShardStateMachine machine = Objects.requireNonNull(node.ratis.replicas.get(0).stateMachine());
      for (int id = 1; id <= 10; id++) {
        var published =
            node.shard(0).publish(List.of(ThreeReplicas.message(ORDERS, "x".repeat(MIB))));
        while (machine.bytesSinceSnapshot.get() < id * (long) MIB && !published.isDone()) {
          Thread.onSpinWait();
        }
        long counted = machine.bytesSinceSnapshot.get() / MIB;
        assertThat(node.shard(0).reads().localHead(ORDERS)).isGreaterThanOrEqualTo(counted);
        published.join();
      }
    }
  }
}
