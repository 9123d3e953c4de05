package org.raftbroker.raft.ratis;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;
import static org.awaitility.Awaitility.await;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.Shard;
import org.raftbroker.raft.consensus.RaftConfig;
import org.raftbroker.raft.replica.StoreDirectory;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.rocksdb.RocksShardStore;
import org.raftbroker.storage.rocksdb.RocksStores;
import org.raftbroker.storage.rocksdb.StoreConfig;

@Execution(ExecutionMode.CONCURRENT)
class RatisNodeTest {
  private static final Subject ORDERS = new Subject("orders");
  private static final RaftConfig QUICK =
      new RaftConfig(Duration.ofMillis(400), 4 << 20, 96 << 20, 1 << 20, 100, 10, 64 << 20);

  @TempDir Path directory;

  @Test
  void messagesPublishedOnAnyNodeAreReadableOnOtherNodes() throws Exception {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 2, QUICK)) {
      assertThat(cluster.node("n1").publish(ORDERS, "a", "b").id(1)).isEqualTo(2);
      assertThat(cluster.node("n2").publish(ORDERS, "c").id(0)).isEqualTo(3);
      assertThat(cluster.node("n3").publish(ORDERS, "d").id(0)).isEqualTo(4);

      for (ThreeReplicas.Node node : cluster.running()) {
        assertThat(node.body(ORDERS, 4)).isEqualTo("d");
        assertThat(node.body(ORDERS, 1)).isEqualTo("a");
      }
    }
  }

  @Test
  @Tag("slow")
  void retriesFailedReplicaStartup() throws Exception {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, QUICK)) {
      cluster.node("n1").publish(ORDERS, "a");
      cluster.awaitSameHead(ORDERS, 1);
      cluster.stop("n2");
      Path store =
          new StoreDirectory(directory.resolve("n2").resolve("store").resolve("0")).current();
      try (RocksStores somebodyElse = new RocksStores(StoreConfig.DEFAULT, 1);
          RocksShardStore opened = somebodyElse.open(store)) {
        assertThat(opened.appliedIndex()).isPositive();
        cluster.start("n2");
        assertThat(cluster.node("n2").shard(0).status().replica().problem())
            .contains("cannot start");
      }

      await()
          .atMost(ThreeReplicas.TIMEOUT)
          .until(() -> cluster.node("n2").shard(0).status().replica().problem() == null);
      cluster.node("n1").publish(ORDERS, "b");
      cluster.awaitSameHead(ORDERS, 2);
    }
  }

  /**
   * Regression test: one thread restarted a failed replica while another thread considered it
   * missing and deleted its files, every ten seconds.
   */
  @Test
  @Tag("slow")
  void replicasThatCannotStartKeepTheirFiles() throws Exception {
    int shards = 6;
    try (ThreeReplicas cluster = new ThreeReplicas(directory, shards, QUICK)) {
      cluster.place(Collections.nCopies(shards, ThreeReplicas.IDS));
      cluster.stop("n2");
      try (RocksStores somebodyElse = new RocksStores(StoreConfig.DEFAULT, shards)) {
        List<RocksShardStore> held = new ArrayList<>();
        for (int shard = 0; shard < shards; shard++) {
          Path home = directory.resolve("n2/store/" + shard);
          held.add(somebodyElse.open(new StoreDirectory(home).current()));
        }
        cluster.start("n2");

        await()
            .atMost(ThreeReplicas.TIMEOUT)
            .during(Duration.ofSeconds(12))
            .until(() -> !Files.exists(directory.resolve("n2/quarantine")));
        held.forEach(RocksShardStore::close);
      }
      for (int shard = 0; shard < shards; shard++) {
        cluster.awaitVoters(shard, "n1", "n2", "n3");
      }
    }
  }

  /**
   * Ratis completes futures under locks that a leader needs to step down. Requesting the next
   * barrier directly from such a callback would deadlock the replica.
   */
  @Test
  @Timeout(120)
  void readBarriersDoNotBlockLeaderStepDown() throws Exception {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, QUICK)) {
      AtomicBoolean stopped = new AtomicBoolean();
      List<Thread> readers = new ArrayList<>();
      for (ThreeReplicas.Node node : cluster.running()) {
        for (int i = 0; i < 2; i++) {
          Thread reader = new Thread(() -> awaitBarriers(node.shard(0), stopped));
          reader.setDaemon(true);
          reader.start();
          readers.add(reader);
        }
      }
      for (int round = 1; round <= 15; round++) {
        String leader = cluster.awaitLeader(0);
        String next = "n" + (1 + Integer.parseInt(leader.substring(1)) % 3);
        cluster.node(leader).shard(0).transferLeadership(next).exceptionally(why -> "").join();
        cluster.node(cluster.awaitLeader(0)).publish(ORDERS, "round " + round);
        cluster.awaitSameHead(ORDERS, round);
      }
      stopped.set(true);
      for (Thread reader : readers) {
        reader.join();
      }
    }
  }

  /**
   * Regression test: Ratis waited forever for an apply thread that failed after the shutdown had
   * begun, for example on an entry of a newer version.
   */
  @Test
  void stopsEvenIfAPendingEntryCannotBeApplied() throws Exception {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, QUICK)) {
      ThreeReplicas.Node node = cluster.node("n3");
      RatisReplica replica = node.ratis.replicas.get(0);
      var stop =
          new FutureTask<>(() -> {
            cluster.stop(node.id);
            return node.id;
          });
      node.applying.lock();
      try {
        var _ = cluster.node("n1").shard(0).publish(List.of(ThreeReplicas.message(ORDERS, "a")));
        await().atMost(ThreeReplicas.TIMEOUT).until(node.applying::hasQueuedThreads);

        new Thread(stop, "stop-" + node.id).start();
        await().atMost(ThreeReplicas.TIMEOUT).until(replica.group::isClosed);
        node.failsToApply = true;
      } finally {
        node.applying.unlock();
      }

      assertThat(stop).succeedsWithin(ThreeReplicas.TIMEOUT);
      assertThat(replica.problem()).contains("cannot be applied");
    }
  }

  private static void awaitBarriers(Shard shard, AtomicBoolean stopped) {
    while (!stopped.get()) {
      shard.reads().readBarrier().exceptionally(whileLeadershipMoves -> null).join();
    }
  }

  @Test
  void fetchReportsWhyMessageIsMissing() throws Exception {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, QUICK)) {
      ThreeReplicas.Node node = cluster.node("n2");
      assertThat(node.shard(0).reserve(ORDERS, 3).join()).isEqualTo(3);

      assertThat(reasonOfFetch(node, 2)).isEqualTo(Reason.ID_RESERVED);
      assertThat(reasonOfFetch(node, 4)).isEqualTo(Reason.ID_NOT_PUBLISHED);
      assertThat(node.publish(ORDERS, "x").id(0)).isEqualTo(4);
      assertThat(node.body(ORDERS, 4)).isEqualTo("x");
    }
  }

  @Test
  void acknowledgedMessagesSurviveLeaderFailureAndFullRestart() throws Exception {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, QUICK)) {
      publishMany(cluster.node("n1"), "before", 500);
      String leader = cluster.awaitLeader(0);
      cluster.stop(leader);
      publishMany(cluster.node(cluster.awaitLeader(0)), "after", 500);
      cluster.start(leader);
      cluster.awaitSameHead(ORDERS, 1000);

      for (ThreeReplicas.Node node : cluster.running()) {
        assertThat(node.body(ORDERS, 500)).isEqualTo("before-499");
        assertThat(node.body(ORDERS, 1000)).isEqualTo("after-499");
      }
    }
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, QUICK)) {
      cluster.awaitLeader(0);
      for (ThreeReplicas.Node node : cluster.running()) {
        assertThat(node.body(ORDERS, 1)).isEqualTo("before-0");
        assertThat(node.body(ORDERS, 1000)).isEqualTo("after-499");
      }
      assertThat(cluster.node("n3").publish(ORDERS, "next").id(0)).isEqualTo(1001);
    }
  }

  @Test
  @Tag("slow")
  void rebuildsFollowerFromSnapshotAfterLogPurge() throws Exception {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, QUICK)) {
      publishMany(cluster.node("n1"), "early", 50);
      String follower = anyFollower(cluster);
      cluster.stop(follower);
      ThreeReplicas.Node publisher = cluster.node(cluster.awaitLeader(0));
      long stoppedAt = publisher.shard(0).status().replica().appliedIndex();
      for (int round = 0; round < 400; round++) {
        publisher.publish(ORDERS, "x".repeat(20_000) + round);
      }
      await()
          .atMost(ThreeReplicas.TIMEOUT)
          .until(() -> publisher.shard(0).status().replica().snapshotIndex() > stoppedAt + 300);
      cluster.start(follower);

      ThreeReplicas.Node rebuilt = cluster.node(follower);
      await()
          .atMost(ThreeReplicas.TIMEOUT)
          .until(() -> rebuilt.shard(0).reader().head(ORDERS) == 450);
      assertThat(rebuilt.body(ORDERS, 450)).endsWith("x399");
      assertThat(rebuilt.body(ORDERS, 1)).isEqualTo("early-0");
      assertThat(rebuilt.skipsAhead.get()).isPositive();
    }
  }

  private static String anyFollower(ThreeReplicas cluster) {
    String leader = cluster.awaitLeader(0);
    return ThreeReplicas.IDS.stream().filter(id -> !id.equals(leader)).findFirst().orElseThrow();
  }

  @Test
  void rejectsPublishesUntilQuorumIsRestored() throws Exception {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, QUICK)) {
      cluster.node("n1").publish(ORDERS, "a");
      cluster.stop("n2");
      cluster.stop("n3");

      assertThatThrownBy(() -> cluster.node("n1").publish(ORDERS, "b"))
          .cause()
          .isInstanceOfSatisfying(
              BrokerException.class, e -> assertThat(e.reason()).isEqualTo(Reason.NO_QUORUM));

      cluster.start("n2");
      cluster.awaitLeader(0);
      assertThat(cluster.node("n2").publish(ORDERS, "c").id(0)).isGreaterThanOrEqualTo(2);
    }
  }

  @Test
  void balancesLeadersAcrossNodes() throws Exception {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 3, QUICK)) {
      await()
          .atMost(ThreeReplicas.TIMEOUT)
          .untilAsserted(() -> {
            assertThat(cluster.awaitLeader(0)).isEqualTo("n1");
            assertThat(cluster.awaitLeader(1)).isEqualTo("n2");
            assertThat(cluster.awaitLeader(2)).isEqualTo("n3");
          });
    }
  }

  @Test
  void concurrentPublishesGetSameConsecutiveIdsOnAllNodes() throws Exception {
    try (ThreeReplicas cluster = new ThreeReplicas(directory, 1, QUICK)) {
      cluster.awaitLeader(0);
      List<CompletableFuture<Outcome>> all = new ArrayList<>();
      for (int i = 0; i < 10_000; i++) {
        ThreeReplicas.Node node = cluster.running().get(i % 3);
        all.add(node.shard(0).publish(List.of(ThreeReplicas.message(ORDERS, node.id + "-" + i))));
      }
      CompletableFuture.allOf(all.toArray(CompletableFuture[]::new)).join();

      for (int publisher = 0; publisher < 3; publisher++) {
        long previous = 0;
        for (int i = publisher; i < all.size(); i += 3) {
          long id = all.get(i).join().id(0);
          assertThat(id).isGreaterThan(previous);
          previous = id;
        }
      }
      cluster.awaitSameHead(ORDERS, 10_000);
      for (ThreeReplicas.Node node : cluster.running()) {
        assertThat(node.appliedIds.stream()).hasSize(10_000).isSorted().doesNotHaveDuplicates();
      }
    }
  }

  private static void publishMany(ThreeReplicas.Node node, String name, int count) {
    List<CompletableFuture<Outcome>> outcomes = new ArrayList<>();
    for (int i = 0; i < count; i++) {
      outcomes.add(node.shard(0).publish(List.of(ThreeReplicas.message(ORDERS, name + "-" + i))));
    }
    CompletableFuture.allOf(outcomes.toArray(CompletableFuture[]::new)).join();
  }

  private static Reason reasonOfFetch(ThreeReplicas.Node node, long id) {
    BrokerException rejection =
        catchThrowableOfType(
            BrokerException.class,
            () -> {
              try {
                node.shard(0).reads().fetch(ORDERS, id).join();
              } catch (CompletionException e) {
                throw e.getCause();
              }
            });
    return rejection.reason();
  }
}
