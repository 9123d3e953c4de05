package org.raftbroker.storage.cassandra;

import static java.util.stream.Collectors.toMap;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.raftbroker.storage.cassandra.Messages.NEVER;
import static org.raftbroker.storage.cassandra.Messages.message;
import static org.raftbroker.storage.cassandra.Messages.messages;

import com.datastax.oss.driver.api.core.CqlSession;
import com.datastax.oss.driver.api.core.cql.Row;
import com.google.protobuf.ByteString;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.RandomMessages;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.DamagedMessageException;
import org.raftbroker.storage.MessageRange;
import org.raftbroker.storage.RangeSize;
import org.raftbroker.storage.StorageCheck;
import org.raftbroker.time.SystemScheduler;

/** Tests with a real Cassandra. Each test uses its own subjects. */
@ExtendWith(WithCassandra.class)
@Tag("slow")
final class CassandraArchiveTest {
  private static final int ALL = Integer.MAX_VALUE;
  private static final int LARGE = 5 * 1024 * 1024;

  private static CassandraConfig config;
  private static CassandraArchive archive;
  private static CqlSession session;

  @BeforeAll
  static void connect(CassandraServer server) {
    config = server.config();
    archive = server.archive(config);
    archive.claim("ours", true, FeatureLevel.supported()).join();
    session = server.session();
  }

  @AfterAll
  static void close() {
    archive.close();
    session.close();
  }

  @Test
  void allMessageVariantsRoundTrip() {
    RandomMessages.forEachSeed(
        20,
        random -> {
          RandomMessages shapes = new RandomMessages(random);
          Subject subject = new Subject("shapes.s" + random.nextLong(1L << 50));
          List<StoredMessage> written = new ArrayList<>();
          for (long id = 1; id <= 20; id++) {
            written.add(message(shapes.message(subject), id, 1_000 + id, NEVER));
          }

          write(written);

          assertSame(read(subject, 1, 20, ALL), written, 20);
          for (StoredMessage message : written) {
            assertThat(fetch(subject, message.id()).frame()).isEqualTo(message.frame());
          }
        });
  }

  @Test
  void readOfAKnownSizeJoinsItsBucketsInOrderAndWithinItsLimit() {
    Subject subject = new Subject("sized");
    List<StoredMessage> written = new ArrayList<>(messages(subject, 1_000, 2_047));
    written.addAll(messages(subject, 3_500, 4_500));
    write(written);
    int bytes = written.stream().mapToInt(message -> message.frame().length).sum();
    RangeSize size = RangeSize.within(bytes, written.size());

    assertSame(archive.read(subject, 1, 5_000, bytes + 1, size).join(), written, 5_000);
    MessageRange part = archive.read(subject, 1, 5_000, bytes * 3 / 4, size).join();
    assertSame(
        part,
        written.stream().filter(one -> one.id() <= part.completeTo()).toList(),
        part.completeTo());
    assertThat(part.completeTo()).isBetween(3_500L, 4_400L);
  }

  @Test
  void storesManySmallSubjectsThatShareBatches() {
    List<StoredMessage> written =
        IntStream.range(0, 300)
            .mapToObj(n -> message(new Subject("shared." + n), 1 + 7L * n, 1, NEVER, 3 * n))
            .toList();

    write(written);

    assertThat(written)
        .allSatisfy(
            one -> assertSame(read(one.subject(), 1, one.id(), ALL), List.of(one), one.id()));
  }

  /** Regression test: with TTLs or headers, nearly every shared batch caused a warning. */
  @ParameterizedTest
  @ValueSource(ints = {0, 20, 100})
  void sharedBatchesCauseNoWarning(int headerCount, CassandraServer server) {
    Map<String, String> headers =
        IntStream.range(0, headerCount).boxed().collect(toMap(String::valueOf, n -> ""));
    long now = System.currentTimeMillis();
    List<StoredMessage> written = new ArrayList<>();
    for (int n = 0; n < 2_000; n++) {
      var subject = new Subject("quiet." + headerCount + "." + n);
      ByteString body = ByteString.copyFrom(new byte[n / 2]);
      var delayed = NewMessages.of(subject, body, 0, headers, null, NewMessage.ANY_HEAD, 500);
      written.add(message(delayed, 1, now, now + 3_600_000));
    }

    write(written);

    assertThat(server.logFile())
        .content()
        .doesNotContain("exceeding specified threshold", "Unlogged batch covering");
  }

  @Test
  void storesAllFieldsInReadableColumns() {
    Subject subject = new Subject("headers");
    long expires = System.currentTimeMillis() + 3_600_000;
    StoredMessage written =
        message(
            NewMessages.of(
                subject,
                ByteString.copyFromUtf8("body"),
                0,
                Map.of("a", "1", "ä", "😀"),
                null,
                NewMessage.ANY_HEAD,
                500),
            7,
            1_000,
            expires);

    write(List.of(written));

    StoredMessage found = fetch(subject, 7);
    assertThat(found.frame()).isEqualTo(written.frame());
    assertThat(found.expiresAtMillis()).isEqualTo(expires);
    Row row =
        row(
            "SELECT id, published_at, blobAsText(body), headers, deliver_at, frame FROM %s.messages"
                + " WHERE subject = 'headers' AND bucket = 0");
    assertThat(IntStream.range(0, row.size()).mapToObj(row::getObject))
        .containsExactly(
            7L,
            Instant.ofEpochMilli(1_000),
            "body",
            Map.of("a", "1", "ä", "😀"),
            Instant.ofEpochMilli(1_500),
            null);
  }

  @Test
  void readingUnwrittenIdsReturnsNothing() {
    Subject subject = new Subject("empty");

    assertThat(messageOrNull(subject, 1)).isNull();
    assertSame(read(subject, 1, 1_000_000_000_000L, ALL), List.of(), 1_000_000_000_000L);
    assertThat(firstIdAtOrAfter(subject, 1_000, 0)).isEqualTo(1);
    write(List.of());
  }

  @Test
  void writesAreIdempotent() {
    Subject subject = new Subject("again");
    List<StoredMessage> written = messages(subject, 1, 2_000);

    write(written);
    write(written.subList(500, 1_500));
    write(written);

    assertSame(read(subject, 1, 2_000, ALL), written, 2_000);
  }

  @Test
  void lateRewriteDoesNotUndoPurge() {
    Subject subject = new Subject("purged");
    long published = System.currentTimeMillis();
    List<StoredMessage> written = List.of(message(subject, 1, published, NEVER, 10));
    write(written);
    session.execute(
        "DELETE FROM "
            + config.keyspace()
            + ".messages USING TIMESTAMP "
            + (published + 1) * 1000
            + " WHERE subject = 'purged' AND bucket = 0");

    write(written);

    assertThat(messageOrNull(subject, 1)).isNull();
  }

  @Test
  void removesExactlyTheRangeWithItsPartsAndIndexRows() {
    Subject subject = new Subject("removed");
    List<StoredMessage> written = new ArrayList<>(messages(subject, 1, 2_500));
    written.set(99, message(subject, 100, 100, NEVER, LARGE));
    write(written);

    assertThat(removeAll(subject, 1, 2_100)).isEqualTo(2_100);

    assertSame(read(subject, 1, 2_500, ALL), written.subList(2_100, 2_500), 2_500);
    assertThat(count("messages", "removed", "bucket = 0")).isZero();
    assertThat(count("messages", "removed", "bucket = 1")).isZero();
    assertThat(count("large_frames", "removed", "id = 100")).isZero();
    assertThat(count("buckets", "removed", "epoch = 0")).as("buckets in the index").isEqualTo(1);

    assertThat(removeAll(subject, 2_101, 2_400)).isEqualTo(2_400);
    assertThat(count("messages", "removed", "bucket = 2")).isEqualTo(100);
  }

  @Test
  void fullRemovalLeavesNoRowsAndIsIdempotent() {
    Subject subject = new Subject("emptied");
    List<StoredMessage> written = new ArrayList<>(messages(subject, 1, 1_500));
    written.set(1_399, message(subject, 1_400, 1_400, NEVER, LARGE));
    write(written);

    assertThat(removeAll(subject, 1, 1_500)).isEqualTo(1_500);
    assertThat(removeAll(subject, 1, 1_500)).isEqualTo(1_500);
    write(written); // simulates a late write from a stale leader

    assertSame(read(subject, 1, 1_500, ALL), List.of(), 1_500);
    assertThat(count("large_frames", "emptied", "id = 1400")).isZero();
    write(messages(subject, 1_501, 1_502));
    assertSame(read(subject, 1, 2_000, ALL), messages(subject, 1_501, 1_502), 2_000);
  }

  /**
   * Regression test: with time-window compaction, deleting old messages never freed their disk
   * space.
   */
  @Test
  void migratesToLeveledCompactionAtFeatureLevel3(CassandraServer server) {
    CassandraConfig own = server.config();
    String query =
        "SELECT compaction FROM system_schema.tables WHERE keyspace_name = '%s' AND table_name = 'messages'"
            .formatted(own.keyspace());
    try (CassandraArchive old = server.archive(own)) {
      session.execute(
          "ALTER TABLE "
              + own.keyspace()
              + ".messages WITH compaction = {'class': 'TimeWindowCompactionStrategy'}");

      old.claim("ours", false, FeatureLevel.supported()).join();
    }

    assertThat(row(query).getFormattedContents()).contains("LeveledCompactionStrategy");
  }

  /** Regression test: each finished job left two index rows behind. */
  @ParameterizedTest
  @ValueSource(ints = {1, 2_500})
  void removingSubjectDeletesAllItsRows(int messages) {
    Subject subject = new Subject("job.of" + messages);
    long firstId = Buckets.firstId(Buckets.EPOCH_BUCKETS) - 1_000;
    long lastId = firstId + messages - 1;
    archive.write(messages(subject, firstId, lastId), any -> firstId, 0).join();
    assertSame(read(subject, firstId, lastId, ALL), messages(subject, firstId, lastId), lastId);

    for (long removed = firstId - 1; removed < lastId; ) {
      removed =
          archive.remove(subject, removed + 1, lastId, true, System.currentTimeMillis()).join();
    }

    for (String table : List.of("messages", "buckets", "epochs")) {
      assertThat(
              row("SELECT count(*) FROM %s."
                      + table
                      + " WHERE subject = '"
                      + subject
                      + "' ALLOW FILTERING")
                  .getLong(0))
          .as(table)
          .isZero();
    }
  }

  @Test
  void repairOverridesAccidentalDeletion() {
    Subject subject = new Subject("repaired");
    List<StoredMessage> written =
        List.of(message(subject, 1, 1, NEVER, LARGE), message(subject, 2));
    write(written);
    session.execute(
        "DELETE FROM "
            + config.keyspace()
            + ".large_frames WHERE subject = 'repaired' AND id = 1 AND part = 2");
    assertSame(archive.readIntact(subject, 1, 2, ALL).join(), written.subList(1, 2), 2);

    archive.rewrite(written, any -> 1, System.currentTimeMillis() + 1).join();

    assertSame(read(subject, 1, 2, ALL), written, 2);
  }

  @Test
  void rejectsAnotherClusterBeforeItReadsOrWrites() {
    var foreign = new KeyspaceOwner("theirs", KeyspaceOwner.Claim.RECORDED, 1);
    try (CassandraArchive other =
        CassandraArchive.connect(
            config, () -> foreign, SystemScheduler.create("test", 1), 4 << 20)) {
      for (Supplier<CompletableFuture<?>> call :
          List.<Supplier<CompletableFuture<?>>>of(
              other::refresh,
              () -> other.claim("theirs", true, FeatureLevel.supported()),
              () -> other.message(new Subject("any"), 1),
              () -> other.write(messages(new Subject("foreign"), 1, 1), any -> 1, 0))) {
        assertThat(call.get())
            .failsWithin(Duration.ofMinutes(1))
            .withThrowableThat()
            .withMessageContaining("belongs to archive ours");
      }
    }
  }

  /**
   * Regression test: a restarted node failed reads during its first seconds, although it reported
   * ready.
   */
  @Test
  void readWaitsForInitialConnection() {
    var owner = new KeyspaceOwner("ours", KeyspaceOwner.Claim.OPTIONAL, 1);
    try (CassandraArchive starting =
        CassandraArchive.connect(config, () -> owner, SystemScheduler.create("test", 1), 4 << 20)) {
      assertThat(starting.message(new Subject("any"), 1)).succeedsWithin(Duration.ofMinutes(1));
    }
  }

  /**
   * Regression test: a broker that initially saw only one of three Cassandra nodes created a
   * keyspace with one replica.
   */
  @Test
  void doesNotLowerReplicationFactorToVisibleNodeCount(CassandraServer server) {
    var three = new KeyspaceOwner("ours", KeyspaceOwner.Claim.OPTIONAL, 3);
    try (CassandraArchive fresh =
            CassandraArchive.connect(
                server.config(), () -> three, SystemScheduler.create("test", 1), 4 << 20);
        CassandraArchive grown =
            CassandraArchive.connect(
                config, () -> three, SystemScheduler.create("test", 1), 4 << 20)) {
      grown.refresh().join();

      assertThat(fresh.create())
          .failsWithin(Duration.ofMinutes(1))
          .withThrowableThat()
          .withMessageContaining("cassandra.replicationFactor");
      assertThat(grown.replicationShortfall()).contains("keeps 1 of the 3 required copies");
      assertThat(archive.replicationShortfall()).isNull();
    }
  }

  @Test
  void schemaScriptCreatesUsableKeyspace(CassandraServer server) {
    var owner = new KeyspaceOwner("scripted", KeyspaceOwner.Claim.RECORDED, 1);
    try (CassandraArchive scripted =
        CassandraArchive.connect(
            server.config(), () -> owner, SystemScheduler.create("test", 1), 4 << 20)) {
      // Skip GRANT statements, because the test server has no authorizer.
      scripted
          .schema(FeatureLevel.supported())
          .lines()
          .filter(line -> !line.startsWith("GRANT"))
          .forEach(session::execute);

      assertThat(scripted.check()).hasSize(3).allMatch(StorageCheck::passed);
    }
  }

  /**
   * Regression test: these rows were lost when Cassandra nodes joined without streaming, which
   * stopped archiving.
   */
  @Test
  void connectedNodeRestoresLostOwnerAndVersionRows(CassandraServer server) {
    CassandraConfig own = server.config();
    var owner = new KeyspaceOwner("renewed", KeyspaceOwner.Claim.RECORDED, 1);
    try (CassandraArchive connected =
        CassandraArchive.connect(own, () -> owner, SystemScheduler.create("test", 1), 4 << 20)) {
      connected
          .schema(FeatureLevel.supported())
          .lines()
          .filter(line -> !line.startsWith("GRANT"))
          .forEach(session::execute);
      connected.claim("renewed", false, FeatureLevel.supported()).join();

      for (String table : List.of(own.keyspace() + ".owner", own.keyspace() + ".schema_version")) {
        session.execute("TRUNCATE " + table);

        await()
            .atMost(Duration.ofMinutes(1))
            .until(() -> session.execute("SELECT * FROM " + table).one() != null);
      }
      assertThat(connected.check()).allMatch(StorageCheck::passed);
    }
  }

  @Test
  void removalFindsBucketsWhoseIndexRowsAreLost() {
    Subject subject = new Subject("removed.unindexed");
    long lastId = Buckets.firstId(40);
    for (long id = 1; id < lastId; id += Buckets.BUCKET_IDS) {
      archive.write(messages(subject, id, id), any -> lastId, 0).join();
    }
    assertThat(count("buckets", subject.name(), "bucket >= 0 ALLOW FILTERING")).isZero();

    removeAll(subject, 1, lastId);

    assertThat(count("messages", subject.name(), "bucket >= 0 ALLOW FILTERING")).isZero();
  }

  @Test
  void removalSkipsGapsOfAnySize() {
    Subject subject = new Subject("removed.holes");
    write(messages(subject, 5, 5));
    write(messages(subject, 7_000_000_000_000L, 7_000_000_000_000L));

    assertThat(removeAll(subject, 1, 8_000_000_000_000L)).isEqualTo(8_000_000_000_000L);

    assertSame(read(subject, 1, 8_000_000_000_000L, ALL), List.of(), 8_000_000_000_000L);
  }

  /** Removes messages in several calls, like the archiver, and returns the last removed ID. */
  private static long removeAll(Subject subject, long fromId, long toId) {
    long removed = fromId - 1;
    while (removed < toId) {
      long upToId =
          archive.remove(subject, removed + 1, toId, false, System.currentTimeMillis()).join();
      assertThat(upToId).isGreaterThan(removed);
      removed = upToId;
    }
    return removed;
  }

  private static long count(String table, String subject, String where) {
    return row("SELECT count(*) FROM "
            + config.keyspace()
            + "."
            + table
            + " WHERE subject = '"
            + subject
            + "' AND "
            + where)
        .getLong(0);
  }

  @ParameterizedTest
  @ValueSource(
      ints = {
        0,
        Buckets.INLINE_BYTES - 100,
        Buckets.INLINE_BYTES + 100,
        Buckets.PART_BYTES - 30,
        Buckets.PART_BYTES,
        Buckets.PART_BYTES + 100,
        LARGE
      })
  void framesOfAnySizeRoundTrip(int bodyBytes) {
    Subject subject = new Subject("large.b" + bodyBytes);
    List<StoredMessage> written =
        List.of(
            message(subject, 1),
            message(subject, 2, 2, NEVER, bodyBytes),
            message(subject, 3, 3, NEVER, bodyBytes),
            message(subject, 4));

    write(written);

    assertThat(fetch(subject, 2).frame()).isEqualTo(written.get(1).frame());
    assertSame(read(subject, 1, 4, ALL), written, 4);
    assertSame(read(subject, 2, 4, 1), written.subList(1, 2), 2);
  }

  @Test
  void readFailsIfLargeFrameIsMissingAPart() {
    Subject subject = new Subject("damaged");
    write(List.of(message(subject, 1, 1, NEVER, LARGE)));
    session.execute(
        "DELETE FROM "
            + config.keyspace()
            + ".large_frames WHERE subject = 'damaged' AND id = 1 AND part = 2");

    assertThat(archive.message(subject, 1))
        .failsWithin(Duration.ofSeconds(20))
        .withThrowableThat()
        .withMessageContaining("message 1 of \"damaged\", but part 2");
  }

  /**
   * Regression test: a row without content was served as an empty message, and could not be
   * repaired.
   */
  @ParameterizedTest
  @ValueSource(
      strings = {"body=null", "published_at=null", "headers=null", "frame=0xffff", "parts=1"})
  void damagedRowIsReportedAndRepairable(String damage) {
    Subject subject = new Subject("damage." + damage);
    write(messages(subject, 1, 3));
    session.execute(
        "UPDATE %s.messages SET %s WHERE subject = '%s' AND bucket = 0 AND id = 1"
            .formatted(config.keyspace(), damage, subject));

    assertThat(archive.message(subject, 1))
        .failsWithin(Duration.ofSeconds(20))
        .withThrowableThat()
        .withCauseInstanceOf(DamagedMessageException.class);
    assertSame(archive.readIntact(subject, 1, 3, ALL).join(), messages(subject, 2, 3), 3);

    archive.rewrite(messages(subject, 1, 1), any -> 1, System.currentTimeMillis() + 1).join();

    assertSame(read(subject, 1, 3, ALL), messages(subject, 1, 3), 3);
  }

  /**
   * Regression test: skipping a lost bucket also skipped all later buckets if the index was lost as
   * well.
   */
  @Test
  void findsMessagesWhoseIndexRowsAreLost() {
    Subject subject = new Subject("unindexed");
    List<StoredMessage> written = messages(subject, 5_000, 5_000);
    write(written);

    session.execute(
        "DELETE FROM %s.buckets USING TIMESTAMP %s WHERE subject = 'unindexed' AND epoch = 0"
            .formatted(config.keyspace(), Lifetime.NEVER_MICROS));

    assertSame(archive.readIntact(subject, 1, 9_000, 1).join(), written, 5_000);
  }

  @Test
  void readSpansBucketsAndGapsOfAnySize() {
    Subject subject = new Subject("holes");
    List<StoredMessage> written = new ArrayList<>();
    written.addAll(messages(subject, 1_020, 1_030)); // spans a bucket boundary
    written.addAll(messages(subject, 5_000, 5_001));
    written.addAll(messages(subject, 16_777_215, 16_777_217)); // spans an epoch boundary
    written.addAll(messages(subject, 1_000_000_000, 1_000_000_000));
    written.addAll(messages(subject, 7_000_000_000_000L, 7_000_000_000_001L));

    write(written);

    assertSame(read(subject, 1, 8_000_000_000_000L, ALL), written, 8_000_000_000_000L);
    assertSame(
        read(subject, 1_025, 5_000, ALL),
        written.subList(5, written.indexOf(at(written, 5_001))),
        5_000);
    assertSame(read(subject, 6_000, 16_777_000, ALL), List.of(), 16_777_000);
    assertSame(
        read(subject, 16_777_218, 1_000_000_000, ALL),
        List.of(at(written, 1_000_000_000)),
        1_000_000_000);
  }

  @Test
  void readStopsAtMaxBytesAndReportsItsEndPosition() {
    Subject subject = new Subject("bounded");
    List<StoredMessage> written = messages(subject, 1, 3_000);
    write(written);
    int each = written.get(0).frame().length;

    for (int round = 0; round < 3; round++) { // later rounds use cached frame sizes
      assertSame(read(subject, 1, 3_000, 1), written.subList(0, 1), 1);
      assertThat(read(subject, 1, 3_000, 10 * each).completeTo()).isBetween(9L, 11L);
      MessageRange run = read(subject, 100, 3_000, 2_000 * each);
      assertThat(run.completeTo()).isBetween(2_000L, 2_110L);
      assertSame(run, written.subList(99, (int) run.completeTo()), run.completeTo());
      assertSame(read(subject, 2_990, 3_000, ALL), written.subList(2_989, 3_000), 3_000);
      assertSame(read(subject, 3_000, 4_000, ALL), written.subList(2_999, 3_000), 4_000);
    }
  }

  @Test
  void consecutiveReadsReturnEveryMessageOnce() {
    Subject subject = new Subject("replay");
    List<StoredMessage> written = new ArrayList<>();
    LongStream.rangeClosed(1, 10_000)
        .filter(id -> id % 7 != 0 && (id < 3_000 || id > 6_000))
        .forEach(id -> written.add(message(subject, id, id, NEVER, (int) (id % 900))));
    write(written);

    List<StoredMessage> found = new ArrayList<>();
    for (long from = 1; from <= 10_000; ) {
      MessageRange run = read(subject, from, 10_000, 20_000);
      assertThat(run.completeTo()).isGreaterThanOrEqualTo(from);
      found.addAll(run.messages());
      from = run.completeTo() + 1;
    }

    assertSame(new MessageRange(found, 10_000), written, 10_000);
  }

  @Test
  void searchByTimeReturnsIdAfterLastOlderMessage() {
    Subject subject = new Subject("times");
    List<StoredMessage> written =
        List.of(
            message(subject, 3, 1_000, NEVER, 10),
            message(subject, 4, 1_000, NEVER, 10),
            message(subject, 5, 2_000, NEVER, 70_000),
            message(subject, 2_000, 3_000, NEVER, 10),
            message(subject, 50_000_000, 4_000, NEVER, 10));
    write(written);

    assertThat(firstIdAtOrAfter(subject, 60_000_000, 0)).isEqualTo(1);
    assertThat(firstIdAtOrAfter(subject, 60_000_000, 1_000)).isEqualTo(1);
    assertThat(firstIdAtOrAfter(subject, 60_000_000, 1_001)).isEqualTo(5);
    assertThat(firstIdAtOrAfter(subject, 60_000_000, 2_000)).isEqualTo(5);
    assertThat(firstIdAtOrAfter(subject, 60_000_000, 2_500)).isEqualTo(6);
    assertThat(firstIdAtOrAfter(subject, 60_000_000, 4_000)).isEqualTo(2_001);
    assertThat(firstIdAtOrAfter(subject, 60_000_000, 4_001)).isEqualTo(50_000_001);
    assertThat(firstIdAtOrAfter(subject, 40_000_000, 4_001)).isEqualTo(2_001);
  }

  @Test
  void rowTtlExceedsMessageLifetimeByAtMostOneSixteenth() {
    Subject subject = new Subject("ttl");
    long now = System.currentTimeMillis();

    archive
        .write(
            List.of(
                message(subject, 1, now, now + 100_000, 10),
                message(subject, 2, now, NEVER, 10),
                message(subject, 3, now, now + 70L * 365 * 86_400_000, 10),
                message(subject, 4, now, now + 200_000, 70_000)),
            any -> 1,
            now)
        .join();

    assertThat(
            row("SELECT TTL(body) FROM %s.messages WHERE subject='ttl' AND bucket=0 AND id=1")
                .getInt(0))
        .isBetween(80, 108);
    assertThat(
            row("SELECT TTL(body) FROM %s.messages WHERE subject='ttl' AND bucket=0 AND id=2")
                .isNull(0))
        .isTrue();
    assertThat(
            row("SELECT TTL(body) FROM %s.messages WHERE subject='ttl' AND bucket=0 AND id=3")
                .isNull(0))
        .isTrue();
    assertThat(
            row("SELECT TTL(parts) FROM %s.messages WHERE subject='ttl' AND bucket=0 AND id=4")
                .getInt(0))
        .isBetween(180, 214);
    assertThat(
            row("SELECT TTL(body) FROM %s.large_frames WHERE subject='ttl' AND id=4 AND part=0")
                .getInt(0))
        .isBetween(182, 216);
  }

  @Test
  void doesNotWriteExpiredMessage() {
    Subject subject = new Subject("late");
    long now = System.currentTimeMillis();

    archive
        .write(
            List.of(
                message(subject, 1, now - 10_000, now, 10),
                message(subject, 2, now - 10_000, now + 60_000, 10)),
            any -> 1,
            now)
        .join();

    assertThat(messageOrNull(subject, 1)).isNull();
    assertThat(messageOrNull(subject, 2)).isNotNull();
  }

  @Test
  void indexRowLivesAsLongAsLongestLivedMessage() throws InterruptedException {
    Subject subject = new Subject("lives");
    long now = System.currentTimeMillis();
    StoredMessage lasting = message(subject, 1_502, now, NEVER, 10);
    write(List.of(lasting));
    // Write through a second archive instance, whose index cache is empty.
    try (CassandraArchive other = CassandraServer.connect(config)) {
      CassandraServer.awaitResponse(other);
      other.write(List.of(message(subject, 1_501, now, now + 1_000, 10)), any -> 1, now).join();
    }

    CompletableFuture<Void> past = new CompletableFuture<>();
    past.completeOnTimeout(null, 10, TimeUnit.SECONDS).join(); // Cassandra's clock cannot be set

    assertSame(read(subject, 1, 1_000_000_000, ALL), List.of(lasting), 1_000_000_000);
    assertSame(read(subject, 1, 2_000, ALL), List.of(lasting), 2_000);
    assertThat(count("buckets", "lives", "epoch = 0 AND bucket = 1")).isEqualTo(1);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "a';DROP/TABLE/messages;--",
        "a'||'b",
        "\"quoted\"",
        "dollar$$;",
        "back\\slash\\'",
        "?",
        ":name",
        "%s",
        "{'class':'x'}",
        "--comment",
        "жук.中.😀"
      })
  void subjectNamesCannotInjectCql(String name) {
    Subject subject = new Subject(name);
    List<StoredMessage> written = messages(subject, 1, 10);

    write(written);

    assertSame(read(subject, 1, 10, ALL), written, 10);
    assertThat(fetch(subject, 3).frame()).isEqualTo(written.get(2).frame());
    assertThat(messageOrNull(new Subject(name + "x"), 3)).isNull();
  }

  @Test
  void subjectsAreIsolated() {
    List<StoredMessage> written = new ArrayList<>();
    for (int i = 0; i < 50; i++) {
      written.addAll(messages(new Subject("mix.s" + i), 1 + i, 20 + i));
    }

    write(written);

    for (int i = 0; i < 50; i++) {
      assertSame(
          read(new Subject("mix.s" + i), 1, 100, ALL), written.subList(20 * i, 20 * i + 20), 100);
    }
  }

  @Test
  void concurrentWritesAndReadsSucceed() {
    List<CompletableFuture<?>> all = new ArrayList<>();
    for (int i = 0; i < 20; i++) {
      Subject subject = new Subject("load.s" + i);
      all.add(archive.write(messages(subject, 1, 3_000), any -> 1, 0));
      for (int id = 1; id < 100; id++) {
        all.add(archive.message(subject, id));
      }
    }

    CompletableFuture.allOf(all.toArray(CompletableFuture[]::new)).join();

    for (int i = 0; i < 20; i++) {
      Subject subject = new Subject("load.s" + i);
      assertSame(read(subject, 1, 3_000, ALL), messages(subject, 1, 3_000), 3_000);
    }
  }

  private static StoredMessage at(List<StoredMessage> messages, long id) {
    return messages.stream().filter(message -> message.id() == id).findFirst().orElseThrow();
  }

  private static void write(List<StoredMessage> messages) {
    archive.write(messages, any -> 1, System.currentTimeMillis()).join();
  }

  private static @Nullable StoredMessage messageOrNull(Subject subject, long id) {
    return archive.message(subject, id).join();
  }

  private static StoredMessage fetch(Subject subject, long id) {
    StoredMessage message = messageOrNull(subject, id);
    if (message == null) {
      throw new AssertionError("there is no message " + id + " of " + subject);
    }
    return message;
  }

  private static MessageRange read(Subject subject, long fromId, long toId, int maxBytes) {
    return archive.read(subject, fromId, toId, maxBytes).join();
  }

  private static long firstIdAtOrAfter(Subject subject, long toId, long timeMillis) {
    return archive.firstIdAtOrAfter(subject, 1, toId, timeMillis).join();
  }

  private static Row row(String query) {
    return session.execute(String.format(query, config.keyspace())).one();
  }

  static void assertSame(MessageRange run, List<StoredMessage> expected, long completeTo) {
    assertThat(run.messages().stream().map(StoredMessage::id))
        .containsExactlyElementsOf(expected.stream().map(StoredMessage::id).toList());
    for (int i = 0; i < expected.size(); i++) {
      assertThat(run.messages().get(i).subject()).isEqualTo(expected.get(i).subject());
      assertThat(run.messages().get(i).frame()).isEqualTo(expected.get(i).frame());
    }
    assertThat(run.completeTo()).isEqualTo(completeTo);
  }
}
