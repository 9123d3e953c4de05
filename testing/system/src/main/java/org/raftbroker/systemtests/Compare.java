package org.raftbroker.systemtests;

import com.google.gson.JsonParseException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.EnumSet;
import java.util.Iterator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import org.raftbroker.systemtests.cluster.ServerProgram;
import org.raftbroker.systemtests.comparison.Benchmark;
import org.raftbroker.systemtests.comparison.Chart;
import org.raftbroker.systemtests.comparison.Contender;
import org.raftbroker.systemtests.comparison.Plan;
import org.raftbroker.systemtests.comparison.Profile;
import org.raftbroker.systemtests.comparison.Results;
import org.raftbroker.systemtests.comparison.ScheduleProcess;
import org.raftbroker.systemtests.comparison.SustainedChart;
import org.raftbroker.systemtests.comparison.Table;
import org.raftbroker.systemtests.comparison.Turn;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/**
 * Benchmarks RaftBroker and other brokers, and writes the medians to the documentation. The systems
 * take turns, so that other load on the machine affects all of them. Implements {@code ./dev
 * compare}.
 */
@Command(
    name = "./dev compare",
    showDefaultValues = true,
    sortOptions = false,
    description = {
      "Benchmarks RaftBroker and other brokers on this machine, which should be otherwise idle.",
      "With the defaults, allow 45 minutes per system and profile, and 20 GB of disk space per system.",
      "RaftBroker needs Java 25 in JAVA_HOME. The cloud profile needs root, iptables and a C compiler."
    })
public final class Compare implements Callable<Integer> {
  private static final Path DOCS =
      ServerProgram.launcher().resolveSibling("../docs/design").normalize();
  private static final Path PAGE = DOCS.resolve("performance.md");

  @Option(
      names = "--rounds",
      paramLabel = "N",
      defaultValue = "3",
      description = "Number of runs per system and benchmark; 0 to only report --results.")
  private int rounds;

  @Option(
      names = "--only",
      paramLabel = "SYSTEM",
      split = ",",
      defaultValue = "raftbroker,nats",
      description = "The systems to measure: ${COMPLETION-CANDIDATES}.")
  private List<Contender> contenders = List.of();

  @Option(
      names = "--profiles",
      paramLabel = "NAME",
      split = ",",
      defaultValue = "cloud,local",
      description = "The disk and network conditions.")
  private List<Profile> profiles = List.of();

  @Option(
      names = "--benchmarks",
      paramLabel = "NAME",
      split = ",",
      defaultValue = "all",
      completionCandidates = BenchmarkNames.class,
      description =
          "What to measure: ${COMPLETION-CANDIDATES}. A prefix such as replay selects a group.")
  private List<String> names = List.of();

  @Option(
      names = "--seconds",
      paramLabel = "N",
      defaultValue = "5",
      converter = PositiveNumber.class,
      description = "How long to measure a peak rate. The other durations scale with it.")
  private int seconds;

  @Option(
      names = "--warm-up",
      paramLabel = "SECONDS",
      defaultValue = "120",
      description =
          "The longest warm-up per system and benchmark. It ends when the JIT compilers use under 5%% of the CPU time.")
  private int warmUpSeconds;

  @Option(
      names = "--gigabytes",
      paramLabel = "N",
      defaultValue = "4",
      converter = PositiveNumber.class,
      description =
          "How much the sustained run stores per server. Its rows need 4, and its last row 10.")
  private int gigabytes;

  @Option(
      names = "--results",
      paramLabel = "FILE",
      description =
          "Adds each run to this file, and reports all runs in it. Use one file per build.")
  private @Nullable Path file;

  @Option(
      names = "--publish",
      description = "Writes docs/design/performance.md, its charts, and performance.jsonl.")
  private boolean publishes;

  @Option(names = "--help", usageHelp = true, description = "Prints this help message.")
  boolean help;

  static final class BenchmarkNames implements Iterable<String> {
    @Override
    public Iterator<String> iterator() {
      return Arrays.stream(Benchmark.values()).map(Benchmark::toString).iterator();
    }
  }

  /**
   * Exits with code 0 if all available systems were measured, 1 if a measurement failed, and 2 if
   * an option is invalid.
   */
  public static void main(String[] args) {
    System.exit(commandLine().execute(args));
  }

  static CommandLine commandLine() {
    return new CommandLine(new Compare()).registerConverter(Contender.class, Contender::of);
  }

  @Override
  public Integer call() throws IOException, InterruptedException {
    List<Benchmark> benchmarks;
    Path resultsFile;
    try {
      require(rounds >= 0 && warmUpSeconds >= 0, "--rounds and --warm-up must not be negative");
      benchmarks = selectBenchmarks();
      resultsFile = openResults();
    } catch (IllegalArgumentException invalid) {
      System.err.println(invalid.getMessage());
      return 2;
    }
    boolean succeeded = rounds == 0 || measure(benchmarks, resultsFile);
    Results results = Results.read(resultsFile);
    System.out.print(Table.markdown(results));
    if (publishes && succeeded) {
      if (results.turns().isEmpty()
          || !results.byProfile().values().stream().allMatch(Results::canCompare)) {
        System.err.println(
            PAGE + " is unchanged: each profile needs raftbroker and nats; see --results");
        return 1;
      }
      publish(results);
    }
    return succeeded ? 0 : 1;
  }

  private List<Benchmark> selectBenchmarks() {
    Set<Benchmark> selected = EnumSet.noneOf(Benchmark.class);
    for (String name : names) {
      List<Benchmark> group = Benchmark.named(name);
      require(
          group.stream().anyMatch(benchmark -> contenders.stream().anyMatch(benchmark::appliesTo)),
          "the benchmark %s applies to none of %s; see --only".formatted(name, contenders));
      selected.addAll(group);
    }
    require(
        !selected.contains(Benchmark.COLD) || selected.contains(Benchmark.LATENCY),
        "the benchmark cold also needs latency, which warms up the load generator");
    return List.copyOf(selected);
  }

  /** Returns the file to which results are appended, and creates it if necessary. */
  private Path openResults() throws IOException {
    if (file == null) {
      Path temporary = Files.createTempFile("compare-", ".jsonl");
      temporary.toFile().deleteOnExit();
      return temporary;
    }
    try {
      if (rounds > 0 && Files.notExists(file)) {
        Files.createFile(file);
      }
      for (Turn turn : Results.read(file).turns()) {
        require(
            rounds == 0 || turn.seconds() == seconds,
            "%s was measured with --seconds %d; use that value or another file"
                .formatted(file, turn.seconds()));
      }
      return file;
    } catch (IOException | UncheckedIOException | JsonParseException e) {
      throw new IllegalArgumentException("cannot use " + file + " for --results: " + e, e);
    }
  }

  private static void require(boolean condition, String message) {
    if (!condition) {
      throw new IllegalArgumentException(message);
    }
  }

  private boolean measure(List<Benchmark> benchmarks, Path results)
      throws IOException, InterruptedException {
    List<Contender> available = available(contenders);
    for (Profile profile : profiles) {
      Plan plan =
          new Plan(profile, available, benchmarks, rounds, seconds, warmUpSeconds, gigabytes);
      if (available.isEmpty() || !ScheduleProcess.run(plan, results)) {
        return false;
      }
    }
    return true;
  }

  private static List<Contender> available(List<Contender> contenders) throws InterruptedException {
    List<Contender> available = new ArrayList<>();
    for (Contender contender : new LinkedHashSet<>(contenders)) {
      Optional<String> lacks = contender.prepare();
      if (lacks.isPresent()) {
        System.err.println("skipped: " + contender.id + " needs " + lacks.get());
      } else {
        available.add(contender);
      }
    }
    return available;
  }

  private static void publish(Results all) throws IOException {
    all.write(DOCS.resolve("performance.jsonl"));
    StringBuilder markdown = new StringBuilder(Table.markdown(all));
    for (Map.Entry<Profile, Results> each : all.byProfile().entrySet()) {
      String suffix = each.getKey() == Profile.LOCAL ? ".svg" : "-" + each.getKey() + ".svg";
      Files.writeString(DOCS.resolve("performance" + suffix), Chart.svg(each.getValue()));
      Optional<String> sustained = SustainedChart.svg(each.getValue());
      if (sustained.isPresent()) {
        Files.writeString(DOCS.resolve("sustained" + suffix), sustained.get());
        markdown.append(
            "\nSustained runs in the %s profile:\n\n![Throughput against stored data](sustained%s)\n"
                .formatted(each.getKey(), suffix));
      }
    }
    Files.writeString(PAGE, Table.replace(Files.readString(PAGE), markdown.toString()));
  }
}
