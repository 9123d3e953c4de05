package org.raftbroker.systemtests.comparison;

import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.function.Function;
import java.util.stream.Collectors;

/** Formats the results and the benchmark conditions as Markdown. */
public final class Table {
  private static final String BEGIN = "<!-- written by testing/compare -->\n";
  private static final String END = "<!-- end of what testing/compare writes -->\n";

  private Table() {}

  /** Replaces the table between the two marker comments in a page. */
  public static String replace(String page, String table) {
    int begin = page.indexOf(BEGIN);
    int end = page.indexOf(END);
    if (begin < 0 || end < begin) {
      throw new IllegalArgumentException("the page has no table marker: " + BEGIN + END);
    }
    return page.substring(0, begin + BEGIN.length()) + "\n" + table + "\n" + page.substring(end);
  }

  /** Returns one table per profile. */
  public static String markdown(Results results) {
    return results.byProfile().entrySet().stream()
        .map(each -> each.getKey().description + "\n\n" + table(each.getValue()))
        .collect(Collectors.joining("\n"));
  }

  private static String table(Results results) {
    List<Contender> contenders = results.contenders();
    StringBuilder text = new StringBuilder();
    line(
        text,
        "",
        contenders,
        c -> c.system + " " + results.of(c).get(0).version(),
        "RaftBroker : NATS with fsync");
    text.append("| --- |").append(" --: |".repeat(contenders.size() + 1)).append('\n');
    line(text, "settings", contenders, c -> c.settings, "");
    line(text, "an acknowledged message is", contenders, c -> c.acknowledged, "");
    for (Row row : Row.values()) {
      if (contenders.stream().allMatch(c -> results.median(c, row).isEmpty())) {
        continue;
      }
      var ratio = results.ratio(row);
      line(
          text,
          row.title,
          contenders,
          c -> results.median(c, row).stream().mapToObj(row::show).findAny().orElse(""),
          ratio.isPresent() ? ratio(ratio.getAsDouble()) : "");
    }
    line(text, "rounds", contenders, results::rounds, "");
    return text.append('\n').append(conditions(results)).toString();
  }

  /** Formats a ratio with two significant digits. */
  static String ratio(double ratio) {
    return String.format(Locale.ROOT, ratio < 0.1 ? "%.3f" : ratio < 10 ? "%.2f" : "%.0f", ratio);
  }

  private static String conditions(Results results) {
    Turn last = results.turns().get(results.turns().size() - 1);
    String missing =
        Arrays.stream(Contender.values())
            .filter(contender -> !results.contenders().contains(contender))
            .map(contender -> contender.system + " with " + contender.settings)
            .collect(Collectors.joining("; "));
    return String.format(
        Locale.ROOT,
        """
        Medians of all rounds, %s. Three servers and the load shared %d CPUs and %d GiB of memory; 4 KiB were durable in %.2f ms (median).
        After %d s of warm-up, each fixed rate was measured for %d s, synchronous publishers and work queues for %d s, writes with
        2 GiB for %d s, and peak rates for %d s. Replays read %,d messages. The last column says how many times as good
        RaftBroker is: **below 1 it loses**.%s
        """,
        results.turns().stream()
            .map(Turn::date)
            .distinct()
            .sorted()
            .collect(Collectors.joining(", ")),
        last.processors(),
        last.memoryGib(),
        Results.median(results.turns().stream().mapToDouble(Turn::fsyncMillis).toArray()),
        2 * Schedule.WARM_UP_UNITS * last.seconds(),
        Schedule.STEADY_UNITS * last.seconds(),
        Schedule.MEDIUM_UNITS * last.seconds(),
        Schedule.WRITES_UNITS * last.seconds(),
        last.seconds(),
        Schedule.BACKLOG_PER_SECOND * last.seconds(),
        missing.isEmpty() ? "" : " Not measured: " + missing + ".");
  }

  private static void line(
      StringBuilder text,
      String title,
      List<Contender> contenders,
      Function<Contender, String> cell,
      String last) {
    text.append("| ").append(title).append(" |");
    contenders.forEach(contender -> text.append(' ').append(cell.apply(contender)).append(" |"));
    text.append(' ').append(last).append(" |\n");
  }
}
