package org.raftbroker.systemtests.comparison;

import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.raftbroker.systemtests.comparison.Servers.Publishing;

/**
 * Runs one system's workloads sequentially. All durations are multiples of one unit, which is the
 * measurement time of a closed-loop workload.
 */
final class Schedule {
  /** The warm-up duration in units, spent once on open-loop and once on closed-loop workloads. */
  static final int WARM_UP_UNITS = 5;

  /** The duration of each open-loop workload in units. A reliable p99 needs many messages. */
  static final int STEADY_UNITS = 6;

  private static final int COLD_UNITS = 4;

  /** How long a workload needs to reach its full rate after the previous workload. */
  private static final Duration SETTLE = Duration.ofMillis(500);

  /**
   * Workloads are measured in this many alternating slices. Otherwise, a compaction or a brief
   * slowdown of the machine would skew a single row.
   */
  private static final int SLICES = 5;

  private final Servers servers;
  private final Duration unit;
  private final Map<Workload.Mode, List<Publishing>> threadsByMode =
      new EnumMap<>(Workload.Mode.class);
  private final Map<Workload, Sample> samples = new HashMap<>();
  private final Map<Row, Double> figures = new EnumMap<>(Row.class);

  Schedule(Servers servers, Duration unit) {
    this.servers = servers;
    this.unit = unit;
  }

  /** Measures servers that have just started. */
  Map<Row, Double> measureCold() throws Exception {
    Sample first = run(Workload.STEADY_1000, Duration.ZERO, unit.multipliedBy(COLD_UNITS));
    return Map.of(Row.P99_WHEN_COLD, first.millis(99));
  }

  /** Warms up the servers, whose data is in {@code directory}, and runs the workloads. */
  Map<Row, Double> measureWarm(Path directory) throws Exception {
    warmUp(List.of(Workload.STEADY_1000, Workload.STEADY_3000));
    List<Workload> closed =
        List.of(
            Workload.CALLERS,
            Workload.OUTSTANDING_512,
            Workload.OUTSTANDING_4096,
            Workload.SUBSCRIBERS,
            Workload.BODIES_1_KIB,
            Workload.BODIES_16_KIB);
    warmUp(closed);
    alternate(closed, unit);
    var unused = run(Workload.STEADY_1000, Duration.ZERO, unit); // let compaction finish
    alternate(
        List.of(Workload.STEADY_100, Workload.STEADY_1000, Workload.STEADY_3000),
        unit.multipliedBy(STEADY_UNITS));
    // Do not interleave the remaining workloads, so that each pays for its own compactions.
    measureLarge(directory);
    samples.put(Workload.MANY_SUBJECTS, run(Workload.MANY_SUBJECTS, unit, unit));
    if (servers.acceptsKeys()) {
      samples.put(Workload.RANDOM_KEYS, run(Workload.RANDOM_KEYS, unit, unit));
      figures.put(Row.RANDOM_KEYS, sample(Workload.RANDOM_KEYS).acknowledgedPerSecond());
    }
    addLatencies(Workload.STEADY_100, Row.P50_AT_100, Row.P99_AT_100);
    addLatencies(Workload.STEADY_1000, Row.P50_AT_1000, Row.P99_AT_1000);
    addLatencies(Workload.STEADY_3000, Row.P50_AT_3000, Row.P99_AT_3000);
    addRates();
    return figures;
  }

  private void warmUp(List<Workload> workloads) throws Exception {
    Duration each = unit.multipliedBy(WARM_UP_UNITS).dividedBy(workloads.size());
    for (Workload workload : workloads) {
      var unused = run(workload, Duration.ZERO, each);
    }
  }

  private void alternate(List<Workload> workloads, Duration each) throws Exception {
    long slices = Math.min(SLICES, unit.toSeconds());
    for (int slice = 0; slice < slices; slice++) {
      for (Workload workload : workloads) {
        samples.merge(workload, run(workload, SETTLE, each.dividedBy(slices)), Sample::plus);
      }
    }
  }

  private void measureLarge(Path directory) throws Exception {
    OptionalLong before = DiskStat.bytesWritten(directory);
    Sample large = run(Workload.STEADY_LARGE, Duration.ZERO, unit.multipliedBy(STEADY_UNITS));
    samples.put(Workload.STEADY_LARGE, large);
    figures.put(Row.P99_OF_LARGE, large.millis(99));
    if (before.isPresent()) {
      double written = DiskStat.bytesWritten(directory).orElseThrow() - before.getAsLong();
      long bodyBytes = large.acknowledged() * Workload.STEADY_LARGE.bodyBytes();
      figures.put(Row.WRITTEN, written / bodyBytes / Servers.COUNT);
    }
  }

  private void addLatencies(Workload workload, Row p50, Row p99) {
    figures.put(p50, sample(workload).millis(50));
    figures.put(p99, sample(workload).millis(99));
  }

  private void addRates() {
    Map.of(
            Row.CALLERS, Workload.CALLERS,
            Row.OUTSTANDING_512, Workload.OUTSTANDING_512,
            Row.OUTSTANDING_4096, Workload.OUTSTANDING_4096,
            Row.BODIES_1_KIB, Workload.BODIES_1_KIB,
            Row.BODIES_16_KIB, Workload.BODIES_16_KIB,
            Row.MANY_SUBJECTS, Workload.MANY_SUBJECTS)
        .forEach((row, workload) -> figures.put(row, sample(workload).acknowledgedPerSecond()));
    Sample read = sample(Workload.SUBSCRIBERS);
    figures.put(Row.DELIVERED, read.delivered() / read.seconds());
    Sample full = sample(Workload.OUTSTANDING_4096);
    figures.put(Row.CPU, full.cpuSeconds() * 1e6 / full.acknowledged());
    long resident = samples.values().stream().mapToLong(Sample::residentBytes).max().orElseThrow();
    figures.put(Row.MEMORY, resident / (double) (1 << 20));
  }

  private Sample sample(Workload workload) {
    return Objects.requireNonNull(samples.get(workload));
  }

  private Sample run(Workload workload, Duration before, Duration measured) throws Exception {
    List<Publishing> threads = threadsByMode.get(workload.mode());
    if (threads == null) {
      threads = connect(workload.mode());
      threadsByMode.put(workload.mode(), threads);
    }
    return new Load(servers, workload).run(threads, before, measured);
  }

  /** Returns one publisher per load thread. */
  private List<Publishing> connect(Workload.Mode mode) throws Exception {
    if (mode == Workload.Mode.PUBLISHER) {
      return List.of(servers.publisher());
    }
    List<Publishing> callers = new ArrayList<>();
    for (int server = 0; server < Servers.COUNT; server++) {
      callers.add(
          mode == Workload.Mode.CALLERS ? servers.caller(server) : servers.pinnedPublisher(server));
    }
    if (mode == Workload.Mode.CALLERS) {
      return IntStream.range(0, Workload.CALLER_COUNT)
          .mapToObj(i -> callers.get(i % Servers.COUNT))
          .toList();
    }
    AtomicInteger sent = new AtomicInteger();
    return List.of(
        (subject, body, key) ->
            callers.get(sent.getAndIncrement() % Servers.COUNT).publish(subject, body, key));
  }
}
