package org.raftbroker.systemtests;

import io.grpc.StatusRuntimeException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import org.awaitility.Awaitility;
import org.jspecify.annotations.Nullable;
import org.raftbroker.localservers.CassandraSettings;
import org.raftbroker.localservers.LocalCassandra;
import org.raftbroker.localservers.LocalPostgres;
import org.raftbroker.proto.admin.ChangeClusterRequest;
import org.raftbroker.proto.admin.Replica;
import org.raftbroker.systemtests.cluster.BrokerProcess;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.DirectoryTree;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.disk.ForgetfulDisk;
import org.raftbroker.systemtests.history.Verdict;
import org.raftbroker.systemtests.load.Load;
import org.raftbroker.systemtests.load.LoadPlan;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/**
 * Splits one shard into two and then four, and cuts the power during each split, while the load of
 * {@link Chaos} runs together with {@link SplitClients}. The command {@code testing/split}.
 */
@Command(
    name = "testing/split",
    showDefaultValues = true,
    sortOptions = false,
    description = {
      "Splits a cluster from 1 to 4 shards under load, with a power failure during each split.",
      "Needs Linux, root, /dev/fuse and Go."
    })
public final class Split implements Callable<Integer> {
  private static final List<Integer> ALL = List.of(1, 2, 3);
  private static final int SPLITS = 3;
  private static final Duration BOUND = Duration.ofMinutes(2);

  /** A step may be over before the power failure is planned. */
  private static final Duration STEP_BOUND = Duration.ofSeconds(20);

  private static final String ARCHIVE =
      """
      archive: {enabled: true}
      cassandra: {contactPoints: '%s'}
      postgres: {url: '%s', username: '%s', password: '%s'}
      """;

  /** The steps of a split, by the files that a node makes durable; %s is the new shard. */
  private enum Step {
    COPY("staging/%s.work", 12),
    RECORD("bootstrap", 2),
    START("store/%s/", 6),
    ELECTION("term/%s", 2),
    PRUNING("/log_", 40);

    final String paths;
    final int fsyncs;

    Step(String paths, int fsyncs) {
      this.paths = paths;
      this.fsyncs = fsyncs;
    }
  }

  /** What happens to the other nodes when the power of one fails. */
  private enum Others {
    CONTINUE,
    ARE_KILLED,
    LOSE_POWER
  }

  @Option(
      names = "--rounds",
      paramLabel = "N",
      converter = PositiveNumber.class,
      description =
          "Clusters to split; by default, enough for every kind of failure at every step.")
  private int rounds = Step.values().length * Others.values().length / SPLITS;

  @Option(
      names = "--archive",
      description = "Uses a real Cassandra and PostgreSQL as shared storage.")
  private boolean archive;

  @Option(
      names = "--seed",
      paramLabel = "N",
      converter = PositiveNumber.class,
      showDefaultValue = CommandLine.Help.Visibility.NEVER,
      description = "Repeats the choices of an earlier run, but not the timing of processes.")
  private int seed = 1 + new Random().nextInt(Integer.MAX_VALUE);

  @Option(names = "--help", usageHelp = true, description = "Prints this text.")
  boolean help;

  private final PrintStream out = System.out;
  private final Random random = new Random();
  private final long startedAtNanos = System.nanoTime();
  private final List<String> findings = new ArrayList<>();

  private record Failure(Step step, Others others) {}

  /**
   * Exits with code 0 if all is well, 1 after findings, 2 if an option is wrong, and 3 if this
   * machine lacks something.
   */
  public static void main(String[] args) {
    System.exit(new CommandLine(new Split()).execute(args));
  }

  @Override
  public Integer call() throws Exception {
    Optional<String> missing = ForgetfulDisk.prepare();
    if (missing.isPresent()) {
      System.err.println("skipped: power failures need " + missing.get());
      return 3;
    }
    Path directory = Files.createTempDirectory("raftbroker-split");
    if (!run(directory, directory.resolve("logs")).isEmpty()) {
      return 1;
    }
    DirectoryTree.delete(directory);
    return 0;
  }

  /** Runs and reports; returns the findings, one line each. Needs {@link ForgetfulDisk#prepare}. */
  List<String> run(Path directory, Path logs) throws Exception {
    random.setSeed(seed);
    out.println("seed " + seed + "; logs in " + logs);
    List<Failure> failures = new ArrayList<>();
    for (Step step : Step.values()) {
      Stream.of(Others.values()).forEach(others -> failures.add(new Failure(step, others)));
    }
    Collections.shuffle(failures, random);
    for (int round = 1; round <= rounds && findings.isEmpty(); round++) {
      Path home = Files.createDirectory(directory.resolve("round-" + round));
      round(home, logs.resolve("round-" + round), failures.subList(0, SPLITS));
      Collections.rotate(failures, -SPLITS);
    }
    findings.forEach(finding -> say("BROKEN: " + finding));
    say((findings.isEmpty() ? "PASS" : "FAIL") + ", seed " + seed);
    return findings;
  }

  private void round(Path home, Path logs, List<Failure> failures) throws Exception {
    // The databases run as another user if this one is root, so they need a directory of their own.
    Path databases =
        Files.createTempDirectory(
            "raftbroker-split-databases",
            PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwxr-xr-x")));
    try (LocalPostgres postgres = LocalPostgres.start(databases.resolve("postgres"), 0);
        LocalCassandra cassandra =
            archive
                ? LocalCassandra.start(
                    CassandraSettings.onFreePorts(databases.resolve("cassandra")))
                : null;
        PoweredCluster cluster = new PoweredCluster(spec(postgres, cassandra), home, logs, random);
        Load load =
            Load.start(LoadPlan.mixed("split"), cluster.nodes().clients(), random.nextLong());
        SplitClients clients = new SplitClients(cluster.nodes(), postgres, home)) {
      load.awaitAcknowledged(100, BOUND);
      for (int child = 1; child <= SPLITS; child++) {
        split(cluster, child, failures.get(child - 1));
      }
      cluster.nodes().makeWhole();
      Awaitility.await("4 shards are pruned")
          .atMost(BOUND)
          .until(() -> isPruned(cluster.nodes(), 4));
      load.awaitAcknowledged(100, BOUND);
      Verdict verdict = load.settle(BOUND);
      out.println(verdict);
      verdict.findings().forEach(finding -> findings.add(finding.toString()));
      if (load.givenUp() > 0) {
        findings.add(load.givenUp() + " messages were not acknowledged, despite retries");
      }
      findings.addAll(clients.settle(BOUND, out));
      for (int n : ALL) {
        cluster
            .nodes()
            .node(n)
            .log()
            .lines()
            .filter(line -> line.contains("replica taken out of service"))
            .forEach(findings::add);
      }
    } finally {
      DirectoryTree.delete(databases);
    }
  }

  private static ClusterSpec spec(LocalPostgres postgres, @Nullable LocalCassandra cassandra) {
    return new ClusterSpec(
        ALL.size(),
        1,
        cassandra == null
            ? ""
            : ARCHIVE.formatted(
                cassandra.contactPoint(),
                postgres.jdbcUrl(),
                postgres.account().user(),
                postgres.account().password()));
  }

  /** Lets a split begin, and leaves the nodes down that fail during it. */
  private void split(PoweredCluster cluster, int child, Failure failure) {
    int victim = ALL.get(random.nextInt(ALL.size()));
    Step step = failure.step;
    Runnable plan =
        () ->
            cluster
                .disk(victim)
                .cutPowerDuringFsync(
                    1 + random.nextInt(step.fsyncs), step.paths.replace("%s", "" + child));
    // The second split of a doubling begins by itself, as soon as all nodes are back.
    if (step != Step.PRUNING) {
      plan.run();
    }
    ALL.stream()
        .map(cluster.nodes()::node)
        .filter(node -> !node.isRunning())
        .forEach(BrokerProcess::start);
    if (child < SPLITS) {
      cluster.nodes().awaitWhole();
      request(cluster.nodes(), 2 * child);
    }
    if (step == Step.PRUNING) {
      Awaitility.await("shard " + child + " exists")
          .atMost(BOUND)
          .until(() -> cluster.nodes().replica(victim, child).isPresent());
      plan.run();
    }
    boolean isInTime =
        cluster
            .disk(victim)
            .awaitPowerCut(child < SPLITS ? STEP_BOUND : STEP_BOUND.multipliedBy(3));
    cluster.failPower(failure.others == Others.LOSE_POWER ? ALL : List.of(victim));
    if (failure.others == Others.ARE_KILLED) {
      cluster.nodes().killAll();
    }
    say(
        "shard %s, %s %s: n%s loses power, the others %s"
            .formatted(child, isInTime ? "during" : "after", step, victim, failure.others)
            .toLowerCase(Locale.ROOT)
            .replace('_', ' '));
    if (child == 1) {
      cluster.nodes().makeWhole();
      Awaitility.await("2 shards are pruned")
          .atMost(BOUND)
          .until(() -> isPruned(cluster.nodes(), 2));
    }
  }

  private static void request(LocalCluster nodes, int shards) {
    ChangeClusterRequest split = ChangeClusterRequest.newBuilder().setSplit(shards).build();
    Awaitility.await("the cluster accepts the split")
        .atMost(BOUND)
        .ignoreExceptionsInstanceOf(StatusRuntimeException.class)
        .until(
            () ->
                nodes.client(1).admin(STEP_BOUND).changeCluster(split).getTargetShards() == shards);
  }

  private static boolean isPruned(LocalCluster nodes, int shards) {
    return ALL.stream()
        .map(nodes::replicas)
        .allMatch(all -> all.size() == shards && all.stream().noneMatch(Replica::getPruning));
  }

  private void say(String event) {
    out.printf(
        "%4d s  %s%n", Duration.ofNanos(System.nanoTime() - startedAtNanos).toSeconds(), event);
  }
}
