package org.raftbroker.raft.ratis;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowableOfType;
import static org.awaitility.Awaitility.await;

import com.datastax.oss.driver.api.core.CqlSession;
import com.datastax.oss.driver.api.core.cql.SimpleStatement;
import com.google.protobuf.ByteString;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.LongConsumer;
import java.util.function.Predicate;
import java.util.function.ToLongFunction;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.config.Address;
import org.raftbroker.group.Group;
import org.raftbroker.group.Progress;
import org.raftbroker.group.Step;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.Reason;
import org.raftbroker.message.SettingsChange;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.proto.log.LogGroupSettings;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.SharedArchive;
import org.raftbroker.raft.archive.ArchiveConfig;
import org.raftbroker.raft.archive.ArchiveContext;
import org.raftbroker.raft.archive.ArchiveObserver;
import org.raftbroker.raft.archive.Archiver;
import org.raftbroker.raft.archive.Ownership;
import org.raftbroker.raft.archive.Waiter;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.AdvanceGroup;
import org.raftbroker.raft.command.Command.ReplaceGroup;
import org.raftbroker.raft.consensus.RaftConfig;
import org.raftbroker.raft.read.ReadAheadCache;
import org.raftbroker.retention.RetentionPolicy;
import org.raftbroker.storage.Archive;
import org.raftbroker.storage.Archive.Durability;
import org.raftbroker.storage.Archive.Receipt;
import org.raftbroker.storage.ArchiveException;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.Catalog;
import org.raftbroker.storage.Catalog.ArchiveStep;
import org.raftbroker.storage.Catalog.ArchivedShard;
import org.raftbroker.storage.Catalog.ArchivedSubject;
import org.raftbroker.storage.Changes.ReservedRange;
import org.raftbroker.storage.Incarnation;
import org.raftbroker.storage.LogPosition;
import org.raftbroker.storage.LostRange;
import org.raftbroker.storage.MessageRange;
import org.raftbroker.storage.Password;
import org.raftbroker.storage.RangeSize;
import org.raftbroker.storage.RecoveryTables;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.cassandra.CassandraArchive;
import org.raftbroker.storage.cassandra.CassandraConfig;
import org.raftbroker.storage.cassandra.KeyspaceOwner;
import org.raftbroker.storage.postgres.PostgresCatalog;
import org.raftbroker.storage.postgres.PostgresConfig;
import org.raftbroker.testservers.TestServer;
import org.raftbroker.testservers.TestServers;
import org.raftbroker.time.BackgroundTasks;
import org.raftbroker.time.ManualScheduler;
import org.raftbroker.time.SystemScheduler;

/** Tests replicas on three nodes that archive to a real Cassandra and a real PostgreSQL. */
@Timeout(240)
@Execution(ExecutionMode.CONCURRENT)
@Tag("slow")
final class ArchivingTest {
  private static final RaftConfig QUICK =
      new RaftConfig(Duration.ofMillis(400), 4 << 20, 96 << 20, 1 << 20, 100, 10, 64 << 20);
  private static final ArchiveConfig SMALL_STEPS =
      new ArchiveConfig(
          true, 1 << 30, Duration.ofMillis(20), Duration.ZERO, Duration.ofDays(1), 40, 1 << 20);
  private static final String ARCHIVE_ID = "archiving";
  private static final AtomicInteger NAMES = new AtomicInteger();
  private static final ArchiveObserver NOBODY =
      new ArchiveObserver() {
        @Override
        public void onArchived(int shard, int messages, long bytes, long nanos) {}

        @Override
        public void onArchiveFailure(int shard) {}
      };

  private static @Nullable TestServer cassandra;
  private static @Nullable TestServer postgres;

  @TempDir Path directory;
  private final String name = "t" + NAMES.incrementAndGet();
  // All tests share one keyspace, because Cassandra takes seconds to create one. Each test has its
  // own subjects, and its own shard numbers for checkpoints.
  private final int checkpointBase = 100 * Integer.parseInt(name.substring(1));
  private final Subject orders = new Subject("orders-" + name);
  private final Subject invoices = new Subject("invoices-" + name);
  private volatile boolean mayWrite = true;
  private volatile long snapshotMillis = Long.MAX_VALUE;
  private final List<Archiver> archivers = new ArrayList<>();
  private final AtomicReference<@Nullable CrashPoint> crashAt = new AtomicReference<>();
  private volatile long searchMillis;
  private volatile boolean skipsRemovals;
  private volatile long lastWritableId = Long.MAX_VALUE;
  private int level = FeatureLevel.supported();
  private final AtomicReference<@Nullable Durability> durability = new AtomicReference<>();
  private ArchiveConfig config = SMALL_STEPS;
  private volatile long budgetBytes = Long.MAX_VALUE;
  private volatile @Nullable String shortfall;
  private CassandraArchive archive = openArchive();
  private volatile long lastBackupMillis;
  private PostgresCatalog catalog = openCatalog();

  @BeforeAll
  static void startServers() throws IOException {
    Path home = Files.createTempDirectory(Files.createDirectories(Path.of("target")), "servers");
    postgres = TestServers.postgres(home.resolve("postgres"));
    cassandra = TestServers.cassandra(home.resolve("cassandra"));
  }

  @AfterAll
  static void stopServers() {
    if (cassandra != null) {
      cassandra.close();
    }
    if (postgres != null) {
      postgres.close();
    }
  }

  private CassandraArchive openArchive() {
    if (cassandra == null) {
      throw new IllegalStateException("Cassandra was not started");
    }
    CassandraConfig usual = CassandraConfig.DEFAULT;
    return CassandraArchive.connect(
        new CassandraConfig(
            List.of(new Address("127.0.0.1", cassandra.port())),
            usual.localDatacenter(),
            "archiving",
            usual.replicationFactor(),
            usual.consistency(),
            usual.credentials(),
            null,
            Duration.ofSeconds(10)),
        () -> new KeyspaceOwner(ARCHIVE_ID, KeyspaceOwner.Claim.OPTIONAL, 1),
        SystemScheduler.create("test", 1),
        4 << 20);
  }

  private PostgresCatalog openCatalog() {
    if (postgres == null) {
      throw new IllegalStateException("PostgreSQL was not started");
    }
    return new PostgresCatalog(
        new PostgresConfig(
            "jdbc:postgresql://127.0.0.1:" + postgres.port() + "/raftbroker",
            "raftbroker",
            Password.of("raftbroker"),
            name,
            Duration.ofSeconds(5),
            Duration.ofSeconds(5)),
        "test",
        1);
  }

  @BeforeEach
  void awaitArchive() {
    await()
        .atMost(Duration.ofMinutes(2)) // creating tables is slow on a busy machine
        .ignoreExceptions()
        .until(() ->
            archive
                    .create()
                    .thenCompose(done -> archive.claim(ARCHIVE_ID, false, FeatureLevel.supported()))
                    .get()
                == null);
  }

  @AfterEach
  void close() {
    archive.close();
    catalog.close();
  }

  static int[] firstAndCurrentLevel() {
    return new int[] {FeatureLevel.FIRST, FeatureLevel.supported()};
  }

  @ParameterizedTest
  @MethodSource("firstAndCurrentLevel")
  void archivedMessagesAreReadableOnEveryNode(int clusterLevel) throws Exception {
    level = clusterLevel;
    try (ThreeReplicas cluster = start("first")) {
      ThreeReplicas.Node node = cluster.node("n1");
      publish(node, orders, 1, 300);
      assertThat(node.shard(0).reserve(orders, 5).join()).isEqualTo(305);
      publish(node, orders, 306, 320);
      publish(node, invoices, 1, 3);

      awaitAllArchived(cluster);
      awaitEvicted(cluster, orders);

      for (ThreeReplicas.Node each : cluster.running()) {
        assertThat(each.shard(0).reader().read(orders, 1, 1 << 20)).isEmpty();
        assertThat(each.body(orders, 1)).isEqualTo("m1");
        assertThat(each.body(orders, 320)).isEqualTo("m320");
        assertThat(each.body(invoices, 3)).isEqualTo("m3");
        assertThat(reasonOfFetch(each, 303)).isEqualTo(Reason.ID_RESERVED);
        assertThat(reasonOfFetch(each, 321)).isEqualTo(Reason.ID_NOT_PUBLISHED);
        MessageRange run = each.shard(0).reads().read(orders, 299, 1 << 20, 0).join();
        assertThat(run.messages().stream().map(StoredMessage::id).limit(3))
            .containsExactly(299L, 300L, 306L);
        assertThat(run.completeTo()).isEqualTo(320);
        assertThat(each.shard(0).reads().firstIdAtOrAfter(orders, 1).join()).isEqualTo(1);
      }
      assertThat(archivedSubject(orders).lastId()).isEqualTo(320);
      assertThat(archivedSubject(orders).archivedId()).isEqualTo(320);
      assertThat(archivedSubject(orders).messages()).isEqualTo(315);
      assertThat(catalog.reserved(List.of(orders)))
          .isEqualTo(Map.of(orders, List.of(new ReservedRange(orders, 301, 305))));
    } finally {
      stopArchivers();
    }
  }

  @Test
  void bothHalvesOfASplitArchiveTheirOwnSubjects() throws Exception {
    List<Subject> subjects =
        IntStream.range(0, 8).mapToObj(i -> new Subject(orders.name() + "." + i)).toList();
    try (ThreeReplicas cluster = start("first")) {
      subjects.forEach(subject -> publish(cluster.node("n1"), subject, 1, 3));
      awaitAllArchived(cluster);
      stopArchivers();
      subjects.forEach(subject -> publish(cluster.node("n1"), subject, 4, 5));
      cluster.split(HashRange.ALL);
      subjects.forEach(subject -> publish(cluster.node("n2"), subject, 6, 6));
      startArchivers(cluster);

      await()
          .atMost(ThreeReplicas.TIMEOUT)
          .until(() ->
              cluster.node("n3").ratis.shards().all().stream()
                  .map(shard -> shard.status().replica())
                  .allMatch(half -> !half.isPruning() && half.archive().backlogIds() == 0));
      for (Subject subject : subjects) {
        assertThat(archivedSubject(subject).messages()).isEqualTo(6);
        for (long id = 1; id <= 6; id++) {
          assertThat(cluster.node("n3").body(subject, id)).isEqualTo("m" + id);
        }
      }
    } finally {
      stopArchivers();
    }
  }

  /** The points at which the archiver may crash while it archives a batch. */
  enum CrashPoint {
    BEFORE_ARCHIVE,
    AFTER_ARCHIVE,
    BEFORE_CATALOG,
    AFTER_CATALOG,
    BEFORE_REMOVAL,
    AFTER_REMOVAL
  }

  @ParameterizedTest
  @EnumSource(mode = EnumSource.Mode.MATCH_NONE, names = ".*_REMOVAL")
  void retriesCrashedStep(CrashPoint point) throws Exception {
    try (ThreeReplicas cluster = start("first")) {
      ThreeReplicas.Node node = cluster.node("n2");
      publish(node, orders, 1, 60);
      crashAt.set(point);
      publish(node, orders, 61, 200);
      await().atMost(ThreeReplicas.TIMEOUT).until(() -> crashAt.get() == null);
      // Another leader resumes from the crash point.
      changeLeader(cluster);
      publish(node, orders, 201, 220);

      awaitAllArchived(cluster);

      assertAllThere(cluster, 220);
    } finally {
      stopArchivers();
    }
  }

  @ParameterizedTest
  @EnumSource(mode = EnumSource.Mode.MATCH_ALL, names = ".*_REMOVAL")
  void removesPurgedMessagesFromArchive(CrashPoint point) throws Exception {
    try (ThreeReplicas cluster = start("first")) {
      ThreeReplicas.Node node = cluster.node("n1");
      publish(node, orders, 1, 2_100);
      awaitAllArchived(cluster);
      crashAt.set(point);

      assertThat(node.shard(0).submit(Command.purgeSubject(orders, 1_500)).join()).isEqualTo(1_501);
      await().atMost(ThreeReplicas.TIMEOUT).until(() -> crashAt.get() == null);
      awaitRemoved(cluster);

      for (ThreeReplicas.Node each : cluster.running()) {
        assertThat(reasonOfFetch(each, 1_500)).isEqualTo(Reason.MESSAGE_REMOVED);
        assertThat(each.body(orders, 1_501)).isEqualTo("m1501");
        MessageRange run = each.shard(0).reads().read(orders, 1, 1, 0).join();
        assertThat(run.messages()).extracting(StoredMessage::id).containsExactly(1_501L);
        assertThat(each.shard(0).reads().firstIdAtOrAfter(orders, 1).join()).isEqualTo(1_501);
      }
      assertThat(archive.message(orders, 1_500).get()).isNull();
      assertThat(archive.message(orders, 1_501).get()).isNotNull();

      assertThat(node.shard(0).submit(Command.deleteSubject(orders)).join()).isEqualTo(2_101);
      awaitRemoved(cluster);
      awaitAllArchived(cluster);

      assertThat(archive.read(orders, 1, 2_100, 1 << 20).get().messages()).isEmpty();
      assertThat(archivedSubject(orders).firstId()).isEqualTo(2_101);
      assertThat(archivedSubject(orders).createdAtMillis()).isZero();
      assertThat(node.publish(orders, "anew").id(0)).isEqualTo(2_101);
      awaitAllArchived(cluster);
      assertThat(node.body(orders, 2_101)).isEqualTo("anew");
      assertThat(archivedSubject(orders).createdAtMillis()).isPositive();
    } finally {
      stopArchivers();
    }
  }

  @Test
  void forgottenSubjectIsRemovedFromArchiveWithoutReusingIds() throws Exception {
    try (ThreeReplicas cluster = start("first")) {
      ThreeReplicas.Node node = cluster.node("n1");
      var policy =
          new RetentionPolicy(SubjectPattern.ALL, new SubjectSettings(0, 0, 0, 1, 0), false, 1);
      publish(node, orders, 1, 50);
      node.shard(0).submit(Command.replaceRetention(1, List.of(policy), false)).join();

      await()
          .atMost(ThreeReplicas.TIMEOUT)
          .until(() -> {
            cluster.propose(0, Command.applyRetention(List.of(orders), List.of()));
            return node.shard(0).reads().describe(orders).join() == null;
          });

      assertThat(archive.read(orders, 1, 50, 1 << 20).get().messages()).isEmpty();
      await().atMost(ThreeReplicas.TIMEOUT).until(() -> catalog.subjects(0, "", 1).isEmpty());
      node.shard(0).submit(Command.replaceRetention(2, List.of(), false)).join();
      assertThat(node.publish(orders, "anew").id(0)).isEqualTo(51);
      awaitAllArchived(cluster);
      assertThat(node.body(orders, 51)).isEqualTo("anew");
      assertThat(archivedSubject(orders).lastId()).isEqualTo(51);
    } finally {
      stopArchivers();
    }
  }

  @Test
  void settledMessagesAreRemovedFromTheArchive() throws Exception {
    try (ThreeReplicas cluster = start("first")) {
      ThreeReplicas.Node node = cluster.node("n1");
      var policy = new RetentionPolicy(SubjectPattern.ALL, SubjectSettings.DEFAULT, true, 0);
      var settings = LogGroupSettings.newBuilder().addSubjects(">").build();
      var group = new Group("billing", settings, 1, 1, 1, 1, 0, Progress.NONE);
      node.shard(0).submit(Command.replaceRetention(1, List.of(policy), false)).join();
      publish(node, orders, 1, 50);
      awaitAllArchived(cluster);

      cluster.propose(0, new ReplaceGroup(group.name(), Group.NO_REVISION, group));
      LongConsumer settle =
          id -> {
            var ack = List.of(Step.ack(orders, id, 1));
            cluster.propose(0, new AdvanceGroup(group.name(), group.epoch(), ack));
            cluster.propose(0, Command.applyRetention(List.of(orders), List.of()));
          };
      LongStream.rangeClosed(1, 15).forEach(settle);
      changeLeader(cluster);
      LongStream.rangeClosed(16, 30).forEach(settle);

      assertThat(reasonOfFetch(node, 30)).isEqualTo(Reason.MESSAGE_REMOVED);
      assertThat(node.body(orders, 31)).isEqualTo("m31");

      LongStream.rangeClosed(31, 50).forEach(settle);
      cluster.running().forEach(each -> each.shard(0).reads().readBarrier().join());
      awaitRemoved(cluster);

      assertThat(archive.read(orders, 1, 50, 1 << 20).get().messages()).isEmpty();
    } finally {
      stopArchivers();
    }
  }

  /**
   * Regression test: removals were recorded for 256 subjects at a time, which multiplied a queue's
   * log entries.
   */
  @Test
  void removalsOfManySubjectsShareFewLogEntries() throws Exception {
    keepLocalCopies();
    skipsRemovals = true; // a slow Cassandra would cut the removal batches short
    try (ThreeReplicas cluster = start("first")) {
      ReplicatedShard shard = cluster.node("n1").shard(0);
      List<Subject> jobs =
          IntStream.range(0, 4_000).mapToObj(i -> new Subject(orders + "." + i)).toList();
      shard.publish(jobs.stream().map(job -> ThreeReplicas.message(job, "m")).toList()).join();
      awaitAllArchived(cluster);
      stopArchivers();
      jobs.stream()
          .map(job -> shard.submit(Command.purgeSubject(job, 1)))
          .toList()
          .forEach(CompletableFuture::join);
      shard.reads().readBarrier().join();
      assertThat(shard.reader().archiveRemovalsDue(null, Long.MAX_VALUE, jobs.size()))
          .hasSameSizeAs(jobs);
      long before = shard.status().replica().appliedIndex();

      startArchivers(cluster);
      await()
          .atMost(ThreeReplicas.TIMEOUT)
          .until(() -> shard.reader().archiveRemovalsDue(null, Long.MAX_VALUE, 1).isEmpty());

      assertThat(shard.status().replica().appliedIndex() - before).isLessThan(25);
    } finally {
      stopArchivers();
    }
  }

  /**
   * Cassandra acknowledges writes before it fsyncs its commit log. Previously, a power failure at
   * Cassandra's site lost messages that every broker had already deleted.
   */
  @Test
  void retainsAndRewritesMessagesThatArchiveHasNotFsynced() throws Exception {
    level = FeatureLevel.FIRST; // higher levels verify messages before eviction
    try (ThreeReplicas cluster = start("unsynced")) {
      durability.set(Durability.PENDING);
      publish(cluster.node("n1"), orders, 1, 100);
      await().atMost(ThreeReplicas.TIMEOUT).until(() -> archive.message(orders, 100).get() != null);
      for (ThreeReplicas.Node each : cluster.running()) {
        each.shard(0).reads().readBarrier().join();
        assertThat(each.shard(0).reader().stored(orders, 1, 1 << 20)).hasSize(100);
      }
      archive.remove(orders, 1, 100, false, Long.MAX_VALUE).join(); // simulates data loss

      durability.set(Durability.LOST);
      awaitAllArchived(cluster);

      assertAllThere(cluster, 100);
    } finally {
      stopArchivers();
    }
  }

  /**
   * Regression test: a search timed out after half a second and started over. On a busy machine,
   * the maximum age was never enforced.
   */
  @Test
  void enforcesMaxAgeWithSlowArchive() throws Exception {
    try (ThreeReplicas cluster = start("slow")) {
      ThreeReplicas.Node node = cluster.node("n1");
      publish(node, orders, 1, 100);
      awaitEvicted(cluster, orders);
      searchMillis = 1_500;

      node.shard(0)
          .submit(Command.updateSubject(orders, new SettingsChange(null, null, null, 1, null)))
          .join();

      for (ThreeReplicas.Node each : cluster.running()) {
        await()
            .atMost(ThreeReplicas.TIMEOUT)
            .until(() -> each.shard(0).reader().firstId(orders) == 101);
      }
      awaitRemoved(cluster);
      assertThat(archive.read(orders, 1, 100, 1 << 20).get().messages()).isEmpty();
    } finally {
      stopArchivers();
    }
  }

  /**
   * Regression test: rows that Cassandra had lost were treated as expired, so groups dropped their
   * jobs.
   */
  @Test
  void aLostRowIsAnErrorUntilAnOperatorSkipsIt() throws Exception {
    try (ThreeReplicas cluster = start("first")) {
      ThreeReplicas.Node node = cluster.node("n2");
      publish(node, orders, 1, 3);
      node.shard(0)
          .publish(
              List.of(NewMessages.of(orders, ByteString.copyFromUtf8("m4"), 1, Map.of(), null)))
          .join();
      publish(node, orders, 5, 10);
      awaitEvicted(cluster, orders);
      await().atMost(ThreeReplicas.TIMEOUT).until(() -> archive.message(orders, 4).get() == null);

      deleteRows("id >= 5 AND id <= 7");

      assertThat(reasonOfFetch(node, 4)).isEqualTo(Reason.MESSAGE_EXPIRED);
      assertThat(reasonOfFetch(node, 6)).isEqualTo(Reason.MESSAGE_LOST);
      assertThat(ids(node.shard(0).reads().read(orders, 1, 1 << 20, 0).join()))
          .containsExactly(1L, 2L, 3L);
      assertThat(
              reason(
                  catchThrowableOfType(
                      CompletionException.class,
                      () -> node.shard(0).reads().read(orders, 4, 1 << 20, 0).join())))
          .isEqualTo(Reason.MESSAGE_LOST);
      await()
          .atMost(ThreeReplicas.TIMEOUT)
          .until(() -> lost().contains(new LostRange(orders, 5, 7)));

      assertThat(node.shard(0).skipLost(orders, 5, 7).join()).isEqualTo(3);

      assertThat(reasonOfFetch(node, 6)).isEqualTo(Reason.MESSAGE_REMOVED);
      assertThat(ids(node.shard(0).reads().read(orders, 4, 1 << 20, 0).join()))
          .containsExactly(8L, 9L, 10L);
      await().atMost(ThreeReplicas.TIMEOUT).until(() -> lost().isEmpty());
    } finally {
      stopArchivers();
    }
  }

  @Test
  void purgedMessagesThatReturnWithACassandraRestoreAreRemovedAgain() throws Exception {
    try (ThreeReplicas cluster = start("first")) {
      ReplicatedShard shard = cluster.node("n1").shard(0);
      publish(cluster.node("n1"), orders, 1, 100);
      awaitAllArchived(cluster);
      List<StoredMessage> snapshot = archive.read(orders, 1, 100, 1 << 20).get().messages();
      shard.submit(Command.purgeSubject(orders, 98)).join();
      awaitAllArchived(cluster);
      awaitRemoved(cluster);
      stopArchivers();

      archive.rewrite(snapshot, subject -> 1, System.currentTimeMillis()).get();
      archive
          .setCheckpoint(checkpointBase, shard.reader().archive().incarnation(), OptionalLong.of(0))
          .get();
      assertThat(archive.message(orders, 1).get()).isNotNull();
      startArchivers(cluster);

      await()
          .atMost(ThreeReplicas.TIMEOUT)
          .until(() -> ids(archive.read(orders, 1, 100, 1 << 20).get()).equals(List.of(99L, 100L)));
    } finally {
      stopArchivers();
    }
  }

  /**
   * Regression test: the recovery point was the time of the last archive write, regardless of the
   * backlog size.
   */
  @Test
  void theRecoveryPointPrecedesTheOldestUnarchivedMessage() throws Exception {
    keepLocalCopies(1);
    lastWritableId = 1;
    durability.set(Durability.DURABLE); // the rejected writes would delay each further check
    try (ThreeReplicas cluster = start("first")) {
      ReplicatedShard shard = cluster.node("n1").shard(0);
      stopArchivers();
      publish(cluster.node("n1"), orders, 1, 1);
      publish(cluster.node("n1"), orders, 2, 2);
      cluster.running().forEach(node -> node.shard(0).reads().readBarrier().join());

      startArchivers(cluster);
      await().atMost(ThreeReplicas.TIMEOUT).until(() -> !catalog.subjects(0, "", 1).isEmpty());

      byte[] unarchived = shard.reader().stored(orders, 2, 1).get(0).frame();
      assertThat(catalog.shard(0).orElseThrow().archivedAtMillis())
          .isEqualTo(MessageFrame.publishedAtMillis(unarchived) - 1);
    } finally {
      stopArchivers();
    }
  }

  @Test
  void bothDatabasesRecordPositionsThatTheLogContains() throws Exception {
    try (ThreeReplicas cluster = start("first")) {
      publish(cluster.node("n1"), orders, 1, 10);
      awaitAllArchived(cluster);

      ShardReader log = cluster.node("n1").shard(0).reader();
      List<LogPosition> positions = new ArrayList<>(catalog.recoveryTables().positions());
      archive.positions(ARCHIVE_ID).join().stream()
          .filter(at -> at.shard() == checkpointBase)
          .forEach(positions::add);

      assertThat(positions)
          .hasSize(2)
          .allSatisfy(at -> {
            assertThat(at.logIndex()).isEqualTo(log.archive().archivedIndex());
            assertThat(at.timeMillis()).isPositive();
            assertThat(at.relationTo(log, at.shard(), at.shard() + 1))
                .isEqualTo(LogPosition.Relation.CONTAINED);
          });
    } finally {
      stopArchivers();
    }
  }

  @Test
  void aPurgedMessageIsArchivedUntilASnapshotRecordsThePurge() throws Exception {
    mayWrite = false;
    snapshotMillis = 0;
    try (ThreeReplicas cluster = start("first")) {
      publish(cluster.node("n1"), orders, 1, 3);
      cluster.propose(0, Command.purgeSubject(orders, 3));
      cluster.propose(0, Command.expire(100));
      assertThat(archive.message(orders, 3).join()).isNull();

      mayWrite = true;
      awaitAllArchived(cluster);
      assertThat(ids(archive.read(orders, 1, 3, 1 << 14).join())).hasSize(3);
      assertThat(archivedSubject(orders))
          .extracting(
              Catalog.ArchivedSubject::firstId,
              Catalog.ArchivedSubject::removedId,
              Catalog.ArchivedSubject::expiringId)
          .containsExactly(4L, 0L, 0L);

      snapshotMillis = Long.MAX_VALUE;
      awaitRemoved(cluster);
      assertThat(archive.message(orders, 3).join()).isNull();
    } finally {
      stopArchivers();
    }
  }

  @Test
  void localCopiesRefillTheArchive() throws Exception {
    keepLocalCopies();
    try (ThreeReplicas cluster = start("first")) {
      publish(cluster.node("n1"), orders, 1, 100);
      awaitAllArchived(cluster);
      // Regression test: an archiver that had not written anything itself did not detect the loss.
      stopArchivers();
      startArchivers(cluster);

      deleteRows("id >= 1");

      assertThat(cluster.node("n2").body(orders, 1)).isEqualTo("m1");
      await()
          .atMost(ThreeReplicas.TIMEOUT)
          .until(() -> archive.read(orders, 1, 100, 1 << 20).get().messages().size() == 100);
    } finally {
      stopArchivers();
    }
  }

  @Test
  void evictionWaitsForGroupsAndReplicationAndVerifiesEachRow() throws Exception {
    shortfall = "one copy";
    try (ThreeReplicas cluster = start("first")) {
      ThreeReplicas.Node node = cluster.node("n1");
      var settings = LogGroupSettings.newBuilder().addSubjects(orders.name()).build();
      var group = new Group("billing", settings, 1, 1, 1, 1, 0, Progress.NONE);
      cluster.propose(0, new ReplaceGroup(group.name(), Group.NO_REVISION, group));
      publish(node, orders, 1, 10);
      publish(node, invoices, 1, 10);
      awaitAllArchived(cluster);
      deleteRows("id = 9");
      assertThat(node.shard(0).reader().evictedId(invoices)).isZero();

      shortfall = null;
      awaitEvicted(cluster, invoices);
      assertThat(node.shard(0).reader().stored(orders, 1, 1 << 20)).hasSize(10);

      budgetBytes = 0;
      assertAllThere(cluster, 10);
    } finally {
      stopArchivers();
    }
  }

  @Test
  void upgradeProtectsPreviouslyArchivedMessages() throws Exception {
    level = FeatureLevel.FIRST;
    try (ThreeReplicas cluster = start("first")) {
      ThreeReplicas.Node node = cluster.node("n1");
      publish(node, orders, 1, 100);
      awaitEvicted(cluster, orders);
      stopArchivers();
      node.shard(0).submit(Command.purgeSubject(orders, 10)).join();
      publish(node, orders, 101, 110);

      cluster.propose(0, Command.raiseLevel(FeatureLevel.ISOLATION));
      startArchivers(cluster);
      awaitEvicted(cluster, orders);
      awaitRemoved(cluster);
      await()
          .atMost(ThreeReplicas.TIMEOUT)
          .until(() -> node.shard(0).reader().evictedRange(orders, 50) != null);

      assertThat(ids(archive.read(orders, 1, 110, 1 << 20).get())).hasSize(100).startsWith(11L);
      deleteRows("id = 50");
      assertThat(reasonOfFetch(node, 50)).isEqualTo(Reason.MESSAGE_LOST);
    } finally {
      stopArchivers();
    }
  }

  @Test
  void backfillsNewlyEnabledArchive() throws Exception {
    try (ThreeReplicas cluster =
        new ThreeReplicas(
            directory,
            1,
            QUICK,
            new SharedArchive(
                archive, Long.MAX_VALUE, new ReadAheadCache(1 << 20, new ManualScheduler())))) {
      cluster.propose(0, Command.raiseLevel(FeatureLevel.ISOLATION));
      cluster.node("n1").shard(0).reads().readBarrier().join();
      publish(cluster.node("n1"), orders, 1, 210);

      startArchivers(cluster);
      publish(cluster.node("n1"), orders, 211, 300);

      awaitEvicted(cluster, orders);
      awaitAllArchived(cluster);
      assertAllThere(cluster, 300);
    } finally {
      stopArchivers();
    }
  }

  private void keepLocalCopies() {
    keepLocalCopies(SMALL_STEPS.maxStepMessages());
  }

  private void keepLocalCopies(int stepMessages) {
    config =
        new ArchiveConfig(
            true,
            1 << 30,
            Duration.ofMillis(20),
            Duration.ofHours(1),
            Duration.ofDays(1),
            stepMessages,
            1 << 20);
  }

  private List<LostRange> lost() {
    return archivers.stream()
        .flatMap(archiver -> archiver.status().stream())
        .flatMap(status -> status.lost().stream())
        .toList();
  }

  private static List<Long> ids(MessageRange read) {
    return read.messages().stream().map(StoredMessage::id).toList();
  }

  /** Deletes rows in the first bucket directly from Cassandra, bypassing the broker. */
  private void deleteRows(String condition) {
    try (CqlSession session =
        CqlSession.builder()
            .addContactPoint(
                new InetSocketAddress(
                    InetAddress.getLoopbackAddress(), Objects.requireNonNull(cassandra).port()))
            .withLocalDatacenter(CassandraConfig.DEFAULT.localDatacenter())
            .build()) {
      session.execute(
          SimpleStatement.newInstance(
                  "DELETE FROM archiving.messages WHERE subject = ? AND bucket = 0 AND "
                      + condition,
                  orders.name())
              .setTimeout(ThreeReplicas.TIMEOUT));
    }
  }

  private static void awaitEvicted(ThreeReplicas cluster, Subject subject) {
    for (ThreeReplicas.Node node : cluster.running()) {
      node.shard(0).reads().readBarrier().join();
      await()
          .atMost(ThreeReplicas.TIMEOUT)
          .until(() -> node.shard(0).reader().stored(subject, 1, 1).isEmpty());
    }
  }

  private static void awaitRemoved(ThreeReplicas cluster) {
    for (ThreeReplicas.Node node : cluster.running()) {
      await()
          .atMost(ThreeReplicas.TIMEOUT)
          .until(() ->
              node.shard(0).reader().removalsDue(1).isEmpty()
                  && node.shard(0).reader().archiveRemovalsDue(null, Long.MAX_VALUE, 1).isEmpty());
    }
  }

  /**
   * Regression test: after a failover to a lagging standby, the lost subjects were never written
   * again.
   */
  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void refillsACatalogThatHasLostTransactions(boolean isIdle) throws Exception {
    try (ThreeReplicas cluster = start("first")) {
      ThreeReplicas.Node node = cluster.node("n1");
      publish(node, orders, 1, 3);
      node.shard(0).reserve(orders, 5).join();
      publish(node, orders, 9, 9);
      node.shard(0)
          .publish(
              IntStream.range(0, 1_100)
                  .mapToObj(i -> ThreeReplicas.message(new Subject(orders + "." + i), "m"))
                  .toList())
          .join();
      awaitAllArchived(cluster);
      List<Catalog.ArchivedSubject> before = catalog.subjects(0, "", 2_000);

      sql(
          isIdle
              ? "DROP SCHEMA " + name + " CASCADE"
              : "UPDATE shards SET archived_index = 0; TRUNCATE reserved_ids; UPDATE subjects SET name = 'forgotten.' || name");
      if (!isIdle) {
        publish(node, invoices, 1, 1);
      }

      await()
          .atMost(ThreeReplicas.TIMEOUT)
          .ignoreException(ArchiveException.class)
          .until(() -> catalog.subjects(0, "", 3_000).containsAll(before));
      assertThat(catalog.subjects(0, "", 3_000))
          .noneMatch(row -> row.subject().name().startsWith("forgotten."));
      awaitAllArchived(cluster);
      assertThat(catalog.reserved(List.of(orders)))
          .isEqualTo(Map.of(orders, List.of(new ReservedRange(orders, 4, 8))));
    } finally {
      stopArchivers();
    }
  }

  private void sql(String statements) throws SQLException {
    String url =
        "jdbc:postgresql://127.0.0.1:"
            + Objects.requireNonNull(postgres).port()
            + "/raftbroker?currentSchema="
            + name;
    try (var connection = DriverManager.getConnection(url, "raftbroker", "raftbroker");
        var statement = connection.createStatement()) {
      statement.execute(statements);
    }
  }

  @Test
  void leaderChangesLoseNoMessages() throws Exception {
    try (ThreeReplicas cluster = start("first")) {
      for (int round = 0; round < 8; round++) {
        publish(cluster.node("n3"), orders, 1 + 50L * round, 50 + 50L * round);
        changeLeader(cluster);
      }

      awaitAllArchived(cluster);

      assertAllThere(cluster, 400);
    } finally {
      stopArchivers();
    }
  }

  @Test
  void anEmptyClusterAssignsNoIdsWhileTheCatalogHasAnEarlierCluster() throws Exception {
    try (ThreeReplicas cluster = start("lost")) {
      publish(cluster.node("n1"), orders, 1, 100);
      awaitAllArchived(cluster);

    } finally {
      stopArchivers();
    }

    // Without an explicit request to recover, the cluster assigns no IDs, because it might reuse an
    // ID.
    try (ThreeReplicas cluster = start("empty")) {
      assertThat(reasonOfPublish(cluster.node("n1"))).isEqualTo(Reason.ARCHIVE_NOT_OPEN);
      await()
          .atMost(ThreeReplicas.TIMEOUT)
          .until(() -> archivers.stream().anyMatch(a -> !a.problems().isEmpty()));
      assertThat(archivers.stream().flatMap(a -> a.problems().stream()).toList())
          .anySatisfy(problem -> assertThat(problem).contains("--recover-from-archive"));
    } finally {
      stopArchivers();
    }
  }

  @Test
  void purgedMessagesStayInTheArchiveWhileABackupExpectsThem() throws Exception {
    lastBackupMillis = System.currentTimeMillis();
    try (ThreeReplicas cluster = start("first")) {
      publish(cluster.node("n1"), orders, 1, 3);
      awaitEvicted(cluster, orders);
      shortfall = "keeps the invoices on the nodes, and so in the backups";
      publish(cluster.node("n1"), invoices, 1, 3);
      awaitAllArchived(cluster);

      cluster.propose(0, Command.purgeSubject(orders, 3));
      cluster.propose(0, Command.purgeSubject(invoices, 3));

      await()
          .atMost(ThreeReplicas.TIMEOUT)
          .until(() -> archive.message(invoices, 3).join() == null);
      assertThat(ids(archive.read(orders, 1, 3, 1 << 14).join())).hasSize(3);
      lastBackupMillis = 0;
      awaitRemoved(cluster);
      assertThat(archive.message(orders, 3).join()).isNull();
    } finally {
      stopArchivers();
    }
  }

  @Test
  void fullBacklogRejectsPublishesWithoutLosingMessages() throws Exception {
    try (ThreeReplicas cluster =
        new ThreeReplicas(
            directory.resolve("full"),
            1,
            QUICK,
            new SharedArchive(
                archive, 20_000, new ReadAheadCache(1 << 20, new ManualScheduler())))) {
      startArchivers(cluster);
      awaitOpen(cluster);
      stopArchivers();
      long published = 0;
      while (reasonOfPublish(cluster.node("n1")) == null) {
        published++;
      }
      assertThat(published).isBetween(50L, 1_000L);
      assertThat(reasonOfPublish(cluster.node("n1"))).isEqualTo(Reason.ARCHIVE_BACKLOG_FULL);
      assertThat(cluster.node("n1").body(orders, published)).isEqualTo("x");

      startArchivers(cluster);
      awaitAllArchived(cluster);

      assertThat(reasonOfPublish(cluster.node("n1"))).isNull();
    } finally {
      stopArchivers();
    }
  }

  private ThreeReplicas start(String home) throws Exception {
    ThreeReplicas cluster =
        new ThreeReplicas(
            directory.resolve(home),
            1,
            QUICK,
            new SharedArchive(
                new CrashingArchive(),
                Long.MAX_VALUE,
                new ReadAheadCache(1 << 20, new ManualScheduler())));
    boolean opens = catalog.shard(0).isEmpty();
    startArchivers(cluster);
    if (opens) {
      awaitOpen(cluster);
    }
    return cluster;
  }

  private void startArchivers(ThreeReplicas cluster) {
    for (ThreeReplicas.Node node : cluster.running()) {
      Archiver archiver =
          new Archiver(
              node.ratis.shards(),
              new ArchiveContext(
                  new CrashingArchive(),
                  new CrashingCatalog(),
                  new Claimed(),
                  config,
                  64 << 20,
                  shard -> mayWrite,
                  shard -> snapshotMillis,
                  () -> lastBackupMillis,
                  anyShard -> budgetBytes,
                  System::currentTimeMillis,
                  Waiter.SYSTEM,
                  NOBODY),
              new BackgroundTasks(System::nanoTime));
      archiver.start();
      archivers.add(archiver);
    }
  }

  /** Asks the leader to transfer leadership to the next node, and waits until any node leads. */
  private static void changeLeader(ThreeReplicas cluster) {
    String leader = cluster.awaitLeader(0);
    String next = "n" + (1 + Integer.parseInt(leader.substring(1)) % 3);
    cluster.node(leader).shard(0).transferLeadership(next).exceptionally(why -> "").join();
    cluster.awaitLeader(0);
  }

  private void stopArchivers() {
    archivers.forEach(Archiver::close);
    archivers.clear();
  }

  private void awaitOpen(ThreeReplicas cluster) {
    for (ThreeReplicas.Node node : cluster.running()) {
      await()
          .atMost(ThreeReplicas.TIMEOUT)
          .ignoreExceptions()
          .until(() -> node.shard(0).reader().archive().open());
    }
    if (level > FeatureLevel.FIRST) {
      cluster.propose(0, Command.raiseLevel(level));
    }
  }

  private static void awaitAllArchived(ThreeReplicas cluster) {
    for (ThreeReplicas.Node node : cluster.running()) {
      await()
          .atMost(ThreeReplicas.TIMEOUT)
          .ignoreExceptions()
          .until(() -> {
            node.shard(0).reads().readBarrier().join();
            ShardReader reader = node.shard(0).reader();
            // A change of settings adds no messages, but the catalog must still record it.
            return reader.backlog(reader.archive().archivedIndex(), 1, 1).isEmpty();
          });
    }
  }

  /**
   * Checks that the archive has each message once and in order, that no store has a local copy, and
   * that the catalog's counts are right.
   */
  private void assertAllThere(ThreeReplicas cluster, long count) {
    awaitEvicted(cluster, orders);
    List<Long> ids = new ArrayList<>();
    for (long from = 1; from <= count; from = ids.getLast() + 1) {
      archive.read(orders, from, count, 1 << 14).join().messages().forEach(m -> ids.add(m.id()));
    }
    assertThat(ids).hasSize((int) count).doesNotHaveDuplicates().isSorted();
    for (ThreeReplicas.Node node : cluster.running()) {
      assertThat(node.shard(0).reader().read(orders, 1, 1 << 20)).isEmpty();
      assertThat(node.body(orders, count)).isEqualTo("m" + count);
    }
    assertThat(archivedSubject(orders))
        .extracting(Catalog.ArchivedSubject::archivedId, Catalog.ArchivedSubject::messages)
        .containsExactly(count, count);
  }

  private Catalog.ArchivedSubject archivedSubject(Subject subject) {
    return catalog.subjects(0, "", 100).stream()
        .filter(known -> known.subject().equals(subject))
        .findFirst()
        .orElseThrow();
  }

  private static void publish(ThreeReplicas.Node node, Subject subject, long from, long to) {
    List<CompletableFuture<?>> published = new ArrayList<>();
    for (long id = from; id <= to; id++) {
      published.add(node.shard(0).publish(List.of(ThreeReplicas.message(subject, "m" + id))));
    }
    published.forEach(CompletableFuture::join);
  }

  private @Nullable Reason reasonOfPublish(ThreeReplicas.Node node) {
    try {
      node.publish(orders, "x");
      return null;
    } catch (CompletionException e) {
      return reason(e);
    }
  }

  private Reason reasonOfFetch(ThreeReplicas.Node node, long id) {
    CompletionException failure =
        catchThrowableOfType(CompletionException.class, () -> node.body(orders, id));
    return reason(failure);
  }

  private static Reason reason(CompletionException failure) {
    if (failure.getCause() instanceof BrokerException rejection) {
      return rejection.reason();
    }
    throw new AssertionError("not a refusal", failure);
  }

  private void crash(CrashPoint point) {
    if (crashAt.compareAndSet(point, null)) {
      throw new ArchiveException("crash of the test at " + point);
    }
  }

  /** A cluster whose keyspace has been claimed before the test. */
  private static final class Claimed implements Ownership {
    @Override
    public String archiveId() {
      return ARCHIVE_ID;
    }

    @Override
    public boolean isEnabledEverywhere() {
      return true;
    }

    @Override
    public boolean claim(boolean isNew) {
      return true;
    }
  }

  /** The real archive, with crashes before and after its calls, and slow searches. */
  private final class CrashingArchive implements Archive {
    @Override
    public CompletableFuture<Receipt> write(
        List<StoredMessage> messages, ToLongFunction<Subject> startIds, long nowMillis) {
      crash(CrashPoint.BEFORE_ARCHIVE);
      if (messages.stream().anyMatch(message -> message.id() > lastWritableId)) {
        throw new ArchiveException("the test rejects writes");
      }
      return archive
          .write(messages, startIds, nowMillis)
          .whenComplete((receipt, failure) -> crash(CrashPoint.AFTER_ARCHIVE));
    }

    @Override
    public CompletableFuture<Receipt> rewrite(
        List<StoredMessage> messages, ToLongFunction<Subject> startIds, long nowMillis) {
      return archive.rewrite(messages, startIds, nowMillis);
    }

    @Override
    public @Nullable String replicationShortfall() {
      return shortfall;
    }

    @Override
    public CompletableFuture<OptionalLong> checkpoint(int shard, Incarnation incarnation) {
      return archive.checkpoint(checkpointBase + shard, incarnation);
    }

    @Override
    public CompletableFuture<Void> setCheckpoint(
        int shard, Incarnation incarnation, OptionalLong logIndex) {
      return archive.setCheckpoint(checkpointBase + shard, incarnation, logIndex);
    }

    @Override
    public CompletableFuture<MessageRange> readIntact(
        Subject subject, long fromId, long toId, int maxBytes, RangeSize size) {
      return archive.readIntact(subject, fromId, toId, maxBytes, size);
    }

    @Override
    public CompletableFuture<Void> setPosition(LogPosition at) {
      return archive.setPosition(
          new LogPosition(
              checkpointBase + at.shard(),
              at.incarnation(),
              at.logIndex(),
              at.timeMillis(),
              at.completeIndex(),
              at.skippedIds()));
    }

    @Override
    public CompletableFuture<List<LogPosition>> positions(String archiveId) {
      return archive.positions(archiveId);
    }

    @Override
    public Durability durability(Receipt receipt) {
      Durability pretended = durability.get();
      durability.compareAndSet(Durability.LOST, null);
      return pretended == null ? archive.durability(receipt) : pretended;
    }

    @Override
    public CompletableFuture<@Nullable StoredMessage> message(Subject subject, long id) {
      return archive.message(subject, id);
    }

    @Override
    public CompletableFuture<MessageRange> read(
        Subject subject, long fromId, long toId, int maxBytes, RangeSize size) {
      return archive.read(subject, fromId, toId, maxBytes, size);
    }

    @Override
    public CompletableFuture<Long> firstIdAtOrAfter(
        Subject subject, long fromId, long toId, long timeMillis) {
      return CompletableFuture.runAsync(
              () -> {}, CompletableFuture.delayedExecutor(searchMillis, TimeUnit.MILLISECONDS))
          .thenCompose(waited -> archive.firstIdAtOrAfter(subject, fromId, toId, timeMillis));
    }

    @Override
    public CompletableFuture<Long> remove(
        Subject subject, long fromId, long toId, boolean isLast, long publishedByMillis) {
      if (skipsRemovals) {
        return CompletableFuture.completedFuture(toId);
      }
      crash(CrashPoint.BEFORE_REMOVAL);
      return archive
          .remove(subject, fromId, toId, isLast, publishedByMillis)
          .whenComplete((upToId, failure) -> crash(CrashPoint.AFTER_REMOVAL));
    }

    @Override
    public void close() {}
  }

  /** The real catalog, with crashes before and after it records a step. */
  private final class CrashingCatalog implements Catalog {
    @Override
    public boolean resynchronize(
        int shard,
        HashRange range,
        ArchiveState state,
        long nowMillis,
        long recoveryPointMillis,
        Iterator<Page> pages,
        Predicate<Subject> isForgotten) {
      return catalog.resynchronize(
          shard, range, state, nowMillis, recoveryPointMillis, pages, isForgotten);
    }

    @Override
    public String archiveId() {
      return catalog.archiveId();
    }

    @Override
    public void claim(String archiveId) {
      catalog.claim(archiveId);
    }

    @Override
    public boolean isClaimedBy(String archiveId) {
      return catalog.isClaimedBy(archiveId);
    }

    @Override
    public Optional<ArchivedShard> shard(int shard) {
      return catalog.shard(shard);
    }

    @Override
    public void open(int shard, Incarnation incarnation) {
      catalog.open(shard, incarnation);
    }

    @Override
    public void raiseLevel(int next) {
      catalog.raiseLevel(next);
    }

    @Override
    public void requireRestorable(String archiveId, boolean takesOver) {
      catalog.requireRestorable(archiveId, takesOver);
    }

    @Override
    public RecoveryTables recoveryTables() {
      return catalog.recoveryTables();
    }

    @Override
    public List<ArchivedSubject> subjects(int shard, String afterName, int limit) {
      return catalog.subjects(shard, afterName, limit);
    }

    @Override
    public Map<Subject, List<ReservedRange>> reserved(List<Subject> subjects) {
      return catalog.reserved(subjects);
    }

    @Override
    public void record(ArchiveStep step) {
      crash(CrashPoint.BEFORE_CATALOG);
      catalog.record(step);
      crash(CrashPoint.AFTER_CATALOG);
    }

    @Override
    public void close() {}
  }
}
