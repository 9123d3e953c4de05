package org.raftbroker.systemtests.runner;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cli.framework.SizeConverter;
import org.raftbroker.systemtests.PositiveNumber;
import org.raftbroker.systemtests.cluster.DirectoryTree;
import org.raftbroker.systemtests.scale.DatabaseLoad;
import org.raftbroker.systemtests.scale.DiskEstimate;
import org.raftbroker.systemtests.scale.Measurement;
import org.raftbroker.systemtests.scale.ScaleCheck;
import org.raftbroker.systemtests.scale.ScaleStep;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/** Implements {@code ./dev scale}. */
@Command(
    name = "./dev scale",
    sortOptions = false,
    usageHelpWidth = 100,
    description = {
      "Fills a three-node cluster, and measures operations under a steady load: first at a tenth of"
          + " the size, and then at the full size. Fails if a node exits, a message is lost, memory"
          + " grows with the size, or a step that should copy only changes writes more with the"
          + " size. After its absence, a node must be in service within a minute, and must have"
          + " written at most three times what it missed.",
      "Then compares a tenth of the subjects with all, on a cluster with the databases and a consumer group. Fails if queries, WAL bytes or CPU time grow with the subjects, when idle or at a fixed rate.",
      "Needs Linux and a JDK. The data is stored in TMPDIR; a failed run keeps only its logs.",
      "Exit code: 0 passed, 1 failed, 2 invalid option, 3 this machine lacks a prerequisite."
    })
public final class Scale implements Callable<Integer> {
  private static final long DEFAULT_SIZE = 12L << 30;
  private static final long MIN_SIZE = 10L << 20;
  private static final int SUBJECTS = 1_000_000;

  /** A tenth of these suffices for the load not to use a subject twice before its eviction. */
  private static final int MIN_SUBJECTS = 20_000;

  private static final int BODY_BYTES = 1024;

  @Option(
      names = "--size",
      paramLabel = "SIZE",
      converter = SizeConverter.class,
      description =
          "Total size of the 8 KiB bodies, which are spread over up to a million subjects."
              + " Default: 12GiB, or what the free disk space allows.")
  private @Nullable Long size;

  @Option(
      names = "--steps",
      paramLabel = "NAME",
      split = ",",
      description = "${COMPLETION-CANDIDATES}. They run in this order. Default: all.")
  private Set<ScaleStep> steps = EnumSet.allOf(ScaleStep.class);

  @Option(
      names = "--absence",
      paramLabel = "SECONDS",
      converter = PositiveNumber.class,
      description = "How long the absent follower is down. Default: 60.")
  private int absenceSeconds = 60;

  @Option(
      names = "--subjects",
      paramLabel = "N",
      converter = PositiveNumber.class,
      description =
          "Runs only the comparison with the databases, on this many subjects. Default: a million, unless --size, --steps or --absence select only the operations.")
  private @Nullable Integer subjects;

  @Option(
      names = "--rate",
      paramLabel = "N",
      converter = PositiveNumber.class,
      description =
          "Messages per second. Default: 5000 of 1 KiB, or 2000 of 16 bytes with --long-transfer.")
  private @Nullable Integer rate;

  @Option(
      names = "--long-transfer",
      paramLabel = "SECONDS",
      arity = "0..1",
      fallbackValue = "1800",
      converter = PositiveNumber.class,
      description =
          "Instead of the steps, replaces a disk with a transfer of at least this duration (default: 1800),"
              + " beside many small Raft entries. The transfer must end, and no heap may grow.")
  private @Nullable Integer transferSeconds;

  @Option(
      names = "--transfer-rate",
      paramLabel = "SIZE",
      defaultValue = "1MiB",
      converter = SizeConverter.class,
      description = "Bytes per second of the long transfer. Default: 1MiB.")
  private long transferRate;

  @Option(names = "--settings", paramLabel = "YAML", description = "Node settings. Default: none.")
  private String settings = "";

  @Option(names = "--help", usageHelp = true, description = "Prints this help message.")
  boolean help;

  @Spec private CommandSpec command;

  private final Report report = new Report(System.out);

  private Scale() {}

  public static void main(String[] args) {
    System.exit(commandLine().execute(args));
  }

  public static CommandLine commandLine() {
    return new CommandLine(new Scale());
  }

  @Override
  public Integer call() throws IOException {
    validate();
    if (!Files.exists(Path.of("/proc/self/io"))) {
      return missing("Linux with I/O accounting (/proc/PID/io)");
    }
    long free = Files.getFileStore(Path.of(System.getProperty("java.io.tmpdir"))).getUsableSpace();
    if (transferSeconds != null) {
      var transfer =
          new LongTransfer(
              Duration.ofSeconds(transferSeconds), transferRate, rate == null ? 2000 : rate);
      long needed =
          new DiskEstimate(Set.of(ScaleStep.REPLACE_DISK), 0, Duration.ZERO)
              .neededBytes(transfer.storeBytes());
      return needed > free ? missingSpace(needed, free) : run(home -> transfer(transfer, home));
    }
    if (subjects != null) {
      int count = subjects;
      return run(home -> compareSubjects(count, home));
    }
    DiskEstimate disk = new DiskEstimate(steps, (long) stepRate() * BODY_BYTES, absence());
    long wanted = size == null ? DEFAULT_SIZE : size;
    long fitting = disk.largestSize(wanted, free);
    if (fitting < MIN_SIZE || (size != null && fitting < wanted)) {
      return missingSpace(disk.neededBytes(wanted), free);
    }
    if (fitting < wanted) {
      report.print(
          "reduced the size to %s MiB: %s MiB would need %s MiB of disk space, but %s MiB are free"
              .formatted(fitting >> 20, wanted >> 20, disk.neededBytes(wanted) >> 20, free >> 20));
    }
    return run(home ->
        compareSizes(fitting, home)
            + (hasStepOptions() ? "" : "; " + compareSubjects(SUBJECTS, home)));
  }

  private boolean hasStepOptions() {
    return Stream.of("--size", "--steps", "--absence").anyMatch(this::isOnCommandLine);
  }

  private void validate() {
    require(
        subjects == null || (transferSeconds == null && rate == null && !hasStepOptions()),
        "--subjects can be combined only with --settings");
    require(
        subjects == null || subjects >= MIN_SUBJECTS,
        "--subjects must be at least " + MIN_SUBJECTS);
    require(
        transferSeconds == null || !hasStepOptions(),
        "--size, --steps and --absence do not apply to --long-transfer");
    require(
        transferSeconds != null || !isOnCommandLine("--transfer-rate"),
        "--transfer-rate needs --long-transfer");
    require(size == null || size >= MIN_SIZE, "--size must be at least 10MiB");
    require(
        steps.contains(ScaleStep.BACKUP) || !steps.contains(ScaleStep.INCREMENTAL_BACKUP),
        "the step incremental-backup needs the step backup");
  }

  private boolean isOnCommandLine(String option) {
    return command.commandLine().getParseResult().hasMatchedOption(option);
  }

  private void require(boolean holds, String otherwise) {
    if (!holds) {
      throw new ParameterException(command.commandLine(), otherwise);
    }
  }

  private static int missingSpace(long needed, long free) {
    return missing(
        "%s MiB of disk space, but %s MiB are free; choose a smaller run, or another TMPDIR"
            .formatted(needed >> 20, free >> 20));
  }

  private static int missing(String prerequisite) {
    System.err.println("cannot run: needs " + prerequisite);
    return Runner.EXIT_MISSING_PREREQUISITE;
  }

  private interface Scenario {
    /** Records its findings in the report, and returns a summary. */
    String run(Path directory) throws Exception;
  }

  private int run(Scenario scenario) throws IOException {
    Path directory = Testbed.createDirectory();
    report.print("logs and data in " + directory);
    String summary = "aborted";
    try {
      summary = scenario.run(directory);
    } catch (Exception e) {
      report.fail(e);
    }
    if (report.passed()) {
      DirectoryTree.delete(directory);
    } else {
      report.print("the logs are kept in " + directory);
    }
    report.conclude(summary);
    return report.passed() ? 0 : 1;
  }

  private String compareSizes(long bytes, Path directory) throws Exception {
    List<Measurement> small = new ArrayList<>();
    List<Measurement> large = new ArrayList<>();
    try {
      measure(bytes / 10, SUBJECTS / 10, directory.resolve("tenth"), small);
      measure(bytes, SUBJECTS, directory.resolve("full"), large);
    } finally {
      Stream<Measurement> all = Stream.concat(small.stream(), large.stream());
      report
          .out()
          .println(Measurement.table(all.sorted(Comparator.comparing(Measurement::step)).toList()));
    }
    ScaleCheck.compare(small, large).forEach(report::fail);
    return "%s and %s MiB, steps %s"
        .formatted((bytes / 10) >> 20, bytes >> 20, EnumSet.copyOf(steps));
  }

  private void measure(long bytes, int subjects, Path directory, List<Measurement> results)
      throws Exception {
    try (Testbed testbed = testbed(settings, directory)) {
      FilledCluster filled = new FilledCluster(testbed, subjects, stepRate(), BODY_BYTES);
      startAndFill(filled, bytes);
      filled.startLoad();
      ScaleSteps operations = new ScaleSteps(filled, absence());
      for (ScaleStep step : EnumSet.copyOf(steps)) {
        results.add(operations.measure(step));
      }
      operations.stopAndVerify();
    }
  }

  private String compareSubjects(int count, Path directory) throws Exception {
    List<DatabaseLoad> small = measureDatabases(count / 10, directory.resolve("few-subjects"));
    List<DatabaseLoad> large = measureDatabases(count, directory.resolve("many-subjects"));
    report
        .out()
        .println(
            DatabaseLoad.table(
                Stream.concat(small.stream(), large.stream())
                    .sorted(Comparator.comparingDouble(DatabaseLoad::rate))
                    .toList()));
    for (int i = 0; i < large.size(); i++) {
      large.get(i).growthFrom(small.get(i)).forEach(report::fail);
    }
    return "%s and %s subjects with the databases".formatted(count / 10, count);
  }

  private List<DatabaseLoad> measureDatabases(int count, Path directory) throws Exception {
    try (Testbed testbed =
        testbed(NodeSettings.merge(List.of(DatabaseScale.SETTINGS, settings)), directory)) {
      testbed.plan.storage = Plan.Storage.DATABASES;
      testbed.deleteDataOnClose();
      return new DatabaseScale(testbed, count).run();
    }
  }

  private String transfer(LongTransfer transfer, Path directory) throws Exception {
    String throttled = NodeSettings.merge(List.of(settings, transfer.settings()));
    try (Testbed testbed = testbed(throttled, directory)) {
      var filled =
          new FilledCluster(
              testbed, SUBJECTS, transfer.messagesPerSecond(), LongTransfer.BODY_BYTES);
      startAndFill(filled, transfer.storeBytes());
      return transfer.run(filled);
    }
  }

  private void startAndFill(FilledCluster filled, long bytes) throws Exception {
    filled.start();
    report.print("filling the cluster with " + (bytes >> 20) + " MiB");
    filled.fill(bytes);
    filled.awaitReplicated();
  }

  private Testbed testbed(String yaml, Path directory) {
    Plan plan = new Plan();
    plan.workloads = List.of();
    plan.shards = 1;
    plan.settings = yaml;
    return new Testbed(plan, report, directory);
  }

  private int stepRate() {
    return rate == null ? 5000 : rate;
  }

  private Duration absence() {
    return Duration.ofSeconds(absenceSeconds);
  }
}
