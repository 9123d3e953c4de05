package org.raftbroker.systemtests;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.raftbroker.systemtests.cluster.ServerProgram;
import org.raftbroker.systemtests.comparison.Chart;
import org.raftbroker.systemtests.comparison.Contender;
import org.raftbroker.systemtests.comparison.LatencyChart;
import org.raftbroker.systemtests.comparison.Profile;
import org.raftbroker.systemtests.comparison.Results;
import org.raftbroker.systemtests.comparison.Suite;
import org.raftbroker.systemtests.comparison.Table;
import org.raftbroker.systemtests.comparison.Turn;
import org.raftbroker.systemtests.comparison.TurnProcess;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/**
 * Benchmarks RaftBroker and other brokers, and writes the medians to the documentation. The systems
 * take turns, so that other load on the machine affects all of them. Implements {@code
 * testing/compare}.
 */
@Command(
    name = "testing/compare",
    showDefaultValues = true,
    sortOptions = false,
    description = {
      "Benchmarks RaftBroker and other brokers one at a time on this machine.",
      "By default, each system takes 18 minutes per round and profile, and about 15 GB of disk space.",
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
      description = "Number of runs per system.")
  private int rounds;

  @Option(
      names = "--only",
      paramLabel = "SYSTEM",
      split = ",",
      defaultValue = "raftbroker,nats,nats-default,kafka,production",
      description = "The systems to measure.")
  private List<Contender> contenders = List.of();

  @Option(
      names = "--profiles",
      paramLabel = "NAME",
      split = ",",
      defaultValue = "cloud,local",
      description = "The disk and network conditions.")
  private List<Profile> profiles = List.of();

  @Option(
      names = "--suites",
      paramLabel = "NAME",
      split = ",",
      description = "The sets of rows to measure.")
  private List<Suite> suites = List.of(Suite.values());

  @Option(
      names = "--seconds",
      paramLabel = "N",
      defaultValue = "10",
      converter = PositiveNumber.class,
      description = "How long to measure a peak rate. The other durations scale with it.")
  private int seconds;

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
    List<Turn> turns =
        new ArrayList<>(
            file != null && Files.exists(file) ? Results.read(file).turns() : List.of());
    if (rounds > 0 && !turns.isEmpty() && turns.get(0).seconds() != seconds) {
      System.err.printf(
          "%s was measured with --seconds %d; use that value or another file%n",
          file, turns.get(0).seconds());
      return 2;
    }
    List<Turn.Spec> specs = rounds > 0 ? planRound() : List.of();
    int failed = 0;
    for (int round = 1; round <= rounds; round++) {
      for (Turn.Spec spec : specs) {
        System.err.printf(
            "round %d of %d: %s, %s%n", round, rounds, spec.contender().id, spec.profile());
        Optional<Turn> turn = TurnProcess.run(spec);
        turn.ifPresent(turns::add);
        failed += turn.isPresent() ? 0 : 1;
        if (file != null) {
          new Results(turns).write(file);
        }
      }
    }
    Results results = new Results(turns);
    System.out.print(Table.markdown(results));
    if (publishes) {
      if (turns.isEmpty() || !results.byProfile().values().stream().allMatch(Results::canCompare)) {
        System.err.println(
            PAGE + " is unchanged: each profile needs raftbroker and nats; see --results");
        return 1;
      }
      publish(results);
    }
    return failed == 0 ? 0 : 1;
  }

  private List<Turn.Spec> planRound() throws InterruptedException {
    List<Contender> available = available(contenders);
    List<Turn.Spec> specs = new ArrayList<>();
    for (Profile profile : profiles) {
      for (Contender contender : available) {
        Set<Suite> own = suites.stream().filter(contender::runs).collect(Collectors.toSet());
        if (!own.isEmpty()) {
          specs.add(new Turn.Spec(contender, profile, own, seconds));
        }
      }
    }
    return specs;
  }

  private static List<Contender> available(List<Contender> contenders) throws InterruptedException {
    List<Contender> available = new ArrayList<>();
    for (Contender contender : contenders) {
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
    Files.writeString(PAGE, Table.replace(Files.readString(PAGE), Table.markdown(all)));
    for (Map.Entry<Profile, Results> each : all.byProfile().entrySet()) {
      String suffix = each.getKey() == Profile.LOCAL ? ".svg" : "-" + each.getKey() + ".svg";
      Files.writeString(DOCS.resolve("performance" + suffix), Chart.svg(each.getValue()));
      if (LatencyChart.canDraw(each.getValue())) {
        Files.writeString(DOCS.resolve("latency" + suffix), LatencyChart.svg(each.getValue()));
      }
    }
  }
}
