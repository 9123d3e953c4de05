package org.raftbroker.storage.cassandra;

import static org.raftbroker.storage.cassandra.SchemaStatements.LEVELED;
import static org.raftbroker.storage.cassandra.SchemaStatements.OWNER_TABLE;
import static org.raftbroker.storage.cassandra.SchemaStatements.ROW_NAME;
import static org.raftbroker.storage.cassandra.SchemaStatements.TABLES;
import static org.raftbroker.storage.cassandra.SchemaStatements.VERSION_TABLE;

import com.datastax.oss.driver.api.core.CqlSession;
import com.datastax.oss.driver.api.core.cql.Row;
import com.datastax.oss.driver.api.core.cql.SimpleStatement;
import com.datastax.oss.driver.api.core.metadata.Node;
import com.datastax.oss.driver.api.core.servererrors.InvalidQueryException;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.storage.ArchiveException;
import org.raftbroker.storage.LogPosition;
import org.raftbroker.storage.cassandra.SchemaStatements.Table;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Checks the archive's keyspace and tables, and creates them if they are missing. Several nodes may
 * do so concurrently. The version of the tables is the feature level for which they were created.
 */
record Schema(CassandraConfig config, CqlSession session) {
  /**
   * The schema change timeout. It is long, because a schema change must reach all Cassandra nodes,
   * including busy nodes.
   */
  private static final Duration CHANGE_LIMIT = Duration.ofSeconds(30);

  private static final Logger log = LoggerFactory.getLogger(CassandraArchive.class);

  /**
   * Checks that the tables exist and can be read. Blocks. It never creates them, because empty
   * tables under a mistyped name would make all archived messages look expired.
   *
   * @return their version
   * @throws ArchiveException if they are missing or too new, or the datacenter does not exist
   */
  int requireTables() {
    requireDatacenter();
    if (!isComplete(tables())) {
      throw new ArchiveException(
          String.format(
              "%s has no archive in keyspace %s; this is expected while a new cluster starts;"
                  + " otherwise, correct cassandra.keyspace and cassandra.contactPoints, or restore"
                  + " the keyspace",
              config.where(), config.keyspace()));
    }
    return version(); // needs as many replicas as any other read
  }

  /** Throws an {@link ArchiveException} unless the keyspace belongs to this cluster. Blocks. */
  void requireOwner(String archiveId, boolean mayHaveNone) {
    String owner = owner();
    if (owner == null && !mayHaveNone) {
      throw new ArchiveException(
          String.format(
              "keyspace %s of %s has no recorded owner, but this cluster's archive is %s;"
                  + " correct cassandra.keyspace, or, if the keyspace was restored or recreated"
                  + " for this cluster, apply the CQL from \"brokerctl storage schema\"",
              config.keyspace(), config.where(), archiveId));
    }
    if (owner != null && !owner.equals(archiveId)) {
      throw new ArchiveException(
          String.format(
              "keyspace %s of %s belongs to archive %s, but this cluster's archive is %s; correct"
                  + " cassandra.keyspace or postgres.schema, because two clusters cannot share a"
                  + " keyspace or a schema",
              config.keyspace(), config.where(), owner, archiveId));
    }
  }

  /**
   * Checks a keyspace that this session recently verified as ours, and rewrites its owner and
   * version if they are lost. A change of Cassandra's topology or replication can lose any row.
   * Blocks.
   *
   * @return the version of the tables
   */
  int renewClaim(String archiveId, int knownVersion) {
    int version = requireTables();
    if (!archiveId.equals(owner())) {
      if (tables().contains(OWNER_TABLE)) {
        run(statements().insertOwner(archiveId));
      }
      requireOwner(archiveId, false);
      log.atWarn()
          .addKeyValue("keyspace", config.keyspace())
          .log("Cassandra lost the keyspace's owner row, which has been rewritten");
    }
    if (version >= knownVersion) {
      return version;
    }
    run(statements().insertVersion(knownVersion));
    return version();
  }

  /** Reads all checkpoints, whatever the version of the tables. Blocks. */
  List<LogPosition> positions(String archiveId) {
    var _ = requireTables();
    if (!archiveId.isEmpty()) {
      requireOwner(archiveId, false);
    }
    return tables().contains("checkpoints")
        ? session.execute("SELECT * FROM " + in("checkpoints")).map(Schema::position).all()
        : List.of();
  }

  private static LogPosition position(Row row) {
    OptionalLong complete =
        row.isNull("archived_index")
            ? OptionalLong.empty()
            : OptionalLong.of(row.getLong("archived_index"));
    Instant time =
        row.getColumnDefinitions().contains("written_at") ? row.getInstant("written_at") : null;
    return new LogPosition(
        row.getInt("shard"),
        row.getLong("incarnation"),
        time == null ? complete.orElse(-1) : row.getLong("written_index"),
        time == null ? 0 : time.toEpochMilli(),
        complete,
        time == null ? 0 : row.getLong("skipped_ids"));
  }

  private @Nullable String owner() {
    String cql = "SELECT archive_id FROM " + in(OWNER_TABLE) + " WHERE name = ?";
    Row row = tables().contains(OWNER_TABLE) ? session.execute(cql, ROW_NAME).one() : null;
    return row == null ? null : row.getString(0);
  }

  /**
   * Records the owner, and migrates the tables to a feature level. Blocks; idempotent.
   *
   * @param isNew whether the cluster has archived nothing yet, in which case any existing message
   *     belongs to another cluster
   */
  void claim(String archiveId, boolean isNew, int level) {
    var _ = requireTables();
    requireOwner(archiveId, true);
    boolean isOwned = owner() != null;
    if (isNew
        && !isOwned
        && session.execute("SELECT id FROM " + in("messages") + " LIMIT 1").one() != null) {
      throw new ArchiveException(
          String.format(
              "keyspace %s of %s contains messages from another cluster; set a different"
                  + " cassandra.keyspace",
              config.keyspace(), config.where()));
    }
    raise(level);
    if (!isOwned) {
      run(statements().insertOwner(archiveId));
      requireOwner(archiveId, false); // another cluster may have claimed it first
    }
  }

  /**
   * Returns an explanation if the keyspace's replication factor is too low to allow evicting local
   * copies, or null if it is sufficient. Blocks.
   */
  @Nullable String replicationShortfall(int localCopies) {
    int copies = copies();
    int required = config.requiredCopies(localCopies);
    return copies >= required
        ? null
        : String.format(
            "keyspace %s of %s keeps %s of the %s required copies, so the nodes keep their"
                + " local copies; raise its replication factor and repair it, or accept this"
                + " with cassandra.replicationFactor: %3$s",
            config.keyspace(), config.where(), copies, required);
  }

  /** Returns the replication factor in the local datacenter. Blocks. */
  int copies() {
    String cql = "SELECT replication FROM system_schema.keyspaces WHERE keyspace_name = ?";
    Row row = session.execute(cql, config.keyspace()).one();
    Map<String, String> replication =
        row == null ? Map.of() : Objects.requireNonNull(row.getMap(0, String.class, String.class));
    String factor =
        replication.getOrDefault(
            config.localDatacenter(), replication.getOrDefault("replication_factor", "0"));
    // "3/1" means three replicas, one of which is transient and keeps no data.
    String[] parts = factor.split("/", -1);
    int full = Integer.parseInt(parts[0]) - (parts.length > 1 ? Integer.parseInt(parts[1]) : 0);
    return Math.min(full, localNodes());
  }

  private int localNodes() {
    return (int)
        session.getMetadata().getNodes().values().stream()
            .filter(node -> config.localDatacenter().equals(node.getDatacenter()))
            .count();
  }

  /**
   * Checks that the user may read and write the tables. The probe requests cannot affect real
   * messages, because they use a subject with a space, which is invalid.
   */
  void requirePrivileges() {
    Map<String, String> keys =
        new TreeMap<>(
            Map.of(
                "messages", "subject = ' ' AND bucket = 0",
                "large_frames", "subject = ' ' AND id = 0",
                "buckets", "subject = ' ' AND epoch = 0",
                "epochs", "subject = ' '",
                "checkpoints", "shard = -1 AND incarnation = 0"));
    keys.keySet().retainAll(tables());
    keys.forEach((table, key) -> {
      session.execute("SELECT * FROM " + in(table) + " WHERE " + key);
      session.execute("DELETE FROM " + in(table) + " WHERE " + key);
    });
  }

  /**
   * Returns whether all required tables are listed. Cassandra lists a table before it can be read,
   * so the version is read only after this check.
   */
  private static boolean isComplete(Set<String> tables) {
    return TABLES.stream()
        .allMatch(table -> table.level() > FeatureLevel.FIRST || tables.contains(table.name()));
  }

  private void requireDatacenter() {
    Set<String> datacenters = datacenters();
    if (!datacenters.contains(config.localDatacenter())) {
      throw new ArchiveException(
          String.format(
              "%s has no datacenter \"%s\", only %s; set cassandra.localDatacenter",
              config.where(), config.localDatacenter(), datacenters));
    }
  }

  /** Creates the keyspace and the tables of a new cluster. Blocks. */
  void createIfAbsent(int localCopies) {
    requireDatacenter();
    if (!keyspaceExists()) {
      createKeyspace(localCopies);
    }
    Set<String> tables = tables();
    if (!tables.contains(VERSION_TABLE)) {
      requireNoBrokerTables(tables);
    } else if (isComplete(tables) && version() != 0) {
      return;
    }
    create(FeatureLevel.FIRST);
  }

  /**
   * Creates any missing tables for all feature levels up to and including {@code level}. Blocks.
   */
  void raise(int level) {
    if (version() < level) {
      create(level);
    }
  }

  private void create(int level) {
    TABLES.stream()
        .filter(table -> table.level() <= level)
        .map(statements()::createTable)
        .forEach(this::run);
    if (level >= FeatureLevel.ISOLATION) {
      replaceTimeWindowCompaction();
    }
    if (level >= FeatureLevel.RECOVERY) {
      addComments();
      tablesWithMissingColumns().forEach(this::addColumns);
    }
    run(statements().insertVersion(level));
    log.atInfo()
        .addKeyValue("keyspace", config.keyspace())
        .addKeyValue("version", level)
        .log("archive tables are ready");
  }

  /**
   * Replaces time-window compaction in tables created by version 1.1, unless an operator has chosen
   * another compaction strategy.
   */
  private void replaceTimeWindowCompaction() {
    String cql =
        "SELECT table_name, compaction FROM system_schema.tables WHERE keyspace_name = ? AND"
            + " table_name IN ('messages', 'large_frames')";
    for (Row table : session.execute(cql, config.keyspace())) {
      if (String.valueOf(table.getObject(1)).contains("TimeWindowCompactionStrategy")) {
        run("ALTER TABLE " + in(String.valueOf(table.getString(0))) + " WITH " + LEVELED);
      }
    }
  }

  private void addComments() {
    String cql =
        "SELECT comment FROM system_schema.tables WHERE keyspace_name = ? AND table_name = ?";
    for (Table table : TABLES) {
      Row row = session.execute(cql, config.keyspace(), table.name()).one();
      if (row != null && "".equals(row.getString(0))) {
        run(statements().setComment(table));
      }
    }
  }

  private void addColumns(Table table) {
    try {
      run(statements().addColumns(table, false));
    } catch (InvalidQueryException e) {
      if (tablesWithMissingColumns().contains(table)) { // otherwise, another node added them
        throw e;
      }
    }
  }

  /** Checks only the first added column, because one statement adds all columns of a table. */
  private List<Table> tablesWithMissingColumns() {
    String cql =
        "SELECT table_name, column_name FROM system_schema.columns WHERE keyspace_name = ?";
    List<String> columns =
        session
            .execute(cql, config.keyspace())
            .map(row -> row.getString(0) + "." + row.getString(1))
            .all();
    return TABLES.stream()
        .filter(table -> !table.addedColumns().isEmpty())
        .filter(
            table -> !columns.contains(table.name() + "." + table.addedColumns().split(" ", 2)[0]))
        .toList();
  }

  private void requireNoBrokerTables(Set<String> tables) {
    for (Table table : TABLES) {
      if (tables.contains(table.name())) {
        throw new ArchiveException(
            String.format(
                "%s has a table %s in keyspace %s that was not created by a broker; set a"
                    + " different cassandra.keyspace",
                config.where(), table.name(), config.keyspace()));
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

  private void createKeyspace(int localCopies) {
    int factor = config.requiredCopies(localCopies);
    if (config.replicationFactor() == 0 && localNodes() < factor) {
      throw new ArchiveException(
          String.format(
              "%s has %s nodes in datacenter %s, but the brokers keep %s copies of each message;"
                  + " start more nodes, or accept fewer copies by setting"
                  + " cassandra.replicationFactor",
              config.where(), localNodes(), config.localDatacenter(), factor));
    }
    run(statements().createKeyspace(factor));
    log.atInfo()
        .addKeyValue("keyspace", config.keyspace())
        .addKeyValue("replicationFactor", factor)
        .log("archive keyspace is ready");
  }

  private Set<String> tables() {
    String cql = "SELECT table_name FROM system_schema.tables WHERE keyspace_name = ?";
    return session.execute(cql, config.keyspace()).all().stream()
        .map(row -> row.getString(0))
        .collect(Collectors.toSet());
  }

  /** Returns the tables' version, or 0 if no broker has finished creating them. */
  private int version() {
    int recorded = recordedVersion();
    // After a restore, the schema can be older than the version row.
    return recorded >= FeatureLevel.RECOVERY && !tablesWithMissingColumns().isEmpty()
        ? FeatureLevel.ISOLATION
        : recorded;
  }

  /** Returns whether any node may have written rows in the format of feature level 4. Blocks. */
  boolean mayHaveMessageColumns() {
    return recordedVersion() >= FeatureLevel.RECOVERY || tablesWithMissingColumns().isEmpty();
  }

  private int recordedVersion() {
    String cql = "SELECT version FROM " + in(VERSION_TABLE) + " WHERE name = ?";
    Row row = session.execute(cql, ROW_NAME).one();
    int version = row == null ? 0 : row.getInt(0);
    if (version > FeatureLevel.supported()) {
      throw new ArchiveException(
          FeatureLevel.tooHigh("keyspace " + config.keyspace() + " of " + config.where(), version));
    }
    return version;
  }

  /** Changes the schema; the driver then waits until the nodes agree on it. */
  private void run(String change) {
    session.execute(SimpleStatement.newInstance(change).setTimeout(CHANGE_LIMIT));
  }

  private String in(String table) {
    return statements().in(table);
  }

  private SchemaStatements statements() {
    return new SchemaStatements(config);
  }
}
