package org.raftbroker.systemtests.runner;

import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import org.raftbroker.systemtests.cluster.ClientAccess;
import org.raftbroker.systemtests.cluster.LocalCluster;

/** Three brokers with mTLS, Envoy sidecars, one Cassandra node and PostgreSQL, but no workloads. */
public final class Deployment implements AutoCloseable {
  private final Testbed testbed;

  /** Starts all servers. {@code commandPrefix} is prepended to each broker's command line. */
  public Deployment(Path directory, List<String> commandPrefix) throws Exception {
    Plan plan = new Plan();
    plan.workloads = List.of();
    plan.shards = 1;
    plan.storage = Plan.Storage.DATABASES;
    plan.security = Plan.Security.ENVOY;
    plan.commandPrefix = commandPrefix;
    testbed = new Testbed(plan, new Report(System.err), directory);
    testbed.start(new Random(plan.seed));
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
