package org.raftbroker.systemtests.operations;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.datastax.oss.driver.api.core.CqlSession;
import com.google.protobuf.ByteString;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestReporter;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.message.Layout;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.admin.ClusterDescription;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.systemtests.cluster.BrokerProcess;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.DirectoryTree;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.NodeClient;
import org.raftbroker.systemtests.cluster.ServerProgram;
import org.raftbroker.systemtests.load.Load;
import org.raftbroker.systemtests.load.LoadPlan;
import org.raftbroker.systemtests.original.BrokerGrpc;
import org.raftbroker.systemtests.original.FetchRequest;
import org.raftbroker.systemtests.support.DatabaseTier;
import org.raftbroker.systemtests.support.FinalChecks;
import org.raftbroker.systemtests.support.OwnCluster;
import org.raftbroker.systemtests.support.Shell;
import org.raftbroker.systemtests.workers.WorkCheck;
import org.raftbroker.systemtests.workers.WorkEvent;
import org.raftbroker.systemtests.workers.WorkerProcess;

/**
 * Tests an upgrade from the previous release (built from Git history) to this build, followed by a
 * rollback, a second upgrade and finalization. If both versions have the same feature level, a
 * rollback must remain possible after finalization.
 */
@Tag("system")
@Tag("slow")
@Isolated // restarts under load, next to both databases, need both CPUs
class RollingUpgradeTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(1);
  private static final ByteString FILLER = ByteString.copyFrom(new byte[512 << 10]);
  private static final String GROUP = "billing";
  private static final String SNAPSHOT_RESTORED = "store restored from snapshot";

  private static final String SMALL_LOG =
      """
      raft:
        logMemoryBytes: 16MiB
        snapshotEveryBytes: 2MiB
      """;

  @RegisterExtension final OwnCluster own = new OwnCluster();
  @TempDir Path directory;

  private final Map<FetchRequest, ByteString> evicted = new LinkedHashMap<>();
  private LocalCluster cluster;
  private Path old;
  private int oldLevel;
  private int nextLevel;

  @Test
  void upgradesAndRollsBackTwoShardsWithTheDatabaseTier(TestReporter reporter) throws Exception {
    try (DatabaseTier databases = DatabaseTier.start(directory)) {
      startCluster(new ClusterSpec(3, 2, SMALL_LOG + databases.settings()));

      upgradeRollBackAndFinalize(reporter);
    }
  }

  @Test
  void restoresBackupOfThePreviousReleaseWithEvictedMessages() throws Exception {
    try (DatabaseTier databases = DatabaseTier.start(directory);
        CqlSession session = databases.session()) {
      ClusterSpec spec = new ClusterSpec(1, 2, databases.settings());
      startCluster(spec);
      brokerctl("groups create jobs --subjects 'jobs.>'");
      for (int shard = 0; shard < cluster.shards(); shard++) {
        cluster.client(1).publish(subjectIn(shard, "jobs"), "pending");
      }
      evictMoreAndFetchAll();
      Path backup = directory.resolve("backup");
      Shell.run(
          "%s --server %s backup create %s"
              .formatted(old.resolveSibling("brokerctl"), address(1), backup));
      cluster.killAll();

      cluster =
          own.start(
              spec.withSettings(
                  databases.settings()
                      + "restore: {from: '%s', fromDatabases: false}\n".formatted(backup)),
              directory.resolve("restored"));

      assertThat(brokerctl("groups describe jobs"))
          .contains("jobs.>", "backlog: " + cluster.shards());
      evictMoreAndFetchAll();
      brokerctl("cluster finalize --yes");
      evictMoreAndFetchAll();
      assertThat(session.execute("SELECT body FROM raftbroker.messages").all())
          .anyMatch(row -> !row.isNull(0));
    }
  }

  /** Adds a small and a large evicted message to each shard, and reads all of them on all nodes. */
  private void evictMoreAndFetchAll() {
    try (BrokerClient client = BrokerClient.builder(address(1)).timeout(TIMEOUT).build()) {
      for (int shard = 0; shard < cluster.shards(); shard++) {
        String subject = subjectIn(shard, "evicted");
        ByteString small = ByteString.copyFromUtf8("message " + evicted.size());
        for (ByteString body : List.of(small, FILLER.concat(small))) {
          int id = Math.toIntExact(client.publish(subject, body).join());
          evicted.put(FetchRequest.newBuilder().setSubject(subject).setId(id).build(), body);
        }
        DatabaseTier.awaitEvicted(cluster, subject);
      }
    }
    for (NodeClient node : cluster.clients()) {
      var broker = BrokerGrpc.newBlockingStub(node.channel()).withDeadlineAfter(TIMEOUT);
      evicted.forEach((fetch, body) -> assertThat(broker.fetch(fetch).getBody()).isEqualTo(body));
    }
  }

  private void startCluster(ClusterSpec spec) throws IOException, InterruptedException {
    old = Path.of(Shell.run("testing/previous-release"), "bin", "broker-server");
    cluster = own.startBuild(old, spec, directory);
    await().atMost(TIMEOUT).until(() -> hasReachedLevel(cluster.describeCluster(1)));
    oldLevel = cluster.describeCluster(1).getLevel();
  }

  /**
   * A new cluster starts at the first feature level, and automatically advances to the level of its
   * binary.
   */
  private static boolean hasReachedLevel(ClusterDescription map) {
    return map.getVersion() > 0 && map.getLevel() == map.getTargetLevel();
  }

  private void upgradeRollBackAndFinalize(TestReporter reporter) throws Exception {
    Path next = ServerProgram.launcher();
    evictMoreAndFetchAll();
    // These settings add more entry types to the log that both versions must read.
    brokerctl("tenants set shop --subjects 'orders.>' --max-stored 1GiB");
    brokerctl("retention set 'orders.>' --remove-settled --yes");
    List<String> nodes = Stream.of(1, 2, 3).map(this::address).toList();
    try (BrokerClient client =
            BrokerClient.builder(nodes.toArray(String[]::new)).timeout(TIMEOUT).build();
        Orders orders = new Orders(client, nodes);
        Load load =
            Load.start(
                LoadPlan.mixed("upgrade").withMessagesPerSecond(10), cluster.clients(), 36)) {
      replaceAfterTheLogIsGone(1, next, client);
      nextLevel = cluster.awaitSupportedLevel();
      if (nextLevel > oldLevel) {
        assertThatThrownBy(() -> brokerctl("cluster finalize --yes"))
            .hasMessageContaining("not supported by n2, n3");
      }
      replace(next, 2, 3);
      evictMoreAndFetchAll();
      if (nextLevel > oldLevel) {
        await().atMost(TIMEOUT).until(() -> cluster.describeCluster(1).getFinalizeAtMillis() > 0);
        assertThat(brokerctl("cluster"))
            .contains("all members support level " + nextLevel + "; rollback possible until 2");
      }

      replaceAfterTheLogIsGone(1, old, client);
      replace(old, 2, 3);
      evictMoreAndFetchAll();
      assertThat(brokerctl("cluster"))
          .contains("feature level " + oldLevel)
          .doesNotContain("rollback");

      replace(next, 1, 2, 3);
      stop(cluster.node(3));
      assertThat(brokerctl("cluster finalize --yes"))
          .isEqualTo("the cluster has feature level " + nextLevel);
      if (nextLevel > oldLevel) {
        assertThat(cluster.node(3).log()).doesNotContain("shutdown timed out");
        assertEnds(cluster.node(3), "cannot continue"); // the new level is not on its disk yet
        start(3, next);
      } else {
        start(3, old);
      }
      await().atMost(TIMEOUT).until(() -> cluster.describeCluster(3).getLevel() == nextLevel);
      evictMoreAndFetchAll();

      load.awaitAcknowledged(100, TIMEOUT);
      FinalChecks.verify(load, reporter);
      orders.assertAllHandledInOrder();
    }
    if (nextLevel > oldLevel) {
      assertRejected(cluster.node(3));
    }
  }

  private void replace(Path version, int... nodes) {
    for (int n : nodes) {
      stop(cluster.node(n));
      start(n, version);
    }
  }

  /**
   * Restarts a node with another version after the log has been compacted, which forces a snapshot
   * transfer between versions.
   */
  private void replaceAfterTheLogIsGone(int n, Path version, BrokerClient client) {
    stop(cluster.node(n));
    IntStream.range(0, cluster.shards()).forEach(shard -> compactLog(shard, client));
    int restored = count(cluster.node(n), SNAPSHOT_RESTORED);
    start(n, version);
    await("every shard has installed a snapshot")
        .atMost(TIMEOUT)
        .until(() -> count(cluster.node(n), SNAPSHOT_RESTORED) >= restored + cluster.shards());
  }

  /**
   * Publishes until the shard's leader has deleted all entries that are in its log now. The filler
   * is compressible, so the log soon costs more than a snapshot.
   */
  private void compactLog(int shard, BrokerClient client) {
    String subject = subjectIn(shard, "filler");
    client.publish(subject, FILLER).join();
    int leader = cluster.leaderOf(shard);
    long missed = cluster.replica(leader, shard).orElseThrow().getCommitIndex();
    await()
        .atMost(TIMEOUT)
        .ignoreException(UncheckedIOException.class) // a file was deleted while it was listed
        .until(() -> {
          client.publish(subject, FILLER).join();
          return cluster.node(leader).firstLogIndex(shard) > missed;
        });
  }

  private String subjectIn(int shard, String prefix) {
    return Stream.iterate(0, i -> i + 1)
        .map(i -> prefix + "." + i)
        .filter(name -> Layout.of(cluster.shards()).shardOf(new Subject(name)) == shard)
        .findFirst()
        .orElseThrow();
  }

  private String tooOld() {
    return "has feature level %s, but this version of RaftBroker supports only up to level %s"
        .formatted(nextLevel, oldLevel);
  }

  private void assertEnds(BrokerProcess node, String how) {
    node.install(old);
    node.start();
    assertThat(node.awaitEnd(TIMEOUT)).isEqualTo(1);
    assertThat(node.log()).containsPattern(how + ".*" + tooOld());
  }

  private void assertRejected(BrokerProcess node) {
    stop(node);
    assertEnds(node, "cannot start");

    DirectoryTree.delete(node.place().dataDirectory());
    node.start();
    await()
        .atMost(TIMEOUT)
        .ignoreExceptions()
        .untilAsserted(() -> assertThat(node.readiness()).contains("the cluster " + tooOld()));
  }

  private static void stop(BrokerProcess node) {
    node.terminate();
    assertThat(node.awaitEnd(TIMEOUT)).as("exit code of %s", node.id()).isZero();
  }

  private void start(int n, Path version) {
    cluster.node(n).install(version);
    cluster.restart(n);
    cluster.awaitAllReplicas();
  }

  private static int count(BrokerProcess node, String line) {
    return node.log().split(line, -1).length - 1;
  }

  private String address(int n) {
    return "127.0.0.1:" + cluster.node(n).place().grpcPort();
  }

  private String brokerctl(String arguments) throws IOException, InterruptedException {
    return Shell.run("bin/brokerctl --server " + address(1) + " " + arguments);
  }

  /** A steady flow of orders, and two workers that handle them. */
  private final class Orders implements AutoCloseable {
    private static final int SUBJECTS = 20;
    private static final long PERIOD_MILLIS = 50;

    private final BrokerClient client;
    private final List<WorkerProcess> workers;
    private final ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor();
    private final Queue<CompletableFuture<?>> publishes = new ConcurrentLinkedQueue<>();
    private final Map<String, Long> heads = new ConcurrentHashMap<>();

    Orders(BrokerClient client, List<String> nodes) throws IOException {
      this.client = client;
      client
          .groups()
          .create(GROUP, GroupSettings.newBuilder().addSubjects("orders.>").build())
          .join();
      workers =
          List.of(
              new WorkerProcess(0, directory, GROUP, "", nodes),
              new WorkerProcess(1, directory, GROUP, "", nodes));
      var _ = timer.scheduleWithFixedDelay(this::publish, 0, PERIOD_MILLIS, TimeUnit.MILLISECONDS);
    }

    private void publish() {
      String subject = "orders." + publishes.size() % SUBJECTS;
      publishes.add(
          client
              .publish(subject, ByteString.copyFromUtf8("order"))
              .thenAccept(id -> heads.merge(subject, id, Math::max)));
    }

    void assertAllHandledInOrder() throws IOException, InterruptedException {
      timer.shutdown();
      assertThat(timer.awaitTermination(TIMEOUT.toSeconds(), TimeUnit.SECONDS)).isTrue();
      publishes.forEach(CompletableFuture::join);
      await().atMost(TIMEOUT).until(() -> client.groups().describe(GROUP).join().getBacklog() == 0);
      close();
      List<WorkEvent> events =
          Stream.concat(workers.get(0).events().stream(), workers.get(1).events().stream())
              .toList();
      assertThat(WorkCheck.of(heads, Set.of(), events).findings()).isEmpty();
    }

    @Override
    public void close() {
      timer.shutdownNow();
      workers.forEach(WorkerProcess::close);
    }
  }
}
