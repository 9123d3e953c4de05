package org.raftbroker.systemtests.comparison;

import java.util.List;
import java.util.stream.IntStream;
import org.HdrHistogram.Histogram;

/**
 * The result of one workload.
 *
 * @param micros latencies from the scheduled send time to the acknowledgement. With {@link
 *     Workload.Mode#ALL_SERVERS}, each histogram belongs to one server, and the leader's is first
 * @param cpuSeconds CPU time of all servers
 * @param cost what a {@link Meter} measured, which may include work before and after the interval
 */
record Sample(
    double seconds,
    long acknowledged,
    long delivered,
    List<Histogram> micros,
    double cpuSeconds,
    Cost cost) {

  /** Returns a sample without latencies. */
  static Sample of(long messages, long nanos) {
    return new Sample(nanos / 1e9, messages, messages, List.of(), 0, Cost.NONE);
  }

  Sample withCost(Cost measured) {
    return new Sample(seconds, acknowledged, delivered, micros, cpuSeconds, measured);
  }

  Sample plus(Sample other) {
    List<Histogram> both =
        IntStream.range(0, micros.size())
            .mapToObj(n -> sum(List.of(micros.get(n), other.micros.get(n))))
            .toList();
    return new Sample(
        seconds + other.seconds,
        acknowledged + other.acknowledged,
        delivered + other.delivered,
        both,
        cpuSeconds + other.cpuSeconds,
        cost.plus(other.cost));
  }

  double millis(double percentile) {
    return sum(micros).getValueAtPercentile(percentile) / 1e3;
  }

  double leaderMedianMillis() {
    return micros.get(0).getValueAtPercentile(50) / 1e3;
  }

  double followerMedianMillis() {
    return sum(micros.subList(1, micros.size())).getValueAtPercentile(50) / 1e3;
  }

  private static Histogram sum(List<Histogram> parts) {
    Histogram sum = new Histogram(3);
    parts.forEach(sum::add);
    return sum;
  }

  double acknowledgedPerSecond() {
    return acknowledged / seconds;
  }

  double deliveredPerSecond() {
    return delivered / seconds;
  }

  double writtenPerByte(Workload workload) {
    return cost.bytesWritten() / Servers.COUNT / acknowledged / workload.bodyBytes();
  }

  double residentMib() {
    return cost.residentBytes() / (double) (1 << 20);
  }
}
