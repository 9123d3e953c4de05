package org.raftbroker.systemtests;

import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.stream.IntStream;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.DirectoryTree;
import org.raftbroker.systemtests.cluster.LocalCluster;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Runs a large consumer group scenario on three nodes. Implements {@code testing/queues}. */
@Command(
    name = "testing/queues",
    showDefaultValues = true,
    sortOptions = false,
    description = "Runs a large consumer group scenario on three nodes (5 minutes).")
public final class Queues implements Callable<Integer> {
  private static final int WORKERS = 8;

  enum Scenario {
    FAILURES,
    REMINDERS,
    TIMERS
  }

  @Parameters(
      paramLabel = "SCENARIO",
      defaultValue = "failures",
      description = {
        "failures: N failed messages must not delay another group.",
        "reminders: N settled subjects must not delay due messages.",
        "timers: N reminders on one unordered subject must not delay a due job."
      })
  private Scenario scenario = Scenario.FAILURES;

  @Option(
      names = "--count",
      paramLabel = "N",
      defaultValue = "1000000",
      converter = PositiveNumber.class,
      description = "Number of failed messages, settled subjects or reminders.")
  private int count;

  @Option(names = "--help", usageHelp = true, description = "Prints this help message.")
  boolean help;

  private final PrintStream out = System.out;
  private final List<BrokerClient> clients = new ArrayList<>();

  /** Exits with code 0 if the scenario passes, 1 otherwise, and 2 if an option is invalid. */
  public static void main(String[] args) {
    System.exit(
        new CommandLine(new Queues()).setCaseInsensitiveEnumValuesAllowed(true).execute(args));
  }

  @Override
  public Integer call() throws Exception {
    // Avoid the system temp directory, which may be in memory, where fsync is free.
    Path directory =
        Files.createTempDirectory(Path.of("testing", "system", "target"), "queues-")
            .toAbsolutePath();
    boolean passed;
    try (LocalCluster cluster =
        LocalCluster.start(new ClusterSpec(3, 1, ""), directory, directory.resolve("logs"))) {
      List<String> nodes =
          new ArrayList<>(
              IntStream.rangeClosed(1, 3)
                  .mapToObj(n -> "127.0.0.1:" + cluster.node(n).place().grpcPort())
                  .toList());
      // Spread the workers over the nodes, like a load balancer. An extra client publishes.
      for (int i = 0; i <= WORKERS; i++) {
        clients.add(BrokerClient.connect(nodes.toArray(String[]::new)));
        Collections.rotate(nodes, 1);
      }
      passed =
          switch (scenario) {
            case FAILURES -> new FailingGroup(cluster, clients, out).passes(count);
            case TIMERS -> new Reminders(cluster, clients.get(WORKERS), out).blockNoJob(count);
            case REMINDERS -> new Reminders(cluster, clients.get(WORKERS), out).passes(count);
          };
    } finally {
      clients.forEach(BrokerClient::close);
      DirectoryTree.delete(directory);
    }
    return passed ? 0 : 1;
  }
}
