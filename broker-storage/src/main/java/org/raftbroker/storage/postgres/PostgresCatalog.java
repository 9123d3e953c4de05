package org.raftbroker.storage.postgres;

import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.time.Instant;
import java.time.OffsetDateTime;
import java.time.ZoneOffset;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.ToIntFunction;
import java.util.function.ToLongFunction;
import java.util.stream.Collectors;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.storage.ArchiveException;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.Catalog;
import org.raftbroker.storage.Catalog.ArchiveStep;
import org.raftbroker.storage.Catalog.ArchivedShard;
import org.raftbroker.storage.Catalog.ArchivedSubject;
import org.raftbroker.storage.Changes.ReservedRange;
import org.raftbroker.storage.Incarnation;
import org.raftbroker.storage.RecoveryTables;
import org.raftbroker.storage.StorageCheck;

/**
 * The catalog, stored in a dedicated PostgreSQL schema. Recovers automatically after a database
 * outage. Errors state the cause and the remedy.
 */
public final class PostgresCatalog implements Catalog {
  /** Maximum number of rows per statement, which bounds its memory usage and execution time. */
  private static final int MAX_ROWS = 5000;

  private static final String UNDEFINED_COLUMN = "42703"; // a SQLSTATE

  private static final String BEGIN =
      """
      INSERT INTO shards AS known (shard, incarnation, log_id, archived_index, backlog_messages)
      VALUES (?, ?, ?, -1, 0)
      ON CONFLICT (shard) DO UPDATE SET incarnation = EXCLUDED.incarnation,
        log_id = EXCLUDED.log_id, archived_index = -1, archived_at = NULL, backlog_messages = 0
      WHERE known.incarnation < EXCLUDED.incarnation\
      """;

  private static final String ADVANCE =
      """
      UPDATE shards SET archived_index = ?, archived_at = GREATEST(archived_at, ?), backlog_messages = ?
      WHERE shard = ? AND incarnation = ? AND log_id = ? AND archived_index >= ? AND archived_index < ?\
      """;

  /** The placeholders are for the columns of feature level 4. */
  private static final String UPSERT_SUBJECTS =
      """
      INSERT INTO subjects AS known
        (name, shard, last_id, archived_id, archived_message_id, archived_checksum,
         archived_messages, archived_bytes, first_id, deleted, default_expiration_seconds,
         max_body_bytes, max_messages, max_age_seconds, max_bytes, created_at, updated_at%1$s)
      SELECT name, ?, last_id, archived_id, message_id, checksum, messages, bytes, first_id,
        created_millis = 0, expiration, max_body, max_messages, max_age, max_bytes,
        CASE WHEN created_millis = 0 THEN now ELSE to_timestamp(created_millis / 1000.0) END, now%1$s
      FROM (SELECT ?::timestamptz AS now) AS clock,
        unnest(?::text[], ?::bigint[], ?::bigint[], ?::bigint[], ?::integer[], ?::bigint[],
          ?::bigint[], ?::bigint[], ?::bigint[], ?::integer[], ?::integer[], ?::bigint[],
          ?::integer[], ?::bigint[], ?::bigint[], ?::bigint[])
        AS step (name, last_id, archived_id, message_id, checksum, messages, bytes, first_id,
          created_millis, expiration, max_body, max_messages, max_age, max_bytes, removed_id, expiring_id)
      ON CONFLICT (name) DO UPDATE SET
        last_id = EXCLUDED.last_id,
        archived_id = GREATEST(known.archived_id, EXCLUDED.archived_id),
        archived_message_id = GREATEST(known.archived_message_id, EXCLUDED.archived_message_id),
        archived_checksum = CASE WHEN EXCLUDED.archived_message_id > known.archived_message_id
          THEN EXCLUDED.archived_checksum ELSE known.archived_checksum END,
        archived_messages = EXCLUDED.archived_messages,
        archived_bytes = EXCLUDED.archived_bytes,
        first_id = GREATEST(known.first_id, EXCLUDED.first_id),
        deleted = EXCLUDED.deleted,
        default_expiration_seconds = EXCLUDED.default_expiration_seconds,
        max_body_bytes = EXCLUDED.max_body_bytes,
        max_messages = EXCLUDED.max_messages,
        max_age_seconds = EXCLUDED.max_age_seconds,
        max_bytes = EXCLUDED.max_bytes,
        created_at = CASE WHEN EXCLUDED.deleted THEN known.created_at ELSE EXCLUDED.created_at END,
        updated_at = EXCLUDED.updated_at%2$s
      WHERE known.last_id <= EXCLUDED.last_id\
      """;

  /**
   * Registers a shard that was created by a split, and therefore needs no separate initialization.
   */
  private static final String BEGIN_CHILD =
      """
      INSERT INTO shards (shard, incarnation, log_id, archived_index, backlog_messages)
      VALUES (?, ?, ?, -1, 0) ON CONFLICT (shard) DO NOTHING\
      """;

  /** Fences the archivers of child shards, because a recovery may undo splits. */
  private static final String END_CHILDREN =
      """
      UPDATE shards SET incarnation = ?, log_id = ?, archived_index = -1, archived_at = NULL,
        backlog_messages = 0
      WHERE shard % ? = ? AND incarnation < ?\
      """;

  /**
   * Upserts reserved ranges. The input may contain a range twice if the range was extended within
   * one archiver step.
   */
  private static final String UPSERT_RESERVED =
      """
      INSERT INTO reserved_ids AS known (subject, from_id, to_id)
      SELECT subject, from_id, max(to_id)
      FROM unnest(?::text[], ?::bigint[], ?::bigint[]) AS step (subject, from_id, to_id)
      GROUP BY subject, from_id
      ON CONFLICT (subject, from_id) DO UPDATE SET
        to_id = GREATEST(known.to_id, EXCLUDED.to_id)\
      """;

  private final PostgresConfig config;
  private final CatalogDatabase database;
  private final CatalogSchema schema;
  private final int firstShards;

  /**
   * Creates a catalog that connects on first use, and retries on later calls if that fails.
   *
   * @param clusterName the cluster name. The first node that connects claims the schema for its
   *     cluster; nodes of other clusters are rejected
   * @param shards the initial shard count. Subjects are listed under the initial shards, even after
   *     splits
   */
  public PostgresCatalog(PostgresConfig config, String clusterName, int shards) {
    this.config = config;
    this.firstShards = shards;
    this.schema = new CatalogSchema(config, clusterName, shards);
    this.database = new CatalogDatabase(config, schema);
  }

  @Override
  public void raiseLevel(int level) {
    database.migrate(level);
  }

  @Override
  public String archiveId() {
    // Read the column through JSON, because it does not exist below feature level 3.
    String sql = "SELECT coalesce(to_jsonb(cluster) ->> 'archive_id', '') FROM cluster";
    return database.call(
        connection -> String.join("", Sql.query(connection, sql, row -> row.getString(1))));
  }

  @Override
  public boolean isClaimedBy(String archiveId) {
    String owner = archiveId();
    if (!owner.isEmpty() && !owner.equals(archiveId)) {
      throw new ArchiveException(
          String.format(
              "schema \"%s\" at %s belongs to archive %s, but this cluster's archive is %s; set"
                  + " postgres.schema to this cluster's schema, or to a new one",
              config.schema(), config.url(), owner, archiveId));
    }
    return !owner.isEmpty();
  }

  @Override
  public void claim(String archiveId) {
    if (!isClaimedBy(archiveId)) {
      database.migrate(FeatureLevel.ISOLATION);
      database.call(connection ->
          Sql.update(
              connection, "UPDATE cluster SET archive_id = ? WHERE archive_id IS NULL", archiveId));
      var _ = isClaimedBy(archiveId); // another cluster may have claimed it first
    }
  }

  @Override
  public void requireRestorable(String archiveId, boolean takesOver) {
    if (archiveId.isEmpty() && !archiveId().isEmpty()) {
      throw new ArchiveException(
          "the backup predates the use of Cassandra and PostgreSQL, which contain newer data;"
              + " restore the newer data with restore.fromDatabases, or use an empty"
              + " postgres.schema and cassandra.keyspace");
    }
    // A takeover requires the original cluster's catalog, because only that catalog can show that
    // the original has stopped, and fence it if it restarts.
    if (!archiveId.isEmpty() && !isClaimedBy(archiveId) && takesOver) {
      database.migrate(FeatureLevel.ISOLATION);
      throw new ArchiveException(
          "schema \"%s\" at %s does not belong to the original cluster, so it is not possible to verify that the original cluster has stopped using the Cassandra keyspace; correct postgres.schema, or set restore.drill. If both the original cluster and its catalog are permanently lost, override this check with: UPDATE %1$s.cluster SET archive_id = '%3$s'"
              .formatted(config.schema(), config.url(), archiveId));
    }
  }

  @Override
  public RecoveryTables recoveryTables() {
    return new PostgresRecoveryTables(database);
  }

  /** Checks ownership and privileges. Blocks. */
  public List<StorageCheck> check(String archiveId) {
    return List.of(
        StorageCheck.run(
            "postgres ownership",
            () ->
                "schema " + config.schema() + (isClaimedBy(archiveId) ? "" : ", not claimed yet")),
        StorageCheck.run("postgres privileges", () -> database.call(schema::requirePrivileges)));
  }

  /**
   * Returns the SQL that creates the schema and grants the broker's user the required privileges.
   */
  public String schema() {
    return schema.script();
  }

  @Override
  public Optional<ArchivedShard> shard(int shard) {
    String sql =
        "SELECT incarnation, archived_index, archived_at, backlog_messages,"
            + " (SELECT count(*) FROM subjects WHERE subjects.shard = shards.shard)"
            + " FROM shards WHERE shard = ?";
    List<ArchivedShard> found =
        database.call(
            connection -> Sql.query(connection, sql, row -> archivedShard(shard, row), shard));
    return found.stream().findFirst();
  }

  private static ArchivedShard archivedShard(int shard, ResultSet row) throws SQLException {
    return new ArchivedShard(
        shard, row.getLong(1), row.getLong(2), millis(row, 3), row.getLong(4), row.getLong(5));
  }

  @Override
  public void open(int shard, Incarnation incarnation) {
    database.call(connection -> {
      if (!begin(connection, new HashRange(shard, firstShards), incarnation)) {
        requireNotTakenOver(shard, incarnation, newest(connection, shard));
      }
      return true;
    });
  }

  /**
   * Records the start of an incarnation. Returns false if the same or a later incarnation has
   * already started.
   */
  private static boolean begin(Connection connection, HashRange range, Incarnation incarnation)
      throws SQLException {
    boolean isNew =
        Sql.update(connection, BEGIN, range.number(), incarnation.number(), incarnation.logId())
            == 1;
    if (isNew) {
      Sql.update(
          connection,
          END_CHILDREN,
          incarnation.number(),
          incarnation.logId(),
          range.modulus(),
          range.number(),
          incarnation.number());
    }
    return isNew;
  }

  /**
   * {@inheritDoc}
   *
   * <p>Concurrent leaders are safe under READ COMMITTED. The first statement locks the shard's row
   * until the end of the transaction, so a shard's archiver steps are serialized. If two steps wait
   * for the lock, the second one checks its condition again, on the row that the first has
   * committed. A step therefore writes only if it advances past all earlier steps, and its values
   * are absolute and supersede the values that earlier steps wrote. Each subject belongs to one
   * shard, so no other transaction touches its row, except for a step from before a split. Such a
   * step cannot overwrite a row that records a later message.
   */
  @Override
  public void record(ArchiveStep step) {
    writeSubjects(connection -> {
      if (advance(connection, step)) {
        for (int from = 0; from < step.forgotten().size(); from += MAX_ROWS) {
          delete(connection, page(step.forgotten(), from));
        }
        for (int from = 0; from < step.subjects().size(); from += MAX_ROWS) {
          upsertSubjects(connection, step, page(step.subjects(), from));
        }
        for (int from = 0; from < step.reserved().size(); from += MAX_ROWS) {
          upsertReserved(connection, page(step.reserved(), from));
        }
      }
      return true;
    });
  }

  @Override
  public boolean resynchronize(
      int shard,
      HashRange range,
      ArchiveState state,
      long nowMillis,
      long recoveryPointMillis,
      Iterator<Page> pages,
      Predicate<Subject> isForgotten) {
    ArchiveStep all =
        new ArchiveStep(
            shard,
            state.incarnation(),
            -1,
            state.archivedIndex(),
            List.of(),
            List.of(),
            List.of(),
            state.backlogMessages(),
            nowMillis,
            recoveryPointMillis);
    return writeSubjects(connection -> {
      // Register the incarnation first, because the catalog may be empty or may predate the
      // last recovery.
      boolean isNew =
          begin(
              connection,
              new HashRange(shard, Math.max(firstShards, range.modulus())),
              state.incarnation());
      boolean isTakeover = isNew && state.incarnation().isOfRecovery();
      if (isTakeover) {
        deleteUnwritten(connection, all, range::contains);
      }
      boolean wasBehind = advance(connection, all) || isTakeover;
      while (wasBehind && pages.hasNext()) {
        Page page = pages.next();
        upsertSubjects(connection, all, page.subjects());
        upsertReserved(connection, page.reserved());
      }
      if (wasBehind) {
        deleteUnwritten(connection, all, isForgotten);
      }
      return wasBehind;
    });
  }

  /**
   * Runs a transaction. If the schema is older than the rows, as after a restore of the database,
   * migrates it for the next attempt.
   */
  private boolean writeSubjects(CatalogDatabase.Work<Boolean> work) {
    try {
      return database.call(work);
    } catch (ArchiveException e) {
      if (e.getCause() instanceof SQLException cause
          && UNDEFINED_COLUMN.equals(cause.getSQLState())) {
        raiseLevel(FeatureLevel.RECOVERY);
      }
      throw e;
    }
  }

  /** Deletes obsolete subject rows among those that the resynchronization did not write. */
  private void deleteUnwritten(
      Connection connection, ArchiveStep all, Predicate<Subject> isObsolete) throws SQLException {
    String sql =
        "SELECT name FROM subjects WHERE shard = ? AND name > ? AND updated_at <> ? ORDER BY name"
            + " LIMIT ?";
    String after = "";
    while (true) {
      List<Subject> page =
          Sql.query(
              connection,
              sql,
              row -> Subject.accepted(row.getString(1)),
              all.shard() % firstShards,
              after,
              time(all.atMillis()),
              MAX_ROWS);
      if (page.isEmpty()) {
        return;
      }
      delete(connection, page.stream().filter(isObsolete).toList());
      after = page.getLast().name();
    }
  }

  private static void delete(Connection connection, List<Subject> subjects) throws SQLException {
    Object names = texts(subjects, Subject::name);
    Sql.update(connection, "DELETE FROM subjects WHERE name = ANY (?::text[])", names);
    Sql.update(connection, "DELETE FROM reserved_ids WHERE subject = ANY (?::text[])", names);
  }

  private static <T> List<T> page(List<T> all, int from) {
    return all.subList(from, Math.min(all.size(), from + MAX_ROWS));
  }

  /** Records the step's progress. Returns false if it does not advance the recorded progress. */
  private boolean advance(Connection connection, ArchiveStep step) throws SQLException {
    if (step.shard() >= firstShards) {
      Sql.update(
          connection,
          BEGIN_CHILD,
          step.shard(),
          step.incarnation().number(),
          step.incarnation().logId());
    }
    int advanced =
        Sql.update(
            connection,
            ADVANCE,
            step.upToIndex(),
            time(step.recoveryPointMillis()),
            step.backlogMessages(),
            step.shard(),
            step.incarnation().number(),
            step.incarnation().logId(),
            step.afterIndex(),
            step.upToIndex());
    if (advanced == 1) {
      return true;
    }
    Incarnation newest = newest(connection, step.shard());
    requireNotTakenOver(step.shard(), step.incarnation(), newest);
    if (newest.number() < step.incarnation().number()) {
      throw new ArchiveException(
          String.format(
              "shard %s is at incarnation %s in the catalog at %s, which has no record of this"
                  + " cluster's incarnation %s; the catalog will be resynchronized",
              step.shard(), newest.number(), config.url(), step.incarnation().number()));
    }
    String isBehind = "SELECT archived_index < ? FROM shards WHERE shard = ?";
    if (Sql.query(connection, isBehind, row -> row.getBoolean(1), step.upToIndex(), step.shard())
        .contains(true)) {
      throw new ArchiveException(
          String.format(
              "the catalog at %s has lost transactions for shard %s and will be resynchronized",
              config.url(), step.shard()));
    }
    return false;
  }

  private void requireNotTakenOver(int shard, Incarnation incarnation, Incarnation newest) {
    boolean isOther =
        newest.number() == incarnation.number() && newest.logId() != incarnation.logId();
    if (newest.number() > incarnation.number() || isOther) {
      throw new ArchiveException(
          String.format(
              "another cluster has taken over shard %s in the catalog at %s: incarnation"
                  + " %s has started, %s; stop this cluster; its unarchived messages exist only"
                  + " in its local stores",
              shard,
              config.url(),
              newest.number(),
              isOther
                  ? "with a different Raft log"
                  : "but this cluster is at incarnation " + incarnation.number()));
    }
  }

  private static Incarnation newest(Connection connection, int shard) throws SQLException {
    return Sql.query(
            connection,
            "SELECT incarnation, log_id FROM shards WHERE shard = ?",
            row -> new Incarnation(row.getLong(1), row.getLong(2)),
            shard)
        .stream()
        .findFirst()
        .orElse(Incarnation.NONE);
  }

  private void upsertSubjects(
      Connection connection, ArchiveStep step, List<ArchivedSubject> subjects) throws SQLException {
    List<SubjectSettings> settings = subjects.stream().map(ArchivedSubject::settings).toList();
    Sql.update(
        connection,
        subjects.stream().anyMatch(ArchivedSubject::defersRemovals)
            ? UPSERT_SUBJECTS.formatted(
                ", removed_id, expiring_id",
                ", removed_id = EXCLUDED.removed_id, expiring_id = EXCLUDED.expiring_id")
            : UPSERT_SUBJECTS.formatted("", ""),
        step.shard() % firstShards,
        time(step.atMillis()),
        texts(subjects, subject -> subject.subject().name()),
        numbers(subjects, ArchivedSubject::lastId),
        numbers(subjects, ArchivedSubject::archivedId),
        numbers(subjects, ArchivedSubject::archivedMessageId),
        integers(subjects, ArchivedSubject::archivedChecksum),
        numbers(subjects, ArchivedSubject::messages),
        numbers(subjects, ArchivedSubject::bytes),
        numbers(subjects, ArchivedSubject::firstId),
        numbers(subjects, ArchivedSubject::createdAtMillis),
        integers(settings, SubjectSettings::defaultExpirationSeconds),
        integers(settings, SubjectSettings::maxBodyBytes),
        numbers(settings, SubjectSettings::maxMessages),
        integers(settings, SubjectSettings::maxAgeSeconds),
        numbers(settings, SubjectSettings::maxBytes),
        numbers(subjects, ArchivedSubject::removedId),
        numbers(subjects, ArchivedSubject::expiringId));
  }

  private static void upsertReserved(Connection connection, List<ReservedRange> runs)
      throws SQLException {
    Sql.update(
        connection,
        UPSERT_RESERVED,
        texts(runs, run -> run.subject().name()),
        numbers(runs, ReservedRange::fromId),
        numbers(runs, ReservedRange::toId));
  }

  private static <T> String[] texts(List<T> rows, Function<T, String> column) {
    return rows.stream().map(column).toArray(String[]::new);
  }

  private static <T> long[] numbers(List<T> rows, ToLongFunction<T> column) {
    return rows.stream().mapToLong(column).toArray();
  }

  private static <T> int[] integers(List<T> rows, ToIntFunction<T> column) {
    return rows.stream().mapToInt(column).toArray();
  }

  /** Reads a timestamp column as milliseconds, or 0 if it is null. */
  static long millis(ResultSet row, int column) throws SQLException {
    OffsetDateTime time = row.getObject(column, OffsetDateTime.class);
    return time == null ? 0 : time.toInstant().toEpochMilli();
  }

  private static OffsetDateTime time(long millis) {
    return Instant.ofEpochMilli(millis).atOffset(ZoneOffset.UTC);
  }

  @Override
  public List<ArchivedSubject> subjects(int shard, String afterName, int limit) {
    String sql =
        "SELECT name, last_id, archived_id, archived_message_id, archived_checksum,"
            + " archived_messages, archived_bytes, first_id,"
            + " CASE WHEN deleted THEN NULL ELSE created_at END, default_expiration_seconds,"
            + " max_body_bytes, max_messages, max_age_seconds, max_bytes,"
            // Read through JSON, because these columns do not exist below feature level 4.
            + " to_jsonb(subjects) ->> 'removed_id',"
            + " coalesce(to_jsonb(subjects) ->> 'expiring_id', '-1') FROM subjects"
            + " WHERE shard = ? AND name > ? ORDER BY name LIMIT ?";
    return database.call(connection ->
        Sql.query(connection, sql, PostgresCatalog::archivedSubject, shard, afterName, limit));
  }

  private static ArchivedSubject archivedSubject(ResultSet row) throws SQLException {
    return new ArchivedSubject(
        Subject.accepted(row.getString(1)),
        row.getLong(2),
        row.getLong(3),
        row.getLong(4),
        row.getInt(5),
        row.getLong(6),
        row.getLong(7),
        row.getLong(8),
        millis(row, 9),
        new SubjectSettings(
            row.getInt(10), row.getInt(11), row.getLong(12), row.getInt(13), row.getLong(14)),
        row.getLong(15),
        row.getLong(16));
  }

  @Override
  public Map<Subject, List<ReservedRange>> reserved(List<Subject> subjects) {
    String sql =
        "SELECT subject, from_id, to_id FROM reserved_ids"
            + " WHERE subject = ANY (?::text[]) ORDER BY subject, from_id";
    Object names = texts(subjects, Subject::name);
    List<ReservedRange> runs =
        database.call(
            connection -> Sql.query(connection, sql, PostgresCatalog::reservedRange, names));
    return runs.stream().collect(Collectors.groupingBy(ReservedRange::subject));
  }

  private static ReservedRange reservedRange(ResultSet row) throws SQLException {
    return new ReservedRange(Subject.accepted(row.getString(1)), row.getLong(2), row.getLong(3));
  }

  @Override
  public void close() {
    database.close();
  }
}
