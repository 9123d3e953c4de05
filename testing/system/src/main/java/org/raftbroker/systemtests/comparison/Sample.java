package org.raftbroker.systemtests.comparison;

import java.util.List;
import java.util.stream.IntStream;
import org.raftbroker.bench.Meter.Interval;

/**
 * The result of one workload.
 *
 * @param byServer the acknowledgements, with latencies from the scheduled send time. With {@link
 *     Workload.Mode#ALL_SERVERS}, each element belongs to one server, and the leader's is first
 * @param cpuSeconds CPU time of all servers
 * @param garbage the garbage of all servers
 * @param cost what a {@link CostMeter} measured, which may include work before and after the
 *     interval
 */
record Sample(
    double seconds,
    List<Interval> byServer,
    long delivered,
    double cpuSeconds,
    Garbage garbage,
    Cost cost) {

  /** Returns a sample without latencies. */
  static Sample of(long messages, long nanos) {
    return new Sample(
        nanos / 1e9, List.of(Interval.of(messages)), messages, 0, Garbage.NONE, Cost.NONE);
  }

  Sample withCost(Cost measured) {
    return new Sample(seconds, byServer, delivered, cpuSeconds, garbage, measured);
  }

  Sample plus(Sample other) {
    List<Interval> both =
        IntStream.range(0, byServer.size())
            .mapToObj(n -> byServer.get(n).plus(other.byServer.get(n)))
            .toList();
    return new Sample(
        seconds + other.seconds,
        both,
        delivered + other.delivered,
        cpuSeconds + other.cpuSeconds,
        garbage.plus(other.garbage),
        cost.plus(other.cost));
  }

  long acknowledged() {
    return byServer.stream().mapToLong(Interval::done).sum();
  }

  double millis(double percentile) {
    return sum(byServer).millis(percentile);
  }

  double leaderMedianMillis() {
    return byServer.get(0).millis(50);
  }

  double followerMedianMillis() {
    return sum(byServer.subList(1, byServer.size())).millis(50);
  }

  private static Interval sum(List<Interval> parts) {
    return parts.stream().reduce(Interval.of(0), Interval::plus);
  }

  double acknowledgedPerSecond() {
    return acknowledged() / seconds;
  }

  double deliveredPerSecond() {
    return delivered / seconds;
  }

  double writtenPerByte(Workload workload) {
    return cost.bytesWritten() / Servers.COUNT / acknowledged() / workload.traffic().bodyBytes();
  }

  double allocatedKibPerMessage() {
    return garbage.allocatedBytes() / Servers.COUNT / acknowledged() / 1024;
  }

  double pausedPercent() {
    return 100 * garbage.pausedSeconds() / Servers.COUNT / seconds;
  }

  double residentMib() {
    return cost.residentBytes() / (double) (1 << 20);
  }
}
