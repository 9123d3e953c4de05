package org.raftbroker.bench;

import com.google.gson.GsonBuilder;
import java.time.Duration;
import java.util.Arrays;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.Locale;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Collectors;

/**
 * The result of a measurement.
 *
 * @param parameters the parameters of the workload, in display order
 * @param unit what was counted: messages or deliveries
 * @param seconds duration of the measurement, excluding the warm-up
 * @param measured the units completed in that time, and the failures by gRPC code; without
 *     latencies if the workload has no meaningful latency
 * @param failedOutside number of messages that failed before or after the measurement
 * @param violations number of API guarantee violations, keyed by rule; empty if there were none
 * @param fsyncMillis median time to write 4 KiB durably on this machine
 */
public record BenchResult(
    String workload,
    Map<String, String> parameters,
    String unit,
    Duration warmUp,
    double seconds,
    Meter.Interval measured,
    long failedOutside,
    SortedMap<String, Long> violations,
    double fsyncMillis) {

  private static final double[] PERCENTILES = {50, 90, 99, 99.9, 100};

  public BenchResult {
    parameters = Collections.unmodifiableMap(new LinkedHashMap<>(parameters));
    violations = Collections.unmodifiableSortedMap(new TreeMap<>(violations));
  }

  private double perSecond() {
    return measured.done() / seconds;
  }

  /** Returns whether all checks passed. */
  public boolean verified() {
    return violations.isEmpty();
  }

  public String text() {
    StringBuilder text = new StringBuilder();
    String shown =
        parameters.entrySet().stream()
            .map(entry -> entry.getKey() + " " + entry.getValue())
            .collect(Collectors.joining(", "));
    line(text, workload, shown);
    line(
        text,
        "  rate",
        String.format(
            Locale.ROOT,
            "%,.0f %s/s (%,d in %.1f s)",
            perSecond(),
            unit,
            measured.done(),
            seconds));
    if (measured.micros().getTotalCount() > 0) {
      String latency =
          Arrays.stream(PERCENTILES)
              .mapToObj(p -> label(p) + " " + format(measured.millis(p)))
              .collect(Collectors.joining("  "));
      line(text, "  latency", latency);
    }
    line(text, "  failed", measured.failed() == 0 ? "none" : measured.failures().toString());
    if (failedOutside > 0) {
      line(text, "  ", failedOutside + " more failed outside the measurement window");
    }
    line(text, "  verified", verified() ? "ids and order are correct" : "VIOLATED " + violations);
    line(text, "  warm-up", warmUpText());
    line(
        text,
        "  disk",
        String.format(Locale.ROOT, "4 KiB durable in %.2f ms (median)", fsyncMillis));
    return text.toString();
  }

  public String json() {
    Map<String, Object> fields = new LinkedHashMap<>();
    fields.put("workload", workload);
    fields.put("parameters", parameters);
    fields.put("unit", unit);
    fields.put("warmUpSeconds", warmUp.toMillis() / 1000.0);
    fields.put("seconds", seconds);
    fields.put("count", measured.done());
    fields.put("perSecond", perSecond());
    if (measured.micros().getTotalCount() > 0) {
      Map<String, Double> latencies = new LinkedHashMap<>();
      for (double percentile : PERCENTILES) {
        latencies.put(label(percentile), measured.millis(percentile));
      }
      fields.put("latencyMillis", latencies);
    }
    fields.put("failures", measured.failures());
    fields.put("failedOutsideMeasuredTime", failedOutside);
    fields.put("verified", verified());
    fields.put("violations", violations);
    fields.put("fsyncMillis", fsyncMillis);
    return new GsonBuilder().disableHtmlEscaping().create().toJson(fields);
  }

  /** Formats a latency for display. */
  static String format(double millis) {
    return String.format(Locale.ROOT, millis < 10 ? "%.2f ms" : "%.1f ms", millis);
  }

  private String warmUpText() {
    String length = String.format(Locale.ROOT, "%.0f s", warmUp.toMillis() / 1000.0);
    return warmUp.compareTo(WarmUp.UNTIL_STEADY.atLeast()) >= 0
        ? length
        : length
            + ", shorter than "
            + WarmUp.UNTIL_STEADY.atLeast().toSeconds()
            + " s: code may not be compiled yet, so expect lower rates than from a warm node";
  }

  private static String label(double percentile) {
    if (percentile == 100) {
      return "max";
    }
    return percentile == Math.rint(percentile) ? "p" + (long) percentile : "p" + percentile;
  }

  private static void line(StringBuilder text, String name, String value) {
    text.append(String.format(Locale.ROOT, "%-12s%s%n", name, value));
  }
}
