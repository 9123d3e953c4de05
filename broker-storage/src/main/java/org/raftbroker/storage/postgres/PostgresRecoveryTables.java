package org.raftbroker.storage.postgres;

import java.nio.ByteBuffer;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.Set;
import org.raftbroker.message.HashRange;
import org.raftbroker.retention.Recovery;
import org.raftbroker.storage.ArchiveException;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.Incarnation;
import org.raftbroker.storage.LogPosition;
import org.raftbroker.storage.RecoveryTables;

/** The {@link RecoveryTables} in the catalog's schema. */
final class PostgresRecoveryTables implements RecoveryTables {
  /**
   * Deletes superseded snapshots. A snapshot from before a split is kept until the new shard has
   * its own snapshot.
   */
  private static final String DELETE_SUPERSEDED =
      """
      DELETE FROM snapshots AS old USING snapshots AS saved
      WHERE saved.shard = ? AND saved.modulus = ? AND old.taken_at_millis < saved.taken_at_millis AND (
        old.modulus > saved.modulus AND old.shard % saved.modulus = saved.shard
        OR old.modulus < saved.modulus AND saved.shard % old.modulus = old.shard
          AND saved.modulus / old.modulus = (SELECT count(*) FROM snapshots AS part
            WHERE part.modulus = saved.modulus AND part.shard % old.modulus = old.shard))
      RETURNING old.shard, old.modulus\
      """;

  private static final String DISCARD =
      "DELETE FROM snapshots WHERE shard % ? = ? AND taken_at_millis > ? AND taken_at_millis < ? RETURNING shard, modulus";

  /** Assigns the header only if it differs, because a large value would be logged again. */
  private static final String EXTEND =
      """
      UPDATE snapshots SET taken_at_millis = ?, base_id = ?, deltas = ?,
        header = CASE WHEN header = ? THEN header ELSE ? END
      WHERE shard = ? AND modulus = ?\
      """;

  /** Returns the first 4 MiB of a sequence range, or nothing if the range is incomplete. */
  private static final String READ_DELTAS =
      """
      SELECT content FROM (
        SELECT sequence, content, count(*) OVER () AS found,
          sum(length(content)) OVER (ORDER BY sequence) - length(content) AS bytes_before
        FROM snapshot_deltas WHERE shard = ? AND modulus = ? AND base_id = ? AND sequence >= ? AND sequence < ?) AS next
      WHERE found = ? AND bytes_before < 4194304 ORDER BY sequence\
      """;

  /**
   * The rows per transaction when pages or deltas are deleted or read. Each row has at most about a
   * megabyte, and archiving waits for the transaction.
   */
  private static final int BATCH_ROWS = 128;

  private static final String SAVE =
      """
      INSERT INTO snapshots (shard, modulus, taken_at_millis, pages) VALUES (?, ?, ?, ?::text[])
      ON CONFLICT (shard, modulus) DO UPDATE SET taken_at_millis = EXCLUDED.taken_at_millis, pages = EXCLUDED.pages\
      """;

  private final CatalogDatabase database;

  PostgresRecoveryTables(CatalogDatabase database) {
    this.database = database;
  }

  @Override
  public boolean heartbeat(int shard, Incarnation incarnation) {
    return database.call(connection -> heartbeat(connection, shard, incarnation));
  }

  private static boolean heartbeat(Connection connection, int shard, Incarnation incarnation)
      throws SQLException {
    String sql =
        "UPDATE shards SET heartbeat_at = now() WHERE shard = ? AND incarnation = ? AND log_id = ?";
    return Sql.update(connection, sql, shard, incarnation.number(), incarnation.logId()) == 1;
  }

  @Override
  public void advanceRecoveryPoint(int shard, ArchiveState state, long logMillis) {
    String sql =
        "UPDATE shards SET archived_at = GREATEST(archived_at, to_timestamp(? / 1000.0)) WHERE"
            + " shard = ? AND incarnation = ? AND archived_index = ?";
    var _ =
        database.call(connection ->
            Sql.update(
                connection,
                sql,
                logMillis,
                shard,
                state.incarnation().number(),
                state.archivedIndex()));
  }

  @Override
  public boolean hasHeartbeatWithin(Duration period) {
    String sql = "SELECT shard FROM shards WHERE heartbeat_at > now() - make_interval(secs => ?)";
    return !query(sql, row -> row.getInt(1), period.toSeconds()).isEmpty();
  }

  @Override
  public Set<String> pageHashes(HashRange range) {
    return database.call(connection -> pageHashes(connection, range));
  }

  private static Set<String> pageHashes(Connection connection, HashRange range)
      throws SQLException {
    String sql = "SELECT sha256 FROM snapshot_pages WHERE shard = ? AND modulus = ?";
    return Set.copyOf(
        Sql.query(connection, sql, row -> row.getString(1), range.number(), range.modulus()));
  }

  @Override
  public void putPage(HashRange range, String sha256, byte[] content) {
    String sql = "INSERT INTO snapshot_pages VALUES (?, ?, ?, ?) ON CONFLICT DO NOTHING";
    database.call(connection ->
        Sql.update(connection, sql, range.number(), range.modulus(), sha256, content));
  }

  @Override
  public boolean supportsDeltas() {
    return database.call(PostgresRecoveryTables::supportsDeltas);
  }

  private static boolean supportsDeltas(Connection connection) throws SQLException {
    String sql = "SELECT to_regclass('snapshot_deltas') IS NOT NULL";
    return Sql.query(connection, sql, row -> row.getBoolean(1)).contains(true);
  }

  @Override
  public void putDelta(HashRange range, long baseId, int sequence, byte[] content) {
    String sql = "INSERT INTO snapshot_deltas VALUES (?, ?, ?, ?, ?)";
    database.call(connection ->
        Sql.update(connection, sql, range.number(), range.modulus(), baseId, sequence, content));
  }

  @Override
  public void save(Snapshot snapshot, Incarnation incarnation) {
    HashRange range = snapshot.range();
    List<Snapshot> replaced =
        database.call(connection -> {
          // The heartbeat locks the shard's row, so no other leader deletes rows after a check.
          require(heartbeat(connection, range.number(), incarnation), range);
          OptionalInt savedDeltas = savedDeltas(connection, snapshot);
          List<Snapshot> previous =
              savedDeltas.isPresent() ? List.of() : replaceBase(connection, snapshot);
          if (snapshot.baseId() != 0 || supportsDeltas(connection)) {
            extend(connection, snapshot, savedDeltas.orElse(0));
          }
          delete(connection, DELETE_SUPERSEDED, range.number(), range.modulus());
          return previous;
        });
    replaced.forEach(previous -> deleteUnused(snapshot, previous, incarnation));
  }

  private static void require(boolean isIntact, HashRange range) {
    if (!isIntact) {
      throw new ArchiveException(
          "a failover interrupted the metadata snapshot of shard " + range.number());
    }
  }

  /** Returns the number of deltas in the saved snapshot, or empty if that has another base. */
  private static OptionalInt savedDeltas(Connection connection, Snapshot next) throws SQLException {
    String sql = "SELECT deltas FROM snapshots WHERE shard = ? AND modulus = ? AND base_id = ?";
    HashRange range = next.range();
    return next.baseId() == 0
        ? OptionalInt.empty()
        : Sql.query(
                connection,
                sql,
                row -> row.getInt(1),
                range.number(),
                range.modulus(),
                next.baseId())
            .stream()
            .mapToInt(Integer::intValue)
            .findAny();
  }

  /** Saves a snapshot's list of pages, and returns the previous snapshot, if any. */
  private static List<Snapshot> replaceBase(Connection connection, Snapshot next)
      throws SQLException {
    HashRange range = next.range();
    require(pageHashes(connection, range).containsAll(next.pages()), range);
    List<Snapshot> previous =
        snapshots(connection, " WHERE shard = ? AND modulus = ?", range.number(), range.modulus());
    Object pages = next.pages().toArray(String[]::new);
    Sql.update(connection, SAVE, range.number(), range.modulus(), next.takenAtMillis(), pages);
    return previous;
  }

  private static void extend(Connection connection, Snapshot next, int savedDeltas)
      throws SQLException {
    String count =
        "SELECT count(*) FROM snapshot_deltas WHERE shard = ? AND modulus = ? AND base_id = ? AND sequence >= ? AND sequence < ?";
    HashRange range = next.range();
    require(
        Sql.query(
                connection,
                count,
                row -> row.getInt(1),
                range.number(),
                range.modulus(),
                next.baseId(),
                savedDeltas,
                next.deltas())
            .contains(next.deltas() - savedDeltas),
        range);
    byte[] header = new byte[next.header().remaining()];
    next.header().duplicate().get(header);
    Sql.update(
        connection,
        EXTEND,
        next.takenAtMillis(),
        next.baseId(),
        next.deltas(),
        header,
        header,
        range.number(),
        range.modulus());
  }

  /**
   * Runs a statement that deletes snapshots and returns their ranges, and deletes their contents.
   */
  private static boolean delete(Connection connection, String sql, Object... values)
      throws SQLException {
    for (HashRange range :
        Sql.query(connection, sql, row -> new HashRange(row.getInt(1), row.getInt(2)), values)) {
      String where = " WHERE shard = ? AND modulus = ?";
      Sql.update(connection, "DELETE FROM snapshot_pages" + where, range.number(), range.modulus());
      if (supportsDeltas(connection)) {
        Sql.update(
            connection, "DELETE FROM snapshot_deltas" + where, range.number(), range.modulus());
      }
    }
    return true;
  }

  @Override
  public void deleteUnused(Snapshot saved, Incarnation incarnation) {
    deleteUnused(saved, saved, incarnation);
  }

  private void deleteUnused(Snapshot saved, Snapshot kept, Incarnation incarnation) {
    HashRange range = saved.range();
    // PostgreSQL would compare each page with each element of the arrays.
    Set<String> unused = new HashSet<>(pageHashes(range));
    saved.pages().forEach(unused::remove);
    kept.pages().forEach(unused::remove);
    String pages =
        "DELETE FROM snapshot_pages WHERE shard = ? AND modulus = ? AND sha256 = ANY (?::text[])";
    List<String> hashes = List.copyOf(unused);
    for (int from = 0; from < hashes.size(); from += BATCH_ROWS) {
      Object batch =
          hashes.subList(from, Math.min(from + BATCH_ROWS, hashes.size())).toArray(String[]::new);
      deleteIfSaved(saved, incarnation, pages, range.number(), range.modulus(), batch);
    }
    if (!supportsDeltas()) {
      return;
    }
    String bases =
        "SELECT base_id, min(sequence), max(sequence) FROM snapshot_deltas WHERE shard = ? AND modulus = ? AND base_id NOT IN (?, ?) GROUP BY base_id";
    String deltas =
        "DELETE FROM snapshot_deltas WHERE shard = ? AND modulus = ? AND base_id = ? AND sequence BETWEEN ? AND ?";
    record Base(long id, int first, int last) {}
    for (Base base :
        query(
            bases,
            row -> new Base(row.getLong(1), row.getInt(2), row.getInt(3)),
            range.number(),
            range.modulus(),
            saved.baseId(),
            kept.baseId())) {
      for (int from = base.first; from <= base.last; from += BATCH_ROWS) {
        deleteIfSaved(
            saved,
            incarnation,
            deltas,
            range.number(),
            range.modulus(),
            base.id,
            from,
            from + BATCH_ROWS - 1);
      }
    }
  }

  /** Runs a deletion unless another leader has saved a snapshot, which may need the rows. */
  private void deleteIfSaved(
      Snapshot saved, Incarnation incarnation, String sql, Object... values) {
    String isSaved =
        "SELECT 1 FROM snapshots WHERE shard = ? AND modulus = ? AND taken_at_millis = ?";
    HashRange range = saved.range();
    database.call(connection ->
        heartbeat(connection, range.number(), incarnation)
            && !Sql.query(
                    connection,
                    isSaved,
                    row -> true,
                    range.number(),
                    range.modulus(),
                    saved.takenAtMillis())
                .isEmpty()
            && Sql.update(connection, sql, values) > 0);
  }

  @Override
  public void discardSnapshots(HashRange range, Recovery recovery) {
    database.call(connection ->
        isMigrated(connection)
            && delete(
                connection,
                DISCARD,
                range.modulus(),
                range.number(),
                recovery.logMillis(),
                recovery.timeMillis()));
  }

  @Override
  public List<LogPosition> positions() {
    String sql = "SELECT shard, incarnation, archived_index, archived_at FROM shards";
    return database.call(
        connection -> Sql.query(connection, sql, PostgresRecoveryTables::position));
  }

  private static LogPosition position(ResultSet row) throws SQLException {
    return new LogPosition(
        row.getInt(1),
        row.getLong(2),
        row.getLong(3),
        PostgresCatalog.millis(row, 4),
        OptionalLong.of(row.getLong(3)),
        0);
  }

  @Override
  public long lastChangeMillis(int shard) {
    String sql = "SELECT max(updated_at) FROM subjects WHERE shard = ?";
    return database.call(connection ->
        Sql.query(connection, sql, row -> PostgresCatalog.millis(row, 1), shard).get(0));
  }

  @Override
  public List<Snapshot> snapshots() {
    return database.call(
        connection -> isMigrated(connection) ? snapshots(connection, "") : List.of());
  }

  private static List<Snapshot> snapshots(Connection connection, String where, Object... values)
      throws SQLException {
    String deltas =
        supportsDeltas(connection) ? "base_id, deltas, coalesce(header, '')" : "0, 0, ''::bytea";
    return Sql.query(
        connection,
        "SELECT shard, modulus, taken_at_millis, pages, " + deltas + " FROM snapshots" + where,
        row ->
            new Snapshot(
                new HashRange(row.getInt(1), row.getInt(2)),
                row.getLong(3),
                List.of((String[]) row.getArray(4).getArray()),
                row.getLong(5),
                row.getInt(6),
                ByteBuffer.wrap(row.getBytes(7))),
        values);
  }

  @Override
  public byte[] page(HashRange range, String sha256) {
    String sql =
        "SELECT content FROM snapshot_pages WHERE shard = ? AND modulus = ? AND sha256 = ?";
    return query(sql, row -> row.getBytes(1), range.number(), range.modulus(), sha256).stream()
        .findAny()
        .orElseThrow(() -> replaced(range));
  }

  @Override
  public List<byte[]> deltas(Snapshot snapshot, int fromSequence) {
    HashRange range = snapshot.range();
    int endSequence = Math.min(snapshot.deltas(), fromSequence + BATCH_ROWS);
    List<byte[]> deltas =
        query(
            READ_DELTAS,
            row -> row.getBytes(1),
            range.number(),
            range.modulus(),
            snapshot.baseId(),
            fromSequence,
            endSequence,
            endSequence - fromSequence);
    if (deltas.isEmpty()) {
      throw replaced(range);
    }
    return deltas;
  }

  private static ArchiveException replaced(HashRange range) {
    return new ArchiveException(
        "the metadata snapshot of shard "
            + range.number()
            + " was replaced while it was being read");
  }

  @Override
  public void recordRecovery(long timeMillis, long skippedIds) {
    String sql = "INSERT INTO recoveries VALUES (?, ?) ON CONFLICT DO NOTHING";
    database.call(connection -> Sql.update(connection, sql, timeMillis, skippedIds));
  }

  @Override
  public long skippedIdsSince(long timeMillis) {
    return query(
            "SELECT skipped_ids FROM recoveries WHERE time_millis >= ?",
            row -> row.getLong(1),
            timeMillis)
        .stream()
        .reduce(0L, Math::max);
  }

  private <T> List<T> query(String sql, Sql.RowReader<T> reader, Object... values) {
    return database.call(connection ->
        isMigrated(connection) ? Sql.query(connection, sql, reader, values) : List.of());
  }

  private static boolean isMigrated(Connection connection) throws SQLException {
    String sql = "SELECT to_regclass('recoveries') IS NOT NULL";
    return Sql.query(connection, sql, row -> row.getBoolean(1)).contains(true);
  }
}
