package org.raftbroker.systemtests.comparison;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.raftbroker.systemtests.Command;

/** Measures the {@link Cost} of one system. Not thread-safe. */
final class CostMeter {
  /** More than heartbeats need, but less than a compaction. */
  private static final double IDLE_CORES = 0.25;

  private static final Duration IDLE_POLL = Duration.ofMillis(300);
  private static final Duration IDLE_TIMEOUT = Duration.ofSeconds(30);

  private final List<Long> serverPids;
  private final List<Long> allPids;
  private final Path directory;

  /** Retains the threads that have exited, because a JVM stops idle compiler threads. */
  private final Map<Path, Double> secondsByCompiler = new HashMap<>();

  private Cost total = Cost.NONE;

  /** Creates a meter. {@code allPids} adds the databases, proxies and the load generator. */
  CostMeter(List<Long> serverPids, List<Long> allPids, Path directory) {
    this.serverPids = serverPids;
    this.allPids = allPids;
    this.directory = directory;
  }

  /** Returns the cost since the previous call. */
  Cost lap() throws IOException {
    for (long pid : allPids) {
      secondsByCompiler.putAll(ProcessStat.cpuSecondsByCompiler(pid));
    }
    Cost before = total;
    total =
        new Cost(
            cpuSeconds(),
            secondsByCompiler.values().stream().mapToDouble(Double::doubleValue).sum(),
            DiskStat.bytesWritten(directory),
            serverPids.stream().mapToLong(ProcessStat::peakResidentBytes).max().orElseThrow());
    return new Cost(
        total.cpuSeconds() - before.cpuSeconds(),
        total.compilerSeconds() - before.compilerSeconds(),
        total.bytesWritten() - before.bytesWritten(),
        total.residentBytes());
  }

  /** Waits for compactions and buffered writes, which would slow down the next system. */
  void awaitIdle() throws InterruptedException {
    long startNanos = System.nanoTime();
    while (busyCores() > IDLE_CORES) {
      if (System.nanoTime() - startNanos > IDLE_TIMEOUT.toNanos()) {
        System.err.printf(
            "the servers in %s are still busy after %d s without load%n",
            directory, IDLE_TIMEOUT.toSeconds());
        break;
      }
    }
    Command.run(List.of("sync", "--file-system", directory.toString()));
  }

  private double busyCores() throws InterruptedException {
    double before = cpuSeconds();
    Thread.sleep(IDLE_POLL.toMillis()); // the interval over which CPU usage is measured
    return (cpuSeconds() - before) * 1e3 / IDLE_POLL.toMillis();
  }

  private double cpuSeconds() {
    return allPids.stream().mapToDouble(ProcessStat::cpuSeconds).sum();
  }
}
