package org.raftbroker.systemtests.comparison;

import org.raftbroker.bench.Traffic;

/**
 * The parameters of a benchmark workload.
 *
 * @param subscribers the number of subscribers to the first subject
 * @param hasRandomKeys whether each message has a UUID as its idempotency key
 */
record Workload(Mode mode, Traffic traffic, int subscribers, boolean hasRandomKeys) {
  private static final int SMALL = 256;
  private static final int LARGE = 16 << 10;

  /**
   * The in-flight limit for open-loop workloads: a few seconds' worth of messages. Time spent
   * waiting for a free slot counts as latency.
   */
  private static final int STEADY_OUTSTANDING = 4096;

  static final int CALLER_COUNT = 30;

  static final Workload STEADY_1000 = steady(1000, SMALL);
  static final Workload STEADY_LARGE = steady(500, LARGE);
  static final Workload CALLERS = callers(24);

  /** Each caller has this many subjects of its own, 10,020 in total. */
  static final Workload WRITERS = callers(334);

  static final Workload OUTSTANDING_512 = publisher(512, SMALL, 1);
  static final Workload OUTSTANDING_4096 = publisher(4096, SMALL, 1);
  static final Workload BODIES_1_KIB = publisher(4096, 1 << 10, 1);
  static final Workload BODIES_16_KIB = publisher(512, LARGE, 1);
  static final Workload SUBSCRIBERS =
      new Workload(Mode.PUBLISHER, OUTSTANDING_512.traffic, 3, false);
  static final Workload RANDOM_KEYS =
      new Workload(Mode.PUBLISHER, OUTSTANDING_4096.traffic, 0, true);
  static final Workload MANY_SUBJECTS = publisher(4096, SMALL, 1000);
  static final Workload SUSTAINED = publisher(4096, 1 << 10, 100_000);

  enum Mode {
    /** One thread uses {@link Servers#publisher}. */
    PUBLISHER,
    /** Each of {@link #CALLER_COUNT} threads uses a {@link Servers#caller}. */
    CALLERS,
    /** One thread per server uses {@link Servers#pinnedPublisher}. */
    ALL_SERVERS
  }

  Workload atRate(int rate) {
    return new Workload(mode, traffic.atRate(rate), subscribers, hasRandomKeys);
  }

  private static Workload steady(int perSecond, int bodyBytes) {
    Traffic traffic = new Traffic(STEADY_OUTSTANDING, perSecond, bodyBytes, 1000);
    return new Workload(Mode.ALL_SERVERS, traffic, 0, false);
  }

  private static Workload callers(int subjects) {
    return new Workload(Mode.CALLERS, new Traffic(CALLER_COUNT, 0, SMALL, subjects), 0, false);
  }

  private static Workload publisher(int outstanding, int bodyBytes, int subjects) {
    return new Workload(Mode.PUBLISHER, new Traffic(outstanding, 0, bodyBytes, subjects), 0, false);
  }
}
