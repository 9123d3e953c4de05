package org.raftbroker.systemtests.runner;

import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import org.raftbroker.systemtests.PositiveNumber;
import org.raftbroker.systemtests.cluster.DirectoryTree;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.ScopeType;

/** Implements {@code testing/databases}. */
@Command(
    name = "testing/databases",
    scope = ScopeType.INHERIT,
    showDefaultValues = true,
    description =
        "Measures the database tier with three brokers, one shard, one Cassandra node and PostgreSQL.",
    footer = "Exit code: 0 passed, 1 failed, 2 invalid option.")
public final class TierCommand {
  private static final String EVICT_AT_ONCE = "archive: {localRetention: 0s}";

  /** Shortens the idempotency window, during which an empty subject cannot be removed. */
  private static final String FORGET_SOON =
      "limits: {idempotencyWindow: %ss}".formatted(JobCost.FORGET_AFTER_SECONDS);

  @Option(
      names = "--help",
      usageHelp = true,
      scope = ScopeType.INHERIT,
      description = "Prints this help message.")
  boolean help;

  private final Report report = new Report(System.out);

  private interface Measurement {
    void run(Testbed testbed) throws Exception;
  }

  private TierCommand() {}

  public static void main(String[] args) {
    System.exit(new CommandLine(new TierCommand()).execute(args));
  }

  @Command(description = "Enables the tier under load, then fetches every message from Cassandra.")
  int enable(
      @Option(
              names = "--mebibytes",
              paramLabel = "N",
              defaultValue = "1024",
              converter = PositiveNumber.class,
              description = "Amount of data in embedded storage.")
          int mebibytes)
      throws Exception {
    measure(
        Plan.Storage.EMBEDDED, EVICT_AT_ONCE, testbed -> new TierMigration(testbed).run(mebibytes));
    return conclude();
  }

  @Command(
      description = "Counts the Cassandra writes, Raft entries and leftover rows of finished jobs.")
  int jobs(
      @Option(
              names = "--jobs",
              paramLabel = "N",
              defaultValue = "200000",
              converter = PositiveNumber.class,
              description = "Number of jobs, with one subject each.")
          int jobs)
      throws Exception {
    JobCost cost = new JobCost(jobs);
    measure(Plan.Storage.EMBEDDED, FORGET_SOON, cost::measureEmbedded);
    measure(Plan.Storage.DATABASES, FORGET_SOON, cost::measureTier);
    return conclude();
  }

  @Command(description = "Compares the sustained rate and the replay rate with embedded storage.")
  int speed(
      @Option(
              names = "--messages",
              paramLabel = "N",
              defaultValue = "200000",
              converter = PositiveNumber.class,
              description = "Messages per benchmark per round.")
          int messages)
      throws Exception {
    measure(
        Plan.Storage.EMBEDDED,
        "",
        embedded ->
            measure(
                Plan.Storage.DATABASES,
                EVICT_AT_ONCE,
                tiered -> new TierSpeed(report, messages).compare(embedded, tiered)));
    return conclude();
  }

  /** Runs a measurement on a new cluster, whose logs and data are kept after a failure. */
  private void measure(Plan.Storage storage, String settings, Measurement measurement)
      throws Exception {
    Plan plan = new Plan();
    plan.workloads = List.of();
    plan.shards = 1;
    plan.storage = storage;
    plan.settings = settings;
    Path directory = Testbed.createDirectory();
    report.print("%s: logs and data in %s".formatted(storage, directory));
    try (Testbed testbed = new Testbed(plan, report, directory)) {
      testbed.start(new Random(plan.seed));
      measurement.run(testbed);
    }
    if (report.passed()) {
      DirectoryTree.delete(directory);
    }
  }

  private int conclude() {
    report.print(report.passed() ? "PASS" : "FAIL");
    return report.passed() ? 0 : 1;
  }
}
