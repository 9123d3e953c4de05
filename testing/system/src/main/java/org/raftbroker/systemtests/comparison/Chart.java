package org.raftbroker.systemtests.comparison;

import java.util.Arrays;
import java.util.List;
import java.util.Locale;

/**
 * Draws the performance ratios as a bar chart. The scale is logarithmic, so the bars for 0.5 and 2
 * have the same length.
 */
public final class Chart {
  private static final int LABELS = 390;
  private static final int HALF = 170;
  private static final int CENTER = LABELS + 60 + HALF;
  private static final int WIDTH = CENTER + HALF + 60;
  private static final int TOP = 70;
  private static final int STEP = 30;

  static final String STYLE =
      """
        <style>
          text { font-family: system-ui, -apple-system, "Segoe UI", Roboto, Helvetica, Arial, sans-serif; font-size: 14px; fill: #1f2933; }
          .bold { font-weight: 600; } .end { text-anchor: end; } .middle { text-anchor: middle; }
          .worse { fill: #de911d; } .better { fill: #0b69a3; } line { stroke: #52606d; }
          @media (prefers-color-scheme: dark) {
            text { fill: #e4e7eb; } .worse { fill: #f0b429; } .better { fill: #2bb0ed; } line { stroke: #9aa5b1; }
          }
        </style>
      """;

  private Chart() {}

  /**
   * Draws a bar for each row.
   *
   * @param results of one profile; must contain RaftBroker and NATS with fsync
   */
  public static String svg(Results results) {
    List<Row> rows =
        Arrays.stream(Row.values()).filter(row -> results.ratio(row).isPresent()).toList();
    double longest =
        rows.stream()
            .mapToDouble(row -> Math.abs(Math.log(ratio(results, row))))
            .max()
            .orElseThrow(() -> new IllegalArgumentException("RaftBroker or NATS was not measured"));
    Profile profile = results.turns().getFirst().profile();
    int bottom = TOP + STEP * rows.size();
    StringBuilder svg =
        new StringBuilder(
            """
            <svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %1$d %2$d" width="%1$d" height="%2$d" role="img" aria-labelledby="title">
              <title id="title">How many times as good RaftBroker is as NATS JetStream with fsync (%8$s)</title>
            %3$s\
              <text class="bold" x="10" y="22">RaftBroker compared with NATS JetStream, both with fsync (%8$s)</text>
              <text class="end" x="%4$d" y="50">← RaftBroker is worse</text>
              <text x="%5$d" y="50">better →</text>
              <line x1="%6$d" x2="%6$d" y1="%7$d" y2="%2$d"/>
            """
                .formatted(
                    WIDTH, bottom, STYLE, CENTER - 10, CENTER + 10, CENTER, TOP - 10, profile));
    int y = TOP;
    for (Row row : rows) {
      double ratio = ratio(results, row);
      svg.append(bar(row.title, ratio, HALF * Math.abs(Math.log(ratio)) / longest, y));
      y += STEP;
    }
    return svg.append("</svg>\n").toString();
  }

  private static String bar(String title, double ratio, double length, int y) {
    boolean worse = ratio < 1;
    return String.format(
        Locale.ROOT,
        """
          <text class="end" x="%d" y="%d">%s</text>
          <rect class="%s" x="%.1f" y="%d" width="%.1f" height="18"/>
          <text class="%s" x="%.1f" y="%d">%s</text>
        """,
        LABELS,
        y + 14,
        title,
        worse ? "worse" : "better",
        worse ? CENTER - length : CENTER,
        y,
        length,
        worse ? "end" : "start",
        worse ? CENTER - length - 6 : CENTER + length + 6,
        y + 14,
        Table.ratio(ratio));
  }

  private static double ratio(Results results, Row row) {
    return results.ratio(row).orElseThrow();
  }
}
