package org.raftbroker.systemtests.comparison;

import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Plots throughput against stored bytes, with one line per sustained run. */
public final class SustainedChart {
  private static final int LEFT = 90;
  private static final int TOP = 50;
  private static final int WIDTH = 700;
  private static final int HEIGHT = 260;
  private static final int BOTTOM = TOP + HEIGHT;
  private static final int LEGEND_TOP = BOTTOM + 50;
  private static final int LEGEND_STEP = 22;
  private static final int GRID_LINES = 5;

  /** A colour-blind-safe palette (Okabe and Ito, 2008). */
  private static final List<String> COLOURS =
      List.of("#0072b2", "#e69f00", "#009e73", "#cc79a7", "#56b4e9");

  private final Results runs;
  private final int maxMegabytes;
  private final long maxRate;
  private final StringBuilder svg = new StringBuilder();

  private SustainedChart(List<Turn> turns) {
    runs = new Results(turns);
    List<Turn.Point> points = turns.stream().flatMap(SustainedChart::points).toList();
    maxMegabytes = points.stream().mapToInt(Turn.Point::storedMegabytes).max().orElseThrow();
    long fastest = points.stream().mapToLong(Turn.Point::perSecond).max().orElseThrow();
    int rounding = 1000 * GRID_LINES;
    maxRate = (fastest / rounding + 1) * rounding;
  }

  /** Returns the chart; empty if the results have no sustained run. */
  public static Optional<String> svg(Results results) {
    List<Turn> turns =
        results.turns().stream().filter(turn -> points(turn).findAny().isPresent()).toList();
    return turns.isEmpty() ? Optional.empty() : Optional.of(new SustainedChart(turns).draw());
  }

  private static Stream<Turn.Point> points(Turn turn) {
    return turn.curve() == null ? Stream.empty() : turn.curve().stream();
  }

  private String draw() {
    List<Contender> contenders = runs.contenders();
    svg.append(
        """
        <svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %1$d %2$d" width="%1$d" height="%2$d" role="img" aria-labelledby="title">
          <title id="title">Throughput against stored data</title>
        %3$s\
        """
            .formatted(
                WIDTH + 2 * LEFT, LEGEND_TOP + LEGEND_STEP * contenders.size(), Chart.STYLE));
    text("bold", 10, 22, "Throughput against stored data per server: 1 KiB, 100,000 subjects");
    drawAxes();
    for (int i = 0; i < contenders.size(); i++) {
      drawSystem(contenders.get(i), COLOURS.get(i), LEGEND_TOP + i * LEGEND_STEP);
    }
    return svg.append("</svg>\n").toString();
  }

  private void drawAxes() {
    for (int i = 0; i <= GRID_LINES; i++) {
      int y = BOTTOM - i * HEIGHT / GRID_LINES;
      svg.append(
          "  <line x1=\"%d\" x2=\"%d\" y1=\"%d\" y2=\"%3$d\" opacity=\"0.3\"/>\n"
              .formatted(LEFT, LEFT + WIDTH, y));
      text("end", LEFT - 8, y + 5, String.format(Locale.ROOT, "%,d/s", i * maxRate / GRID_LINES));
      String stored = String.format(Locale.ROOT, "%.1f GB", i * maxMegabytes / 1e3 / GRID_LINES);
      text("middle", LEFT + i * WIDTH / GRID_LINES, BOTTOM + 22, stored);
    }
  }

  private void drawSystem(Contender contender, String colour, int legendY) {
    for (Turn run : runs.of(contender)) {
      line(colour, points(run).map(this::position).collect(Collectors.joining(" ")));
    }
    line(colour, "%d,%d %d,%2$d".formatted(LEFT, legendY, LEFT + 30));
    String name = contender.system + " " + runs.of(contender).get(0).version();
    text("start", LEFT + 40, legendY + 5, name + ": " + contender.acknowledged);
  }

  private String position(Turn.Point point) {
    int x = LEFT + WIDTH * point.storedMegabytes() / maxMegabytes;
    long y = BOTTOM - HEIGHT * point.perSecond() / maxRate;
    return x + "," + y;
  }

  private void line(String colour, String points) {
    svg.append(
        "  <polyline points=\"%s\" fill=\"none\" stroke=\"%s\" stroke-width=\"2\"/>\n"
            .formatted(points, colour));
  }

  private void text(String style, int x, int y, String text) {
    svg.append("  <text class=\"%s\" x=\"%d\" y=\"%d\">%s</text>\n".formatted(style, x, y, text));
  }
}
