package org.raftbroker.systemtests.runner;

import java.io.IOException;
import java.sql.SQLException;
import java.time.Duration;
import java.util.Random;

/** Worker and database faults. Each method is a {@link Step.Action}. */
final class BackgroundFaults {
  private static final Duration OUTAGE = Duration.ofSeconds(8);

  /** The timeout for detecting an outage. Allows for the Cassandra driver's own timeouts. */
  private static final Duration DETECTION_TIMEOUT = Duration.ofMinutes(1);

  private BackgroundFaults() {}

  static boolean killWorker(Testbed testbed, Random unused) throws IOException {
    for (Workload.WithWorkers queue : testbed.workloads(Workload.WithWorkers.class)) {
      testbed.report.print("killing a worker of " + queue.name());
      queue.replaceOldestWorker();
    }
    return true;
  }

  static boolean failHandlers(Testbed testbed, Random unused) throws InterruptedException {
    RetentionWorkload jobs = testbed.workloads(RetentionWorkload.class).get(0);
    testbed.report.print("all handlers fail");
    jobs.setFailing(true);
    Thread.sleep(OUTAGE.toMillis()); // outage duration
    jobs.setFailing(false);
    return true;
  }

  /** Kills one Cassandra node. If the others form a quorum, archiving must continue without it. */
  static boolean killCassandra(Testbed testbed, Random random)
      throws IOException, InterruptedException {
    Databases databases = testbed.databases();
    int victim = random.nextInt(databases.cassandra.size());
    testbed.report.print("killing Cassandra node " + victim);
    databases.cassandra.kill(victim);
    String marker = databases.publishMarker();
    if (databases.cassandra.size() >= 3) {
      awaitArchived(testbed, marker);
    }
    databases.cassandra.restart(victim);
    awaitArchived(testbed, marker);
    return true;
  }

  /** Pauses all Cassandra nodes. Archiving stalls, so the health check must fail. */
  static boolean cassandraOutage(Testbed testbed, Random unused) throws IOException {
    Databases databases = testbed.databases();
    testbed.brokerctl().awaitHealthy();
    testbed.report.print("pausing all Cassandra nodes");
    databases.cassandra.pause();
    String marker = databases.publishMarker();
    Wait.until(
        "brokerctl cluster --check fails while archiving is stuck",
        DETECTION_TIMEOUT,
        () -> !testbed.brokerctl().check().succeeded());
    testbed.report.print("brokerctl cluster --check reports the outage");
    databases.cassandra.resume();
    awaitArchived(testbed, marker);
    return true;
  }

  static boolean postgresFailover(Testbed testbed, Random unused) throws IOException, SQLException {
    testbed.report.print("failing over PostgreSQL");
    testbed.databases().failOver();
    return true;
  }

  private static void awaitArchived(Testbed testbed, String subject) {
    Wait.until(
        subject + " is archived",
        () -> testbed.client().subjects().describe(subject).get().getArchivedId() > 0);
  }
}
