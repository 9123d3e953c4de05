package org.raftbroker.systemtests.comparison;

/**
 * The resources that one system and the load generator used during an interval.
 *
 * @param compilerSeconds the part of {@code cpuSeconds} that JIT compilers used
 * @param bytesWritten all writes to the servers' disk; NaN if unknown
 * @param residentBytes the highest resident memory of any server since its start
 */
record Cost(double cpuSeconds, double compilerSeconds, double bytesWritten, long residentBytes) {
  static final Cost NONE = new Cost(0, 0, 0, 0);

  Cost plus(Cost other) {
    return new Cost(
        cpuSeconds + other.cpuSeconds,
        compilerSeconds + other.compilerSeconds,
        bytesWritten + other.bytesWritten,
        Math.max(residentBytes, other.residentBytes));
  }

  double compilerShare() {
    return cpuSeconds == 0 ? 0 : compilerSeconds / cpuSeconds;
  }
}
