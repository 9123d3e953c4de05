package org.raftbroker.cli.dev;

import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import org.raftbroker.backup.BackupException;
import org.raftbroker.cli.framework.Failure;

/** Reports why nodes are not ready when a startup takes longer than usual. Not thread-safe. */
final class StartupProgress {
  /** The minimum time before each report about a node. A normal startup ends sooner. */
  private static final Duration INTERVAL = Duration.ofSeconds(30);

  private final Consumer<String> output;
  private final Map<LocalNode, Report> lastReports = new HashMap<>();

  private final Set<String> stages = new HashSet<>();
  private Duration lastProgress = Duration.ZERO;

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
    // Numbers are ignored, because a stuck node may count its attempts.
    if (stages.add(node.id() + String.valueOf(reason).replaceAll("\\d", ""))) {
      lastProgress = waited;
    }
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

  /** Returns when a node last reached a new stage of its startup. */
  Duration lastProgress() {
    return lastProgress;
  }
}
