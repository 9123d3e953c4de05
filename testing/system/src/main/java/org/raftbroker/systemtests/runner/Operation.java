package org.raftbroker.systemtests.runner;

import java.io.IOException;
import java.util.Random;
import org.raftbroker.systemtests.cluster.LocalCluster;

/** A task that an operator performs on a serving cluster. */
enum Operation implements Step {
  GROW,
  DRAIN,
  REPLACE_DISK,
  SPLIT,
  /** A rolling upgrade. The cluster initially runs the previous release. */
  UPGRADE,
  /** An upgrade that is rolled back instead of finalized. Precedes {@link #UPGRADE}. */
  ROLLBACK,
  BACKUP;

  /** The maximum cluster size, kept small because all nodes share one machine's CPUs. */
  private static final int MAX_NODES = 4;

  static final int MAX_SHARDS = 8;

  @Override
  public Action newAction() {
    return switch (this) {
      case GROW -> (testbed, random) -> grow(testbed);
      case DRAIN -> Operation::drain;
      case REPLACE_DISK -> Operation::replaceDisk;
      case SPLIT -> (testbed, random) -> split(testbed);
      case UPGRADE -> (testbed, random) -> upgrade(testbed);
      case ROLLBACK -> (testbed, random) -> rollBack(testbed);
      case BACKUP -> (testbed, random) -> backUp(testbed);
    };
  }

  @Override
  public Lane lane() {
    return Lane.BROKERS;
  }

  private static boolean grow(Testbed testbed) {
    if (testbed.cluster().size() == MAX_NODES) {
      return false;
    }
    testbed.report.print("adding a node");
    testbed.brokers().add();
    testbed.cluster().awaitSpreadOver(testbed.cluster().size());
    testbed.brokers().awaitBalanced();
    return true;
  }

  private static boolean drain(Testbed testbed, Random random)
      throws IOException, InterruptedException {
    grow(testbed); // add a node to take over the replicas
    LocalCluster cluster = testbed.cluster();
    int n = testbed.brokers().pick(random);
    String id = cluster.node(n).id();
    testbed.report.print("draining " + id);
    testbed.brokerctl().run("cluster", "drain", id);
    Wait.until(id + " has no replicas", () -> cluster.describe(n).getReplicasCount() == 0);
    testbed.brokerctl().run("cluster", "activate", id);
    cluster.awaitSpreadOver(cluster.size());
    return true;
  }

  private static boolean replaceDisk(Testbed testbed, Random random) {
    int n = testbed.brokers().pick(random);
    testbed.report.print("replacing the disk of n" + n);
    testbed.brokers().killAndErase(n);
    testbed.restart(n);
    testbed.cluster().awaitSpreadOver(testbed.cluster().size());
    return true;
  }

  private static boolean split(Testbed testbed) {
    int shards = 2 * testbed.cluster().shardsNow();
    if (shards > MAX_SHARDS) {
      return false;
    }
    testbed.report.print("splitting into " + shards + " shards");
    testbed.brokers().requestSplit(shards);
    testbed.brokers().awaitSplit(shards);
    testbed.cluster().awaitSpreadOver(testbed.cluster().size());
    return true;
  }

  private static boolean upgrade(Testbed testbed) throws IOException, InterruptedException {
    if (!testbed.brokers().runsPreviousRelease()) {
      return false;
    }
    testbed.report.print("upgrading from the previous release");
    testbed.brokers().upgrade();
    int level = testbed.cluster().awaitSupportedLevel();
    String finalized = testbed.brokerctl().run("cluster", "finalize", "--yes");
    testbed.report.print(finalized);
    testbed.report.require(
        finalized.contains("feature level " + level), "the feature level should be " + level);
    return true;
  }

  private static boolean rollBack(Testbed testbed) {
    if (!testbed.brokers().runsPreviousRelease()) {
      return false;
    }
    testbed.report.print("upgrading without finalization");
    testbed.brokers().upgrade();
    // Every workload must leave data of this build for the previous release to read.
    testbed.report.print("rolling back; progress " + Run.awaitProgress(testbed));
    testbed.brokers().rollBack();
    testbed.report.print("rolled back; progress " + Run.awaitProgress(testbed));
    return true;
  }

  private static boolean backUp(Testbed testbed) throws IOException, InterruptedException {
    String target = testbed.directory.resolve("backups").toString();
    testbed.report.print("creating and verifying a backup");
    testbed.brokerctl().run("backup", "create", target);
    testbed.brokerctl().run("backup", "verify", target);
    return true;
  }

  @Override
  public String toString() {
    return Plan.optionValue(this);
  }
}
