package org.raftbroker.systemtests.support;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.IntFunction;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.TestExecutionExceptionHandler;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.NodeLogs;
import org.raftbroker.systemtests.cluster.NodePlace;

/**
 * Starts clusters for tests that need special settings, or that damage their cluster. The clusters
 * stop after the test. If a test fails, its exception contains the tails of the nodes' logs.
 */
public final class OwnCluster
    implements BeforeEachCallback, AfterEachCallback, TestExecutionExceptionHandler {
  private final List<LocalCluster> started = new ArrayList<>();
  private Path logs = Path.of("");

  @Override
  public void beforeEach(ExtensionContext context) {
    logs =
        TestLogs.directory(
            context.getRequiredTestClass().getSimpleName()
                + "."
                + context.getRequiredTestMethod().getName());
  }

  public LocalCluster start(ClusterSpec spec, Path directory) {
    return start(spec, directory, UnaryOperator.identity());
  }

  public LocalCluster start(ClusterSpec spec, Path directory, UnaryOperator<NodePlace> elsewhere) {
    return add(LocalCluster.start(spec, directory, logs, elsewhere));
  }

  /**
   * Starts a cluster.
   *
   * @param settings additional configuration sections for each node number
   */
  public LocalCluster startEach(ClusterSpec spec, Path directory, IntFunction<String> settings) {
    return add(LocalCluster.startEach(spec, directory, logs, settings));
  }

  public LocalCluster startBuild(Path launcher, ClusterSpec spec, Path directory) {
    return add(LocalCluster.startBuild(launcher, spec, directory, logs));
  }

  public LocalCluster startAt(List<NodePlace> places, ClusterSpec spec, Path directory) {
    return add(LocalCluster.startAt(places, spec, directory, logs));
  }

  private LocalCluster add(LocalCluster cluster) {
    started.add(cluster);
    return cluster;
  }

  @Override
  public void handleTestExecutionException(ExtensionContext context, Throwable failure)
      throws Throwable {
    started.forEach(cluster -> failure.addSuppressed(new NodeLogs(cluster.lastLogLines())));
    throw failure;
  }

  @Override
  public void afterEach(ExtensionContext context) {
    started.forEach(LocalCluster::close);
    started.clear();
  }
}
