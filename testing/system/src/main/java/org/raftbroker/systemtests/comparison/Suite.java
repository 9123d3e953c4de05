package org.raftbroker.systemtests.comparison;

import java.util.Locale;

/** A set of rows that can be measured on its own. */
public enum Suite {
  /** Latency at 1,000 publishes per second. */
  LATENCY,
  /** Latency at 100 and 3,000 publishes per second. */
  RATES,
  /** Synchronous publishers. */
  CALLERS,
  /** Latency and disk writes with 16 KiB bodies. */
  LARGE,
  /** Peak throughput, CPU time and memory. */
  SATURATION,
  /** A work queue, and the replay of backlogs. */
  CONSUMERS,
  /** Latency of new servers. */
  COLD,
  /** Disk writes of new servers with 2 GiB of memory. */
  WRITES;

  @Override
  public String toString() {
    return name().toLowerCase(Locale.ROOT);
  }
}
