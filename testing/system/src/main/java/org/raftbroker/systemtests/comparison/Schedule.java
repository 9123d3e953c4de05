package org.raftbroker.systemtests.comparison;

import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.ToDoubleFunction;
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

  /** The duration of the synchronous publishers and of each work queue workload, in units. */
  static final int MEDIUM_UNITS = 3;

  private static final Duration COLD = Duration.ofSeconds(20);

  /** Long enough for compactions, which large write buffers postpone. */
  static final int WRITES_UNITS = 30;

  /** The size of a replayed backlog, for each second of the unit. */
  static final int BACKLOG_PER_SECOND = 20_000;

  private static final List<Workload> SATURATING =
      List.of(
          Workload.OUTSTANDING_512,
          Workload.OUTSTANDING_4096,
          Workload.SUBSCRIBERS,
          Workload.BODIES_1_KIB,
          Workload.BODIES_16_KIB);

  /** How long a workload needs to reach its full rate after the previous workload. */
  private static final Duration SETTLE = Duration.ofMillis(500);

  /**
   * Workloads are measured in this many alternating slices. Otherwise, a compaction or a brief
   * slowdown of the machine would skew a single row.
   */
  private static final int SLICES = 5;

  private final Servers servers;
  private final Duration unit;
  private final Map<Workload.Mode, List<Publishing>> publishersByMode =
      new EnumMap<>(Workload.Mode.class);
  private final Map<Workload, Sample> samples = new HashMap<>();
  private final Map<Row, Double> figures = new EnumMap<>(Row.class);

  Schedule(Servers servers, Duration unit) {
    this.servers = servers;
    this.unit = unit;
  }

  /** Measures servers that have just started. */
  Map<Row, Double> measureCold() throws Exception {
    Sample first = run(Workload.STEADY_1000, Duration.ZERO, COLD);
    return Map.of(Row.P99_WHEN_COLD, first.millis(99));
  }

  /** Measures the disk writes of new servers, whose data is in {@code directory}. */
  Map<Row, Double> measureWrites(Path directory) throws Exception {
    measureLarge(directory, WRITES_UNITS, Row.WRITTEN_WITH_2_GIB);
    return figures;
  }

  /** Warms up the servers, whose data is in {@code directory}, and runs the suites. */
  Map<Row, Double> measureWarm(Path directory, Set<Suite> suites) throws Exception {
    List<Workload> closed = new ArrayList<>();
    if (suites.contains(Suite.CALLERS)) {
      closed.addAll(Collections.nCopies(MEDIUM_UNITS, Workload.CALLERS));
    }
    if (suites.contains(Suite.SATURATION)) {
      closed.addAll(SATURATING);
    }
    List<Workload> open = new ArrayList<>();
    if (suites.contains(Suite.LATENCY)) {
      open.add(Workload.STEADY_1000);
    }
    if (suites.contains(Suite.RATES)) {
      open.addAll(List.of(Workload.STEADY_100, Workload.STEADY_3000));
    }
    warmUp(List.of(Workload.STEADY_1000, Workload.STEADY_3000));
    warmUp(closed.isEmpty() ? List.of(Workload.CALLERS) : closed);
    alternate(closed, unit);
    var unused = run(Workload.STEADY_1000, Duration.ZERO, unit); // let compaction finish
    alternate(open, unit.multipliedBy(STEADY_UNITS));
    // Do not interleave the remaining workloads, so that each pays for its own compactions.
    if (suites.contains(Suite.LARGE)) {
      measureLarge(directory, STEADY_UNITS, Row.WRITTEN);
    }
    if (suites.contains(Suite.SATURATION)) {
      samples.put(Workload.MANY_SUBJECTS, run(Workload.MANY_SUBJECTS, unit, unit));
      if (servers.acceptsKeys()) {
        samples.put(Workload.RANDOM_KEYS, run(Workload.RANDOM_KEYS, unit, unit));
      }
      long resident =
          samples.values().stream().mapToLong(Sample::residentBytes).max().orElseThrow();
      figures.put(Row.MEMORY, resident / (double) (1 << 20));
    }
    if (suites.contains(Suite.CONSUMERS)) {
      measureConsumers((ConsumerServers) servers);
    }
    addLatencies(Workload.STEADY_100, Row.P50_AT_100, Row.P99_AT_100);
    addLatencies(Workload.STEADY_1000, Row.P50_AT_1000, Row.P99_AT_1000);
    addLatencies(Workload.STEADY_3000, Row.P50_AT_3000, Row.P99_AT_3000);
    add(Row.P99_OF_LARGE, Workload.STEADY_LARGE, sample -> sample.millis(99));
    if (servers.leader().isPresent()) {
      add(Row.P50_AT_LEADER, Workload.STEADY_1000, Sample::leaderMedianMillis);
      add(Row.P50_AT_FOLLOWERS, Workload.STEADY_1000, Sample::followerMedianMillis);
    }
    addRates();
    return figures;
  }

  private void measureConsumers(ConsumerServers consumers) throws Exception {
    Replay replay = new Replay(consumers, Math.toIntExact(BACKLOG_PER_SECOND * unit.toSeconds()));
    figures.put(Row.REPLAY_SUBJECT, replay.measure(Workload.OUTSTANDING_4096));
    figures.put(Row.REPLAY_WILDCARD, replay.measure(Workload.MANY_SUBJECTS));
    WorkQueue queue = new WorkQueue(consumers);
    figures.put(
        Row.QUEUE_JOBS,
        runJobs(queue, Workload.MANY_SUBJECTS, unit.multipliedBy(MEDIUM_UNITS))
            .acknowledgedPerSecond());
    Sample steady = runJobs(queue, Workload.STEADY_1000, unit);
    figures.put(Row.QUEUE_P50, steady.millis(50));
    figures.put(Row.QUEUE_P99, steady.millis(99));
  }

  private Sample runJobs(WorkQueue queue, Workload workload, Duration before) throws Exception {
    return new Load(servers, workload)
        .run(
            threads(workload.mode()).stream().map(queue::through).toList(),
            before,
            unit.multipliedBy(MEDIUM_UNITS));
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

  private void measureLarge(Path directory, int units, Row row) throws Exception {
    OptionalLong before = DiskStat.bytesWritten(directory);
    Sample large = run(Workload.STEADY_LARGE, Duration.ZERO, unit.multipliedBy(units));
    samples.put(Workload.STEADY_LARGE, large);
    if (before.isPresent()) {
      double written = DiskStat.bytesWritten(directory).orElseThrow() - before.getAsLong();
      long bodyBytes = large.acknowledged() * Workload.STEADY_LARGE.bodyBytes();
      figures.put(row, written / bodyBytes / Servers.COUNT);
    }
  }

  private void addLatencies(Workload workload, Row p50, Row p99) {
    add(p50, workload, sample -> sample.millis(50));
    add(p99, workload, sample -> sample.millis(99));
  }

  private void addRates() {
    Map.of(
            Row.CALLERS, Workload.CALLERS,
            Row.OUTSTANDING_512, Workload.OUTSTANDING_512,
            Row.OUTSTANDING_4096, Workload.OUTSTANDING_4096,
            Row.BODIES_1_KIB, Workload.BODIES_1_KIB,
            Row.BODIES_16_KIB, Workload.BODIES_16_KIB,
            Row.RANDOM_KEYS, Workload.RANDOM_KEYS,
            Row.MANY_SUBJECTS, Workload.MANY_SUBJECTS)
        .forEach((row, workload) -> add(row, workload, Sample::acknowledgedPerSecond));
    add(Row.DELIVERED, Workload.SUBSCRIBERS, read -> read.delivered() / read.seconds());
    add(Row.CPU, Workload.OUTSTANDING_4096, full -> full.cpuSeconds() * 1e6 / full.acknowledged());
  }

  /** Adds a row if its workload has run. */
  private void add(Row row, Workload workload, ToDoubleFunction<Sample> figure) {
    Sample sample = samples.get(workload);
    if (sample != null) {
      figures.put(row, figure.applyAsDouble(sample));
    }
  }

  private Sample run(Workload workload, Duration before, Duration measured) throws Exception {
    return new Load(servers, workload).run(threads(workload.mode()), before, measured);
  }

  /** Returns one publisher per load thread. */
  private List<Publishing> threads(Workload.Mode mode) throws Exception {
    List<Publishing> connected = publishersByMode.get(mode);
    if (connected == null) {
      connected = connect(mode);
      publishersByMode.put(mode, connected);
    }
    return mode == Workload.Mode.ALL_SERVERS ? List.of(roundRobin(connected)) : connected;
  }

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
    return callers;
  }

  /** Starts at server 0, which {@link Load} relies on to attribute latencies to servers. */
  private static Publishing roundRobin(List<Publishing> byServer) {
    AtomicInteger sent = new AtomicInteger();
    return (subject, body, key) ->
        byServer.get(sent.getAndIncrement() % Servers.COUNT).publish(subject, body, key);
  }
}
