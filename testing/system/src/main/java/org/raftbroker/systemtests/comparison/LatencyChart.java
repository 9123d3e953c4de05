package org.raftbroker.systemtests.comparison;

import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** Plots p50 and p99 latency against the publish rate, with one line per system. */
public final class LatencyChart {
  private static final List<Workload> RATES =
      List.of(Workload.STEADY_100, Workload.STEADY_1000, Workload.STEADY_3000);
  private static final List<Row> P50 = List.of(Row.P50_AT_100, Row.P50_AT_1000, Row.P50_AT_3000);
  private static final List<Row> P99 = List.of(Row.P99_AT_100, Row.P99_AT_1000, Row.P99_AT_3000);

  private static final int PLOT_WIDTH = 320;
  private static final int PLOT_HEIGHT = 220;
  private static final int MARGIN = 70;
  private static final int TOP = 50;
  private static final int BOTTOM = TOP + PLOT_HEIGHT;
  private static final int LEGEND_TOP = BOTTOM + 50;
  private static final int LEGEND_STEP = 22;
  private static final int GRID_LINES = 5;

  private final Results results;
  private final List<Contender> contenders;
  private final StringBuilder svg = new StringBuilder();

  private LatencyChart(Results results) {
    this.results = results;
    this.contenders =
        results.contenders().stream()
            .filter(c -> P50.stream().allMatch(row -> results.median(c, row).isPresent()))
            .toList();
  }

  /** Returns whether any system was measured at all rates. */
  public static boolean canDraw(Results results) {
    return !new LatencyChart(results).contenders.isEmpty();
  }

  public static String svg(Results results) {
    return new LatencyChart(results).draw();
  }

  private String draw() {
    svg.append(
        """
        <svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %1$d %2$d" width="%1$d" height="%2$d" role="img" aria-labelledby="title">
          <title id="title">Latency of a publish at fixed rates</title>
        %3$s\
        """
            .formatted(
                2 * PLOT_WIDTH + 3 * MARGIN,
                LEGEND_TOP + LEGEND_STEP * contenders.size(),
                Chart.STYLE));
    plot("p50", P50, MARGIN);
    plot("p99", P99, 2 * MARGIN + PLOT_WIDTH);
    int y = LEGEND_TOP;
    for (Contender contender : contenders) {
      line(contender, "%d,%d %d,%2$d".formatted(MARGIN, y, MARGIN + 30));
      text("start", MARGIN + 40, y + 5, contender.system + ": " + contender.acknowledged);
      y += LEGEND_STEP;
    }
    return svg.append("</svg>\n").toString();
  }

  private void plot(String title, List<Row> rows, int left) {
    double slowest =
        contenders.stream()
            .flatMapToDouble(contender -> Arrays.stream(millis(contender, rows)))
            .max()
            .orElseThrow();
    long step = (long) Math.ceil(slowest / GRID_LINES);
    text("bold", left, TOP - 20, title + " of a publish");
    for (int i = 0; i <= GRID_LINES; i++) {
      int y = BOTTOM - i * PLOT_HEIGHT / GRID_LINES;
      svg.append(
          "  <line x1=\"%d\" x2=\"%d\" y1=\"%d\" y2=\"%3$d\" opacity=\"0.3\"/>\n"
              .formatted(left, left + PLOT_WIDTH, y));
      text("end", left - 8, y + 5, i * step + " ms");
    }
    for (Workload rate : RATES) {
      text(
          "middle",
          x(left, rate),
          BOTTOM + 22,
          String.format(Locale.ROOT, "%,d/s", rate.perSecond()));
    }
    for (Contender contender : contenders) {
      double[] millis = millis(contender, rows);
      line(
          contender,
          IntStream.range(0, millis.length)
              .mapToObj(i -> x(left, RATES.get(i)) + "," + y(millis[i], step * GRID_LINES))
              .collect(Collectors.joining(" ")));
    }
  }

  private double[] millis(Contender contender, List<Row> rows) {
    return rows.stream().mapToDouble(row -> results.median(contender, row).orElseThrow()).toArray();
  }

  private static int x(int left, Workload rate) {
    return left + PLOT_WIDTH * rate.perSecond() / RATES.get(RATES.size() - 1).perSecond();
  }

  private static long y(double millis, long topMillis) {
    return BOTTOM - Math.round(PLOT_HEIGHT * millis / topMillis);
  }

  private void line(Contender contender, String points) {
    svg.append(
        "  <polyline points=\"%s\" fill=\"none\" stroke=\"%s\" stroke-width=\"3\"/>\n"
            .formatted(points, colour(contender)));
  }

  /** Returns a system's colour from a colour-blind-safe palette (Okabe and Ito, 2008). */
  private static String colour(Contender contender) {
    return switch (contender) {
      case RAFTBROKER -> "#0072b2";
      case PRODUCTION -> "#56b4e9";
      case NATS -> "#e69f00";
      case NATS_DEFAULT -> "#009e73";
      case KAFKA -> "#cc79a7";
    };
  }

  private void text(String style, int x, int y, String text) {
    svg.append("  <text class=\"%s\" x=\"%d\" y=\"%d\">%s</text>\n".formatted(style, x, y, text));
  }
}
