package org.raftbroker.storage.postgres;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.List;
import java.util.Objects;
import javax.sql.DataSource;
import org.flywaydb.core.Flyway;
import org.flywaydb.core.api.MigrationInfo;
import org.flywaydb.core.api.MigrationState;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.storage.ArchiveException;

/**
 * Creates and migrates the tables, and checks that they belong to this cluster. Migrations are
 * numbered by feature level: for example, {@code V2_1} is the first migration for level 2.
 */
record CatalogSchema(PostgresConfig config, String clusterName, int shards) {
  private static final String MIGRATIONS = "classpath:org/raftbroker/storage/postgres";

  /** All migrations in order; {@code baseline.sql.txt} names the last one. */
  private static final List<String> SCRIPTS =
      List.of(
          "V1_1__catalog.sql",
          "V1_2__subject_settings.sql",
          "V3_1__archive_id.sql",
          "V3_2__recovery.sql",
          "V4_1__consistent_recovery.sql",
          "V6_1__snapshot_deltas.sql");

  private static final String INSUFFICIENT_PRIVILEGE = "42501"; // a SQLSTATE

  /**
   * The number of attempts to acquire Flyway's lock, one second apart, while another node migrates.
   */
  private static final int LOCK_RETRIES = 30;

  /**
   * Prepares the schema for the first feature level, unless it is already at a higher level. Safe
   * when several nodes run it concurrently: Flyway holds a lock in the database, and one row
   * decides which cluster owns the catalog.
   *
   * @throws org.flywaydb.core.api.FlywayException if a migration fails
   * @throws ArchiveException if the schema is newer, or belongs to another cluster
   */
  void prepare(DataSource database) throws SQLException {
    try (Connection connection = database.getConnection()) {
      connection.setAutoCommit(true);
      requireUtf8(connection);
      requireSchemaOrRight(connection);
      migrate(database, FeatureLevel.FIRST);
      connection.setAutoCommit(false);
      beginTransaction(connection);
      claim(connection);
      connection.commit();
    }
  }

  /**
   * Applies the session settings at the start of each transaction, because a pooler such as
   * PgBouncer may run each transaction in another session. The timeouts make the server release the
   * locks of a node that hangs.
   */
  void beginTransaction(Connection connection) throws SQLException {
    Sql.update(
        connection,
        String.format(
            "SET TRANSACTION ISOLATION LEVEL READ COMMITTED; SET LOCAL search_path = \"%s\"; SET LOCAL statement_timeout = %2$s; SET LOCAL idle_in_transaction_session_timeout = %2$s",
            config.schema(), config.queryTimeout().toMillis()));
  }

  private void requireUtf8(Connection connection) throws SQLException {
    String encoding = Sql.query(connection, "SHOW server_encoding", row -> row.getString(1)).get(0);
    if (!encoding.equals("UTF8")) {
      throw new ArchiveException(
          String.format(
              "the database at %s uses encoding %s, which cannot represent every subject;"
                  + " create a database with ENCODING 'UTF8'",
              config.url(), encoding));
    }
  }

  /**
   * Checks that the schema exists or may be created. Without this check, Flyway would take nine
   * seconds to fail.
   */
  private void requireSchemaOrRight(Connection connection) throws SQLException {
    boolean isUsable =
        Sql.query(
                connection,
                "SELECT to_regnamespace(?) IS NOT NULL"
                    + " OR has_database_privilege(current_database(), 'CREATE')",
                row -> row.getBoolean(1),
                config.schema())
            .get(0);
    if (!isUsable) {
      throw new SQLException(
          "schema \"" + config.schema() + "\" does not exist", INSUFFICIENT_PRIVILEGE);
    }
  }

  /** Applies any missing migrations for all feature levels up to and including {@code level}. */
  void migrate(DataSource database, int level) {
    Flyway flyway =
        Flyway.configure(CatalogSchema.class.getClassLoader())
            .loggers("slf4j")
            .dataSource(database)
            .defaultSchema(config.schema())
            .createSchemas(true)
            .locations(MIGRATIONS)
            .failOnMissingLocations(true)
            .target(level + ".999?") // the "?" means that this version need not exist
            .lockRetryCount(LOCK_RETRIES)
            .load();
    var migrations = flyway.info();
    MigrationInfo current = migrations.current();
    if (current != null && current.getState() == MigrationState.FUTURE_SUCCESS) {
      throw new ArchiveException(
          String.format(
              "schema \"%s\" at %s is at version %s, which was written by a newer"
                  + " RaftBroker; run that version on this node too",
              config.schema(), config.url(), current.getVersion()));
    }
    if (migrations.pending().length > 0) {
      flyway.migrate();
    }
  }

  /**
   * Returns the user's privileges, or throws an {@link ArchiveException} if they are insufficient.
   */
  String requirePrivileges(Connection connection) throws SQLException {
    String sql =
        """
        SELECT privilege || ' on ' || name
        FROM unnest(ARRAY['cluster', 'shards', 'subjects', 'reserved_ids', 'snapshots', 'snapshot_pages', 'snapshot_deltas', 'recoveries']) AS name,
          unnest(ARRAY['SELECT', 'INSERT', 'UPDATE', 'DELETE']) AS privilege
        WHERE NOT has_table_privilege(to_regclass(name), privilege)\
        """;
    List<String> missing = Sql.query(connection, sql, row -> row.getString(1));
    if (!missing.isEmpty()) {
      throw new ArchiveException(
          String.format(
              "user \"%s\" lacks %s; apply the grants from \"brokerctl storage schema\"",
              config.username(), String.join(", ", missing)));
    }
    return "read and write access";
  }

  /** Returns a script that prepares a new schema for a user without schema privileges. */
  String script() {
    StringBuilder script = new StringBuilder("BEGIN;\n");
    script.append(
        "CREATE SCHEMA \"%s\";\nSET LOCAL search_path = \"%1$s\";\n\n".formatted(config.schema()));
    SCRIPTS.forEach(name -> script.append(resource(name)).append('\n'));
    String user = '"' + config.username().replace("\"", "\"\"") + '"';
    return script
        .append(resource("baseline.sql.txt"))
        .append("\nGRANT USAGE ON SCHEMA \"%s\" TO %s;\n".formatted(config.schema(), user))
        .append(
            "GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA \"%s\" TO %s;\n"
                .formatted(config.schema(), user))
        .append("COMMIT;\n")
        .toString();
  }

  private static String resource(String name) {
    try (InputStream in = Objects.requireNonNull(CatalogSchema.class.getResourceAsStream(name))) {
      return new String(in.readAllBytes(), StandardCharsets.UTF_8);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private void claim(Connection connection) throws SQLException {
    // Insert only if necessary, because a recovery drill may have a read-only role.
    if (Sql.query(connection, "SELECT 1 FROM cluster", row -> true).isEmpty()) {
      Sql.update(
          connection,
          "INSERT INTO cluster (name, shards, created_at) VALUES (?, ?, now())"
              + " ON CONFLICT DO NOTHING",
          clusterName,
          shards);
    }
    Owner owner =
        Sql.query(
                connection,
                "SELECT name, shards FROM cluster",
                row -> new Owner(row.getString(1), row.getInt(2)))
            .get(0);
    if (!owner.equals(new Owner(clusterName, shards))) {
      throw new ArchiveException(
          String.format(
              "schema \"%s\" at %s belongs to cluster \"%s\" with %s shards, but this node"
                  + " belongs to \"%s\" with %s; set postgres.schema to a separate schema, or"
                  + " change cluster.name and cluster.shards to match the catalog",
              config.schema(), config.url(), owner.cluster, owner.shards, clusterName, shards));
    }
  }

  private record Owner(String cluster, int shards) {}
}
