package org.raftbroker.storage.cassandra;

import com.datastax.oss.driver.api.core.CqlSession;
import com.datastax.oss.driver.api.core.cql.Row;
import com.datastax.oss.driver.api.core.cql.SimpleStatement;
import com.datastax.oss.driver.api.core.metadata.Node;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.stream.Collectors;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.storage.ArchiveException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Checks keyspace and tables of the archive, and creates what is missing. Several nodes may do so
 * at once. The version of the tables is the feature level for which they were created.
 *
 * <p>Bodies use leveled compaction. Purges and retention delete rows long after they were written,
 * and time-window compaction never merges such a tombstone with its rows. {@code gc_grace_seconds}
 * keeps its default, because a replica that missed a purge must learn of it before the deletion is
 * forgotten.
 */
record Schema(CassandraConfig config, CqlSession session) {
  private static final String VERSION_TABLE = "schema_version";
  private static final String VERSION_NAME = "archive";

  /** Long, because all nodes of Cassandra take part, however busy they are. */
  private static final Duration CHANGE_LIMIT = Duration.ofSeconds(30);

  private static final String LEVELED = "compaction = {'class': 'LeveledCompactionStrategy'}";

  private static final Logger log = LoggerFactory.getLogger(CassandraArchive.class);

  /** A table with its columns and options, and the first feature level that has it. */
  private record Table(int level, String name, String definition) {}

  /** The table of the version is created first, and its row is written last. */
  private static final List<Table> TABLES =
      List.of(
          new Table(1, VERSION_TABLE, "(name text PRIMARY KEY, version int) WITH"),
          new Table(
              1,
              "messages",
              "(subject text, bucket bigint, id bigint, frame blob, parts int,"
                  + " PRIMARY KEY ((subject, bucket), id)) WITH "
                  + LEVELED
                  + " AND"),
          new Table(
              1,
              "large_frames",
              "(subject text, id bigint, part int, bytes blob,"
                  + " PRIMARY KEY ((subject, id), part)) WITH "
                  + LEVELED
                  + " AND"),
          new Table(
              1,
              "buckets",
              "(subject text, epoch bigint, bucket bigint, PRIMARY KEY ((subject, epoch), bucket)) WITH"),
          new Table(
              1, "epochs", "(subject text, epoch bigint, PRIMARY KEY (subject, epoch)) WITH"));

  /**
   * Checks that the tables exist and can be read. Blocks. It never creates them, because empty
   * tables under a mistyped name would make all archived messages look expired.
   *
   * @throws ArchiveException if they are missing or too new, or the datacenter does not exist
   */
  void requireTables() {
    requireDatacenter();
    if (!isComplete(tables())) {
      throw new ArchiveException(
          String.format(
              "%s has no archive in keyspace %s; unless this cluster is new and about to create it, correct cassandra.keyspace and cassandra.contactPoints, or restore the keyspace",
              config.where(), config.keyspace()));
    }
    var unused = version(); // needs as many replicas as any other read
  }

  /**
   * Cassandra lists a table before it can be read, so the version is read only after this check.
   */
  private static boolean isComplete(Set<String> tables) {
    return TABLES.stream()
        .allMatch(table -> table.level > FeatureLevel.FIRST || tables.contains(table.name));
  }

  private void requireDatacenter() {
    Set<String> datacenters = datacenters();
    if (!datacenters.contains(config.localDatacenter())) {
      throw new ArchiveException(
          String.format(
              "%s has no datacenter \"%s\", but %s; set cassandra.localDatacenter",
              config.where(), config.localDatacenter(), datacenters));
    }
  }

  /** Creates the keyspace and the tables of a new cluster. Blocks. */
  void createIfAbsent() {
    requireDatacenter();
    if (!keyspaceExists()) {
      createKeyspace();
    }
    Set<String> tables = tables();
    if (!tables.contains(VERSION_TABLE)) {
      requireNoneOfOurs(tables);
    } else if (isComplete(tables) && version() != 0) {
      return;
    }
    create(FeatureLevel.FIRST);
  }

  /** Creates the missing tables of all feature levels up to this one. Blocks. */
  void raise(int level) {
    if (version() < level) {
      create(level);
    }
  }

  private void create(int level) {
    TABLES.stream().filter(table -> table.level <= level).forEach(this::createTable);
    if (level >= FeatureLevel.ISOLATION) {
      replaceTimeWindowCompaction();
    }
    // With the level as the timestamp, a node that writes a lower version late changes nothing.
    run(
        "INSERT INTO "
            + in(VERSION_TABLE)
            + " (name, version) VALUES (?, ?) USING TIMESTAMP "
            + level,
        VERSION_NAME,
        level);
    log.atInfo()
        .addKeyValue("keyspace", config.keyspace())
        .addKeyValue("version", level)
        .log("tables of the archive are ready");
  }

  /** Migrates the tables of version 1.1, unless an operator has chosen another strategy. */
  private void replaceTimeWindowCompaction() {
    String cql =
        "SELECT table_name, compaction FROM system_schema.tables WHERE keyspace_name = ? AND table_name IN ('messages', 'large_frames')";
    for (Row table : session.execute(cql, config.keyspace())) {
      if (String.valueOf(table.getObject(1)).contains("TimeWindowCompactionStrategy")) {
        run("ALTER TABLE " + in(String.valueOf(table.getString(0))) + " WITH " + LEVELED);
      }
    }
  }

  private void requireNoneOfOurs(Set<String> tables) {
    for (Table table : TABLES) {
      if (tables.contains(table.name)) {
        throw new ArchiveException(
            String.format(
                "%s has a table %s in keyspace %s that no broker made; set another"
                    + " cassandra.keyspace",
                config.where(), table.name, config.keyspace()));
      }
    }
  }

  private Set<String> datacenters() {
    return session.getMetadata().getNodes().values().stream()
        .map(Node::getDatacenter)
        .filter(name -> name != null)
        .collect(Collectors.toCollection(TreeSet::new));
  }

  private boolean keyspaceExists() {
    String cql = "SELECT keyspace_name FROM system_schema.keyspaces WHERE keyspace_name = ?";
    return session.execute(cql, config.keyspace()).one() != null;
  }

  private void createKeyspace() {
    long nodes =
        session.getMetadata().getNodes().values().stream()
            .filter(node -> config.localDatacenter().equals(node.getDatacenter()))
            .count();
    long factor = config.replicationFactor() != 0 ? config.replicationFactor() : Math.min(3, nodes);
    run(
        String.format(
            "CREATE KEYSPACE IF NOT EXISTS %s"
                + " WITH replication = {'class': 'NetworkTopologyStrategy', '%s': %s}",
            config.keyspace(), config.localDatacenter().replace("'", "''"), factor));
    log.atInfo()
        .addKeyValue("keyspace", config.keyspace())
        .addKeyValue("replicationFactor", factor)
        .log("keyspace of the archive is ready");
  }

  private Set<String> tables() {
    String cql = "SELECT table_name FROM system_schema.tables WHERE keyspace_name = ?";
    return session.execute(cql, config.keyspace()).all().stream()
        .map(row -> row.getString(0))
        .collect(Collectors.toSet());
  }

  /** Returns the tables' version; 0 if no broker has finished creating them. */
  private int version() {
    String cql = "SELECT version FROM " + in(VERSION_TABLE) + " WHERE name = ?";
    Row row = session.execute(cql, VERSION_NAME).one();
    int version = row == null ? 0 : row.getInt(0);
    if (version > FeatureLevel.supported()) {
      throw new ArchiveException(
          FeatureLevel.tooHigh("keyspace " + config.keyspace() + " of " + config.where(), version));
    }
    return version;
  }

  /**
   * Creates a table whose identity follows from its name. Without a given identity, two nodes of
   * Cassandra that create the table at the same moment would each choose one, and the rows under
   * one of them would be lost.
   */
  private void createTable(Table table) {
    String name = in(table.name);
    UUID id = UUID.nameUUIDFromBytes(name.getBytes(StandardCharsets.UTF_8));
    run("CREATE TABLE IF NOT EXISTS " + name + " " + table.definition + " id = '" + id + "'");
  }

  /** Changes the schema; the driver then waits until the nodes agree on it. */
  private void run(String change, Object... values) {
    session.execute(SimpleStatement.newInstance(change, values).setTimeout(CHANGE_LIMIT));
  }

  private String in(String table) {
    return config.keyspace() + "." + table;
  }
}
