package org.raftbroker.storage.postgres;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.retention.Recovery;
import org.raftbroker.storage.ArchiveException;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.Catalog;
import org.raftbroker.storage.Catalog.ArchiveStep;
import org.raftbroker.storage.Catalog.ArchivedShard;
import org.raftbroker.storage.Catalog.ArchivedSubject;
import org.raftbroker.storage.Changes.ReservedRange;
import org.raftbroker.storage.Incarnation;
import org.raftbroker.storage.Password;
import org.raftbroker.storage.RecoveryTables;
import org.raftbroker.storage.StorageCheck;

@Tag("slow")
final class PostgresCatalogTest {
  private static final long NOW = 1_795_880_809_123L;
  private static final Subject ORDERS = new Subject("orders");

  private final PostgresConfig config = TestPostgres.freshConfig(Duration.ofSeconds(30));
  private final PostgresCatalog catalog = new PostgresCatalog(config, "ours", 3);

  @AfterEach
  void close() {
    catalog.close();
  }

  /**
   * Regression test: a restore with a new schema shared the keyspace of the running original, and
   * purged its rows.
   */
  @Test
  void restoreRequiresOriginalCatalogExceptForDrills() {
    catalog.requireRestorable("original", false);
    assertThatThrownBy(() -> catalog.requireRestorable("original", true))
        .hasMessageEndingWith("SET archive_id = 'original'");

    catalog.claim("original");

    catalog.requireRestorable("original", true);
    assertThatThrownBy(() -> catalog.requireRestorable("", true))
        .hasMessageContaining("predates the use of Cassandra");
  }

  @Test
  void firstArchiveToClaimCatalogBecomesOwner() {
    assertThat(catalog.isClaimedBy("ours")).isFalse();

    catalog.claim("ours");

    assertThat(catalog.isClaimedBy("ours")).isTrue();
    assertThatThrownBy(() -> catalog.claim("theirs"))
        .hasMessageContaining("belongs to archive ours");
  }

  /** Regression test: connecting inserted the owner row even if it existed. */
  @Test
  void drillReadsCatalogWithReadOnlyRole() throws SQLException {
    catalog.claim("original");
    catalog.open(0, lifetime(1));
    TestPostgres.sql("CREATE ROLE drill LOGIN PASSWORD 'secret'");
    TestPostgres.sql("GRANT USAGE ON SCHEMA %s TO drill".formatted(config.schema()));
    TestPostgres.sql("GRANT SELECT ON ALL TABLES IN SCHEMA %s TO drill".formatted(config.schema()));
    var readOnly =
        new PostgresConfig(
            config.url(),
            "drill",
            Password.of("secret"),
            config.schema(),
            config.connectTimeout(),
            config.queryTimeout());

    try (PostgresCatalog drill = new PostgresCatalog(readOnly, "ours", 3)) {
      assertThat(drill.isClaimedBy("original")).isTrue();
      assertThat(drill.shard(0)).isPresent();
    }
  }

  /** Regression test: after finalization, a drill could not read the new table. */
  @Test
  void migrationNeedsTheOwnerAndKeepsThePrivilegesOfOtherUsers() throws SQLException {
    catalog.raiseLevel(FeatureLevel.STREAMS);
    TestPostgres.sql("CREATE ROLE \"Other\" LOGIN PASSWORD 'secret'");
    TestPostgres.sql("GRANT USAGE, CREATE ON SCHEMA %s TO \"Other\"".formatted(config.schema()));
    TestPostgres.sql(
        "GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA %s TO \"Other\""
            .formatted(config.schema()));
    var restricted =
        new PostgresConfig(
            config.url(),
            "Other",
            Password.of("secret"),
            config.schema(),
            config.connectTimeout(),
            config.queryTimeout());

    try (PostgresCatalog other = new PostgresCatalog(restricted, "ours", 3)) {
      assertThatThrownBy(() -> other.raiseLevel(FeatureLevel.INCREMENTAL))
          .hasMessageContaining("membership in the role that owns the tables");
      catalog.raiseLevel(FeatureLevel.INCREMENTAL);

      other.recoveryTables().putDelta(HashRange.ALL, 1, 0, new byte[1]);
      assertThat(other.recoveryTables().deltas(withDeltas(1, 1, 1), 0)).hasSize(1);
    }
  }

  @Test
  void schemaScriptPreparesCatalogForUnprivilegedUser() throws SQLException {
    TestPostgres.sql("CREATE ROLE restricted LOGIN PASSWORD 'secret'");
    Duration timeout = Duration.ofSeconds(30);
    var restricted =
        new PostgresConfig(
            TestPostgres.url("raftbroker"),
            "restricted",
            Password.of("secret"),
            "scripted",
            timeout,
            timeout);
    try (PostgresCatalog scripted = new PostgresCatalog(restricted, "test", 1)) {
      TestPostgres.sql(scripted.schema());

      scripted.claim("ours");
      scripted.raiseLevel(FeatureLevel.supported());
      scripted.open(0, lifetime(1));

      assertThat(scripted.check("ours")).allMatch(StorageCheck::passed);
      TestPostgres.sql("REVOKE DELETE ON scripted.subjects FROM restricted");
      assertThat(scripted.check("ours"))
          .anyMatch(check -> check.detail().contains("lacks DELETE on subjects"));
    }
  }

  @Test
  void unopenedShardIsAbsent() {
    assertThat(catalog.shard(0)).isEmpty();
    assertThat(catalog.subjects(0, "", 10)).isEmpty();
    assertThat(reserved(ORDERS)).isEmpty();
  }

  @Test
  void archiveStepRoundTrips() {
    ArchivedSubject orders = archived(ORDERS, 9, 7, 6, -559038737, 5, 4096);
    catalog.open(1, lifetime(1));

    catalog.record(
        new ArchiveStep(
            1,
            lifetime(1),
            -1,
            42,
            List.of(),
            List.of(orders),
            List.of(new ReservedRange(ORDERS, 7, 8)),
            17,
            NOW,
            NOW));

    assertThat(catalog.shard(1)).contains(new ArchivedShard(1, 1, 42, NOW, 17, 1));
    assertThat(catalog.subjects(1, "", 10)).containsExactly(orders);
    assertThat(catalog.subjects(2, "", 10)).isEmpty();
    assertThat(reserved(ORDERS)).containsExactly(new ReservedRange(ORDERS, 7, 8));
  }

  @Test
  void laterArchiveStepNeverShortensReservedRange() {
    catalog.open(0, lifetime(1));
    record(10, List.of(subject("orders", 20, 5)), new ReservedRange(ORDERS, 3, 9));

    record(11, List.of(subject("orders", 20, 6)), new ReservedRange(ORDERS, 3, 4));

    assertThat(catalog.subjects(0, "", 10)).containsExactly(subject("orders", 20, 6));
    assertThat(reserved(ORDERS)).containsExactly(new ReservedRange(ORDERS, 3, 9));
  }

  @Test
  void preSplitArchiveStepDoesNotOverwriteChildShardRows() {
    catalog.open(0, lifetime(1));
    record(10, List.of(subject("orders", 20, 6)));

    record(11, List.of(subject("orders", 19, 5)));

    assertThat(catalog.subjects(0, "", 10)).containsExactly(subject("orders", 20, 6));
  }

  @Test
  void keepsLongestVersionOfDuplicateReservedRange() {
    catalog.open(0, lifetime(1));

    record(1, List.of(), new ReservedRange(ORDERS, 3, 9), new ReservedRange(ORDERS, 3, 12));

    assertThat(reserved(ORDERS)).containsExactly(new ReservedRange(ORDERS, 3, 12));
  }

  @Test
  void ignoresDuplicateAndStaleArchiveSteps() {
    catalog.open(0, lifetime(1));
    record(10, List.of(subject("orders", 20, 8)));
    ArchivedShard recorded = catalog.shard(0).orElseThrow();

    record(10, List.of(subject("orders", 30, 9)), new ReservedRange(ORDERS, 1, 2));
    record(9, List.of(subject("other", 1, 1)));

    assertThat(catalog.shard(0)).contains(recorded);
    assertThat(catalog.subjects(0, "", 10)).containsExactly(subject("orders", 20, 8));
    assertThat(reserved(ORDERS)).isEmpty();
  }

  @Test
  void highestArchivedIndexWinsWithConcurrentLeaders() throws Exception {
    catalog.open(0, lifetime(1));
    for (int round = 0; round < 20; round++) {
      int index = 10 * round;
      together(
          List.of(
              () -> record(index + 1, many(index + 1, 50)),
              () -> record(index + 2, many(index + 2, 50))));

      assertThat(catalog.shard(0).orElseThrow().archivedIndex()).isEqualTo(index + 2);
      assertThat(catalog.subjects(0, "", 100))
          .hasSize(50)
          .allMatch(subject -> subject.archivedId() == index + 2);
    }
  }

  @Test
  void rollsBackFailedArchiveStep() throws SQLException {
    catalog.open(0, lifetime(1));
    TestPostgres.sql(
        "ALTER TABLE %s.subjects ADD CHECK (name <> 's4999')".formatted(config.schema()));

    assertThatThrownBy(() -> record(1, many(1, 6000)))
        .isInstanceOf(ArchiveException.class)
        .hasMessageContaining("rejected the request (SQLSTATE 23514)");

    assertThat(catalog.shard(0).orElseThrow().archivedIndex()).isEqualTo(-1);
    assertThat(catalog.subjects(0, "", 10)).isEmpty();
  }

  @Test
  void newIncarnationStartsEmptyAndFencesOldIncarnation() {
    catalog.open(0, lifetime(1));
    record(10, List.of(subject("orders", 20, 8)));

    catalog.open(0, lifetime(2));

    assertThat(catalog.shard(0)).contains(new ArchivedShard(0, 2, -1, 0, 0, 1));
    assertThatThrownBy(() -> record(11, List.of(subject("orders", 30, 9))))
        .isInstanceOf(ArchiveException.class)
        .hasMessageContaining("another cluster has taken over shard 0")
        .hasMessageContaining("incarnation 2 has started, but this cluster is at incarnation 1");
    assertThatThrownBy(() -> catalog.open(0, lifetime(1)))
        .isInstanceOf(ArchiveException.class)
        .hasMessageContaining("another cluster has taken over shard 0");
    assertThat(catalog.subjects(0, "", 10)).containsExactly(subject("orders", 20, 8));
  }

  @Test
  void distinguishesTwoLogsThatStartSameIncarnation() {
    catalog.open(0, lifetime(1));
    record(5, List.of(archived(ORDERS, 7, 5, 5, 33, 5, 30)));
    Incarnation first = new Incarnation(2, -5);
    Incarnation second = new Incarnation(2, 6);

    catalog.open(0, first);
    assertThatThrownBy(() -> catalog.open(0, second))
        .isInstanceOf(ArchiveException.class)
        .hasMessageContaining("another cluster has taken over shard 0")
        .hasMessageContaining("incarnation 2 has started, with a different Raft log");

    assertThatThrownBy(() ->
            catalog.record(
                new ArchiveStep(0, second, -1, 1, List.of(), List.of(), List.of(), 0, NOW, NOW)))
        .isInstanceOf(ArchiveException.class)
        .hasMessageContaining("another cluster has taken over shard 0");
    catalog.record(new ArchiveStep(0, first, -1, 1, List.of(), List.of(), List.of(), 0, NOW, NOW));
    assertThat(catalog.shard(0).orElseThrow().archivedIndex()).isEqualTo(1);
  }

  @Test
  void recoverySupersedesPreviousIncarnation() {
    catalog.open(0, lifetime(1));
    record(
        5,
        List.of(subject("orders", 20, 20), subject("later", 1, 1)),
        new ReservedRange(ORDERS, 8, 9));
    ArchiveStep ofSplitShard =
        new ArchiveStep(3, lifetime(1), -1, 6, List.of(), List.of(), List.of(), 0, NOW, NOW);
    catalog.record(ofSplitShard);
    var recovered = new Catalog.Page(List.of(subject("orders", 7, 7)), List.of());

    catalog.resynchronize(
        0,
        HashRange.ALL,
        new ArchiveState(Incarnation.ofRecovery(NOW), true),
        NOW + 1,
        NOW + 1,
        List.of(recovered).iterator(),
        subject -> false);

    assertThat(catalog.subjects(0, "", 10)).isEqualTo(recovered.subjects());
    assertThat(reserved(ORDERS)).isEmpty();
    assertThatThrownBy(() -> record(6, List.of())).hasMessageContaining("has taken over shard 0");
    assertThatThrownBy(() -> catalog.record(ofSplitShard))
        .hasMessageContaining("has taken over shard 3");
  }

  @Test
  void discardsOnlySnapshotsOfTheLostHistory() {
    catalog.raiseLevel(FeatureLevel.supported());
    catalog.open(0, new Incarnation(1, 1));
    RecoveryTables tables = catalog.recoveryTables();
    tables.putPage(HashRange.ALL, "page", new byte[1]);
    tables.save(
        new RecoveryTables.Snapshot(HashRange.ALL, 50, List.of("page")), new Incarnation(1, 1));

    tables.discardSnapshots(HashRange.ALL, new Recovery(10, 11, 20, 0, Map.of(), false, false));
    tables.discardSnapshots(HashRange.ALL, new Recovery(50, 51, 90, 0, Map.of(), false, false));
    assertThat(tables.snapshots()).hasSize(1);

    tables.discardSnapshots(HashRange.ALL, new Recovery(40, 41, 90, 0, Map.of(), false, false));
    assertThat(tables.snapshots()).isEmpty();
    assertThat(tables.pageHashes(HashRange.ALL)).isEmpty();
  }

  @Test
  void snapshotHasOnlyItsSavedDeltasAndIsRejectedIfOneIsMissing() {
    RecoveryTables tables = openRecoveryTables();
    tables.putDelta(HashRange.ALL, 7, 0, new byte[] {0});
    tables.save(withDeltas(1, 7, 1), new Incarnation(1, 1));
    tables.putDelta(HashRange.ALL, 7, 2, new byte[] {2});

    assertThatThrownBy(() -> tables.save(withDeltas(2, 7, 3), new Incarnation(1, 1)))
        .hasMessageContaining("interrupted the metadata snapshot");
    assertThat(tables.snapshots()).containsExactly(withDeltas(1, 7, 1));
    assertThat(tables.deltas(withDeltas(1, 7, 1), 0)).containsExactly(new byte[] {0});
    assertThatThrownBy(() -> tables.deltas(withDeltas(2, 7, 3), 0))
        .hasMessageContaining("replaced");
  }

  @Test
  void keepsAReplacedBaseUntilTheCurrentLeaderDeletesIt() {
    RecoveryTables tables = openRecoveryTables();
    for (int base = 1; base <= 2; base++) {
      tables.putDelta(HashRange.ALL, base, 0, new byte[1]);
      tables.save(withDeltas(base, base, 1), new Incarnation(1, 1));
    }

    tables.deleteUnused(withDeltas(1, 1, 1), new Incarnation(1, 1));
    assertThat(tables.deltas(withDeltas(1, 1, 1), 0)).hasSize(1);

    tables.deleteUnused(withDeltas(2, 2, 1), new Incarnation(1, 1));
    assertThat(tables.deltas(withDeltas(2, 2, 1), 0)).hasSize(1);
    assertThatThrownBy(() -> tables.deltas(withDeltas(1, 1, 1), 0))
        .hasMessageContaining("replaced");
  }

  private RecoveryTables openRecoveryTables() {
    catalog.raiseLevel(FeatureLevel.supported());
    catalog.open(0, new Incarnation(1, 1));
    return catalog.recoveryTables();
  }

  private static RecoveryTables.Snapshot withDeltas(long millis, long baseId, int deltas) {
    return new RecoveryTables.Snapshot(
        HashRange.ALL,
        millis,
        List.of(),
        baseId,
        deltas,
        ByteBuffer.allocate(8).putLong(0, millis));
  }

  @Test
  void keepsPreSplitSnapshotUntilBothShardsHaveSnapshots() {
    RecoveryTables tables = catalog.recoveryTables();
    assertThat(tables.snapshots()).as("below feature level 3").isEmpty();
    catalog.claim("archive");
    catalog.open(0, lifetime(1));
    catalog.record(
        new ArchiveStep(3, lifetime(1), -1, 6, List.of(), List.of(), List.of(), 0, NOW, NOW));
    HashRange parent = new HashRange(0, 3);

    saveSnapshot(parent, 1);
    saveSnapshot(parent.kept(), 2);
    assertThat(tables.snapshots())
        .extracting(RecoveryTables.Snapshot::range)
        .containsOnly(parent, parent.kept());
    IntStream.rangeClosed(3, 5).forEach(time -> saveSnapshot(parent.child(), time));

    assertThat(tables.snapshots())
        .extracting(RecoveryTables.Snapshot::range)
        .containsOnly(parent.kept(), parent.child());
    assertThat(tables.pageHashes(parent)).isEmpty();
    assertThat(tables.pageHashes(parent.child())).containsOnly("page 4", "page 5");
  }

  private void saveSnapshot(HashRange range, long timeMillis) {
    String hash = "page " + timeMillis;
    catalog.recoveryTables().putPage(range, hash, new byte[1]);
    catalog
        .recoveryTables()
        .save(new RecoveryTables.Snapshot(range, timeMillis, List.of(hash)), lifetime(1));
  }

  @Test
  void archivingOnlyReservedIdsKeepsLastMessage() {
    catalog.open(0, lifetime(1));
    record(5, List.of(archived(ORDERS, 3, 3, 3, 33, 3, 30)));

    record(6, List.of(archived(ORDERS, 9, 9, 0, 0, 3, 30)));

    assertThat(catalog.subjects(0, "", 10)).containsExactly(archived(ORDERS, 9, 9, 3, 33, 3, 30));
  }

  @Test
  void latestArchiveStepDeterminesSubjectSettings() {
    SubjectSettings settings = new SubjectSettings(60, 1024, 5_000_000_000L, 3600, 1L << 40);
    catalog.open(0, lifetime(1));
    record(1, List.of(new ArchivedSubject(ORDERS, 9, 9, 9, 1, 9, 90, 1, NOW - 5, settings)));
    record(
        2,
        List.of(
            new ArchivedSubject(ORDERS, 9, 9, 9, 1, 9, 90, 4, NOW - 5, SubjectSettings.DEFAULT)));
    record(3, List.of(new ArchivedSubject(ORDERS, 9, 9, 9, 1, 9, 90, 4, NOW - 5, settings)));

    assertThat(catalog.subjects(0, "", 10))
        .containsExactly(new ArchivedSubject(ORDERS, 9, 9, 9, 1, 9, 90, 4, NOW - 5, settings));
  }

  @Test
  void deletedSubjectKeepsItsIdsUntilRecreated() {
    catalog.open(0, lifetime(1));
    ArchivedSubject deleted =
        new ArchivedSubject(ORDERS, 9, 9, 9, 1, 9, 90, 10, 0, SubjectSettings.DEFAULT);
    ArchivedSubject created =
        new ArchivedSubject(ORDERS, 10, 10, 10, 2, 10, 99, 10, NOW, SubjectSettings.DEFAULT);

    record(1, List.of(deleted));
    assertThat(catalog.subjects(0, "", 10)).containsExactly(deleted);

    record(2, List.of(created));
    assertThat(catalog.subjects(0, "", 10)).containsExactly(created);
  }

  @Test
  void reopeningIncarnationPreservesItsProgress() {
    catalog.open(0, lifetime(1));
    record(10, List.of());

    catalog.open(0, lifetime(1));

    assertThat(catalog.shard(0).orElseThrow().archivedIndex()).isEqualTo(10);
  }

  @Test
  void rejectsArchiveStepOfUninitializedIncarnation() {
    assertThatThrownBy(() -> record(1, List.of()))
        .isInstanceOf(ArchiveException.class)
        .hasMessageContaining("has no record of");
  }

  @Test
  void pagesSubjectsInByteOrder() {
    catalog.open(0, lifetime(1));
    List<String> names =
        List.of("a", "B", "b", "a.b", "a-b", "Z", "é", "\uFFEE", "😀", "~", "0", "a'b");
    record(1, names.stream().map(name -> subject(name, 1, 1)).toList());

    List<String> read = new ArrayList<>();
    String after = "";
    while (true) {
      List<ArchivedSubject> page = catalog.subjects(0, after, 5);
      page.forEach(subject -> read.add(subject.subject().name()));
      if (page.size() < 5) {
        break;
      }
      after = read.getLast();
    }

    Comparator<String> byBytes =
        (left, right) ->
            Arrays.compareUnsigned(
                left.getBytes(StandardCharsets.UTF_8), right.getBytes(StandardCharsets.UTF_8));
    assertThat(read).containsExactlyElementsOf(names.stream().sorted(byBytes).toList());
  }

  @Test
  void subjectNamesCannotInjectSql() {
    List<String> names =
        List.of(
            "a');DELETE\\sFROM(subjects);--",
            "a\";--",
            "a$$b$$",
            "{a,b}",
            "{\"a\",NULL}",
            "NULL",
            "a\\",
            "a\\'",
            "?",
            "a${schema}",
            "%s",
            "日本語",
            "😀".repeat(63) + "abc");
    catalog.open(0, lifetime(1));

    record(
        1,
        names.stream().map(name -> subject(name, 3, 2)).toList(),
        names.stream()
            .map(name -> new ReservedRange(new Subject(name), 3, 3))
            .toArray(ReservedRange[]::new));

    assertThat(catalog.subjects(0, "", 100))
        .extracting(subject -> subject.subject().name())
        .containsExactlyInAnyOrderElementsOf(names);
    for (String name : names) {
      assertThat(reserved(new Subject(name))).as(name).hasSize(1);
    }
  }

  @Test
  void recordsTenThousandSubjectsInOneStep() {
    catalog.open(0, lifetime(1));
    int index = 0;
    for (int size : new int[] {1, 100, 10_000}) {
      long best = Long.MAX_VALUE;
      for (int round = 0; round < 5; round++) {
        index++;
        long start = System.nanoTime();
        record(index, many(index, size));
        best = Math.min(best, System.nanoTime() - start);
      }
      System.out.printf("step with %,6d subjects: %.1f ms%n", size, best / 1e6);
    }

    assertThat(catalog.shard(0).orElseThrow().subjects()).isEqualTo(10_000);
    assertThat(catalog.subjects(0, "", 20_000)).hasSize(10_000);
  }

  @Test
  void concurrentlyStartingNodesShareOneSchema() throws Exception {
    List<PostgresCatalog> nodes =
        IntStream.range(0, 6).mapToObj(i -> new PostgresCatalog(config, "ours", 3)).toList();

    together(
        nodes.stream()
            .map(node ->
                (Callable<Object>)
                    () -> {
                      node.open(0, lifetime(1));
                      return node.shard(0);
                    })
            .toList());

    nodes.forEach(PostgresCatalog::close);
    assertThat(catalog.shard(0)).isPresent();
    assertThat(TestPostgres.sql("SELECT count(*) FROM " + config.schema() + ".cluster"))
        .isEqualTo("1");
  }

  @Test
  void concurrentCallsShareOneConnectionAttempt() throws Exception {
    together(
        IntStream.range(0, 8)
            .mapToObj(i -> (Callable<Object>) () -> catalog.shard(i % 3))
            .toList());

    assertThat(
            TestPostgres.sql(
                "SELECT max(times) FROM (SELECT count(*) AS times FROM "
                    + config.schema()
                    + ".flyway_schema_history WHERE version IS NOT NULL GROUP BY version) AS each"))
        .isEqualTo("1");
  }

  @Test
  void createsTablesOnlyWhenTheirFeatureLevelIsReached() throws Exception {
    String exists = "SELECT count(to_regclass('" + config.schema() + ".of_level_90'))";
    catalog.open(0, lifetime(1));
    catalog.raiseLevel(89);
    assertThat(TestPostgres.sql(exists)).isEqualTo("0");

    catalog.raiseLevel(90);

    assertThat(TestPostgres.sql(exists)).isEqualTo("1");
    try (PostgresCatalog restarted = new PostgresCatalog(config, "ours", 3)) {
      assertThat(restarted.shard(0)).isPresent();
    }
  }

  @Test
  void rejectsSchemaOfAnotherCluster() {
    catalog.open(0, lifetime(1));

    try (PostgresCatalog theirs = new PostgresCatalog(config, "theirs", 3);
        PostgresCatalog resized = new PostgresCatalog(config, "ours", 5)) {
      assertThatThrownBy(() -> theirs.shard(0))
          .isInstanceOf(ArchiveException.class)
          .hasMessageContaining("belongs to cluster \"ours\" with 3 shards")
          .hasMessageContaining("this node belongs to \"theirs\" with 3")
          .hasMessageContaining("set postgres.schema");
      assertThatThrownBy(() -> resized.open(0, lifetime(1)))
          .isInstanceOf(ArchiveException.class)
          .hasMessageContaining("with 3 shards, but this node belongs to \"ours\" with 5");
    }
  }

  @Test
  void tablesAndColumnsHaveComments() throws SQLException {
    catalog.shard(0);

    String unexplained =
        TestPostgres.sql(
            """
            SELECT string_agg(c.relname || '.' || coalesce(a.attname, ''), ', ')
            FROM pg_class c JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0
            WHERE c.relnamespace = '%s'::regnamespace AND c.relkind = 'r'
              AND c.relname <> 'flyway_schema_history'
              AND (col_description(c.oid, a.attnum) IS NULL OR obj_description(c.oid) IS NULL)\
            """
                .formatted(config.schema()));

    assertThat(unexplained).isNull();
    assertThat(
            TestPostgres.sql(
                "SELECT obj_description('%s.subjects'::regclass)".formatted(config.schema())))
        .startsWith("Every subject");
  }

  private List<ReservedRange> reserved(Subject subject) {
    return catalog.reserved(List.of(subject)).getOrDefault(subject, List.of());
  }

  /** Returns an incarnation with the given number and a fixed log ID. */
  private static Incarnation lifetime(long number) {
    return new Incarnation(number, 77);
  }

  private Object record(long index, List<ArchivedSubject> subjects, ReservedRange... runs) {
    catalog.record(
        new ArchiveStep(
            0, lifetime(1), -1, index, List.of(), subjects, List.of(runs), 0, NOW, NOW));
    return index;
  }

  private static List<ArchivedSubject> many(long archivedId, int count) {
    return IntStream.range(0, count)
        .mapToObj(i -> subject("s" + i, 1_000_000, archivedId))
        .toList();
  }

  private static ArchivedSubject subject(String name, long lastId, long archivedId) {
    return archived(
        new Subject(name), lastId, archivedId, archivedId, (int) archivedId, archivedId, 100);
  }

  private static ArchivedSubject archived(
      Subject subject,
      long lastId,
      long archivedId,
      long archivedMessageId,
      int archivedChecksum,
      long messages,
      long bytes) {
    return new ArchivedSubject(
        subject,
        lastId,
        archivedId,
        archivedMessageId,
        archivedChecksum,
        messages,
        bytes,
        1,
        NOW,
        SubjectSettings.DEFAULT);
  }

  /** Runs all calls concurrently, and fails with the first failure. */
  private static void together(List<Callable<Object>> calls) throws Exception {
    ExecutorService threads = Executors.newFixedThreadPool(calls.size());
    CyclicBarrier barrier = new CyclicBarrier(calls.size());
    try {
      List<Future<Object>> futures = new ArrayList<>();
      for (Callable<Object> call : calls) {
        futures.add(
            threads.submit(() -> {
              barrier.await();
              return call.call();
            }));
      }
      for (Future<Object> future : futures) {
        future.get();
      }
    } finally {
      threads.shutdown();
    }
  }
}
