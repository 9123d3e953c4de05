package org.raftbroker.systemtests.runner;

import com.datastax.oss.driver.api.core.CqlSession;
import com.datastax.oss.driver.api.core.config.DefaultDriverOption;
import com.datastax.oss.driver.api.core.config.DriverConfigLoader;
import com.datastax.oss.driver.api.core.cql.Row;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** Inspects the brokers' keyspace directly on a single Cassandra node. */
final class Keyspace implements AutoCloseable {
  /** The tables that hold per-subject data. */
  static final List<String> SUBJECT_TABLES =
      List.of("messages", "large_frames", "buckets", "epochs");

  /**
   * Scans are split into ranges to stay below Cassandra's per-query limit of 100,000 tombstones.
   */
  private static final int TOKEN_RANGES = 256;

  private final CqlSession session;

  private Keyspace(CqlSession session) {
    this.session = session;
  }

  /** Opens a connection and registers it with the testbed for cleanup. */
  static Keyspace connect(Testbed testbed) {
    DriverConfigLoader config =
        DriverConfigLoader.programmaticBuilder()
            .withStringList(
                DefaultDriverOption.CONTACT_POINTS, testbed.databases().cassandra.contactPoints())
            .withDuration(DefaultDriverOption.REQUEST_TIMEOUT, Wait.WAIT_LIMIT)
            .withBoolean(DefaultDriverOption.METADATA_SCHEMA_ENABLED, false)
            .build();
    return testbed.own(
        new Keyspace(
            CqlSession.builder()
                .withConfigLoader(config)
                .withLocalDatacenter("datacenter1")
                .build()));
  }

  /** Returns the number of reads of the table {@code messages} since Cassandra started. */
  long messageReads() {
    return counts("local_read_latency").getOrDefault("messages", 0L);
  }

  /** Returns the number of writes, including deletions, per table since Cassandra started. */
  Map<String, Long> writes() {
    return counts("local_write_latency");
  }

  private Map<String, Long> counts(String view) {
    Map<String, Long> byTable = new TreeMap<>();
    for (Row row : session.execute("SELECT * FROM system_views." + view)) {
      if (Objects.equals(row.getString("keyspace_name"), "raftbroker")) {
        byTable.put(Objects.requireNonNull(row.getString("table_name")), row.getLong("count"));
      }
    }
    return byTable;
  }

  /** Counts the live rows that hold per-subject data. */
  long liveRows() {
    return SUBJECT_TABLES.stream().mapToLong(this::liveRows).sum();
  }

  private long liveRows(String table) {
    String query =
        "SELECT count(*) FROM raftbroker.%1$s WHERE token(%2$s) >= ? AND token(%2$s) <= ?"
            .formatted(table, partitionKey(table));
    long width = Long.divideUnsigned(-1L, TOKEN_RANGES) + 1;
    return IntStream.range(0, TOKEN_RANGES)
        .mapToLong(range -> Long.MIN_VALUE + range * width)
        .map(first -> session.execute(query, first, first + width - 1).all().get(0).getLong(0))
        .sum();
  }

  private String partitionKey(String table) {
    return session
        .execute(
            "SELECT * FROM system_schema.columns WHERE keyspace_name = 'raftbroker' AND table_name = ?",
            table)
        .all()
        .stream()
        .filter(column -> Objects.equals(column.getString("kind"), "partition_key"))
        .sorted(Comparator.comparingInt(column -> column.getInt("position")))
        .map(column -> Objects.requireNonNull(column.getString("column_name")))
        .collect(Collectors.joining(","));
  }

  @Override
  public void close() {
    session.close();
  }
}
