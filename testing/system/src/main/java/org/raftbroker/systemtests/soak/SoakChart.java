package org.raftbroker.systemtests.soak;

import java.util.List;
import java.util.Locale;
import java.util.StringJoiner;

/** Draws samples as SVG: a panel for each resource, with a line for each node. */
public final class SoakChart {
  private static final int LEFT = 50;
  private static final int TOP = 70;
  private static final int WIDTH = 350;
  private static final int HEIGHT = 110;
  private static final int GAP = 60;

  private static final String HEAD =
      """
      <svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 820 375" width="820" height="375" role="img" aria-labelledby="title">
        <title id="title">Resources of each node during %1$s</title>
        <style>
          text { font-family: system-ui, -apple-system, "Segoe UI", Roboto, Helvetica, Arial, sans-serif; font-size: 13px; fill: #1f2933; }
          .bold { font-weight: 600; } .end { text-anchor: end; } path { stroke: #9aa5b1; fill: none; }
          polyline { fill: none; stroke: currentColor; stroke-width: 1.5; } tspan { fill: currentColor; font-weight: 600; }
          .n1 { color: #1f83c4; } .n2 { color: #d9730d; } .n3 { color: #1a9c7c; }
          @media (prefers-color-scheme: dark) { text { fill: #e4e7eb; } }
        </style>
        <text class="bold" x="10" y="22">%1$s</text>
        <text class="end" x="810" y="22"><tspan class="n1">n1</tspan> (never killed) <tspan class="n2">n2</tspan> <tspan class="n3">n3</tspan></text>
      """;

  private SoakChart() {}

  public static String svg(Samples samples, String title, long minutes) {
    StringBuilder svg = new StringBuilder(HEAD.formatted(title));
    int panel = 0;
    for (Resource resource : Resource.values()) {
      double highest =
          samples.of(resource).values().stream().flatMap(List::stream).reduce(1.0, Math::max);
      long top = 10 * (long) Math.ceil(highest / 10);
      svg.append(
          """
            <g transform="translate(%1$d %2$d)">
              <text class="bold" y="-10">%3$s</text><path d="M0 0V%5$dH%4$d"/>
              <text class="end" x="-6" y="10">%6$d</text><text class="end" x="-6" y="%5$d">0</text>
              <text class="end" x="%4$d" y="%5$d" dy="16">%7$d min</text>
          """
              .formatted(
                  LEFT + panel % 2 * (WIDTH + GAP),
                  TOP + panel / 2 * (HEIGHT + GAP),
                  resource.title,
                  WIDTH,
                  HEIGHT,
                  top,
                  minutes));
      samples.of(resource).forEach((node, values) -> svg.append(line(node, values, top)));
      svg.append("  </g>\n");
      panel++;
    }
    return svg.append("</svg>\n").toString();
  }

  private static String line(String node, List<Double> values, long top) {
    StringJoiner points = new StringJoiner(" ");
    for (int i = 0; i < values.size(); i++) {
      double x = WIDTH * (i + 1.0) / values.size();
      points.add(String.format(Locale.ROOT, "%.1f,%.1f", x, HEIGHT * (1 - values.get(i) / top)));
    }
    return "    <polyline class=\"%s\" points=\"%s\"/>\n".formatted(node, points);
  }
}
