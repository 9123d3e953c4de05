package org.raftbroker.systemtests.comparison;

import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.LocalDate;
import java.time.ZoneOffset;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.raftbroker.bench.FsyncProbe;
import org.raftbroker.systemtests.cluster.DirectoryTree;

/**
 * One complete measurement of one system, with newly started servers.
 *
 * @param date in ISO format
 * @param fsyncMillis median time to write 4 KiB durably in the servers' directory
 * @param warmUpSeconds how long the servers were under load before the first workload was measured
 * @param seconds how long each workload was measured
 */
public record Turn(
    Contender contender,
    String version,
    String date,
    int processors,
    long memoryGib,
    double fsyncMillis,
    long warmUpSeconds,
    long seconds,
    Map<Row, Double> figures) {
  private static final Duration COLD_FROM = Duration.ofSeconds(5);
  private static final Duration COLD_FOR = Duration.ofSeconds(10);
  private static final Duration COLD_BOUND = Duration.ofMinutes(5);

  /** How long a workload needs to reach its full rate after the warm-up. */
  private static final Duration SETTLE = Duration.ofMillis(500);

  /**
   * Workloads are measured in turns of about this length. Otherwise, a merge of files or a slow
   * moment of the machine would decide one row alone.
   */
  private static final Duration SLICE = Duration.ofSeconds(2);

  static Turn take(Contender contender, Path directory, Duration warmUp, Duration measured)
      throws Exception {
    double fsyncMillis = FsyncProbe.medianMillis(directory);
    String version;
    Map<Row, Double> figures;
    try (Servers servers = startEmpty(contender, directory)) {
      version = servers.version();
      figures = figures(runWarm(servers, warmUp, measured));
    }
    // Last, when the code of the load is compiled: only the servers are cold.
    try (Servers servers = startEmpty(contender, directory)) {
      double warm = Objects.requireNonNull(figures.get(Row.OUTSTANDING_512));
      figures.put(Row.COLD_PUBLISHER, secondsUntil(servers, warm / 2));
    }
    try (Servers servers = startEmpty(contender, directory)) {
      double warm = Objects.requireNonNull(figures.get(Row.CALLERS));
      Sample cold = new Load(servers, Workload.CALLERS).run(callers(servers), COLD_FROM, COLD_FOR);
      figures.put(Row.COLD_CALLERS, 100 * cold.acknowledgedPerSecond() / warm);
    }
    return new Turn(
        contender,
        version,
        LocalDate.now(ZoneOffset.UTC).toString(),
        Runtime.getRuntime().availableProcessors(),
        totalMemoryGib(),
        fsyncMillis,
        warmUp.toSeconds(),
        measured.toSeconds(),
        figures);
  }

  private static Servers startEmpty(Contender contender, Path directory) throws Exception {
    DirectoryTree.delete(directory);
    return contender.start(Files.createDirectory(directory));
  }

  /** Returns when the first second ends in which 512 outstanding messages reach a rate. */
  private static double secondsUntil(Servers servers, double perSecond) throws Exception {
    List<Servers.Publishing> publisher = List.of(servers.publisher());
    long start = System.nanoTime();
    while (System.nanoTime() - start < COLD_BOUND.toNanos()) {
      Load load = new Load(servers, Workload.OUTSTANDING_512);
      Sample second = load.run(publisher, Duration.ZERO, Duration.ofSeconds(1));
      if (second.acknowledgedPerSecond() >= perSecond) {
        return (System.nanoTime() - start) / 1e9;
      }
    }
    throw new IllegalStateException(
        "new servers did not reach %.0f/s in %d s".formatted(perSecond, COLD_BOUND.toSeconds()));
  }

  private static List<Servers.Publishing> callers(Servers servers) throws Exception {
    List<Servers.Publishing> clients = new ArrayList<>();
    for (int server = 0; server < Servers.COUNT; server++) {
      clients.add(servers.caller(server));
    }
    return IntStream.range(0, Workload.CALLER_COUNT)
        .mapToObj(i -> clients.get(i % Servers.COUNT))
        .toList();
  }

  /**
   * Returns a workload's part of the warm-up. Callers get half of it: they send few messages, so
   * their code is compiled late.
   */
  private static Duration share(Duration warmUp, Workload workload) {
    return workload == Workload.CALLERS
        ? warmUp.dividedBy(2)
        : warmUp.dividedBy(2L * (Workload.values().length - 1));
  }

  /**
   * Warms the servers up with all workloads, and measures each. Many subjects leave files to merge,
   * so their warm-up comes right before their own measurement, not before that of another workload.
   */
  private static Map<Workload, Sample> runWarm(Servers servers, Duration warmUp, Duration measured)
      throws Exception {
    List<Servers.Publishing> publisher = List.of(servers.publisher());
    List<Servers.Publishing> callers = callers(servers);
    Function<Workload, List<Servers.Publishing>> ways =
        workload -> workload == Workload.CALLERS ? callers : publisher;
    Workload last = Workload.MANY_SUBJECTS;
    Set<Workload> others = EnumSet.complementOf(EnumSet.of(last));
    for (Workload workload : others) {
      var unused =
          new Load(servers, workload).run(ways.apply(workload), SETTLE, share(warmUp, workload));
    }
    Map<Workload, Sample> samples = new EnumMap<>(Workload.class);
    long slices = Math.max(1, measured.dividedBy(SLICE));
    for (int i = 0; i < slices; i++) {
      for (Workload workload : others) {
        Sample slice =
            new Load(servers, workload)
                .run(ways.apply(workload), SETTLE, measured.dividedBy(slices));
        samples.merge(workload, slice, Sample::plus);
      }
    }
    samples.put(last, new Load(servers, last).run(publisher, share(warmUp, last), measured));
    samples.forEach(
        (workload, sample) ->
            System.err.printf("  %-16s %,10.0f/s%n", workload, sample.acknowledgedPerSecond()));
    return samples;
  }

  private static long totalMemoryGib() {
    var machine =
        (com.sun.management.OperatingSystemMXBean) ManagementFactory.getOperatingSystemMXBean();
    return Math.round(machine.getTotalMemorySize() / (double) (1 << 30));
  }

  private static Map<Row, Double> figures(Map<Workload, Sample> warm) {
    Function<Workload, Sample> of = workload -> Objects.requireNonNull(warm.get(workload));
    Sample full = of.apply(Workload.OUTSTANDING_4096);
    Sample read = of.apply(Workload.SUBSCRIBERS);
    long resident = warm.values().stream().mapToLong(Sample::residentBytes).max().orElseThrow();
    Map<Row, Double> figures = new EnumMap<>(Row.class);
    figures.put(Row.OUTSTANDING_4096, full.acknowledgedPerSecond());
    figures.put(Row.OUTSTANDING_512, of.apply(Workload.OUTSTANDING_512).acknowledgedPerSecond());
    figures.put(Row.OUTSTANDING_64, of.apply(Workload.OUTSTANDING_64).acknowledgedPerSecond());
    figures.put(Row.LATENCY, of.apply(Workload.OUTSTANDING_1).p50Millis());
    figures.put(Row.CALLERS, of.apply(Workload.CALLERS).acknowledgedPerSecond());
    figures.put(Row.DELIVERED, read.delivered() / read.seconds());
    figures.put(Row.MANY_SUBJECTS, of.apply(Workload.MANY_SUBJECTS).acknowledgedPerSecond());
    figures.put(Row.CPU, full.cpuSeconds() * 1e6 / full.acknowledged());
    figures.put(Row.MEMORY, resident / (double) (1 << 20));
    return figures;
  }
}
