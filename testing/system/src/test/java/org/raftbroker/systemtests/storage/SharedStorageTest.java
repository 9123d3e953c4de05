package org.raftbroker.systemtests.storage;

import static org.assertj.core.api.Assertions.assertThat;
import static org.raftbroker.systemtests.support.DatabaseTier.awaitEvicted;

import com.datastax.oss.driver.api.core.CqlSession;
import com.datastax.oss.driver.api.core.cql.Row;
import com.google.protobuf.ByteString;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.awaitility.Awaitility;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestReporter;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.FetchRequest;
import org.raftbroker.proto.LeasedMessage;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.PublishBatchRequest;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.SubscribeRequest;
import org.raftbroker.proto.admin.DeadLetterRequest;
import org.raftbroker.proto.admin.DescribeSubjectRequest;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.proto.admin.Replica;
import org.raftbroker.proto.admin.SubjectDescription;
import org.raftbroker.proto.admin.SubjectSettings;
import org.raftbroker.proto.admin.UpdateSubjectRequest;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.NodeClient;
import org.raftbroker.systemtests.load.Load;
import org.raftbroker.systemtests.load.LoadPlan;
import org.raftbroker.systemtests.support.DatabaseTier;
import org.raftbroker.systemtests.support.FinalChecks;
import org.raftbroker.systemtests.support.Inbox;
import org.raftbroker.systemtests.support.Receiver;
import org.raftbroker.systemtests.support.Rejection;
import org.raftbroker.systemtests.support.Shell;
import org.raftbroker.testservers.TestServer;

/** Tests three nodes that archive to real Cassandra and PostgreSQL servers under client load. */
@Tag("system")
@Tag("slow")
@Order(1)
class SharedStorageTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(2);
  private static final Duration OUTAGE = Duration.ofSeconds(Long.getLong("outageSeconds", 0));

  private static @Nullable DatabaseTier databases;
  private static @Nullable LocalCluster cluster;

  @BeforeAll
  static void start() throws IOException {
    Path home = Files.createTempDirectory(Files.createDirectories(Path.of("target")), "shared");
    databases = DatabaseTier.start(home);
    cluster =
        LocalCluster.start(
            ClusterSpec.DEFAULT.withSettings(databases.settings()),
            home.resolve("nodes"),
            home.resolve("logs"));
  }

  @AfterAll
  static void stop() {
    if (cluster != null) {
      cluster.close();
    }
    if (databases != null) {
      databases.close();
    }
  }

  @Test
  void publishedMessagesAreArchivedAndEvictedFromLocalStores() throws Exception {
    LocalCluster nodes = cluster();
    String subject = "in.both';DROP_TABLE_subjects;--";
    for (int from = 1; from <= 10_000; from += 1_000) {
      publishAll(nodes.client(1 + from % nodes.size()), subject, from, from + 999);
    }
    awaitAllArchived(nodes);

    assertThat(databases().catalogRow(subject))
        .containsEntry("last_id", 10_000L)
        .containsEntry("archived_id", 10_000L)
        .containsEntry("archived_messages", 10_000L);
    assertThat(rowsInCassandra(subject, 10_000)).isEqualTo(10_000);
    awaitEvicted(nodes, subject);
    for (int n = 1; n <= nodes.size(); n++) {
      SubjectDescription description = describe(nodes.client(n), subject);

      assertThat(description.getArchivedId()).isEqualTo(10_000);
      for (long id : new long[] {1, 5_000, 10_000}) {
        assertThat(fetch(nodes.client(n), subject, id)).isEqualTo("m" + id);
      }
    }

    update(nodes.client(2), subject, SubjectSettings.newBuilder().setMaxMessages(2_000));
    Awaitility.await("the catalog has the settings, and the archive only the newest messages")
        .atMost(TIMEOUT)
        .untilAsserted(() -> {
          assertThat(databases().catalogRow(subject))
              .containsEntry("first_id", 8_001L)
              .containsEntry("max_messages", 2_000L);

          assertThat(rowsInCassandra(subject, 10_000)).isEqualTo(2_000);
        });

    update(nodes.client(3), subject, SubjectSettings.newBuilder().setMaxAgeSeconds(1));
    Awaitility.await("the archive has no old messages")
        .atMost(TIMEOUT)
        .untilAsserted(() -> {
          assertThat(databases().catalogRow(subject))
              .containsEntry("first_id", 10_001L)
              .containsEntry("max_messages", 2_000L)
              .containsEntry("max_age_seconds", 1);
          assertThat(rowsInCassandra(subject, 10_000)).isZero();
        });
  }

  @Test
  void groupsAndPatternsReadTheArchive() throws InterruptedException {
    NodeClient node = cluster().client(1);
    publishAll(node, "cold.a", 1, 5);
    awaitEvicted(cluster(), "cold.a");
    Receiver.create(
        node, "archived", GroupSettings.newBuilder().addSubjects("cold.>").setMaxBatchSize(2));

    try (Receiver worker = new Receiver(node, "archived", 1);
        Inbox<MessageResponse> all =
            Inbox.open(
                node,
                BrokerGrpc.getSubscribeMethod(),
                SubscribeRequest.newBuilder().setSubject("cold.>").setFromEarliest(true).build())) {
      for (int id = 1; id <= 5; id++) {
        LeasedMessage next = worker.next();
        assertThat(List.of(next.getMessage().getBody(), all.take().getBody()))
            .containsOnly(ByteString.copyFromUtf8("m" + id));
        assertThat(
                worker.settle(
                    node, next, id == 5 ? Settlement.Action.DEAD_LETTER : Settlement.Action.ACK))
            .isEmpty();
      }
    }
    assertThat(
            node.admin(TIMEOUT)
                .readDeadLetter(
                    DeadLetterRequest.newBuilder()
                        .setGroup("archived")
                        .setSubject("cold.a")
                        .setId(5)
                        .build())
                .getBody()
                .toStringUtf8())
        .isEqualTo("m5");
  }

  @Test
  void migratesCassandraAgainAfterItReturnsToAnOlderSchema() {
    publishAll(cluster().client(1), "migrated", 1, 1);
    awaitEvicted(cluster(), "migrated");
    try (CqlSession session = databases().session()) {
      session.execute("ALTER TABLE raftbroker.epochs DROP ttls");

      Awaitility.await()
          .atMost(TIMEOUT)
          .ignoreExceptions()
          .untilAsserted(() -> session.execute("SELECT ttls FROM raftbroker.epochs"));
    }
  }

  /** Regression test: rows lost by Cassandra counted as expired, so groups dropped their jobs. */
  @Test
  void aGroupWaitsForLostMessagesUntilAnOperatorSkipsThem() throws Exception {
    NodeClient node = cluster().client(1);
    publishAll(node, "ledger", 1, 4);
    awaitEvicted(cluster(), "ledger");
    try (CqlSession session = databases().session()) {
      session.execute(
          "DELETE FROM raftbroker.messages WHERE subject = 'ledger' AND bucket = 0 AND id IN (2, 3)");
    }
    Receiver.create(node, "ledger", GroupSettings.newBuilder().addSubjects("ledger"));

    try (Receiver worker = new Receiver(node, "ledger", 1)) {
      assertThat(worker.settle(node, worker.next(), Settlement.Action.ACK)).isEmpty();
      assertThat(Rejection.of(() -> fetch(node, "ledger", 3)).reason()).isEqualTo("MESSAGE_LOST");
      assertThat(Shell.succeeds(brokerctl(cluster(), "verify ledger"))).isFalse();
      Awaitility.await()
          .atMost(TIMEOUT)
          .until(() ->
              Shell.succeeds(
                  "grep -qE 'ledger +2 +3' <(" + brokerctl(cluster(), "storage check") + ")"));
      assertThat(Shell.succeeds(brokerctl(cluster(), "cluster --check"))).isFalse();

      assertThat(Shell.run(brokerctl(cluster(), "storage skip-lost --yes")))
          .contains("skipped 2 lost messages");

      assertThat(worker.next().getMessage().getId()).isEqualTo(4);
    }
    Awaitility.await()
        .atMost(TIMEOUT)
        .until(() -> Shell.succeeds(brokerctl(cluster(), "storage check")));
  }

  @Test
  void aRunningClusterEnablesTheDatabasesOneNodeAtATime(
      @TempDir Path directory, TestReporter reporter) throws Exception {
    try (LocalCluster nodes =
            LocalCluster.start(new ClusterSpec(3, 2, ""), directory, directory.resolve("logs"));
        Load load = Load.start(LoadPlan.mixed("enabled"), nodes.clients(), 3)) {
      publishAll(nodes.client(1), "before", 1, 1_000);
      for (int n = 1; n <= nodes.size(); n++) {
        load.awaitAcknowledged(100, TIMEOUT);
        nodes.node(n).terminate();
        nodes.node(n).awaitEnd(TIMEOUT);
        nodes.node(n).environment().putAll(databaseSettings("enabled"));
        nodes.restart(n);
        nodes.awaitAllReplicas();
      }

      awaitEvicted(nodes, "before");

      assertThat(fetch(nodes.client(2), "before", 1_000)).isEqualTo("m1000");
      assertThat(load.givenUp()).isZero();
      FinalChecks.verify(load, reporter);
      assertThat(Shell.run(brokerctl(nodes, "storage check")))
          .contains("keyspace enabled, version " + FeatureLevel.supported());
    }
  }

  private static Map<String, String> databaseSettings(String name) {
    return Map.of(
        "BROKER_ARCHIVE_ENABLED",
        "true",
        "BROKER_ARCHIVE_LOCALRETENTION",
        "0s",
        "BROKER_CASSANDRA_CONTACTPOINTS",
        "127.0.0.1:" + databases().cassandra().port(),
        "BROKER_CASSANDRA_KEYSPACE",
        name,
        "BROKER_CASSANDRA_REPLICATIONFACTOR",
        "1",
        "BROKER_POSTGRES_URL",
        databases().jdbcUrl(),
        "BROKER_POSTGRES_PASSWORD",
        "raftbroker",
        "BROKER_POSTGRES_SCHEMA",
        name);
  }

  private static String brokerctl(LocalCluster nodes, String arguments) {
    return "bin/brokerctl --server 127.0.0.1:" + nodes.node(1).place().grpcPort() + " " + arguments;
  }

  private static void update(NodeClient client, String subject, SubjectSettings.Builder settings) {
    SubjectDescription updated =
        client
            .admin(TIMEOUT)
            .updateSubject(
                UpdateSubjectRequest.newBuilder()
                    .setSubject(subject)
                    .setSettings(settings)
                    .build());
    assertThat(updated.getSubject()).isEqualTo(subject);
  }

  private static void publishAll(NodeClient client, String subject, int from, int to) {
    PublishBatchRequest.Builder batch = PublishBatchRequest.newBuilder();
    for (int id = from; id <= to; id++) {
      batch.addMessages(
          PublishRequest.newBuilder()
              .setSubject(subject)
              .setBody(ByteString.copyFromUtf8("m" + id)));
    }
    assertThat(client.broker(TIMEOUT).publishBatch(batch.build()).getResultsList())
        .allSatisfy(result -> assertThat(result.getId()).isBetween((long) from, (long) to));
  }

  private static String fetch(NodeClient client, String subject, long id) {
    return client
        .broker(TIMEOUT)
        .fetch(FetchRequest.newBuilder().setSubject(subject).setId(id).build())
        .getBody()
        .toStringUtf8();
  }

  private static SubjectDescription describe(NodeClient client, String subject) {
    return client
        .admin(TIMEOUT)
        .describeSubject(DescribeSubjectRequest.newBuilder().setSubject(subject).build());
  }

  private static long rowsInCassandra(String subject, long lastId) {
    try (CqlSession session = databases().session()) {
      long rows = 0;
      for (long bucket = 0; bucket <= lastId / 1_024; bucket++) {
        Row count =
            session
                .execute(
                    "SELECT count(*) FROM raftbroker.messages WHERE subject = ? AND bucket = ?",
                    subject,
                    bucket)
                .one();
        rows += count == null ? 0 : count.getLong(0);
      }
      return rows;
    }
  }

  @Test
  void leaderKilledWhileItArchivesLosesNothing(TestReporter reporter) throws InterruptedException {
    LocalCluster nodes = cluster();
    try (Load load = Load.start(LoadPlan.mixed("archived"), nodes.clients(), 1)) {
      load.awaitAcknowledged(100, TIMEOUT);

      int killed = nodes.killLeader(0);
      load.awaitAcknowledged(100, TIMEOUT);
      nodes.restart(killed);
      load.awaitAcknowledged(100, TIMEOUT);

      FinalChecks.verify(load, reporter);
    }
    awaitAllArchived(nodes);
    assertThat(archived(nodes)).isGreaterThan(0);
  }

  enum Outage {
    PAUSED,
    STOPPED;

    void begin(TestServer database) {
      if (this == PAUSED) {
        database.pause();
      } else {
        database.stop();
      }
    }

    void end(TestServer database) {
      if (this == PAUSED) {
        database.resume();
      } else {
        database.start();
      }
    }
  }

  /** The system property {@code outageSeconds} sets the length of the outage. */
  @ParameterizedTest
  @EnumSource
  void publishingContinuesDuringADatabaseOutage(Outage outage, TestReporter reporter)
      throws Exception {
    LocalCluster nodes = cluster();
    awaitAllArchived(nodes);
    for (TestServer database : List.of(databases().postgres(), databases().cassandra())) {
      LoadPlan plan = LoadPlan.mixed(outage + "-" + database.port());
      try (Load load = Load.start(plan, nodes.clients(), 2)) {
        long begun = System.nanoTime();
        outage.begin(database);
        try {
          do {
            load.awaitAcknowledged(100, TIMEOUT);
          } while (System.nanoTime() - begun < OUTAGE.toNanos());
          assertThat(load.givenUp()).isZero();
          load.stop();
        } finally {
          outage.end(database);
        }
        awaitAllArchived(nodes);
        FinalChecks.verify(load, reporter);
      }
    }
  }

  private static void awaitAllArchived(LocalCluster nodes) {
    Awaitility.await("everything is archived")
        .atMost(TIMEOUT)
        .until(() -> {
          long left = 0;
          for (int n = 1; n <= nodes.size(); n++) {
            for (int shard = 0; shard < nodes.shards(); shard++) {
              left += nodes.replica(n, shard).map(Replica::getArchiveBacklogMessages).orElse(1L);
            }
          }
          return left == 0;
        });
  }

  /** Counts the shards that have archived data. */
  private static long archived(LocalCluster nodes) {
    long shards = 0;
    for (int shard = 0; shard < nodes.shards(); shard++) {
      shards += nodes.replica(1, shard).filter(r -> r.getArchivedIndex() > 0).stream().count();
    }
    return shards;
  }

  private static LocalCluster cluster() {
    if (cluster == null) {
      throw new IllegalStateException("the cluster was not started");
    }
    return cluster;
  }

  private static DatabaseTier databases() {
    return Objects.requireNonNull(databases, "the databases were not started");
  }
}
