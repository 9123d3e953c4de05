package org.raftbroker.systemtests;

import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.DirectoryTree;
import org.raftbroker.systemtests.cluster.GrowingCluster;
import org.raftbroker.systemtests.cluster.NodePlace;
import org.raftbroker.systemtests.scale.Audience;
import org.raftbroker.systemtests.scale.Balance;
import org.raftbroker.systemtests.scale.Subjects;
import org.raftbroker.systemtests.scale.Traffic;
import org.raftbroker.systemtests.scale.Usage;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/**
 * Starts a cluster that grows to many nodes, with many subjects and many subscribers. Reports lost
 * or reordered messages, and unevenly spread replicas or leaders. Measures the resources that each
 * node uses. Implements {@code testing/scale}.
 */
@Command(
    name = "testing/scale",
    showDefaultValues = true,
    sortOptions = false,
    description = "Measures a cluster that grows to many nodes, subjects and subscribers.")
public final class Scale implements Callable<Integer> {
  private static final int FOUNDERS = 3;
  private static final int MOST_NODES = 40;
  private static final int MOST_SHARDS = 64;

  /** Only every n-th subscriber gets messages; the others must get none. */
  private static final int SAMPLE = 10;

  private static final int SAMPLE_MESSAGES = 3;
  private static final int FINDINGS_SHOWN = 20;
  private static final double MIB = 1 << 20;

  @Option(
      names = "--nodes",
      paramLabel = "N",
      defaultValue = "9",
      converter = PositiveNumber.class,
      description = "Number of nodes, 3 to 40. Each needs 512 MiB of memory.")
  private int nodes;

  @Option(
      names = "--shards",
      paramLabel = "N",
      defaultValue = "24",
      converter = PositiveNumber.class,
      description = "Number of shards, 1 to 64.")
  private int shards;

  @Option(
      names = "--subjects",
      paramLabel = "N",
      defaultValue = "100000",
      converter = PositiveNumber.class,
      description = "Number of subjects, with one message each.")
  private int subjects;

  @Option(
      names = "--subscribers",
      paramLabel = "N",
      defaultValue = "10000",
      converter = PositiveNumber.class,
      description = "Number of subscribers across all nodes, each on a different subject.")
  private int subscribers;

  @Option(
      names = "--idle-seconds",
      paramLabel = "N",
      defaultValue = "20",
      converter = PositiveNumber.class,
      description = "How long to measure the idle cluster.")
  private int idleSeconds;

  @Option(
      names = "--max-moves",
      paramLabel = "N",
      defaultValue = "4",
      converter = PositiveNumber.class,
      description = "Maximum number of shards that move replicas concurrently.")
  private int maxMoves;

  @Option(names = "--help", usageHelp = true, description = "Prints this help message.")
  boolean help;

  @Spec private CommandSpec spec;

  private final PrintStream out = System.out;
  private final long startedAtNanos = System.nanoTime();
  private final List<String> findings = new ArrayList<>();

  /**
   * Exits with code 0 on success, 1 if something was lost, reordered or unbalanced, and 2 if an
   * option is invalid.
   */
  public static void main(String[] args) {
    System.exit(new CommandLine(new Scale()).execute(args));
  }

  @Override
  public Integer call() throws IOException, InterruptedException {
    if (nodes < FOUNDERS || nodes > MOST_NODES || shards > MOST_SHARDS) {
      throw new ParameterException(
          spec.commandLine(),
          "%d nodes and %d shards: needs %d to %d nodes and 1 to %d shards"
              .formatted(nodes, shards, FOUNDERS, MOST_NODES, MOST_SHARDS));
    }
    if (subscribers > subjects) {
      throw new ParameterException(
          spec.commandLine(),
          "%d subscribers, but only %d subjects: each subscriber needs its own"
              .formatted(subscribers, subjects));
    }
    Path directory = Files.createTempDirectory("raftbroker-scale");
    run(directory, directory.resolve("logs"));
    if (findings.isEmpty()) {
      DirectoryTree.delete(directory);
      return 0;
    }
    out.println("data and logs of the nodes are kept in " + directory);
    return 1;
  }

  /**
   * Runs the test and prints a report.
   *
   * @return one line per loss, reordering or imbalance
   */
  List<String> run(Path directory, Path logs) throws InterruptedException {
    ClusterSpec planned =
        new ClusterSpec(nodes, shards, "placement:\n  maxMoves: " + maxMoves + "\n");
    try (GrowingCluster cluster = GrowingCluster.found(planned, directory, logs)) {
      say(FOUNDERS + " nodes founded a cluster of " + shards + " shards");
      cluster.grow();
      say(cluster.size() + " nodes are ready");
      Balance.await(cluster);
      say(Balance.moved(cluster, FOUNDERS) + " replicas have moved to later nodes");
      measure(cluster, "empty cluster");
      fill(cluster);
    }
    findings.stream().limit(FINDINGS_SHOWN).forEach(out::println);
    say(findings.isEmpty() ? "PASS" : "FAIL: " + findings.size() + " findings");
    return findings;
  }

  private void fill(GrowingCluster cluster) throws InterruptedException {
    Subjects published = new Subjects(cluster);
    List<Integer> all = IntStream.range(0, subjects).boxed().toList();
    findings.addAll(published.publish(all, 1));
    say("one message acknowledged on each of %,d subjects".formatted(all.size()));
    printUsage(cluster, "with subjects");

    List<Integer> subscribed = all.subList(0, subscribers);
    try (Audience audience = new Audience(cluster, subscribed)) {
      say(
          "%,d subscriptions are in place, over %d connections"
              .formatted(subscribed.size(), audience.connections()));
      List<Integer> sample = subscribed.stream().filter(s -> s % SAMPLE == 0).toList();
      for (int i = 0; i < SAMPLE_MESSAGES; i++) {
        findings.addAll(published.publish(sample, 2 + i));
      }
      audience.check(new HashSet<>(sample), 1, SAMPLE_MESSAGES);
      say("%d messages to each of %,d subscribers".formatted(SAMPLE_MESSAGES, sample.size()));
      measure(cluster, "with subjects and subscribers");
      // Check again, to find messages that were delivered twice or to the wrong subscribers.
      findings.addAll(audience.check(new HashSet<>(sample), 1, SAMPLE_MESSAGES));
    }
  }

  /** Measures the idle cluster. */
  private void measure(GrowingCluster cluster, String state) {
    Map<NodePlace, Long> pids = new LinkedHashMap<>();
    for (int n = 1; n <= cluster.size(); n++) {
      pids.put(cluster.node(n).place(), cluster.node(n).pid());
    }
    List<Usage> usages = usages(cluster);
    List<Duration> cpuBefore = cpu(cluster);
    Traffic before = Traffic.now();
    LockSupport.parkNanos(TimeUnit.SECONDS.toNanos(idleSeconds));
    Traffic after = Traffic.now();
    List<Duration> cpuAfter = cpu(cluster);
    Balance balance = Balance.now(cluster);

    out.printf("%n%s, idle for %d s%n", state, idleSeconds);
    out.println(
        "node  replicas  leads  resident MiB  live heap MiB  threads  CPU s  gossip B/s"
            + "  Raft B/s  peer B/s  packets/s  connections");
    Map<Traffic.Kind, Double> perSecond = new EnumMap<>(Traffic.Kind.class);
    for (int n = 1; n <= cluster.size(); n++) {
      var sent = after.sentSince(before, cluster.node(n).place(), pids);
      sent.forEach((kind, s) -> perSecond.merge(kind, rate(s.bytes()), Double::sum));
      Usage usage = usages.get(n - 1);
      Traffic.Sent total = Traffic.Sent.sum(sent.values());
      out.printf(
          "%-4s  %8d  %5d  %12.0f  %13.1f  %7d  %5.2f  %10.0f  %8.0f  %8.0f  %9.0f  %11d%n",
          cluster.node(n).id(),
          balance.replicas().get(n - 1),
          balance.leads().get(n - 1),
          usage.residentBytes() / MIB,
          usage.liveHeapBytes() / MIB,
          usage.threads(),
          cpuAfter.get(n - 1).minus(cpuBefore.get(n - 1)).toMillis() / 1000.0,
          rate(bytes(sent, Traffic.Kind.GOSSIP)),
          rate(bytes(sent, Traffic.Kind.RAFT)),
          rate(bytes(sent, Traffic.Kind.PEER)),
          rate(total.packets()),
          total.connections());
    }
    printTotals(usages, "all nodes");
    out.printf("sent by all nodes, B/s: %s%n", perSecond);
    judge(balance);
  }

  private void judge(Balance balance) {
    int replicas = Balance.spread(balance.replicas());
    int leads = Balance.spread(balance.leads());
    out.printf("balance: replicas max - min %d, leaders max - min %d%n%n", replicas, leads);
    if (replicas > 1 || leads > 1) {
      findings.add("unbalanced: replicas " + balance.replicas() + ", leaders " + balance.leads());
    }
  }

  private void printUsage(GrowingCluster cluster, String state) {
    printTotals(usages(cluster), state);
    long known = Balance.now(cluster).subjects();
    if (known != subjects) {
      findings.add("published on %d subjects, but the leaders know %d".formatted(subjects, known));
    }
  }

  private void printTotals(List<Usage> usages, String state) {
    out.printf(
        "%s: resident %.0f MiB, live heap %.1f MiB, threads %d%n",
        state,
        usages.stream().mapToLong(Usage::residentBytes).sum() / MIB,
        usages.stream().mapToLong(Usage::liveHeapBytes).sum() / MIB,
        usages.stream().mapToLong(Usage::threads).sum());
  }

  private static long bytes(Map<Traffic.Kind, Traffic.Sent> sent, Traffic.Kind kind) {
    return sent.getOrDefault(kind, Traffic.Sent.NOTHING).bytes();
  }

  private double rate(long count) {
    return (double) count / idleSeconds;
  }

  private static List<Usage> usages(GrowingCluster cluster) {
    return IntStream.rangeClosed(1, cluster.size())
        .mapToObj(n -> Usage.of(cluster.node(n)))
        .toList();
  }

  private static List<Duration> cpu(GrowingCluster cluster) {
    return IntStream.rangeClosed(1, cluster.size())
        .mapToObj(n -> Usage.cpu(cluster.node(n)))
        .toList();
  }

  private void say(String event) {
    long millis = Duration.ofNanos(System.nanoTime() - startedAtNanos).toMillis();
    out.printf("%6.1f s  %s%n", millis / 1000.0, event);
  }
}
