package org.raftbroker.systemtests.comparison;

import java.util.Locale;

enum Row {
  P50_AT_100("100/s, p50", "%.1f ms", false),
  P99_AT_100("100/s, p99", "%.1f ms", false),
  P50_AT_1000("1,000/s, p50", "%.1f ms", false),
  P99_AT_1000("1,000/s, p99", "%.1f ms", false),
  P50_AT_LEADER("1,000/s, p50 at the leader", "%.1f ms", false),
  P50_AT_FOLLOWERS("1,000/s, p50 at the followers", "%.1f ms", false),
  P50_AT_3000("3,000/s, p50", "%.1f ms", false),
  P99_AT_3000("3,000/s, p99", "%.1f ms", false),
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
  QUEUE_P50("work queue at 1,000/s, publish to handler, p50", "%.1f ms", false),
  QUEUE_P99("work queue at 1,000/s, publish to handler, p99", "%.1f ms", false),
  QUEUE_JOBS("work queue, 4,096 jobs in flight", "%,.0f/s", true),
  REPLAY_SUBJECT("replay of one subject", "%,.0f/s", true),
  REPLAY_WILDCARD("replay of 1,000 subjects by wildcard", "%,.0f/s", true),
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

  String show(double figure) {
    return String.format(Locale.ROOT, format, figure);
  }

  /** Returns the performance of one result relative to another; a ratio below 1 is worse. */
  double ratio(double figure, double other) {
    return moreIsBetter ? figure / other : other / figure;
  }
}
