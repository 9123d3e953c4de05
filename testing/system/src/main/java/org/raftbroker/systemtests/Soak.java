package org.raftbroker.systemtests;

import static org.awaitility.Awaitility.await;

import java.io.File;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Queue;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.Publisher;
import org.raftbroker.client.RetryPolicy;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.GroupDescription;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.proto.admin.RetentionPolicy;
import org.raftbroker.proto.admin.SetRetentionRequest;
import org.raftbroker.systemtests.cluster.BrokerProcess;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.DirectoryTree;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.NodePlace;
import org.raftbroker.systemtests.scale.Usage;
import org.raftbroker.systemtests.soak.JobBoard;
import org.raftbroker.systemtests.soak.JobWorker;
import org.raftbroker.systemtests.soak.Jobs;
import org.raftbroker.systemtests.soak.Resource;
import org.raftbroker.systemtests.soak.Samples;
import org.raftbroker.systemtests.soak.SoakChart;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/**
 * Moves far more jobs through a work queue than its disks can hold, while handlers, workers and
 * nodes fail. The command {@code testing/soak}.
 */
@Command(
    name = "testing/soak",
    sortOptions = false,
    description = {
      "Moves jobs, each on a new subject, through three nodes with disks of 1 GiB, while handlers,"
          + " workers and nodes fail. Checks that every job is done and leaves nothing behind. A run"
          + " of about 15 minutes or more also checks that disk, heap, threads and open files do not"
          + " grow.",
      "Needs root and loop devices."
    })
public final class Soak implements Callable<Integer> {
  private static final int NODES = 3;
  private static final int WORKERS = 2;
  private static final int DISK_MIB = 1024;
  private static final double MIB = 1 << 20;
  private static final int DEFAULT_SECONDS = 1200;

  /** Also the idempotency window, so it must outlast a publisher's retries during an election. */
  private static final int FORGET_AFTER_SECONDS = 15;

  private static final Duration CALM = Duration.ofSeconds(10);
  private static final Duration OUTAGE = Duration.ofSeconds(8);
  private static final Duration CATCH_UP = Duration.ofSeconds(30);
  private static final Duration BOUND = Duration.ofMinutes(3);

  private enum Fault {
    HANDLERS_FAIL,
    WORKER_DIES,
    NODE_DIES
  }

  @Option(
      names = "--seconds",
      paramLabel = "N",
      converter = PositiveNumber.class,
      description =
          "Stops publishing after this time, and the current round of faults. Default: "
              + DEFAULT_SECONDS
              + ", or no limit with --jobs.")
  private @Nullable Integer seconds;

  @Option(
      names = "--jobs",
      paramLabel = "N",
      converter = PositiveNumber.class,
      description = "Stops after this many jobs; 5000000 are 20 GiB. Default: no limit.")
  private @Nullable Integer maxJobs;

  @Option(
      names = "--seed",
      paramLabel = "N",
      converter = PositiveNumber.class,
      description = "Repeats the choices of an earlier run, but not the timing of processes.")
  private int seed = 1 + new Random().nextInt(Integer.MAX_VALUE);

  @Option(
      names = "--shards",
      paramLabel = "N",
      defaultValue = "3",
      converter = PositiveNumber.class,
      description = "Shards of the cluster. Default: 3, so that each node leads one.")
  private int shards;

  @Option(
      names = "--chart",
      paramLabel = "FILE",
      defaultValue = "testing/system/target/soak.svg",
      description = "Where to write the chart. Default: ${DEFAULT-VALUE}.")
  private Path chart = Path.of("");

  @Option(names = "--help", usageHelp = true, description = "Prints this text.")
  boolean help;

  private final PrintStream out = System.out;
  private final long startedAtNanos = System.nanoTime();
  private final Samples samples = new Samples();
  // Both are also used by the shutdown hook.
  private final List<Process> workers = new CopyOnWriteArrayList<>();
  private final Queue<LoopDisk> disks = new ConcurrentLinkedQueue<>();

  /** Exits with code 0 if all is well, 1 after a failure, and 2 if it cannot begin. */
  public static void main(String[] args) {
    System.exit(new CommandLine(new Soak()).execute(args));
  }

  @Override
  public Integer call() throws Exception {
    if (!LoopDisk.isAvailable()) {
      System.err.println("testing/soak needs root and loop devices, to mount its small disks");
      return 2;
    }
    try {
      // Fails now, not after an hour.
      Files.writeString(chart, "", StandardOpenOption.CREATE, StandardOpenOption.APPEND);
    } catch (IOException e) {
      System.err.println("cannot write --chart " + chart + ": " + e);
      return 2;
    }
    Path directory = Files.createTempDirectory("raftbroker-soak");
    out.println("seed " + seed + ", logs and disks in " + directory);
    Runtime.getRuntime().addShutdownHook(new Thread(this::cleanUp, "clean-up"));
    String settings = "limits: {idempotencyWindow: %ss}\n".formatted(FORGET_AFTER_SECONDS);
    boolean passed;
    try (LocalCluster cluster =
        LocalCluster.start(
            new ClusterSpec(NODES, shards, settings),
            directory,
            directory.resolve("logs"),
            this::onOwnDisk)) {
      passed = run(cluster, directory);
    } finally {
      cleanUp();
    }
    if (passed) {
      DirectoryTree.delete(directory);
    }
    return passed ? 0 : 1;
  }

  private NodePlace onOwnDisk(NodePlace place) {
    LoopDisk disk = LoopDisk.mountAt(place.dataDirectory(), DISK_MIB);
    disks.add(disk);
    return place.withDataDirectory(disk.mount().resolve("data"));
  }

  private void cleanUp() {
    workers.forEach(Process::destroyForcibly);
    for (LoopDisk disk = disks.poll(); disk != null; disk = disks.poll()) {
      disk.unmount();
    }
  }

  private boolean run(LocalCluster cluster, Path directory) throws Exception {
    List<String> nodes =
        IntStream.rangeClosed(1, NODES)
            .mapToObj(n -> "127.0.0.1:" + cluster.node(n).place().grpcPort())
            .toList();
    Path boardFile = directory.resolve("jobs.board");
    JobBoard board = new JobBoard(boardFile);
    Jobs jobs = new Jobs(board);
    Callable<Process> newWorker =
        () -> JobWorker.start(boardFile, nodes, directory.resolve("logs/workers.log"));
    try (BrokerClient client =
            BrokerClient.builder(nodes.toArray(String[]::new)).timeout(BOUND).build();
        Publisher publisher = client.publisher()) {
      createQueue(client);
      for (int i = 0; i < WORKERS; i++) {
        workers.add(newWorker.call());
      }
      FutureTask<Jobs> work =
          new FutureTask<>(
              () -> {
                jobs.run(publisher, maxJobs == null ? Integer.MAX_VALUE : maxJobs, seed);
                return jobs;
              });
      new Thread(work, "publisher").start();
      try {
        disturb(cluster, board, newWorker, jobs, work);
      } finally {
        jobs.stop();
      }
      return report(client, work.get().published());
    }
  }

  private static void createQueue(BrokerClient client) {
    RetentionPolicy.Builder policy =
        RetentionPolicy.newBuilder()
            .setSubjects(Jobs.SUBJECTS)
            .setRemoveSettled(true)
            .setForgetAfterSeconds(FORGET_AFTER_SECONDS);
    var request = SetRetentionRequest.newBuilder().setPolicy(policy).build();
    client.call(AdminGrpc.getSetRetentionMethod(), request, RetryPolicy.ALWAYS).join();
    GroupSettings.Builder settings =
        GroupSettings.newBuilder()
            .addSubjects(Jobs.SUBJECTS)
            .setMaxAttempts(1_000) // an outage must not make dead letters
            .setRetryMaxMillis(4_000);
    client.groups().create(Jobs.GROUP, settings.build()).join();
  }

  /** Causes faults in rounds that have one of each kind, so that all quarters have the same mix. */
  private void disturb(
      LocalCluster cluster, JobBoard board, Callable<Process> newWorker, Jobs jobs, Future<?> work)
      throws Exception {
    long limit = seconds != null ? seconds : maxJobs != null ? Long.MAX_VALUE : DEFAULT_SECONDS;
    Random random = new Random(seed);
    List<Fault> round = new ArrayList<>(List.of(Fault.values()));
    do {
      Collections.shuffle(round, random);
      for (Fault fault : round) {
        Thread.sleep(CALM.toMillis()); // the load runs undisturbed between two faults
        if (work.isDone()) {
          return;
        }
        say("%,d jobs; %s".formatted(jobs.published(), sample(cluster)));
        switch (fault) {
          case HANDLERS_FAIL -> {
            say("all handlers fail");
            board.setFailing(true);
            Thread.sleep(OUTAGE.toMillis()); // the length of the outage
            board.setFailing(false);
          }
          case WORKER_DIES -> {
            say("killing a worker");
            workers.remove(random.nextInt(WORKERS)).destroyForcibly();
            workers.add(newWorker.call());
          }
          case NODE_DIES -> {
            // Never the first node: a restart would hide its leaks.
            int victim = 2 + random.nextInt(NODES - 1);
            say("killing node " + cluster.node(victim).id());
            cluster.node(victim).kill();
            restart(cluster.node(victim), jobs);
          }
        }
      }
    } while (elapsed().toSeconds() < limit);
  }

  /**
   * Pauses a publisher that leaves the node no processor time to catch up, as on a busy machine.
   */
  private void restart(BrokerProcess node, Jobs jobs) {
    node.start();
    try {
      node.awaitReady(CATCH_UP);
    } catch (IllegalStateException late) {
      say("pausing the publisher until " + node.id() + " is ready: " + node.readiness().strip());
      jobs.setPaused(true);
      node.awaitReady(BOUND);
      jobs.setPaused(false);
    }
  }

  /** Measures each node, and returns the values as text. Fails if a node has ended. */
  private String sample(LocalCluster cluster) {
    List<String> texts = new ArrayList<>();
    for (int n = 1; n <= NODES; n++) {
      BrokerProcess node = cluster.node(n);
      File disk = node.place().dataDirectory().toFile();
      double diskMib = (disk.getTotalSpace() - disk.getFreeSpace()) / MIB;
      Usage usage = Usage.of(node);
      double heapMib = usage.liveHeapBytes() / MIB;
      samples.add(Resource.DISK, node.id(), diskMib);
      samples.add(Resource.HEAP, node.id(), heapMib);
      samples.add(Resource.THREADS, node.id(), (double) usage.threads());
      samples.add(Resource.FILES, node.id(), (double) usage.openFiles());
      texts.add("%.0f/%.0f/%d/%d".formatted(diskMib, heapMib, usage.threads(), usage.openFiles()));
    }
    return "disk MiB/heap MiB/threads/files: " + String.join("  ", texts);
  }

  private boolean report(BrokerClient client, int jobs) throws IOException {
    String moved =
        String.format(
            Locale.ROOT, "%,d jobs, %.1f GiB", jobs, (double) jobs * Jobs.BODY_BYTES / MIB / 1024);
    say("every job is done: " + moved);
    Files.writeString(chart, SoakChart.svg(samples, moved, elapsed().toMinutes()));
    boolean grown = samples.showGrowth(out);
    await("every subject is forgotten")
        .atMost(BOUND)
        .pollInterval(Duration.ofSeconds(1))
        .until(() -> client.subjects().list("").findAny().isEmpty());
    say("every subject is forgotten");
    GroupDescription group = client.groups().describe(Jobs.GROUP).join();
    boolean passed =
        !grown
            && group.getSettled()
                >= jobs // more if a publish was repeated after its key had expired
            && group.getBacklog() + group.getDeadLetters() + group.getRemoved() == 0;
    out.printf(
        "settled %,d, backlog %d, dead letters %d, removed before settled %d; chart in %s: %s%n",
        group.getSettled(),
        group.getBacklog(),
        group.getDeadLetters(),
        group.getRemoved(),
        chart,
        passed ? "PASS" : "FAIL");
    return passed;
  }

  private Duration elapsed() {
    return Duration.ofNanos(System.nanoTime() - startedAtNanos);
  }

  private void say(String event) {
    out.printf("%4d s  %s%n", elapsed().toSeconds(), event);
  }
}
