package org.raftbroker.systemtests.comparison;

import org.HdrHistogram.Histogram;

/**
 * The result of one workload.
 *
 * @param micros latencies from the scheduled send time to the acknowledgement
 * @param cpuSeconds CPU time of all servers
 * @param residentBytes highest resident memory of any server at the end
 */
record Sample(
    double seconds,
    long acknowledged,
    long delivered,
    Histogram micros,
    double cpuSeconds,
    long residentBytes) {

  Sample plus(Sample other) {
    Histogram both = micros.copy();
    both.add(other.micros);
    return new Sample(
        seconds + other.seconds,
        acknowledged + other.acknowledged,
        delivered + other.delivered,
        both,
        cpuSeconds + other.cpuSeconds,
        Math.max(residentBytes, other.residentBytes));
  }

  double millis(double percentile) {
    return micros.getValueAtPercentile(percentile) / 1e3;
  }

  double acknowledgedPerSecond() {
    return acknowledged / seconds;
  }
}
