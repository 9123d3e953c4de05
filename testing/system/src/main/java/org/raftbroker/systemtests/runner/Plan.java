package org.raftbroker.systemtests.runner;

import java.nio.file.Path;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.systemtests.PositiveNumber;
import org.raftbroker.systemtests.cluster.ServerProgram;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.Option;

/** The fault runner's command-line options. Not modified after parsing. */
final class Plan {
  private static final int DEFAULT_SECONDS = 60;
  private static final List<String> LIMITS = List.of("--seconds", "--rounds", "--jobs");

  enum Storage {
    EMBEDDED,
    DATABASES;

    @Override
    public String toString() {
      return optionValue(this);
    }
  }

  enum Security {
    NONE,
    TLS,
    ENVOY;

    @Override
    public String toString() {
      return optionValue(this);
    }
  }

  @Option(
      names = "--preset",
      paramLabel = "NAME",
      description = "Defaults for the other options: ${COMPLETION-CANDIDATES}.")
  @Nullable Preset preset;

  @Option(
      names = "--workloads",
      paramLabel = "NAME",
      split = ",",
      defaultValue = "publish,subscribe",
      description = "${COMPLETION-CANDIDATES}.")
  List<Workload.Kind> workloads;

  @Option(
      names = "--faults",
      paramLabel = "NAME",
      split = ",",
      arity = "0..1",
      description =
          "${COMPLETION-CANDIDATES}. Repeat a name to inject it more often; omit the"
              + " value to inject no faults.")
  List<Fault> faults = List.of();

  @Option(
      names = "--operations",
      paramLabel = "NAME",
      split = ",",
      arity = "0..1",
      description = "${COMPLETION-CANDIDATES}.")
  List<Operation> operations = List.of();

  @Option(
      names = "--disaster",
      paramLabel = "NAME",
      split = ",",
      description =
          "Ends each cluster's run with a disaster and its recovery, drawn from these names: ${COMPLETION-CANDIDATES}.")
  List<Disaster> disasters = List.of();

  @Option(
      names = "--disaster-nodes",
      paramLabel = "N",
      split = ",",
      defaultValue = "3",
      description =
          "The cluster first grows to a size that is drawn from these numbers, 3 to 6. Default: 3.")
  List<Integer> disasterNodes;

  @Option(
      names = "--storage",
      paramLabel = "NAME",
      description = "embedded (default), or databases: Cassandra, and PostgreSQL with a standby.")
  Storage storage = Storage.EMBEDDED;

  @Option(
      names = "--cassandra-nodes",
      paramLabel = "N",
      converter = PositiveNumber.class,
      description = "Number of Cassandra nodes, which is also the replication factor. Default: 1.")
  int cassandraNodes = 1;

  @Option(
      names = "--security",
      paramLabel = "NAME",
      description = "none (default), tls (mTLS), or envoy (mTLS, and clients use Envoy sidecars).")
  Security security = Security.NONE;

  @Option(
      names = "--shards",
      paramLabel = "N",
      converter = PositiveNumber.class,
      description = "Initial shard count. Default: 3.")
  int shards = 3;

  /** Prepended to the command line of brokers that have ordinary disks. */
  List<String> commandPrefix = List.of();

  /** Locates the build that the initial nodes run, unless the plan includes an upgrade. */
  Supplier<Path> launcher = ServerProgram::launcher;

  /** Node settings in YAML that, unlike {@link #settings}, the previous release gets too. */
  String commonSettings = "";

  @Option(
      names = "--settings",
      paramLabel = "YAML",
      description = "Node settings, merged over those of the preset.")
  String settings = "";

  @Option(
      names = "--seconds",
      paramLabel = "N",
      converter = PositiveNumber.class,
      description = "Time limit. Default: " + DEFAULT_SECONDS + " if there is no other limit.")
  @Nullable Integer seconds;

  @Option(
      names = "--rounds",
      paramLabel = "N",
      converter = PositiveNumber.class,
      description = "Maximum number of rounds.")
  @Nullable Integer rounds;

  @Option(
      names = "--jobs",
      paramLabel = "N",
      converter = PositiveNumber.class,
      description = "Maximum number of jobs in the retention workload; 5000000 jobs are 20 GiB.")
  @Nullable Integer jobs;

  @Option(
      names = "--clusters",
      paramLabel = "N",
      converter = PositiveNumber.class,
      description = "Repeats the run on this many new clusters. Default: 1.")
  int clusters = 1;

  @Option(
      names = "--interval",
      paramLabel = "N",
      description = "Seconds of undisturbed load before each step. Default: 5.")
  int intervalSeconds = 5;

  @Option(
      names = "--serial",
      description =
          "Runs one step at a time. By default, database and worker faults overlap with broker faults and operations.")
  boolean serial;

  @Option(
      names = "--rate",
      paramLabel = "N",
      converter = PositiveNumber.class,
      description =
          "Maximum messages per second per publisher; the publish workload has nine"
              + " publishers. Default: 10.")
  int rate = 10;

  @Option(
      names = "--job-rate",
      paramLabel = "N",
      converter = PositiveNumber.class,
      description = "Maximum jobs per second per queue. Default: 50.")
  int jobRate = 50;

  @Option(
      names = "--workers",
      paramLabel = "N",
      converter = PositiveNumber.class,
      description = "Worker processes per queue. Default: 2.")
  int workers = 2;

  @Option(
      names = "--forget-after",
      paramLabel = "N",
      description =
          "Seconds until the retention workload's subjects are forgotten. Also the idempotency window, so it must exceed every outage. Default: 0, never.")
  int forgetAfterSeconds;

  @Option(
      names = "--max-stall",
      paramLabel = "N",
      converter = PositiveNumber.class,
      description = "Maximum seconds without an acknowledged publish. Default: no limit.")
  int maxStallSeconds = Integer.MAX_VALUE;

  @Option(
      names = "--max-outage",
      paramLabel = "N",
      converter = PositiveNumber.class,
      description =
          "Maximum seconds from a power failure until every shard has a quorum. Default: 30.")
  int maxOutageSeconds = 30;

  @Option(
      names = "--leak-chart",
      paramLabel = "FILE",
      description =
          "Runs the nodes on 1 GiB disks, and charts their disk, heap, threads and"
              + " open files. Runs of about 15 minutes or more fail if usage grows. Needs"
              + " root.")
  @Nullable Path leakChart;

  @Option(
      names = "--seed",
      paramLabel = "N",
      converter = PositiveNumber.class,
      description =
          "Repeats the random choices of an earlier run, but not the timing of processes.")
  int seed = 1 + new Random().nextInt(Integer.MAX_VALUE);

  /** Returns a constant's spelling on the command line. */
  static String optionValue(Enum<?> constant) {
    return constant.name().toLowerCase(Locale.ROOT).replace('_', '-');
  }

  /** Returns an option's preset value. Any command-line limit overrides all preset limits. */
  @Nullable String presetValue(OptionSpec option, CommandSpec command) {
    boolean hasLimit =
        LIMITS.stream()
            .anyMatch(name -> !command.findOption(name).originalStringValues().isEmpty());
    return preset == null || (hasLimit && LIMITS.contains(option.longestName()))
        ? null
        : preset.options().get(option.longestName());
  }

  boolean cutsPower() {
    return faults.contains(Fault.POWER) || faults.contains(Fault.POWER_DURING_SPLIT);
  }

  boolean isOver(int completedRounds, Duration elapsed) {
    if (seconds == null && rounds == null && jobs == null) {
      return elapsed.toSeconds() >= DEFAULT_SECONDS;
    }
    return (rounds != null && completedRounds >= rounds)
        || (seconds != null && elapsed.toSeconds() >= seconds);
  }

  /** Returns an error message if the options conflict. */
  Optional<String> conflict() {
    Map<String, Boolean> rules = new LinkedHashMap<>();
    boolean publishes = workloads.contains(Workload.Kind.PUBLISH);
    boolean retains = workloads.contains(Workload.Kind.RETENTION);
    boolean queues = workloads.contains(Workload.Kind.QUEUE);
    boolean bills = workloads.contains(Workload.Kind.EXACTLY_ONCE);
    rules.put(
        "the workload subscribe and the fault power need the workload publish",
        publishes
            || !(workloads.contains(Workload.Kind.SUBSCRIBE) || faults.contains(Fault.POWER)));
    rules.put(
        "--jobs and the fault fail-handlers need the workload retention",
        retains || (jobs == null && !faults.contains(Fault.FAIL_HANDLERS)));
    rules.put(
        "the fault kill-worker needs the workload queue, exactly-once or retention",
        queues || bills || retains || !faults.contains(Fault.KILL_WORKER));
    rules.put(
        "the operation rollback needs the operation upgrade",
        operations.contains(Operation.UPGRADE) || !operations.contains(Operation.ROLLBACK));
    rules.put("exactly-once includes queue; choose one of them", !(queues && bills));
    rules.put(
        "database faults need --storage databases",
        storage == Storage.DATABASES || faults.stream().noneMatch(Fault::needsDatabases));
    rules.put(
        "power failures and --leak-chart need different disks", leakChart == null || !cutsPower());
    rules.put(
        "--interval and --forget-after must not be negative",
        intervalSeconds >= 0 && forgetAfterSeconds >= 0);
    rules.put(
        "--disaster-nodes must be from 3 to 6",
        disasterNodes.stream().allMatch(nodes -> nodes >= 3 && nodes <= 6));
    return rules.entrySet().stream()
        .filter(rule -> !rule.getValue())
        .map(Map.Entry::getKey)
        .findFirst();
  }
}
