package org.raftbroker.systemtests.comparison;

import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * One round of a benchmark on one system.
 *
 * @param date the measurement date, in ISO format
 * @param cpu the CPU model, on which the ratios between systems depend
 * @param fsyncMillis median time to write 4 KiB durably in the servers' directory
 * @param seconds see {@link Plan#seconds}
 * @param figures the results, omitting rows that could not be measured on this system or machine
 * @param compilerShare the JIT compilers' share of the CPU time, from 0 to 1
 * @param curve the throughput during a sustained run; null for other benchmarks
 */
public record Turn(
    Contender contender,
    Profile profile,
    String version,
    String date,
    String cpu,
    int processors,
    long memoryGib,
    double fsyncMillis,
    long seconds,
    Map<Row, Double> figures,
    double compilerShare,
    @Nullable List<Point> curve) {

  record Point(int storedMegabytes, long perSecond) {}
}
