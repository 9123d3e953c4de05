package org.raftbroker.cli.cluster;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.raftbroker.cli.framework.CommandContext;
import org.raftbroker.cli.framework.ExitCode;
import org.raftbroker.cli.framework.Failure;
import org.raftbroker.cluster.health.ClusterView;
import org.raftbroker.proto.admin.ClusterDescription;
import org.raftbroker.proto.admin.ClusterMember;

/**
 * Polls the cluster until a goal is reached, and shows the progress. The cluster does not depend on
 * this command: if the command is stopped, the replicas still move. Not thread-safe.
 */
final class MoveWait {
  private static final Duration PERIOD = Duration.ofMillis(500);

  /**
   * The minimum interval between progress lines that differ only in details such as replication
   * lag.
   */
  private static final Duration DETAILS_PERIOD = Duration.ofSeconds(10);

  /** Matches the details that change constantly: replication lag, durations and server errors. */
  private static final Pattern DETAILS =
      Pattern.compile("\\([0-9]+ entr[^)]*\\)|for [0-9]+ s|(?<=no server is responding: ).*");

  private final CommandContext brokerctl;
  private final Duration timeout;

  // The minimum cluster map version to accept. Older maps describe the cluster before the change.
  private long version;
  private String shown = "";
  private long shownNanos;

  /** Creates a waiter for the change that produced the cluster map {@code changed}. */
  MoveWait(CommandContext brokerctl, Duration timeout, ClusterDescription changed) {
    this.brokerctl = brokerctl;
    this.timeout = timeout;
    addNodesOf(changed);
  }

  /**
   * Waits until the goal is reached. Fails on timeout, or if another change makes the goal
   * unreachable.
   */
  void until(MoveGoal goal) throws InterruptedException {
    long deadline = System.nanoTime() + timeout.toNanos();
    try {
      for (String left = poll(goal); !left.isEmpty(); left = poll(goal)) {
        show(left);
        long leftNanos = deadline - System.nanoTime();
        if (leftNanos <= 0) {
          throw new Failure(
              "DEADLINE_EXCEEDED",
              "STILL_MOVING",
              "not completed within --wait-timeout: " + left,
              ExitCode.UNAVAILABLE);
        }
        TimeUnit.NANOSECONDS.sleep(Math.min(leftNanos, PERIOD.toNanos()));
      }
    } catch (InterruptedException e) {
      brokerctl.terminal.note("the operation continues in the background; see 'brokerctl cluster'");
      throw e;
    }
  }

  /** Describes the remaining work; empty if there is none. */
  private String poll(MoveGoal goal) throws InterruptedException {
    ClusterView view;
    try {
      view = ClusterSurvey.of(brokerctl.servers());
    } catch (Failure e) {
      if (e.exitCode() != ExitCode.UNAVAILABLE) {
        throw e;
      }
      return "no server is responding: " + e.text();
    }
    ClusterDescription map = view.map();
    if (map == null || map.getVersion() < version) {
      return "no reachable server has seen the change yet";
    }
    addNodesOf(map);
    String left = goal.left(view);
    return left.isEmpty()
        ? left
        : Stream.of(left, MoveReport.rebalance(view), MoveReport.blockers(view))
            .filter(part -> !part.isEmpty())
            .collect(Collectors.joining("; "));
  }

  private void addNodesOf(ClusterDescription map) {
    version = map.getVersion();
    List<String> addresses =
        map.getMembersList().stream().map(ClusterMember::getGrpcAddress).toList();
    brokerctl.servers().client().addServers(addresses);
  }

  private void show(String left) {
    boolean due = System.nanoTime() - shownNanos >= DETAILS_PERIOD.toNanos();
    if (left.equals(shown) || (!due && withoutDetails(left).equals(withoutDetails(shown)))) {
      return;
    }
    brokerctl.terminal.note(left);
    shown = left;
    shownNanos = System.nanoTime();
  }

  private static String withoutDetails(String text) {
    return DETAILS.matcher(text).replaceAll("");
  }
}
