package org.raftbroker.systemtests.comparison;

import java.util.List;
import java.util.Locale;
import java.util.OptionalDouble;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Formats the results and the benchmark conditions as Markdown. */
public final class Table {
  private static final String BEGIN = "<!-- written by ./dev compare -->\n";
  private static final String END = "<!-- end of what ./dev compare writes -->\n";

  private static final List<Ratio> RATIOS =
      List.of(
          new Ratio("RaftBroker : NATS with fsync", Contender.RAFTBROKER, Contender.NATS),
          new Ratio("RaftBroker : previous release", Contender.RAFTBROKER, Contender.PREVIOUS),
          new Ratio("database tier : previous release", Contender.TIER, Contender.PREVIOUS_TIER));

  private record Ratio(String title, Contender contender, Contender baseline) {}

  private final Results results;
  private final List<Contender> contenders;
  private final List<Ratio> ratios;

  private Table(Results results) {
    this.results = results;
    contenders = results.contenders();
    ratios =
        RATIOS.stream()
            .filter(ratio -> contenders.containsAll(List.of(ratio.contender, ratio.baseline)))
            .toList();
  }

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
        .map(each -> each.getKey().description + "\n\n" + new Table(each.getValue()).format())
        .collect(Collectors.joining("\n"));
  }

  private String format() {
    StringBuilder text = new StringBuilder();
    text.append(line("", c -> c.system + " " + results.of(c).get(0).version(), Ratio::title));
    text.append(line("---", c -> "--:", r -> "--:"));
    text.append(line("settings", c -> c.settings, r -> ""));
    text.append(line("an acknowledged message is", c -> c.acknowledged, r -> ""));
    for (Row row : Row.values()) {
      if (contenders.stream().anyMatch(c -> results.figures(c, row).length > 0)) {
        text.append(line(row.title, c -> cell(c, row), r -> cell(r, row)));
      }
    }
    text.append(line("rounds", results::rounds, r -> ""));
    return text.append('\n').append(conditions()).toString();
  }

  private String cell(Contender contender, Row row) {
    double[] figures = results.figures(contender, row);
    if (figures.length == 0) {
      return "";
    }
    String spread =
        " (%s–%s)"
            .formatted(row.showNumber(figures[0]), row.showNumber(figures[figures.length - 1]));
    return row.show(Results.median(figures))
        + (figures.length > 1 ? spread : "")
        + (results.wasCompiling(contender, row) ? " †" : "");
  }

  private String cell(Ratio column, Row row) {
    OptionalDouble ratio = results.ratio(row, column.contender, column.baseline);
    return ratio.isPresent() ? ratio(ratio.getAsDouble()) : "";
  }

  /** Formats a ratio with two significant digits. */
  static String ratio(double ratio) {
    return String.format(Locale.ROOT, ratio < 0.1 ? "%.3f" : ratio < 10 ? "%.2f" : "%.0f", ratio);
  }

  private String conditions() {
    Turn last = results.turns().getLast();
    String missing =
        Stream.of(Contender.NATS, Contender.NATS_DEFAULT)
            .filter(contender -> !results.contenders().contains(contender))
            .map(contender -> contender.system + " with " + contender.settings)
            .collect(Collectors.joining("; "));
    return String.format(
        Locale.ROOT,
        """
        Medians of all rounds, with their range, %s. † marks figures for which JIT compilers used 5%% or more of the CPU time.
        The servers and the load shared %d CPUs (%s) and %d GiB of memory; 4 KiB were durable in %.2f ms (median).
        Per round, fixed rates were measured for %d s, synchronous publishers and work queues for %d s, writes with 2 GiB for %d s,
        and peak rates for %d s. Replays read %,d messages, or %,d per subject among 1,000; archiving used %,d messages.
        A ratio says how many times as good RaftBroker is: **below 1 it loses**.%s
        """,
        results.turns().stream()
            .map(Turn::date)
            .distinct()
            .sorted()
            .collect(Collectors.joining(", ")),
        last.processors(),
        last.cpu(),
        last.memoryGib(),
        Results.median(results.turns().stream().mapToDouble(Turn::fsyncMillis).toArray()),
        Benchmark.LATENCY.units * last.seconds(),
        Benchmark.CALLERS.units * last.seconds(),
        Benchmark.WRITES.units * last.seconds(),
        last.seconds(),
        Trials.REPLAYED * last.seconds(),
        Trials.INTERLEAVED * last.seconds() / Workload.MANY_SUBJECTS.traffic().subjects(),
        Trials.ARCHIVED * last.seconds(),
        missing.isEmpty() ? "" : " Not measured: " + missing + ".");
  }

  private String line(
      String title, Function<Contender, String> figure, Function<Ratio, String> ratio) {
    return Stream.concat(contenders.stream().map(figure), ratios.stream().map(ratio))
        .collect(Collectors.joining(" | ", "| " + title + " | ", " |\n"));
  }
}
