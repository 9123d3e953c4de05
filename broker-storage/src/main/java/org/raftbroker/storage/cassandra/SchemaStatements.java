package org.raftbroker.storage.cassandra;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.raftbroker.message.FeatureLevel;

/**
 * The CQL that creates the archive, for the broker and for an administrator.
 *
 * <p>The tables that hold message bodies use leveled compaction. Purges and retention delete rows
 * long after they were written, and time-window compaction never merges such a tombstone with its
 * rows. {@code gc_grace_seconds} keeps its default, because a replica that missed a purge must
 * learn of it before the deletion is forgotten.
 */
record SchemaStatements(CassandraConfig config) {
  static final String VERSION_TABLE = "schema_version";
  static final String OWNER_TABLE = "owner";

  /** The key of the single row in the version table and in the owner table. */
  static final String ROW_NAME = "archive";

  static final String LEVELED = "compaction = {'class': 'LeveledCompactionStrategy'}";

  /**
   * @param level the feature level that introduced the table
   * @param definition the original columns and options
   * @param addedColumns the columns that feature level 4 adds; may be empty
   */
  record Table(int level, String name, String definition, String addedColumns, String comment) {}

  /**
   * The tables in creation order. The version table is created first, but its row is written only
   * after all tables exist.
   */
  static final List<Table> TABLES =
      List.of(
          new Table(
              1,
              VERSION_TABLE,
              "(name text PRIMARY KEY, version int) WITH",
              "",
              "The RaftBroker feature level of these tables."),
          new Table(
              1,
              "messages",
              "(subject text, bucket bigint, id bigint, frame blob, parts int,"
                  + " PRIMARY KEY ((subject, bucket), id)) WITH "
                  + LEVELED
                  + " AND",
              "body blob, published_at timestamp, headers frozen<map<text, text>>,"
                  + " expires_at timestamp, deliver_at timestamp, previous_id bigint, checksum int",
              "One row per message, with bucket = id / 1024. If parts is set, the body is in"
                  + " large_frames. Rows from before feature level 4 have only a frame, which is"
                  + " a serialized MessageResponse."),
          new Table(
              1,
              "large_frames",
              "(subject text, id bigint, part int, bytes blob,"
                  + " PRIMARY KEY ((subject, id), part)) WITH "
                  + LEVELED
                  + " AND",
              "body blob",
              "The bodies of messages above 64 KiB, in 1 MiB parts. Rows from before feature"
                  + " level 4 have parts of the frame in bytes."),
          new Table(
              1,
              "buckets",
              "(subject text, epoch bigint, bucket bigint, PRIMARY KEY ((subject, epoch), bucket)) WITH",
              "ttls set<int>",
              "The buckets of each subject after its first, with epoch = bucket / 16384."),
          new Table(
              1,
              "epochs",
              "(subject text, epoch bigint, PRIMARY KEY (subject, epoch)) WITH",
              "ttls set<int>",
              "The epochs of each subject after its first."),
          new Table(
              3,
              OWNER_TABLE,
              "(name text PRIMARY KEY, archive_id text) WITH",
              "",
              "The archive ID of the RaftBroker cluster that owns this keyspace."),
          new Table(
              3,
              "checkpoints",
              "(shard int, incarnation bigint, archived_index bigint, PRIMARY KEY ((shard, incarnation))) WITH",
              "written_index bigint, written_at timestamp, skipped_ids bigint",
              "The Raft log position up to which each shard has been written."));

  String createKeyspace(int replicationFactor) {
    return String.format(
        "CREATE KEYSPACE IF NOT EXISTS %s WITH replication = {'class': 'NetworkTopologyStrategy', %s: %s}",
        config.keyspace(), literal(config.localDatacenter()), replicationFactor);
  }

  /**
   * Returns the statement that creates a table with an ID derived from its name. Without an
   * explicit ID, two Cassandra nodes that create the table concurrently would choose different IDs,
   * and the rows under one of them would be lost.
   */
  String createTable(Table table) {
    String name = in(table.name);
    UUID id = UUID.nameUUIDFromBytes(name.getBytes(StandardCharsets.UTF_8));
    return "CREATE TABLE IF NOT EXISTS %s %s id = '%s' AND comment = %s"
        .formatted(name, table.definition, id, literal(table.comment));
  }

  String setComment(Table table) {
    return "ALTER TABLE " + in(table.name) + " WITH comment = " + literal(table.comment);
  }

  /** Returns the statement that adds columns. Its idempotent form requires Cassandra 4.1. */
  String addColumns(Table table, boolean isIdempotent) {
    return "ALTER TABLE %s ADD %s(%s)"
        .formatted(in(table.name), isIdempotent ? "IF NOT EXISTS " : "", table.addedColumns);
  }

  /**
   * Uses the level as the write timestamp, so that a late write of a lower version has no effect.
   */
  String insertVersion(int level) {
    return String.format(
        "INSERT INTO %s (name, version) VALUES ('%s', %s) USING TIMESTAMP %3$s",
        in(VERSION_TABLE), ROW_NAME, level);
  }

  String insertOwner(String archiveId) {
    return String.format(
        "INSERT INTO %s (name, archive_id) VALUES ('%s', %s) IF NOT EXISTS",
        in(OWNER_TABLE), ROW_NAME, literal(archiveId));
  }

  /** Returns a script that prepares the keyspace for a user without schema permissions. */
  String script(KeyspaceOwner owner, int level) {
    List<String> statements = new ArrayList<>();
    statements.add(createKeyspace(config.requiredCopies(owner.localCopies())));
    TABLES.forEach(table -> statements.add(createTable(table)));
    if (level >= FeatureLevel.RECOVERY) {
      TABLES.forEach(table -> statements.add(setComment(table)));
      TABLES.stream()
          .filter(table -> !table.addedColumns.isEmpty())
          .forEach(table -> statements.add(addColumns(table, true)));
    }
    statements.add(insertVersion(Math.max(level, FeatureLevel.ISOLATION)));
    if (owner.claim() == KeyspaceOwner.Claim.RECORDED) {
      statements.add(insertOwner(owner.archiveId()));
    }
    String user = config.credentials().username();
    if (!user.isEmpty()) {
      statements.add("GRANT SELECT ON KEYSPACE " + config.keyspace() + " TO " + literal(user));
      statements.add("GRANT MODIFY ON KEYSPACE " + config.keyspace() + " TO " + literal(user));
      statements.add("GRANT SELECT ON TABLE system_views.settings TO " + literal(user));
    }
    return String.join(";\n", statements) + ";\n";
  }

  String in(String table) {
    return config.keyspace() + "." + table;
  }

  private static String literal(String text) {
    return "'" + text.replace("'", "''") + "'";
  }
}
