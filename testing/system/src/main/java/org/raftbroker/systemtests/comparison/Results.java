package org.raftbroker.systemtests.comparison;

import com.google.gson.Gson;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.OptionalDouble;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** The benchmark results of all rounds. */
public record Results(List<Turn> turns) {
  public Results {
    turns = List.copyOf(turns);
  }

  /** Reads a file written by {@link #write}, which has one JSON line per {@link Turn}. */
  public static Results read(Path file) throws IOException {
    Gson gson = new Gson();
    try (Stream<String> lines = Files.lines(file)) {
      return new Results(lines.map(line -> gson.fromJson(line, Turn.class)).toList());
    }
  }

  public void write(Path file) throws IOException {
    Gson gson = new Gson();
    Files.write(file, turns.stream().map(gson::toJson).toList());
  }

  static void append(Path file, Turn turn) throws IOException {
    Files.write(file, List.of(new Gson().toJson(turn)), StandardOpenOption.APPEND);
  }

  /** Splits the results, because figures of different profiles must not be combined. */
  public Map<Profile, Results> byProfile() {
    return turns.stream()
        .collect(
            Collectors.groupingBy(
                Turn::profile,
                TreeMap::new,
                Collectors.collectingAndThen(Collectors.toList(), Results::new)));
  }

  /** Returns how often a system's rows were measured: a number, or a range if they differ. */
  String rounds(Contender contender) {
    var counts =
        Arrays.stream(Row.values())
            .mapToInt(row -> figures(contender, row).length)
            .filter(count -> count > 0)
            .boxed()
            .collect(Collectors.toCollection(TreeSet::new));
    return counts.isEmpty()
        ? "0"
        : counts.first() + (counts.size() == 1 ? "" : " to " + counts.last());
  }

  List<Contender> contenders() {
    return Arrays.stream(Contender.values()).filter(contender -> !of(contender).isEmpty()).toList();
  }

  List<Turn> of(Contender contender) {
    return turns.stream().filter(turn -> turn.contender() == contender).toList();
  }

  /** Returns a system's measurements for a row, in ascending order. */
  double[] figures(Contender contender, Row row) {
    return of(contender).stream()
        .map(turn -> turn.figures().get(row))
        .filter(Objects::nonNull)
        .mapToDouble(Double::doubleValue)
        .sorted()
        .toArray();
  }

  /** Returns whether the JIT compilers were busy in the median round of a row. */
  boolean wasCompiling(Contender contender, Row row) {
    double[] shares =
        of(contender).stream()
            .filter(turn -> turn.figures().containsKey(row))
            .mapToDouble(Turn::compilerShare)
            .toArray();
    return shares.length > 0 && median(shares) >= WarmUp.MAX_COMPILER_SHARE;
  }

  /** Returns whether both RaftBroker and the baseline, NATS with fsync, were measured. */
  public boolean canCompare() {
    return contenders().containsAll(List.of(Contender.RAFTBROKER, Contender.NATS));
  }

  /**
   * Returns RaftBroker's performance relative to NATS with fsync; a ratio below 1 is worse.
   *
   * @return empty if either system was not measured
   */
  OptionalDouble ratio(Row row) {
    return ratio(row, Contender.RAFTBROKER, Contender.NATS);
  }

  OptionalDouble ratio(Row row, Contender contender, Contender baseline) {
    double[] ours = figures(contender, row);
    double[] theirs = figures(baseline, row);
    return ours.length > 0 && theirs.length > 0
        ? OptionalDouble.of(row.ratio(median(ours), median(theirs)))
        : OptionalDouble.empty();
  }

  static double median(double... figures) {
    double[] sorted = figures.clone();
    Arrays.sort(sorted);
    return (sorted[(sorted.length - 1) / 2] + sorted[sorted.length / 2]) / 2;
  }
}
