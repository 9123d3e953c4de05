package org.raftbroker.systemtests.comparison;

import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.LocalDate;
import java.time.ZoneOffset;
import java.util.EnumMap;
import java.util.Map;
import org.raftbroker.bench.FsyncProbe;
import org.raftbroker.systemtests.cluster.DirectoryTree;

/**
 * One complete measurement of one system, with newly started servers.
 *
 * @param date the measurement date, in ISO format
 * @param fsyncMillis median time to write 4 KiB durably in the servers' directory
 * @param seconds how long each closed-loop workload was measured; see {@link Schedule}
 * @param figures the results, omitting rows that could not be measured on this system or machine
 */
public record Turn(
    Contender contender,
    String version,
    String date,
    int processors,
    long memoryGib,
    double fsyncMillis,
    long seconds,
    Map<Row, Double> figures) {

  static Turn take(Contender contender, Path directory, Duration measured) throws Exception {
    double fsyncMillis = FsyncProbe.medianMillis(directory);
    String version;
    Map<Row, Double> figures = new EnumMap<>(Row.class);
    try (Servers servers = startEmpty(contender, directory)) {
      version = servers.version();
      figures.putAll(new Schedule(servers, measured).measureWarm(directory));
    }
    // Measure the cold start last, so that the load generator is already JIT-compiled.
    try (Servers servers = startEmpty(contender, directory)) {
      figures.putAll(new Schedule(servers, measured).measureCold());
    }
    return new Turn(
        contender,
        version,
        LocalDate.now(ZoneOffset.UTC).toString(),
        Runtime.getRuntime().availableProcessors(),
        totalMemoryGib(),
        fsyncMillis,
        measured.toSeconds(),
        figures);
  }

  private static Servers startEmpty(Contender contender, Path directory) throws Exception {
    DirectoryTree.delete(directory);
    return contender.start(Files.createDirectory(directory));
  }

  private static long totalMemoryGib() {
    var machine =
        (com.sun.management.OperatingSystemMXBean) ManagementFactory.getOperatingSystemMXBean();
    return Math.round(machine.getTotalMemorySize() / (double) (1 << 30));
  }
}
