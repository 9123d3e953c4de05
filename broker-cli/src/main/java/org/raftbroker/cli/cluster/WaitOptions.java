package org.raftbroker.cli.cluster;

import java.time.Duration;
import org.raftbroker.cli.framework.CommandContext;
import org.raftbroker.proto.admin.ClusterDescription;
import picocli.CommandLine.Option;

/** Options that control whether and how long a command waits for replica moves to finish. */
final class WaitOptions {
  @Option(names = "--no-wait", description = "Do not wait until the replicas have moved.")
  boolean noWait;

  @Option(
      names = "--wait-timeout",
      paramLabel = "DURATION",
      defaultValue = "30m",
      description =
          "Timeout for the replica moves. On timeout, the command exits with 3 and"
              + " the moves continue in the background. Default: 30m.")
  Duration timeout;

  /** Waits for the goal unless waiting is turned off; returns whether the goal was reached. */
  boolean until(MoveGoal goal, ClusterDescription changed, CommandContext brokerctl)
      throws InterruptedException {
    if (noWait) {
      return false;
    }
    new MoveWait(brokerctl, timeout, changed).until(goal);
    return true;
  }
}
