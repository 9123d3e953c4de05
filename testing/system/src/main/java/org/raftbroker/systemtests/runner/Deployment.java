package org.raftbroker.systemtests.runner;

import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import org.raftbroker.systemtests.cluster.ClientAccess;
import org.raftbroker.systemtests.cluster.LocalCluster;

/** Three brokers with one Cassandra node and PostgreSQL, but no workloads. */
public final class Deployment implements AutoCloseable {
  private final Testbed testbed;

  /** Starts all servers. {@code commandPrefix} is prepended to each broker's command line. */
  private Deployment(Plan plan, Path directory, List<String> commandPrefix) throws Exception {
    plan.workloads = List.of();
    plan.shards = 1;
    plan.storage = Plan.Storage.DATABASES;
    plan.commandPrefix = commandPrefix;
    testbed = new Testbed(plan, new Report(System.err), directory);
    testbed.start(new Random(plan.seed));
  }

  /** Starts a deployment with mTLS and Envoy sidecars. */
  public static Deployment production(Path directory, List<String> commandPrefix) throws Exception {
    Plan plan = new Plan();
    plan.security = Plan.Security.ENVOY;
    return new Deployment(plan, directory, commandPrefix);
  }

  /** Starts brokers that keep no local copies of archived messages. */
  public static Deployment evictingAtOnce(Path launcher, Path directory, List<String> commandPrefix)
      throws Exception {
    Plan plan = new Plan();
    plan.launcher = () -> launcher;
    plan.settings = "archive: {localRetention: 0s}";
    return new Deployment(plan, directory, commandPrefix);
  }

  public void awaitEvicted(String prefix) {
    testbed.awaitEvicted(prefix);
  }

  public LocalCluster cluster() {
    return testbed.cluster();
  }

  public ClientAccess access() {
    return testbed.access();
  }

  @Override
  public void close() {
    testbed.close();
  }
}
