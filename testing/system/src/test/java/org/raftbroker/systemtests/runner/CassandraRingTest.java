package org.raftbroker.systemtests.runner;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Isolated;
import org.raftbroker.client.Publisher;
import org.raftbroker.systemtests.cluster.DirectoryTree;

/** Archives, evicts, replays and restores while one of three Cassandra nodes is down. */
@Tag("system")
@Tag("slow")
@Isolated // eight servers share the CPUs
class CassandraRingTest {
  private static final int MESSAGES = 15_000;

  private final Plan plan = new Plan();
  private final Report report = new Report(System.out);
  private final Random random = new Random(plan.seed);
  private final Path directory = Testbed.createDirectory();
  private final Testbed testbed = new Testbed(plan, report, directory);

  // Each subject ends up with several buckets.
  private final NumberedMessages events = new NumberedMessages("events", 10, 200);

  CassandraRingTest() throws IOException {
    plan.workloads = List.of();
    plan.shards = 2;
    plan.storage = Plan.Storage.DATABASES;
    plan.cassandraNodes = 3;
    plan.commonSettings = "archive: {localRetention: 0s}";
    plan.disasters = List.of(Disaster.DISKS_LOST);
    plan.disasterNodes = List.of(3);
  }

  @AfterEach
  void close() {
    testbed.close();
  }

  @Test
  void newClusterWorksWithoutOneCassandraNode() throws Exception {
    testbed.start(random);
    publishAndEvict();

    testbed.databases().cassandra.kill(random.nextInt(3));

    assertTierWorks();
  }

  @Test
  void upgradedClusterWorksWithoutOneCassandraNode() throws Exception {
    plan.operations = List.of(Operation.UPGRADE);
    testbed.start(random);
    publishAndEvict();
    testbed.databases().awaitMetadataSnapshots();

    testbed.databases().cassandra.kill(random.nextInt(3));
    assertThat(Operation.UPGRADE.newAction().run(testbed, random)).isTrue();

    assertTierWorks();
  }

  @Test
  void restoresFromTheSnapshotsOfThePreviousRelease() throws Exception {
    plan.operations = List.of(Operation.UPGRADE);
    testbed.start(random);
    publishAndEvict();

    testbed.databases().cassandra.kill(random.nextInt(3));
    new DisasterRecovery(testbed, random).run();

    assertThat(testbed.brokers().runsPreviousRelease()).isFalse();
    assertNothingIsLost();
  }

  private void assertTierWorks() throws Exception {
    publishAndEvict();
    events.verifyAll(testbed.client());
    Wait.until(
        "the snapshots have deltas",
        () ->
            testbed
                    .databases()
                    .count("SELECT count(*) FROM raftbroker.snapshots WHERE base_id <> 0")
                == plan.shards);
    new DisasterRecovery(testbed, random).run();
    assertNothingIsLost();
  }

  private void assertNothingIsLost() throws InterruptedException {
    events.verifyAll(testbed.client());
    assertThat(report.passed()).as("the run has no findings; see %s", directory).isTrue();
    testbed.close();
    DirectoryTree.delete(directory);
  }

  private void publishAndEvict() throws InterruptedException {
    Publisher publisher = testbed.client().publisher();
    for (int i = 0; i < MESSAGES; i++) {
      events.publishNext(publisher);
    }
    events.awaitAcknowledged();
    testbed.awaitEvicted("events.");
  }
}
