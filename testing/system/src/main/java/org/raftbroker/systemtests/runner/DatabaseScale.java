package org.raftbroker.systemtests.runner;

import com.datastax.oss.driver.api.core.CqlSession;
import java.io.IOException;
import java.sql.SQLException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import org.raftbroker.client.Publisher;
import org.raftbroker.client.WorkerOptions;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.systemtests.scale.DatabaseLoad;

/** Gives many subjects an evicted and consumed history, and measures the work that remains. */
final class DatabaseScale {
  static final String SETTINGS = "archive: {localRetention: 10s}";

  private static final String GROUP = "scale";
  private static final int BODY_BYTES = 100;
  private static final int RATE = 50;

  /** Lets a change of the load reach eviction and the metadata snapshot. */
  private static final Duration SETTLING = Duration.ofSeconds(25);

  private static final Duration MEASURING = Duration.ofSeconds(40);
  private static final Duration FILL_TIMEOUT = Duration.ofMinutes(30);

  private final Testbed testbed;
  private final int subjects;
  private final NumberedMessages messages;

  DatabaseScale(Testbed testbed, int subjects) {
    this.testbed = testbed;
    this.subjects = subjects;
    this.messages = NumberedMessages.scattered("keys", subjects, BODY_BYTES);
  }

  /** Starts the cluster, and returns its work when idle and at a fixed rate. */
  List<DatabaseLoad> run() throws Exception {
    testbed.start(new Random(testbed.plan.seed));
    testbed.databases().disableFullPageWrites();
    CqlSession cassandra = testbed.own(testbed.databases().connectToCassandra());
    Publisher publisher = testbed.client().publisher();
    testbed.report.print("publishing to " + subjects + " subjects");
    for (int i = 0; i < subjects; i++) {
      messages.publishNext(publisher);
    }
    messages.awaitAcknowledged();

    Group group =
        new Group(testbed.client(), GROUP, GroupSettings.newBuilder().addSubjects("keys.>"));
    testbed.own(
        testbed
            .client()
            .consume(WorkerOptions.of(GROUP).withConcurrency(64).withoutShutdownHook(), job -> {}));
    group.awaitDrained(FILL_TIMEOUT);
    testbed.report.print("the group has consumed all subjects");
    testbed.awaitEvicted("keys.");
    testbed.databases().awaitMetadataSnapshots();
    testbed.report.print("all subjects are evicted");

    DatabaseLoad idle = measure(0, cassandra);
    SteadyLoad load = SteadyLoad.start(messages, publisher, RATE);
    DatabaseLoad busy = measure(RATE, cassandra);
    load.stop();

    long settled = group.awaitDrained(Wait.WAIT_LIMIT).getSettled();
    testbed.report.require(
        settled == messages.acknowledged(),
        "%s of %s messages are settled".formatted(settled, messages.acknowledged()));
    messages.verifySample(testbed.client());
    testbed.brokerctl().awaitHealthy();
    return List.of(idle, busy);
  }

  private DatabaseLoad measure(int rate, CqlSession cassandra) throws IOException, SQLException {
    // Memory samples would add the CPU time of full garbage collections.
    NodeWatch watch = new NodeWatch(testbed, FILL_TIMEOUT, Wait.WAIT_LIMIT);
    watch.during("the load is steady", SETTLING, Set.of());
    Counters before = count(cassandra);
    watch.during("the measurement ends", MEASURING, Set.of());
    Counters after = count(cassandra);

    double seconds = after.time.minus(before.time).toMillis() / 1000.0;
    long cpuMillis =
        after.cpuMillisByThread.entrySet().stream()
            .mapToLong(thread ->
                thread.getValue() - before.cpuMillisByThread.getOrDefault(thread.getKey(), 0L))
            .sum();
    return new DatabaseLoad(
        subjects,
        rate,
        (after.queries - before.queries) / seconds,
        (after.transactions - before.transactions) / seconds,
        (after.walBytes - before.walBytes) / seconds,
        cpuMillis / seconds);
  }

  private record Counters(
      Duration time,
      long queries,
      long transactions,
      long walBytes,
      Map<Long, Long> cpuMillisByThread) {}

  private Counters count(CqlSession cassandra) throws IOException, SQLException {
    Map<Long, Long> cpuMillis = new HashMap<>();
    for (int n : testbed.brokers().all()) {
      cpuMillis.putAll(testbed.cluster().node(n).cpuMillisByThread());
    }
    long queries = 0;
    for (String view : List.of("local_read_latency", "local_write_latency")) {
      queries +=
          cassandra
              .execute(
                  "SELECT table_name, count FROM system_views."
                      + view
                      + " WHERE keyspace_name = 'raftbroker'")
              .all()
              .stream()
              .filter(row ->
                  !Set.of("owner", "schema_version", "checkpoints").contains(row.getString(0)))
              .mapToLong(row -> row.getLong(1))
              .sum();
    }
    Databases databases = testbed.databases();
    return new Counters(
        testbed.report.elapsed(),
        queries,
        databases.count("SELECT sum(xact_commit) FROM pg_stat_database"),
        databases.count("SELECT pg_current_wal_insert_lsn() - '0/0'"),
        cpuMillis);
  }
}
