package org.raftbroker.systemtests.comparison;

/**
 * The parameters of a benchmark workload.
 *
 * @param outstanding maximum number of in-flight messages per thread
 * @param perSecond the target publish rate, regardless of response times (an open loop); 0 to
 *     publish as fast as the responses allow (a closed loop)
 * @param hasRandomKeys whether each message has a UUID as its idempotency key
 */
record Workload(
    Mode mode,
    int outstanding,
    int perSecond,
    int bodyBytes,
    int subjects,
    int subscribers,
    boolean hasRandomKeys) {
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
  static final Workload CALLERS = new Workload(Mode.CALLERS, 1, 0, SMALL, 24, 0, false);

  /** Each caller has this many subjects of its own, 10,020 in total. */
  static final Workload WRITERS = new Workload(Mode.CALLERS, 1, 0, SMALL, 334, 0, false);

  static final Workload OUTSTANDING_512 = publisher(512, SMALL);
  static final Workload OUTSTANDING_4096 = publisher(4096, SMALL);
  static final Workload BODIES_1_KIB = publisher(4096, 1 << 10);
  static final Workload BODIES_16_KIB = publisher(512, LARGE);
  static final Workload SUBSCRIBERS = new Workload(Mode.PUBLISHER, 512, 0, SMALL, 1, 3, false);
  static final Workload RANDOM_KEYS = new Workload(Mode.PUBLISHER, 4096, 0, SMALL, 1, 0, true);
  static final Workload MANY_SUBJECTS =
      new Workload(Mode.PUBLISHER, 4096, 0, SMALL, 1000, 0, false);
  static final Workload SUSTAINED =
      new Workload(Mode.PUBLISHER, 4096, 0, 1 << 10, 100_000, 0, false);

  enum Mode {
    /** One thread uses {@link Servers#publisher}. */
    PUBLISHER,
    /** Each of {@link #CALLER_COUNT} threads uses a {@link Servers#caller}. */
    CALLERS,
    /** One thread uses {@link Servers#pinnedPublisher} for each server in turn. */
    ALL_SERVERS
  }

  Workload atRate(int rate) {
    return new Workload(mode, outstanding, rate, bodyBytes, subjects, subscribers, hasRandomKeys);
  }

  private static Workload steady(int perSecond, int bodyBytes) {
    return new Workload(Mode.ALL_SERVERS, STEADY_OUTSTANDING, perSecond, bodyBytes, 1000, 0, false);
  }

  private static Workload publisher(int outstanding, int bodyBytes) {
    return new Workload(Mode.PUBLISHER, outstanding, 0, bodyBytes, 1, 0, false);
  }
}
