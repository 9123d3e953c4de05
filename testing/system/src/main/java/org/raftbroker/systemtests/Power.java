package org.raftbroker.systemtests;

import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Collectors;
import org.awaitility.Awaitility;
import org.awaitility.core.ConditionTimeoutException;
import org.raftbroker.proto.admin.Replica;
import org.raftbroker.systemtests.PowerCut.Moment;
import org.raftbroker.systemtests.cluster.BrokerProcess;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.DirectoryTree;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.disk.ForgetfulDisk;
import org.raftbroker.systemtests.history.Verdict;
import org.raftbroker.systemtests.load.Load;
import org.raftbroker.systemtests.load.LoadPlan;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Help.Visibility;
import picocli.CommandLine.Option;

/**
 * Starts a cluster, and repeatedly cuts the power of one node or of all nodes while clients
 * publish, subscribe, fetch and reserve at all nodes. Reports lost messages, and nodes that do not
 * recover. The command {@code testing/power}.
 */
@Command(
    name = "testing/power",
    showDefaultValues = true,
    sortOptions = false,
    description = {
      "Cuts the power of a cluster's nodes under load, and reports lost messages.",
      "Needs Linux, root, /dev/fuse and Go. Keeps all messages in memory: for more than about 30"
          + " power failures, run it again with another seed."
    })
public final class Power implements Callable<Integer> {
  private static final List<Integer> ALL = List.of(1, 2, 3);

  /** Serving nodes fsync all the time, so this limit only matters if something is broken. */
  private static final Duration FSYNC_BOUND = Duration.ofMinutes(1);

  private static final Duration SETTLE_BOUND = Duration.ofSeconds(90);
  private static final Duration POLL = Duration.ofMillis(10);

  /** Seldom, so that the questions do not slow down the starting nodes. */
  private static final Duration OUTAGE_POLL = Duration.ofMillis(500);

  private static final int LONGEST_DELAY_MILLIS = 6_000;

  /**
   * Frequent snapshots: nodes take them all the time, and need one after their disk is replaced.
   */
  private static final String SMALL_LOG =
      """
      raft:
        logMemoryBytes: 16MiB
        snapshotEveryBytes: 1MiB
      """;

  /** Several pages, so that a power failure can lose the middle of a log entry. */
  private static final int BODY_BYTES = 10_000;

  @Option(
      names = "--cuts",
      paramLabel = "N",
      converter = PositiveNumber.class,
      description = "How often the power fails; by default, once in every way.")
  private int cuts = PowerCut.all().size();

  @Option(
      names = "--rate",
      paramLabel = "N",
      defaultValue = "10",
      converter = PositiveNumber.class,
      description = "Most messages a second of each of the nine publishers.")
  private int rate;

  @Option(
      names = "--max-outage",
      paramLabel = "N",
      defaultValue = "30",
      converter = PositiveNumber.class,
      description = "Most seconds from a power failure until every shard has a majority again.")
  private int maxOutage;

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
  private final List<String> findings = new ArrayList<>();

  /**
   * Exits with code 0 if all is well, 1 after findings, 2 if an option is wrong, and 3 if this
   * machine lacks something.
   */
  public static void main(String[] args) {
    System.exit(new CommandLine(new Power()).execute(args));
  }

  @Override
  public Integer call() throws IOException, InterruptedException {
    Optional<String> missing = ForgetfulDisk.prepare();
    if (missing.isPresent()) {
      System.err.println("skipped: power failures need " + missing.get());
      return 3;
    }
    Path directory = Files.createTempDirectory("raftbroker-power");
    run(directory, directory.resolve("logs"));
    if (findings.isEmpty()) {
      DirectoryTree.delete(directory);
      return 0;
    }
    out.println(
        directory + " has the disks as the power failures left them, and logs/*.disk.log lists");
    out.println("what each power failure lost");
    return 1;
  }

  /**
   * Runs and reports. Needs {@link ForgetfulDisk#prepare}.
   *
   * @param directory keeps copies of the disks that findings refer to
   * @return the findings, one line each
   */
  List<String> run(Path directory, Path logs) throws InterruptedException {
    random.setSeed(seed);
    out.println("seed " + seed + "; logs of nodes and disks in " + logs);
    ClusterSpec spec = ClusterSpec.DEFAULT.withSettings(SMALL_LOG);
    LoadPlan plan = LoadPlan.mixed("power").withMessagesPerSecond(rate).withBodyBytes(BODY_BYTES);
    try (PoweredCluster cluster = new PoweredCluster(spec, directory, logs, random);
        Load load = Load.start(plan, cluster.nodes().clients(), random.nextLong())) {
      List<PowerCut> ways = PowerCut.all();
      Collections.shuffle(ways, random);
      boolean whole = true;
      for (int i = 0; i < cuts && whole; i++) {
        whole = recovers(cluster, ways.get(i % ways.size()), i + 1);
        say("acknowledged so far: " + load.acknowledged());
      }
      if (whole) {
        judge(cluster, load);
      }
    }
    String verdict = findings.isEmpty() ? "PASS" : "FAIL, " + findings.size() + " findings";
    say(verdict + ", seed " + seed);
    return findings;
  }

  /** Cuts the power once; returns false if the cluster does not fully recover in time. */
  private boolean recovers(PoweredCluster cluster, PowerCut cut, int number) {
    LocalCluster nodes = cluster.nodes();
    int victim = ALL.get(random.nextInt(ALL.size()));
    say("power failure %d: n%d is %s".formatted(number, victim, cut));
    awaitMoment(cluster, victim, cut);
    List<Integer> failing = cut.everywhere() ? ALL : List.of(victim);
    cluster.failPower(failing);

    Path disks = cluster.copyDisks(failing, "after-failure-" + number);
    int findingsBefore = findings.size();
    List<Integer> logLengths = failing.stream().map(n -> nodes.node(n).log().length()).toList();
    failing.forEach(n -> nodes.node(n).start());
    boolean whole = isWholeInTime(nodes);
    for (int i = 0; i < failing.size(); i++) {
      BrokerProcess node = nodes.node(failing.get(i));
      node.log()
          .substring(logLengths.get(i))
          .lines()
          .filter(line -> line.contains("replica taken out of service"))
          .forEach(line -> find(node.id() + ": " + line));
    }
    if (findings.size() == findingsBefore) {
      DirectoryTree.delete(disks);
    }
    return whole;
  }

  /** Returns at the moment when the victim's power must fail, or has failed. */
  private void awaitMoment(PoweredCluster cluster, int victim, PowerCut cut) {
    Moment moment = cut.moment();
    BrokerProcess node = cluster.nodes().node(victim);
    if (moment == Moment.START || moment == Moment.ARRIVAL) {
      node.kill();
    }
    if (moment == Moment.ARRIVAL) {
      cluster.replaceDisk(victim);
    }
    ForgetfulDisk disk = cluster.disk(victim);
    if (cut.duringFsync()) {
      disk.cutPowerDuringFsync(1 + random.nextInt(moment.fsyncs), moment.fsyncedPaths);
    }
    if (!node.isRunning()) {
      node.start();
    }
    if (cut.duringFsync()) {
      if (!disk.awaitPowerCut(FSYNC_BOUND)) {
        say("no fsync happened; cutting the power now");
      }
    } else if (moment == Moment.SNAPSHOT) {
      int before = node.log().length();
      Awaitility.await("a snapshot of n" + victim)
          .atMost(LocalCluster.START_BOUND)
          .pollInterval(POLL)
          .until(() -> node.log().indexOf("snapshot taken", before) >= 0);
    } else {
      LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(random.nextInt(LONGEST_DELAY_MILLIS)));
    }
  }

  /** Waits until every shard has a majority, and then for all replicas. */
  private boolean isWholeInTime(LocalCluster nodes) {
    try {
      Awaitility.await()
          .atMost(Duration.ofSeconds(maxOutage))
          .pollInterval(OUTAGE_POLL)
          .until(() -> haveMajorities(nodes));
    } catch (ConditionTimeoutException e) {
      find("a shard has no majority " + maxOutage + " s after a power failure");
    }
    try {
      nodes.awaitWhole();
      return true;
    } catch (ConditionTimeoutException | IllegalStateException e) {
      find("the cluster does not recover: " + e.getMessage());
      return false;
    }
  }

  /** Returns whether every shard has a leader, and another voter that knows the leader. */
  private static boolean haveMajorities(LocalCluster nodes) {
    Map<Integer, Set<Replica.Role>> rolesByShard =
        ALL.stream()
            .flatMap(n -> nodes.replicas(n).stream())
            .filter(replica -> !replica.getLeaderId().isEmpty())
            .collect(
                Collectors.groupingBy(
                    Replica::getShard, Collectors.mapping(Replica::getRole, Collectors.toSet())));
    return rolesByShard.size() == nodes.shards()
        && rolesByShard.values().stream()
            .allMatch(r -> r.containsAll(EnumSet.of(Replica.Role.LEADER, Replica.Role.FOLLOWER)));
  }

  private void judge(PoweredCluster cluster, Load load) throws InterruptedException {
    int findingsBefore = findings.size();
    Verdict verdict = load.settle(SETTLE_BOUND);
    out.println(verdict);
    verdict.findings().forEach(finding -> findings.add(finding.toString()));
    if (load.givenUp() > 0) {
      find(load.givenUp() + " messages were not acknowledged, despite retries");
    }
    if (findings.size() > findingsBefore) {
      cluster.copyDisks(ALL, "at-the-end");
    }
  }

  private void find(String finding) {
    findings.add(finding);
    say("BROKEN: " + finding);
  }

  private void say(String event) {
    out.printf(
        "%4d s  %s%n", Duration.ofNanos(System.nanoTime() - startedAtNanos).toSeconds(), event);
  }
}
