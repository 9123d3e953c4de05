package org.raftbroker.systemtests.comparison;

import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.LocalDate;
import java.time.ZoneOffset;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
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
    Profile profile,
    String version,
    String date,
    int processors,
    long memoryGib,
    double fsyncMillis,
    long seconds,
    Map<Row, Double> figures) {

  /** What a turn measures. */
  public record Spec(Contender contender, Profile profile, Set<Suite> suites, int seconds) {}

  static Turn take(Spec spec, Path directory) throws Exception {
    double fsyncMillis = FsyncProbe.medianMillis(directory);
    Duration measured = Duration.ofSeconds(spec.seconds);
    String version = "";
    Map<Row, Double> figures = new EnumMap<>(Row.class);
    if (!spec.suites.equals(Set.of(Suite.WRITES))) {
      try (Servers servers = startEmpty(spec, directory, "768MiB")) {
        version = servers.version();
        figures.putAll(new Schedule(servers, measured).measureWarm(directory, spec.suites));
      }
    }
    // Measure the cold start afterwards, so that the load generator is already JIT-compiled.
    if (spec.suites.contains(Suite.COLD)) {
      try (Servers servers = startEmpty(spec, directory, "768MiB")) {
        figures.putAll(new Schedule(servers, measured).measureCold());
      }
    }
    if (spec.suites.contains(Suite.WRITES)) {
      try (Servers servers = startEmpty(spec, directory, "2GiB")) {
        version = servers.version();
        figures.putAll(new Schedule(servers, measured).measureWrites(directory));
      }
    }
    return new Turn(
        spec.contender,
        spec.profile,
        version,
        LocalDate.now(ZoneOffset.UTC).toString(),
        Runtime.getRuntime().availableProcessors(),
        totalMemoryGib(),
        fsyncMillis,
        measured.toSeconds(),
        figures);
  }

  private static Servers startEmpty(Spec spec, Path directory, String memory) throws Exception {
    DirectoryTree.delete(directory);
    List<String> prefix = new ArrayList<>(spec.profile.serverPrefix());
    prefix.addAll(List.of("env", "BROKER_MEMORY=" + memory));
    return spec.contender.start(Files.createDirectory(directory), prefix);
  }

  private static long totalMemoryGib() {
    var machine =
        (com.sun.management.OperatingSystemMXBean) ManagementFactory.getOperatingSystemMXBean();
    return Math.round(machine.getTotalMemorySize() / (double) (1 << 30));
  }
}
