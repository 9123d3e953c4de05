package org.raftbroker.systemtests.comparison;

import java.util.Locale;

/** A row of the table. */
enum Row {
  OUTSTANDING_4096("publish, 4,096 outstanding", "%,.0f/s", true),
  OUTSTANDING_512("publish, 512 outstanding", "%,.0f/s", true),
  OUTSTANDING_64("publish, 64 outstanding", "%,.0f/s", true),
  LATENCY("publish, 1 outstanding, p50", "%.1f ms", false),
  CALLERS("30 callers that wait for each answer, 24 subjects", "%,.0f/s", true),
  DELIVERED("delivered to 3 subscribers, 512 outstanding", "%,.0f/s", true),
  MANY_SUBJECTS("publish, 4,096 outstanding, 1,000 subjects", "%,.0f/s", true),
  CPU("processor time of the servers for a million messages", "%.0f s", false),
  MEMORY("resident memory of the largest server", "%,.0f MiB", false),
  COLD_PUBLISHER("new servers, 512 outstanding: half the rate after", "%.0f s", false),
  COLD_CALLERS("new servers, 30 callers: part of the rate in seconds 5 to 15", "%.0f %%", true);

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

  /** Returns how many times as good a figure is as another one; below 1 it is worse. */
  double ratio(double figure, double other) {
    return moreIsBetter ? figure / other : other / figure;
  }
}
