package org.raftbroker.systemtests;

import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.function.ToDoubleFunction;
import java.util.stream.IntStream;
import org.raftbroker.client.BrokerClientException;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.DirectoryTree;
import org.raftbroker.systemtests.cluster.GrowingCluster;
import org.raftbroker.systemtests.scale.Balance;
import org.raftbroker.systemtests.scale.Flood;
import org.raftbroker.systemtests.scale.Throttle;
import org.raftbroker.systemtests.scale.Usage;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/**
 * Measures how the throughput and the capacity of a cluster grow with its shards, at three nodes
 * per shard. Every node gets a slow and small disk, so that one machine behaves like several small
 * machines. Implements {@code testing/shards}.
 */
@Command(
    name = "testing/shards",
    showDefaultValues = true,
    sortOptions = false,
    description = "Measures throughput and capacity with three nodes per shard. Requires root.")
public final class ShardScaling implements Callable<Integer> {
  private static final int NODES_PER_SHARD = 3;
  private static final int WARM_UP_SECONDS = 15;
  private static final int FILL_BODY_BYTES = 16 << 10;
  private static final int FILL_WINDOW = 16;
  private static final double MIB = 1 << 20;

  @Option(
      names = "--shards",
      paramLabel = "N",
      split = ",",
      defaultValue = "1,2,4",
      converter = PositiveNumber.class,
      description = "The shard counts to compare. Each shard needs 1.5 GiB of memory.")
  private List<Integer> shardCounts = List.of();

  @Option(
      names = "--rounds",
      paramLabel = "N",
      defaultValue = "3",
      converter = PositiveNumber.class,
      description = "Number of interleaved runs per cluster.")
  private int rounds;

  @Option(
      names = "--seconds",
      paramLabel = "N",
      defaultValue = "60",
      converter = PositiveNumber.class,
      description = "How long to measure throughput.")
  private int seconds;

  @Option(
      names = "--disk-mib",
      paramLabel = "N",
      defaultValue = "512",
      converter = PositiveNumber.class,
      description = "The size of each node's disk.")
  private int diskMib;

  @Option(
      names = "--disk-kib-per-second",
      paramLabel = "N",
      defaultValue = "2048",
      converter = PositiveNumber.class,
      description = "Disk write limit per node. Keep it low enough that the CPUs have idle time.")
  private int diskKibPerSecond;

  @Option(
      names = "--cpu-percent",
      paramLabel = "N",
      description = "CPU limit per node, as a percentage of one CPU; 0 for no limit.")
  private int cpuPercent;

  @Option(
      names = "--body-bytes",
      paramLabel = "N",
      defaultValue = "1024",
      converter = PositiveNumber.class,
      description = "Message size for the throughput measurement.")
  private int bodyBytes;

  @Option(
      names = "--window",
      paramLabel = "N",
      defaultValue = "512",
      converter = PositiveNumber.class,
      description = "Maximum in-flight messages per client. Each node has one client.")
  private int window;

  @Option(
      names = "--rate-only",
      description = "Skips filling the disks; use this with large disks.")
  private boolean rateOnly;

  @Option(names = "--help", usageHelp = true, description = "Prints this help message.")
  boolean help;

  private final PrintStream out = System.out;

  /** A node's counters, or the difference between two readings. */
  private record Work(long writtenBytes, long cpuMicros) {
    Work since(Work before) {
      return new Work(writtenBytes - before.writtenBytes, cpuMicros - before.cpuMicros);
    }
  }

  /** Cluster activity during the throughput measurement; {@code work} is in node order. */
  private record Interval(long messages, List<Work> work) {}

  /** One measurement of a cluster; {@code cpuMicros} is per message, summed over all nodes. */
  private record Result(int shards, double perSecond, double cpuMicros, double acceptedMib) {}

  public static void main(String[] args) {
    System.exit(new CommandLine(new ShardScaling()).execute(args));
  }

  @Override
  public Integer call() throws IOException, InterruptedException {
    if (!LoopDisk.isAvailable() || !Throttle.isAvailable()) {
      System.err.println("needs Linux, root, loop devices and control groups in /sys/fs/cgroup");
      return 2;
    }
    List<Result> results = new ArrayList<>();
    for (int round = 1; round <= rounds; round++) {
      for (int shards : shardCounts) {
        out.printf("%nround %d: %d nodes, %d shards%n", round, shards * NODES_PER_SHARD, shards);
        results.add(run(shards));
      }
    }
    printMedians(results);
    return 0;
  }

  /** Measures a new cluster. The logs are kept if the measurement fails. */
  private Result run(int shards) throws IOException, InterruptedException {
    Path directory = Files.createTempDirectory("raftbroker-shards");
    ClusterSpec spec =
        new ClusterSpec(shards * NODES_PER_SHARD, shards, "placement: {maxMoves: 4}\n");
    List<LoopDisk> disks = new ArrayList<>();
    Result result;
    try {
      for (int n = 1; n <= spec.nodes(); n++) {
        disks.add(LoopDisk.mountWithoutJournalAt(directory.resolve("n" + n), diskMib));
      }
      try (GrowingCluster cluster = GrowingCluster.bootstrap(spec, directory, directory)) {
        cluster.grow();
        Balance.await(cluster);
        // Flush now, so that writeback of the startup files is not measured as load.
        disks.forEach(LoopDisk::flush);
        result = measure(cluster);
      }
    } finally {
      disks.forEach(LoopDisk::unmount);
    }
    DirectoryTree.delete(directory);
    return result;
  }

  private Result measure(GrowingCluster cluster) throws IOException, InterruptedException {
    List<Throttle> throttles = new ArrayList<>();
    Interval interval;
    long acceptedBytes;
    try (Flood flood = Flood.start(cluster, bodyBytes, window)) {
      for (int n = 1; n <= cluster.size(); n++) {
        Throttle throttle = new Throttle(cluster.node(n).pid(), dataDirectory(cluster, n));
        throttles.add(throttle);
        throttle.limit(diskKibPerSecond * 1024L, cpuPercent);
      }
      TimeUnit.SECONDS.sleep(WARM_UP_SECONDS);
      interval = observe(cluster, throttles, flood);
      acceptedBytes = flood.acknowledged() * bodyBytes;
    } finally {
      for (Throttle throttle : throttles) {
        throttle.lift();
      }
    }
    Balance balance = Balance.now(cluster);
    acceptedBytes += rateOnly ? 0 : fill(cluster);

    printNodes(cluster, balance, interval);
    long cpuMicros = interval.work.stream().mapToLong(Work::cpuMicros).sum();
    Result result =
        new Result(
            cluster.shards(),
            (double) interval.messages / seconds,
            (double) cpuMicros / interval.messages,
            acceptedBytes / MIB);
    out.printf(
        "%.0f messages/s, %.0f us of CPU for each; %.0f MiB of bodies accepted%n",
        result.perSecond, result.cpuMicros, result.acceptedMib);
    return result;
  }

  private Interval observe(GrowingCluster cluster, List<Throttle> throttles, Flood flood)
      throws IOException, InterruptedException {
    List<Work> before = work(cluster, throttles);
    long messagesBefore = flood.acknowledged();
    TimeUnit.SECONDS.sleep(seconds);
    long messages = flood.acknowledged() - messagesBefore;
    List<Work> after = work(cluster, throttles);
    if (flood.firstFailure().isDone()) {
      throw new IllegalStateException("a publish failed", flood.firstFailure().join());
    }
    return new Interval(
        messages,
        IntStream.range(0, after.size()).mapToObj(i -> after.get(i).since(before.get(i))).toList());
  }

  private static List<Work> work(GrowingCluster cluster, List<Throttle> throttles)
      throws IOException {
    List<Work> work = new ArrayList<>();
    for (int n = 1; n <= cluster.size(); n++) {
      long cpuMicros = Usage.cpu(cluster.node(n)).toNanos() / 1000;
      work.add(new Work(throttles.get(n - 1).writtenBytes(), cpuMicros));
    }
    return work;
  }

  /**
   * Publishes until the cluster stays full, and returns the total size of the acknowledged bodies.
   * Stopping at the first rejection would be too early, because compaction uses space temporarily.
   */
  private static long fill(GrowingCluster cluster) {
    long bytes = 0;
    long more;
    do {
      more = publishUntilRejected(cluster);
      bytes += more;
    } while (more > bytes / 100);
    return bytes;
  }

  private static long publishUntilRejected(GrowingCluster cluster) {
    try (Flood flood = Flood.start(cluster, FILL_BODY_BYTES, FILL_WINDOW)) {
      Throwable failure = flood.firstFailure().join();
      if (failure instanceof BrokerClientException e && e.reason().equals("DISK_FULL")) {
        return flood.acknowledged() * FILL_BODY_BYTES;
      }
      throw new IllegalStateException("a publish failed before a disk was full", failure);
    }
  }

  private void printNodes(GrowingCluster cluster, Balance balance, Interval interval) {
    out.println("node  replicas  leads  written KiB/s  CPU %  CPU us/message  MiB used at the end");
    for (int n = 1; n <= cluster.size(); n++) {
      Work work = interval.work.get(n - 1);
      var disk = dataDirectory(cluster, n).toFile();
      out.printf(
          "%-4s  %8d  %5d  %13d  %5.1f  %14.1f  %19.0f%n",
          cluster.node(n).id(),
          balance.replicas().get(n - 1),
          balance.leads().get(n - 1),
          work.writtenBytes / 1024 / seconds,
          work.cpuMicros / 1e4 / seconds,
          (double) work.cpuMicros / interval.messages,
          (disk.getTotalSpace() - disk.getFreeSpace()) / MIB);
    }
  }

  private void printMedians(List<Result> results) {
    out.printf("%nmedians of %d rounds%n", rounds);
    out.println("nodes  shards  messages/s  ratio  CPU us/message  accepted MiB  ratio");
    int first = shardCounts.get(0);
    for (int shards : shardCounts) {
      double perSecond = median(results, shards, Result::perSecond);
      double acceptedMib = median(results, shards, Result::acceptedMib);
      out.printf(
          "%5d  %6d  %10.0f  %5.2f  %14.0f  %12.0f  %5.2f%n",
          shards * NODES_PER_SHARD,
          shards,
          perSecond,
          perSecond / median(results, first, Result::perSecond),
          median(results, shards, Result::cpuMicros),
          acceptedMib,
          acceptedMib / median(results, first, Result::acceptedMib));
    }
  }

  private static double median(List<Result> results, int shards, ToDoubleFunction<Result> figure) {
    double[] sorted =
        results.stream().filter(r -> r.shards == shards).mapToDouble(figure).sorted().toArray();
    return (sorted[(sorted.length - 1) / 2] + sorted[sorted.length / 2]) / 2;
  }

  private static Path dataDirectory(GrowingCluster cluster, int n) {
    return cluster.node(n).place().dataDirectory();
  }
}
