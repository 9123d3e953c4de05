package org.raftbroker.cli.dev;

import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Consumer;
import org.raftbroker.backup.BackupException;
import org.raftbroker.cli.framework.Failure;

/** Reports why nodes are not ready when a startup takes longer than usual. Not thread-safe. */
final class StartupProgress {
  /** The minimum time before each report about a node. A normal startup ends sooner. */
  private static final Duration INTERVAL = Duration.ofSeconds(30);

  private final Consumer<String> output;
  private final Map<LocalNode, Report> lastReports = new HashMap<>();

  private record Report(String reason, Duration waited) {}

  StartupProgress(Consumer<String> output) {
    this.output = output;
  }

  /**
   * Returns whether the node is ready. Otherwise, reports the reason if it has changed.
   *
   * @throws Failure if the node cannot become ready with its settings
   */
  boolean poll(LocalNode node, Duration waited) {
    String reason = node.whyNotReady().orElse(null);
    if (reason == null) {
      return true;
    }
    if (reason.contains(BackupException.NEEDS_DATABASES)) {
      throw LocalCluster.failure(
          "the backup requires the Cassandra and PostgreSQL databases of its cluster; run"
              + " 'brokerctl dev down --delete', then 'brokerctl dev up --restore' with --settings"
              + " that set archive.enabled and configure these databases");
    }
    Report last = lastReports.getOrDefault(node, new Report("", Duration.ZERO));
    if (!reason.equals(last.reason) && waited.minus(last.waited).compareTo(INTERVAL) >= 0) {
      lastReports.put(node, new Report(reason, waited));
      output.accept(node.id() + " is not ready yet: " + reason);
    }
    return false;
  }
}
