package org.raftbroker.cli.groups;

import java.time.Duration;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.admin.GroupSettings;
import picocli.CommandLine.Option;

/** The options for a group's mutable settings. */
final class GroupOptions {
  @Option(
      names = "--batch-size",
      paramLabel = "N",
      description =
          "Maximum number of messages from one subject that a worker receives at"
              + " once: 1 to 1000. Larger batches increase per-subject throughput. Default"
              + " for a new group: 1.")
  @Nullable Integer batchSize;

  @Option(
      names = "--lease",
      paramLabel = "DURATION",
      description =
          "How long a worker may take to process a message: 100ms to 24h. Default for a"
              + " new group: 30s.")
  @Nullable Duration lease;

  @Option(
      names = "--max-attempts",
      paramLabel = "N",
      description =
          "After N failed attempts, a message becomes a dead letter. Default for a new group: 10.")
  @Nullable Integer maxAttempts;

  @Option(
      names = "--retry-min",
      paramLabel = "DURATION",
      description =
          "Initial retry delay, which doubles after each further failure. Default for"
              + " a new group: 1s.")
  @Nullable Duration retryMin;

  @Option(
      names = "--retry-max",
      paramLabel = "DURATION",
      description = "Maximum retry delay: at most 24h. Default for a new group: 10m.")
  @Nullable Duration retryMax;

  @Option(
      names = "--stop-on-dead-letter",
      description =
          "Stop delivery from a subject until its dead letter is resent or dropped."
              + " Disable with --stop-on-dead-letter=false.")
  @Nullable Boolean stopOnDeadLetter;

  GroupSettings.Builder settings() {
    GroupSettings.Builder settings = GroupSettings.newBuilder();
    if (batchSize != null) {
      settings.setMaxBatchSize(batchSize);
    }
    if (lease != null) {
      settings.setLeaseMillis(lease.toMillis());
    }
    if (maxAttempts != null) {
      settings.setMaxAttempts(maxAttempts);
    }
    if (retryMin != null) {
      settings.setRetryMinMillis(retryMin.toMillis());
    }
    if (retryMax != null) {
      settings.setRetryMaxMillis(retryMax.toMillis());
    }
    if (stopOnDeadLetter != null) {
      settings.setStopOnDeadLetter(stopOnDeadLetter);
    }
    return settings;
  }
}
