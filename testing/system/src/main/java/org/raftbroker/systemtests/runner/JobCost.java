package org.raftbroker.systemtests.runner;

import java.util.Map;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.Worker;
import org.raftbroker.client.WorkerOptions;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.proto.admin.Replica;
import org.raftbroker.proto.admin.RetentionPolicy;

/**
 * Compares the per-job cost of embedded storage and the database tier. Each job has its own
 * subject, and is measured until that subject is removed. Not thread-safe.
 */
final class JobCost {
  /** How long an empty subject is kept. Also the idempotency window, so it must cover retries. */
  static final int FORGET_AFTER_SECONDS = 60;

  private static final int BODY_BYTES = 256;
  private static final int WORKER_CONCURRENCY = 1_000;

  private final Dataset jobs;
  private long embeddedEntries;

  JobCost(int jobs) {
    this.jobs = new Dataset("jobs.", jobs, jobs, BODY_BYTES);
  }

  void measureEmbedded(Testbed testbed) throws InterruptedException {
    finish(testbed, publish(testbed));
    embeddedEntries = entries(testbed);
  }

  /** Checks the tier's cost against the result of {@link #measureEmbedded}. */
  void measureTier(Testbed testbed) throws Exception {
    Report report = testbed.report;
    Keyspace keyspace = Keyspace.connect(testbed);
    Group group = publish(testbed);
    // Wait for archiving first, or settled jobs would never reach Cassandra.
    requireRows(testbed, keyspace, jobs.messages());
    finish(testbed, group);
    requireRows(testbed, keyspace, 0);

    Map<String, Long> writes = keyspace.writes();
    long jobWrites =
        Keyspace.SUBJECT_TABLES.stream().mapToLong(table -> writes.getOrDefault(table, 0L)).sum();
    report.print(
        "Cassandra writes: %s for %s jobs; all tables: %s"
            .formatted(jobWrites, jobs.messages(), writes));
    report.require(jobWrites <= 2L * jobs.messages(), "more than two Cassandra writes per job");
    long entries = entries(testbed);
    report.print(
        "Raft entries: %s, and %s with embedded storage".formatted(entries, embeddedEntries));
    report.require(
        entries <= 2 * embeddedEntries, "more than twice the Raft entries of embedded storage");
  }

  private Group publish(Testbed testbed) throws InterruptedException {
    BrokerClient client = testbed.client();
    String pattern = jobs.prefix() + ">";
    Group group = new Group(client, "workers", GroupSettings.newBuilder().addSubjects(pattern));
    client
        .retention()
        .set(
            RetentionPolicy.newBuilder()
                .setSubjects(pattern)
                .setRemoveSettled(true)
                .setForgetAfterSeconds(FORGET_AFTER_SECONDS)
                .build())
        .join();
    jobs.publish(client);
    reportStage(testbed, "published");
    return group;
  }

  private void finish(Testbed testbed, Group group) throws InterruptedException {
    BrokerClient client = testbed.client();
    try (Worker worker =
        client.consume(
            WorkerOptions.of("workers").withConcurrency(WORKER_CONCURRENCY), job -> {})) {
      long settled = group.awaitDrained(Dataset.TIMEOUT).getSettled();
      testbed.report.require(settled == jobs.messages(), settled + " jobs were settled");
      worker.drain();
    }
    reportStage(testbed, "settled");
    Wait.until(
        "every job is forgotten",
        Dataset.TIMEOUT,
        () -> client.subjects().list(jobs.prefix()).findAny().isEmpty());
    reportStage(testbed, "forgotten");
  }

  private static void requireRows(Testbed testbed, Keyspace keyspace, long expected) {
    Wait.until(
        "PostgreSQL has " + expected + " rows",
        Dataset.TIMEOUT,
        () -> testbed.databases().catalogRows() == expected);
    testbed.brokers().awaitArchived();
    reportStage(testbed, "archived");
    long rows = keyspace.liveRows();
    testbed.report.print("live rows: %s in Cassandra, %s in PostgreSQL".formatted(rows, expected));
    testbed.report.require(rows == expected, "Cassandra should have " + expected + " rows");
  }

  private static void reportStage(Testbed testbed, String stage) {
    testbed.report.print("%s at log index %s".formatted(stage, entries(testbed)));
  }

  private static long entries(Testbed testbed) {
    return testbed.brokers().replicas().stream()
        .mapToLong(Replica::getCommitIndex)
        .max()
        .orElseThrow();
  }
}
