package org.raftbroker.systemtests;

import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.DirectoryTree;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.history.Finding.Kind;
import org.raftbroker.systemtests.history.Verdict;
import org.raftbroker.systemtests.load.Load;
import org.raftbroker.systemtests.load.LoadPlan;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Help.Visibility;
import picocli.CommandLine.Option;

/**
 * Starts a cluster, kills and restarts random nodes while clients publish, subscribe, fetch and
 * reserve at all nodes, and reports lost, duplicated or reordered messages. The command {@code
 * testing/chaos}.
 */
@Command(
    name = "testing/chaos",
    showDefaultValues = true,
    sortOptions = false,
    description = "Kills nodes of a cluster under load, and reports lost messages.")
public final class Chaos implements Callable<Integer> {
  private static final Duration SETTLE_BOUND = Duration.ofSeconds(90);
  private static final Duration REPORT_PERIOD = Duration.ofSeconds(1);
  private static final int SHORTEST_OUTAGE_MILLIS = 500;
  private static final int OUTAGE_SPREAD_MILLIS = 1_500;

  @Option(
      names = "--seconds",
      paramLabel = "N",
      defaultValue = "60",
      converter = PositiveNumber.class,
      description = "How long clients publish.")
  private int seconds;

  @Option(
      names = "--kill-every",
      paramLabel = "N",
      defaultValue = "10",
      converter = PositiveNumber.class,
      description = "Seconds between kills; more if the killed node is not back yet.")
  private int killEvery;

  @Option(
      names = "--rate",
      paramLabel = "N",
      defaultValue = "150",
      converter = PositiveNumber.class,
      description = "Most messages a second of each of the nine publishers.")
  private int rate;

  @Option(
      names = "--max-stretch",
      paramLabel = "N",
      defaultValue = "3",
      converter = PositiveNumber.class,
      description = "Most seconds without a successful publish; more fail the run.")
  private int maxStretch;

  @Option(
      names = "--seed",
      paramLabel = "N",
      converter = PositiveNumber.class,
      showDefaultValue = Visibility.NEVER,
      description = "Repeats the choices of an earlier run, but not the timing of processes.")
  private int seed = 1 + new Random().nextInt(Integer.MAX_VALUE);

  @Option(names = "--help", usageHelp = true, description = "Prints this text.")
  boolean help;

  private final PrintStream out = System.out;
  private final Random random = new Random();
  private final long startedAtNanos = System.nanoTime();

  /** Exits with code 0 if all is well, 1 after a failure, and 2 if an option is wrong. */
  public static void main(String[] args) {
    System.exit(new CommandLine(new Chaos()).execute(args));
  }

  @Override
  public Integer call() throws IOException, InterruptedException {
    random.setSeed(seed);
    Path directory = Files.createTempDirectory("raftbroker-chaos");
    boolean passed = run(directory);
    if (passed) {
      DirectoryTree.delete(directory);
    } else {
      out.println("data and logs of the nodes are kept in " + directory);
    }
    return passed ? 0 : 1;
  }

  /** Runs and reports; returns whether all promises were kept. */
  private boolean run(Path directory) throws InterruptedException {
    out.println("seed " + seed + "; nodes' logs in " + directory.resolve("logs"));
    try (LocalCluster cluster =
        LocalCluster.start(ClusterSpec.DEFAULT, directory, directory.resolve("logs"))) {
      LoadPlan plan = LoadPlan.mixed("chaos").withMessagesPerSecond(rate);
      try (Load load = Load.start(plan, cluster.clients(), random.nextLong())) {
        disturb(cluster, load);
        load.stop();
        say(load, "the clients have stopped; reading all messages from every node");
        cluster.makeWhole();
        return report(load, load.settle(SETTLE_BOUND));
      }
    }
  }

  private void disturb(LocalCluster cluster, Load load) {
    long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(seconds);
    long nextKill = System.nanoTime() + TimeUnit.SECONDS.toNanos(killEvery);
    while (true) {
      goUntil(Math.min(nextKill, end), load);
      if (System.nanoTime() - end >= 0) {
        return;
      }
      nextKill = System.nanoTime() + TimeUnit.SECONDS.toNanos(killEvery);
      int victim = 1 + random.nextInt(cluster.size());
      cluster.node(victim).kill();
      say(load, "killed " + cluster.node(victim).id());
      long outageMillis = (long) SHORTEST_OUTAGE_MILLIS + random.nextInt(OUTAGE_SPREAD_MILLIS);
      goUntil(System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(outageMillis), load);
      // Wait until it is ready: two nodes down at once would be a lost majority, which other tests
      // cover.
      cluster.restart(victim);
      say(load, cluster.node(victim).id() + " is back");
    }
  }

  /** Lets the load run for a while, and prints its progress. */
  private void goUntil(long nanos, Load load) {
    while (nanos - System.nanoTime() > 0) {
      long next = Math.min(System.nanoTime() + REPORT_PERIOD.toNanos(), nanos);
      for (long left = next - System.nanoTime(); left > 0; left = next - System.nanoTime()) {
        LockSupport.parkNanos(left);
      }
      say(load, "");
    }
  }

  private void say(Load load, String event) {
    out.printf(
        "%4d s  acknowledged %,9d  retries %,6d  %s%n",
        Duration.ofNanos(System.nanoTime() - startedAtNanos).toSeconds(),
        load.acknowledged(),
        load.retries(),
        event);
  }

  private boolean report(Load load, Verdict verdict) {
    Duration stretch = load.longestStretchWithoutAcknowledgement();
    boolean tooLong = stretch.compareTo(Duration.ofSeconds(maxStretch)) > 0;
    boolean passed = verdict.findings().isEmpty() && load.givenUp() == 0 && !tooLong;
    out.println(verdict);
    out.printf(
        "acknowledged %,d, lost %d, duplicated %d, reordered %d, given up %d, longest stretch without"
            + " a successful publish %.3f s (bound %d s), seed %d: %s%n",
        verdict.acknowledged(),
        verdict.count(Kind.LOST) + verdict.count(Kind.STREAM_GAP),
        verdict.count(Kind.DUPLICATED) + verdict.count(Kind.STREAM_DUPLICATE),
        verdict.count(Kind.REORDERED) + verdict.count(Kind.STREAM_REORDERED),
        load.givenUp(),
        stretch.toMillis() / 1000.0,
        maxStretch,
        seed,
        passed ? "PASS" : "FAIL");
    return passed;
  }
}
