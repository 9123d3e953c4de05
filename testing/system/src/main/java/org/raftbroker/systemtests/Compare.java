package org.raftbroker.systemtests;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import org.raftbroker.systemtests.cluster.ServerProgram;
import org.raftbroker.systemtests.comparison.Chart;
import org.raftbroker.systemtests.comparison.Contender;
import org.raftbroker.systemtests.comparison.LatencyChart;
import org.raftbroker.systemtests.comparison.Results;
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
      "Benchmarks RaftBroker and other brokers one at a time on this machine, and"
          + " writes docs/design/performance.md, its charts, and performance.jsonl.",
      "Each system takes nine minutes per round and about 15 GB of disk space."
    })
public final class Compare implements Callable<Integer> {
  private static final Path DOCS =
      ServerProgram.launcher().resolveSibling("../docs/design").normalize();
  private static final Path PAGE = DOCS.resolve("performance.md");
  private static final Path CHART = DOCS.resolve("performance.svg");
  private static final Path LATENCY_CHART = DOCS.resolve("latency.svg");
  private static final Path RESULTS = DOCS.resolve("performance.jsonl");

  private static final Duration MEASURED = Duration.ofSeconds(10);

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
      defaultValue = "raftbroker,nats,nats-default,kafka",
      description = "The systems to measure.")
  private List<Contender> contenders = List.of();

  @Option(
      names = "--add",
      description = "Keeps the results of earlier runs; with --rounds 0, only rewrites the page.")
  private boolean add;

  @Option(
      names = "--short",
      description = "Runs one round in a tenth of the usual time; writes no files.")
  private boolean isShort;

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
    List<Turn> turns = new ArrayList<>(add ? Results.read(RESULTS).turns() : List.of());
    List<Contender> available = available(contenders);
    int last = isShort ? 1 : rounds;
    int failed = 0;
    for (int round = 1; round <= last; round++) {
      for (Contender contender : available) {
        System.err.printf("round %d of %d: %s%n", round, last, contender.id);
        Optional<Turn> turn =
            TurnProcess.run(contender, isShort ? Duration.ofSeconds(1) : MEASURED);
        turn.ifPresent(turns::add);
        failed += turn.isPresent() ? 0 : 1;
      }
    }
    if (!turns.isEmpty()) {
      report(new Results(turns), !isShort);
    }
    return failed == 0 ? 0 : 1;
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

  private static void report(Results results, boolean write) throws IOException {
    String table = Table.markdown(results);
    System.out.print(table);
    if (!write) {
      return;
    }
    results.write(RESULTS);
    if (results.canCompare()) {
      Files.writeString(CHART, Chart.svg(results));
      Files.writeString(LATENCY_CHART, LatencyChart.svg(results));
      Files.writeString(PAGE, Table.replace(Files.readString(PAGE), table));
    } else {
      System.err.println(PAGE + " is unchanged: it needs raftbroker and nats; see --add");
    }
  }
}
