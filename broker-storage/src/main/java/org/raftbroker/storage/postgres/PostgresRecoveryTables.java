package org.raftbroker.storage.postgres;

import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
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
      WITH superseded AS (
        DELETE FROM snapshots AS old USING snapshots AS saved
        WHERE saved.shard = ? AND saved.modulus = ? AND old.taken_at_millis < saved.taken_at_millis AND (
          old.modulus > saved.modulus AND old.shard % saved.modulus = saved.shard
          OR old.modulus < saved.modulus AND saved.shard % old.modulus = old.shard
            AND saved.modulus / old.modulus = (SELECT count(*) FROM snapshots AS part
              WHERE part.modulus = saved.modulus AND part.shard % old.modulus = old.shard))
        RETURNING old.shard, old.modulus)
      DELETE FROM snapshot_pages WHERE (shard, modulus) IN (SELECT * FROM superseded)\
      """;

  /**
   * Deletes unreferenced pages. The previous snapshot's pages are kept, because a recovery drill
   * may be reading them.
   */
  private static final String DELETE_UNUSED =
      """
      DELETE FROM snapshot_pages AS page USING snapshots AS previous
      WHERE (page.shard, page.modulus) = (?, ?) AND (previous.shard, previous.modulus) = (page.shard, page.modulus)
        AND page.sha256 <> ALL (previous.pages || ?::text[])\
      """;

  private static final String DISCARD =
      """
      WITH discarded AS (
        DELETE FROM snapshots WHERE shard % ? = ? AND taken_at_millis > ? AND taken_at_millis < ?
        RETURNING shard, modulus)
      DELETE FROM snapshot_pages WHERE (shard, modulus) IN (SELECT * FROM discarded) RETURNING shard\
      """;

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
    var unused =
        database.call(
            connection ->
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
    database.call(
        connection ->
            Sql.update(connection, sql, range.number(), range.modulus(), sha256, content));
  }

  @Override
  public void save(Snapshot snapshot, Incarnation incarnation) {
    int shard = snapshot.range().number();
    int modulus = snapshot.range().modulus();
    Object pages = snapshot.pages().toArray(String[]::new);
    database.call(
        connection -> {
          // The heartbeat locks the shard's row, so no other leader deletes pages after the check.
          if (!heartbeat(connection, shard, incarnation)
              || !pageHashes(connection, snapshot.range()).containsAll(snapshot.pages())) {
            throw new ArchiveException(
                "a failover interrupted the metadata snapshot of shard " + shard);
          }
          Sql.update(connection, DELETE_UNUSED, shard, modulus, pages);
          Sql.update(connection, SAVE, shard, modulus, snapshot.takenAtMillis(), pages);
          return Sql.update(connection, DELETE_SUPERSEDED, shard, modulus);
        });
  }

  @Override
  public void discardSnapshots(HashRange range, Recovery recovery) {
    var unused =
        query(
            DISCARD,
            row -> row.getInt(1),
            range.modulus(),
            range.number(),
            recovery.logMillis(),
            recovery.timeMillis());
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
    return database.call(
        connection ->
            Sql.query(connection, sql, row -> PostgresCatalog.millis(row, 1), shard).get(0));
  }

  @Override
  public List<Snapshot> snapshots() {
    return query(
        "SELECT shard, modulus, taken_at_millis, pages FROM snapshots",
        row ->
            new Snapshot(
                new HashRange(row.getInt(1), row.getInt(2)),
                row.getLong(3),
                List.of((String[]) row.getArray(4).getArray())));
  }

  @Override
  public byte[] page(HashRange range, String sha256) {
    String sql =
        "SELECT content FROM snapshot_pages WHERE shard = ? AND modulus = ? AND sha256 = ?";
    return query(sql, row -> row.getBytes(1), range.number(), range.modulus(), sha256).stream()
        .findAny()
        .orElseThrow(
            () ->
                new ArchiveException(
                    "the metadata snapshot of shard "
                        + range.number()
                        + " was replaced while it was being read"));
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
    String isMigrated = "SELECT to_regclass('recoveries') IS NOT NULL";
    return database.call(
        connection ->
            Sql.query(connection, isMigrated, row -> row.getBoolean(1)).contains(true)
                ? Sql.query(connection, sql, reader, values)
                : List.of());
  }
}
