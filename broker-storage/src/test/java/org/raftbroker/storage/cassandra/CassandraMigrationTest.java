package org.raftbroker.storage.cassandra;

import static org.assertj.core.api.Assertions.assertThat;
import static org.raftbroker.storage.cassandra.CassandraArchiveTest.assertSame;
import static org.raftbroker.storage.cassandra.Messages.NEVER;
import static org.raftbroker.storage.cassandra.Messages.message;

import com.datastax.oss.driver.api.core.CqlSession;
import com.datastax.oss.driver.api.core.cql.Row;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicReference;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.time.SystemScheduler;

/** Tests the migration of a keyspace from feature level 3 to 4, with a real Cassandra. */
@ExtendWith(WithCassandra.class)
@Tag("slow")
final class CassandraMigrationTest {
  private static final Subject ORDERS = new Subject("orders");
  private static final Duration TIMEOUT = Duration.ofMinutes(1);
  private static final int ALL = Integer.MAX_VALUE;

  /** An ID that can be found only through both index tables. */
  private static final long DISTANT_ID = Buckets.firstId(Buckets.firstBucket(2) + 5);

  private CassandraConfig config;
  private CassandraArchive archive;
  private CqlSession session;

  @BeforeEach
  void createAtLevel3(CassandraServer server) {
    config = server.config();
    archive = server.archive(config);
    archive.claim("ours", true, FeatureLevel.ISOLATION).join();
    session = server.session();
  }

  @AfterEach
  void close() {
    archive.close();
    session.close();
  }

  @Test
  void readsAndRemovesRowsInEitherOrBothFormats() {
    List<StoredMessage> all =
        List.of(
            small(1),
            large(2),
            small(3),
            large(DISTANT_ID),
            small(DISTANT_ID + 1),
            large(DISTANT_ID + 2));
    write(all.subList(0, 4));
    archive.raiseLevel(FeatureLevel.RECOVERY);
    write(all.subList(2, 6));

    assertSame(archive.read(ORDERS, 1, DISTANT_ID + 2, ALL).join(), all, DISTANT_ID + 2);
    assertThat(rows("SELECT published_at FROM %s.messages"))
        .filteredOn(row -> row.isNull(0))
        .hasSize(2);

    removeUpTo(DISTANT_ID + 2);

    for (String table : List.of("messages", "large_frames", "buckets", "epochs")) {
      assertThat(rows("SELECT * FROM %s." + table)).as(table).isEmpty();
    }
  }

  @Test
  void nodeThatMissedTheMigrationDoesNotReportNewRowsAsLost() {
    var owner = new AtomicReference<>(CassandraServer.UNCLAIMED);
    List<StoredMessage> written = List.of(large(1), small(2));
    try (CassandraArchive stale =
        CassandraArchive.connect(config, owner::get, SystemScheduler.create("test", 1), 4 << 20)) {
      stale.refresh().join();
      owner.set(new KeyspaceOwner("ours", KeyspaceOwner.Claim.PENDING, 1)); // suspends its checks
      archive.raiseLevel(FeatureLevel.RECOVERY);
      write(written);

      for (var read : List.of(stale.message(ORDERS, 2), stale.readIntact(ORDERS, 1, 2, ALL))) {
        assertThat(read)
            .failsWithin(TIMEOUT)
            .withThrowableThat()
            .withMessageContaining("try again");
      }
      owner.set(CassandraServer.UNCLAIMED);
      assertSame(stale.readIntact(ORDERS, 1, 2, ALL).join(), written, 2);
    }
  }

  @Test
  void rowWithoutFrameIsDamagedBeforeTheMigration() {
    write(List.of(small(1), small(2)));

    rows("DELETE frame FROM %s.messages WHERE subject = 'orders' AND bucket = 0 AND id = 1");

    assertSame(archive.readIntact(ORDERS, 1, 2, ALL).join(), List.of(small(2)), 2);
  }

  @Test
  void newMessageExtendsIndexRowsThatHaveFutureTimestamps() {
    long now = System.currentTimeMillis();
    for (String insert :
        List.of(
            "buckets (subject, epoch, bucket) VALUES ('orders', 2, " + Buckets.bucket(DISTANT_ID),
            "epochs (subject, epoch) VALUES ('orders', 2")) {
      rows("INSERT INTO %s." + insert + ") USING TTL 1 AND TIMESTAMP " + (now + 3_600_000) * 1000);
    }
    archive.raiseLevel(FeatureLevel.RECOVERY);
    Awaitility.await().atMost(TIMEOUT).until(() -> rows("SELECT * FROM %s.epochs").isEmpty());

    write(List.of(small(DISTANT_ID)));

    assertSame(
        archive.read(ORDERS, 1, DISTANT_ID, ALL).join(), List.of(small(DISTANT_ID)), DISTANT_ID);
  }

  /**
   * Regression test: Cassandra's timestamp guardrail rejected index rows, which stopped archiving.
   */
  @Test
  void newIndexRowsAndTheirDeletionsHaveNoFutureTimestamps() {
    archive.raiseLevel(FeatureLevel.RECOVERY);
    write(List.of(small(DISTANT_ID)));
    removeUpTo(DISTANT_ID);
    long soonMillis = System.currentTimeMillis() + 1_000;

    archive.rewrite(List.of(small(DISTANT_ID)), any -> 1, soonMillis).join();

    for (String table : List.of("buckets", "epochs")) {
      assertThat(rows("SELECT maxwritetime(ttls) FROM %s." + table))
          .extracting(row -> row.getLong(0))
          .containsExactly(soonMillis * 1000);
    }
  }

  @Test
  void migratesAgainIfTheSchemaIsOlderThanItsVersionRow() {
    rows("ALTER TABLE %s.messages WITH comment = ''");
    session.execute(new SchemaStatements(config).insertVersion(FeatureLevel.RECOVERY));
    archive.refresh().join();
    assertThat(archive.isBelow(FeatureLevel.RECOVERY)).isTrue();

    archive.raiseLevel(FeatureLevel.RECOVERY);

    assertThat(archive.isBelow(FeatureLevel.RECOVERY)).isFalse();
    assertThat(rows("SELECT comment FROM system_schema.tables WHERE keyspace_name = '%s'"))
        .extracting(row -> row.getString(0))
        .doesNotContain("");
  }

  @Test
  void schemaScriptIsIdempotentAndMigratesOnlyToTheClustersLevel() {
    for (int level :
        List.of(FeatureLevel.ISOLATION, FeatureLevel.RECOVERY, FeatureLevel.RECOVERY)) {
      archive
          .schema(level)
          .lines()
          .filter(line -> !line.startsWith("GRANT"))
          .forEach(session::execute);
      archive.refresh().join();

      assertThat(archive.isBelow(level)).isFalse();
      assertThat(rows("SELECT version FROM %s.schema_version").get(0).getInt(0)).isEqualTo(level);
    }
  }

  private static StoredMessage small(long id) {
    return message(ORDERS, id);
  }

  /** Returns a message whose body fits into one part, but whose frame does not. */
  private static StoredMessage large(long id) {
    return message(ORDERS, id, id, NEVER, Buckets.PART_BYTES - 1);
  }

  private void write(List<StoredMessage> messages) {
    archive.write(messages, any -> 1, System.currentTimeMillis()).join();
  }

  private void removeUpTo(long toId) {
    for (long removed = 0; removed < toId; ) {
      removed = archive.remove(ORDERS, removed + 1, toId, true, System.currentTimeMillis()).join();
    }
  }

  private List<Row> rows(String query) {
    return session.execute(query.formatted(config.keyspace())).all();
  }
}
