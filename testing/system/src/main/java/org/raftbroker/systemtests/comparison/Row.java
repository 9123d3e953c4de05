package org.raftbroker.systemtests.comparison;

import java.util.EnumMap;
import java.util.Locale;
import java.util.Map;

/** A figure in the results table. The names are stored in results files. */
enum Row {
  P50_AT_1000("1,000/s, p50", "%.1f ms", false),
  P99_AT_1000("1,000/s, p99", "%.1f ms", false),
  P50_AT_LEADER("1,000/s, p50 at the leader", "%.1f ms", false),
  P50_AT_FOLLOWERS("1,000/s, p50 at the followers", "%.1f ms", false),
  ALLOCATED("1,000/s, heap that a server allocates per publish", "%.1f KiB", false),
  PAUSED("1,000/s, time that a server is paused for garbage collection", "%.2f%%", false),
  P99_OF_LARGE("500/s of 16 KiB, p99", "%.1f ms", false),
  WRITTEN("500/s of 16 KiB, bytes that a server writes for one", "%.1f", false),
  WRITTEN_WITH_2_GIB("the same at new servers, 2 GiB per RaftBroker node", "%.1f", false),
  P99_WHEN_COLD("1,000/s at new servers, p99 of the first 20 s", "%,.0f ms", false),
  CALLERS("30 synchronous publishers, 24 subjects", "%,.0f/s", true),
  OUTSTANDING_512("512 in flight", "%,.0f/s", true),
  DELIVERED("512 in flight, delivered to 3 subscribers", "%,.0f/s", true),
  BODIES_16_KIB("512 in flight, 16 KiB", "%,.0f/s", true),
  OUTSTANDING_4096("4,096 in flight", "%,.0f/s", true),
  BODIES_1_KIB("4,096 in flight, 1 KiB", "%,.0f/s", true),
  RANDOM_KEYS("4,096 in flight, UUIDs as idempotency keys", "%,.0f/s", true),
  MANY_SUBJECTS("4,096 in flight, 1,000 subjects", "%,.0f/s", true),
  STREAM_PUBLISHES("30 writers, 10,000 subjects, single publishes", "%,.0f/s", true),
  STREAM_APPENDS("the same, conditional appends of 3 events", "%,.0f/s", true),
  STREAM_LOAD("loading a stream of 100 events, mean", "%.1f ms", false),
  QUEUE_P50("work queue at 1,000/s, publish to handler, p50", "%.1f ms", false),
  QUEUE_P99("work queue at 1,000/s, publish to handler, p99", "%.1f ms", false),
  QUEUE_JOBS("work queue, 4,096 jobs in flight", "%,.0f/s", true),
  REPLAY_SUBJECT("replay of one subject", "%,.0f/s", true),
  REPLAY_WILDCARD("replay of 1,000 subjects by wildcard", "%,.0f/s", true),
  REPLAY_INTERLEAVED("replay of one subject among 1,000", "%,.0f/s", true),
  ARCHIVE_SUBJECT("publish, archive and evict, one subject", "%,.0f/s", true),
  ARCHIVE_SUBJECTS("publish, archive and evict, 1,000 subjects", "%,.0f/s", true),
  SUSTAINED("sustained, 1 KiB, 100,000 subjects, from 3 to 4 GB", "%,.0f/s", true),
  SUSTAINED_WRITTEN("sustained, bytes written per byte", "%.1f", false),
  SUSTAINED_MEMORY("sustained, peak resident memory of a server", "%,.0f MiB", false),
  SUSTAINED_AT_10_GB("sustained, rate at 10 GB relative to 1 GB", "%.2f", true),
  CPU("server CPU time per million messages", "%.0f s", false),
  MEMORY("resident memory of the largest server", "%,.0f MiB", false);

  final String title;
  private final String format;
  private final boolean moreIsBetter;

  Row(String title, String format, boolean moreIsBetter) {
    this.title = title;
    this.format = format;
    this.moreIsBetter = moreIsBetter;
  }

  /** Returns a benchmark's rows, except those that this machine cannot measure. */
  static Map<Row, Double> figures(Benchmark benchmark, Sample sample) {
    Map<Row, Double> figures = new EnumMap<>(allFigures(benchmark, sample));
    figures.values().removeIf(figure -> !Double.isFinite(figure));
    return figures;
  }

  private static Map<Row, Double> allFigures(Benchmark benchmark, Sample sample) {
    double rate = sample.acknowledgedPerSecond();
    double written = sample.writtenPerByte(benchmark.workload);
    return switch (benchmark) {
      case CALLERS -> Map.of(CALLERS, rate);
      case LATENCY ->
          Map.of(
              P50_AT_1000,
              sample.millis(50),
              P99_AT_1000,
              sample.millis(99),
              P50_AT_LEADER,
              sample.leaderMedianMillis(),
              P50_AT_FOLLOWERS,
              sample.followerMedianMillis(),
              ALLOCATED,
              sample.allocatedKibPerMessage(),
              PAUSED,
              sample.pausedPercent());
      case LARGE -> Map.of(P99_OF_LARGE, sample.millis(99), WRITTEN, written);
      case PEAK_512 -> Map.of(OUTSTANDING_512, rate);
      case PEAK_4096 ->
          Map.of(OUTSTANDING_4096, rate, CPU, sample.cpuSeconds() * 1e6 / sample.acknowledged());
      case PEAK_SUBSCRIBERS -> Map.of(DELIVERED, sample.deliveredPerSecond());
      case PEAK_1KIB -> Map.of(BODIES_1_KIB, rate);
      case PEAK_16KIB -> Map.of(BODIES_16_KIB, rate);
      case PEAK_KEYS -> Map.of(RANDOM_KEYS, rate);
      case PEAK_SUBJECTS -> Map.of(MANY_SUBJECTS, rate, MEMORY, sample.residentMib());
      case ARCHIVE_SUBJECT -> Map.of(ARCHIVE_SUBJECT, rate);
      case ARCHIVE_SUBJECTS -> Map.of(ARCHIVE_SUBJECTS, rate);
      case REPLAY_SUBJECT -> Map.of(REPLAY_SUBJECT, sample.deliveredPerSecond());
      case REPLAY_WILDCARD -> Map.of(REPLAY_WILDCARD, sample.deliveredPerSecond());
      case REPLAY_INTERLEAVED -> Map.of(REPLAY_INTERLEAVED, sample.deliveredPerSecond());
      case STREAM_PUBLISH -> Map.of(STREAM_PUBLISHES, rate);
      case STREAM_APPEND -> Map.of(STREAM_APPENDS, rate);
      case STREAM_LOAD -> Map.of(STREAM_LOAD, 1_000 / rate);
      case QUEUE_PEAK -> Map.of(QUEUE_JOBS, rate);
      case QUEUE_LATENCY -> Map.of(QUEUE_P50, sample.millis(50), QUEUE_P99, sample.millis(99));
      case COLD -> Map.of(P99_WHEN_COLD, sample.millis(99));
      case WRITES -> Map.of(WRITTEN_WITH_2_GIB, written);
      case SUSTAINED ->
          Map.of(
              SUSTAINED, rate, SUSTAINED_WRITTEN, written, SUSTAINED_MEMORY, sample.residentMib());
    };
  }

  /** Formats a figure without its unit. */
  String showNumber(double figure) {
    return show(figure).replaceAll("[^\\d.,]", "");
  }

  String show(double figure) {
    return String.format(Locale.ROOT, format, figure);
  }

  /** Returns the performance of one result relative to another; a ratio below 1 is worse. */
  double ratio(double figure, double other) {
    return moreIsBetter ? figure / other : other / figure;
  }
}
