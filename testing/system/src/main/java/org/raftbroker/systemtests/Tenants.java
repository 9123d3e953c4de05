package org.raftbroker.systemtests;

import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.proto.admin.ChangeAccessRequest;
import org.raftbroker.proto.admin.Tenant;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.DirectoryTree;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.load.EvenPublishes;
import org.raftbroker.systemtests.load.GreedyTenant;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/**
 * Measures a well-behaved tenant's p99 while its neighbour stays within its quota, and while the
 * neighbour sends ten times as much. Implements {@code testing/tenants}.
 */
@Command(
    name = "testing/tenants",
    showDefaultValues = true,
    sortOptions = false,
    description = "Measures how much a tenant at ten times its quota slows another tenant.")
public final class Tenants implements Callable<Integer> {
  private static final int QUOTA = 200;
  private static final int MODEST_RATE = 150;
  private static final int GREEDY_RATE = 10 * QUOTA;
  private static final double MAX_RATIO = 2;

  /** During the warm-up, the JIT compilers of five processes use much of a small machine's CPU. */
  private static final int WARM_UP_TURNS = 15;

  private static final int WARM_UP_TURN_SECONDS = 5;

  @Option(
      names = "--pairs",
      paramLabel = "N",
      defaultValue = "9",
      converter = PositiveNumber.class,
      description = "Number of pairs of runs: one within the quota, one at ten times the quota.")
  private int pairs;

  @Option(
      names = "--seconds",
      paramLabel = "N",
      defaultValue = "6",
      converter = PositiveNumber.class,
      description = "Duration of each run.")
  private int seconds;

  @Option(names = "--help", usageHelp = true, description = "Prints this help message.")
  boolean help;

  private final PrintStream out = System.out;

  /** Exits with code 0 if the p99 at most doubles, 1 otherwise, and 2 if an option is invalid. */
  public static void main(String[] args) {
    System.exit(new CommandLine(new Tenants()).execute(args));
  }

  @Override
  public Integer call() throws IOException {
    // Avoid the system temp directory, which may be in memory, where fsync is free.
    Path directory =
        Files.createTempDirectory(Path.of("testing", "system", "target"), "tenants-")
            .toAbsolutePath();
    out.println("nodes' logs in " + directory.resolve("logs"));
    boolean passed;
    // With one shard, both tenants use the same leader and the same log.
    try (LocalCluster cluster =
        LocalCluster.start(new ClusterSpec(3, 1, ""), directory, directory.resolve("logs"))) {
      createTenant(cluster, "modest");
      createTenant(cluster, "greedy");
      String leader = "127.0.0.1:" + cluster.node(cluster.leaderOf(0)).place().grpcPort();
      try (BrokerClient modest = BrokerClient.connect(leader);
          GreedyTenant greedy = new GreedyTenant(leader, "greedy.a")) {
        passed = measure(modest, greedy);
      }
    }
    if (passed) {
      DirectoryTree.delete(directory);
    }
    return passed ? 0 : 1;
  }

  private static void createTenant(LocalCluster cluster, String name) {
    Tenant.Builder tenant =
        Tenant.newBuilder().setName(name).addSubjects(name + ".>").setMessagesPerSecond(QUOTA);
    var unused =
        cluster
            .client(1)
            .admin(Duration.ofSeconds(30))
            .changeAccess(ChangeAccessRequest.newBuilder().setSetTenant(tenant).build());
  }

  private boolean measure(BrokerClient modest, GreedyTenant greedy) throws IOException {
    for (int i = 1; i <= WARM_UP_TURNS; i++) {
      // Ramp up, because a client cannot send at the full rate before JIT compilation.
      turn("warm-up", modest, greedy, Math.min(i * QUOTA, GREEDY_RATE), WARM_UP_TURN_SECONDS);
    }
    double[] calm = new double[pairs];
    double[] flooded = new double[pairs];
    for (int i = 0; i < pairs; i++) {
      calm[i] = turn("pair " + (i + 1), modest, greedy, QUOTA, seconds);
      flooded[i] = turn("pair " + (i + 1), modest, greedy, GREEDY_RATE, seconds);
    }
    double[] ratios =
        IntStream.range(0, pairs).mapToDouble(i -> flooded[i] / calm[i]).sorted().toArray();
    double ratio = median(flooded) / median(calm);
    boolean passed = ratio <= MAX_RATIO;
    out.printf(
        "median p99 %.1f ms within the quota, %.1f ms at ten times the quota; ratio %.2f (bound"
            + " %.0f; pairs %.2f to %.2f): %s%n",
        median(calm),
        median(flooded),
        ratio,
        MAX_RATIO,
        ratios[0],
        ratios[pairs - 1],
        passed ? "PASS" : "FAIL");
    return passed;
  }

  /**
   * Returns the well-behaved tenant's p99 in milliseconds. Throws if one of its publishes fails.
   */
  private double turn(
      String name, BrokerClient modest, GreedyTenant greedy, int greedyRate, int length)
      throws IOException {
    greedy.begin(greedyRate, length);
    List<CompletableFuture<Long>> latencies = new ArrayList<>();
    EvenPublishes.send(modest, "modest.a", MODEST_RATE, length, latencies::add);
    long[] nanos = latencies.stream().mapToLong(CompletableFuture::join).sorted().toArray();
    double p99 = nanos[nanos.length * 99 / 100] / 1e6;
    out.printf(
        "%-8s greedy: sent %,5d/s, accepted %3d/s   modest: p50 %5.1f ms, p99 %6.1f ms%n",
        name, greedyRate, greedy.awaitAccepted() / length, nanos[nanos.length / 2] / 1e6, p99);
    return p99;
  }

  private static double median(double[] values) {
    double[] sorted = Arrays.stream(values).sorted().toArray();
    return (sorted[(sorted.length - 1) / 2] + sorted[sorted.length / 2]) / 2;
  }
}
