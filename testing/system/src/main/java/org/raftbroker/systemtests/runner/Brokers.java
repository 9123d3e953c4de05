package org.raftbroker.systemtests.runner;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Random;
import java.util.function.Function;
import java.util.function.IntFunction;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.admin.ChangeClusterRequest;
import org.raftbroker.proto.admin.Replica;
import org.raftbroker.systemtests.LoopDisk;
import org.raftbroker.systemtests.PoweredCluster;
import org.raftbroker.systemtests.cluster.BrokerProcess;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.DirectoryTree;
import org.raftbroker.systemtests.cluster.Firewall;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.NodePlace;
import org.raftbroker.systemtests.cluster.ServerProgram;

/** A testbed's broker nodes, including their disks and software version. Not thread-safe. */
final class Brokers {
  private static final int INITIAL_NODES = 3;
  private static final int SMALL_DISK_MIB = 1024;
  private static final Duration CALL_DEADLINE = Duration.ofSeconds(20);

  /** The default shutdown.timeout, plus time for the JVM to exit. */
  private static final Duration STOP_TIMEOUT = Duration.ofSeconds(25);

  private final Testbed testbed;
  private final LocalCluster cluster;
  private final @Nullable PoweredCluster power;
  private final NodeSettings settings;
  private boolean runsPreviousRelease;

  /** Starts the nodes and registers them with the testbed for cleanup. */
  Brokers(Testbed testbed, NodeSettings settings, Random random) {
    this.testbed = testbed;
    this.settings = settings;
    this.runsPreviousRelease = testbed.plan.operations.contains(Operation.UPGRADE);
    Path launcher =
        runsPreviousRelease ? ServerProgram.previousRelease() : testbed.plan.launcher.get();
    IntFunction<String> yaml = runsPreviousRelease ? settings::ofPreviousRelease : settings::of;
    ClusterSpec spec = new ClusterSpec(INITIAL_NODES, testbed.plan.shards, "");
    Function<UnaryOperator<NodePlace>, LocalCluster> starter =
        onDisk ->
            LocalCluster.startBuild(
                launcher, spec, testbed.directory, testbed.logs(), partitionable(onDisk), yaml);
    if (testbed.plan.cutsPower()) {
      power = testbed.own(new PoweredCluster(testbed.directory, testbed.logs(), random, starter));
      cluster = power.nodes();
    } else {
      power = null;
      cluster = testbed.own(starter.apply(this::onOrdinaryDisk));
    }
  }

  private UnaryOperator<NodePlace> partitionable(UnaryOperator<NodePlace> onDisk) {
    return testbed.plan.faults.contains(Fault.PARTITION)
        ? place -> Firewall.withOwnGroup(onDisk.apply(place))
        : onDisk;
  }

  private NodePlace onOrdinaryDisk(NodePlace place) {
    if (testbed.plan.leakChart == null) {
      return place.withCommandPrefix(testbed.plan.commandPrefix);
    }
    LoopDisk disk = LoopDisk.mountAt(place.dataDirectory(), SMALL_DISK_MIB);
    testbed.<AutoCloseable>own(disk::unmount);
    return place.withDataDirectory(disk.mount().resolve("data"));
  }

  LocalCluster cluster() {
    return cluster;
  }

  /** Returns the power failure injector. Available only if the plan includes power failures. */
  PoweredCluster power() {
    return Objects.requireNonNull(power);
  }

  List<Integer> all() {
    return IntStream.rangeClosed(1, cluster.size()).boxed().toList();
  }

  /** Returns a random node. Excludes node 1 during a leak check, as a restart would hide leaks. */
  int pick(Random random) {
    return random.nextInt(testbed.plan.leakChart == null ? 1 : 2, cluster.size() + 1);
  }

  /** Returns the nodes that should have a replica of a shard. */
  List<Integer> holdersOf(int shard) {
    List<String> ids =
        cluster.describeCluster(cluster.leaderOf(0)).getShards(shard).getReplicasList();
    return all().stream().filter(n -> ids.contains(cluster.node(n).id())).toList();
  }

  /** Adds a node that runs the current build, and waits until it is ready. */
  void add() {
    cluster.add(
        partitionable(power == null ? this::onOrdinaryDisk : power::onNewDisk),
        settings.of(cluster.size() + 1));
  }

  /** Adds settings for the next start of every node. */
  void configureAll(String yaml) {
    all().forEach(n -> cluster.configure(n, NodeSettings.merge(List.of(settings.of(n), yaml))));
  }

  /** Returns whether messages are evicted during a run. The default local retention is hours. */
  boolean evictsMessages() {
    return settings.of(1).contains("localRetention:");
  }

  /** Shuts a node down gracefully. */
  void stop(int n) {
    BrokerProcess node = cluster.node(n);
    node.terminate();
    int exitCode = node.awaitEnd(STOP_TIMEOUT);
    testbed.report.require(
        exitCode == 0, node.id() + " exited with code " + exitCode + " after SIGTERM");
  }

  void killAndErase(int n) {
    cluster.node(n).kill();
    if (power == null) {
      DirectoryTree.delete(cluster.node(n).place().dataDirectory());
    } else {
      power.replaceDisk(n);
    }
  }

  boolean runsPreviousRelease() {
    return runsPreviousRelease;
  }

  /** Upgrades all nodes to the current build with a rolling restart. */
  void upgrade() {
    restartAll(ServerProgram.launcher(), settings::of);
    runsPreviousRelease = false;
  }

  /** Makes the stopped nodes start with the current build, if they ran the previous release. */
  void installCurrentBuild() {
    if (runsPreviousRelease) {
      all().forEach(n -> cluster.node(n).install(ServerProgram.launcher()));
      runsPreviousRelease = false;
    }
  }

  /** Returns all nodes to the previous release with a rolling restart. */
  void rollBack() {
    restartAll(ServerProgram.previousRelease(), settings::ofPreviousRelease);
    runsPreviousRelease = true;
  }

  private void restartAll(Path launcher, IntFunction<String> yaml) {
    for (int n : all()) {
      BrokerProcess node = cluster.node(n);
      stop(n);
      testbed.workloads(PublishWorkload.class).forEach(Run::awaitProgress);
      node.install(launcher);
      cluster.configure(n, yaml.apply(n));
      testbed.restart(n);
      cluster.awaitAllReplicas();
    }
  }

  /** Starts a split. The request is idempotent, and fails while shard 0 has no leader. */
  void requestSplit(int shards) {
    ChangeClusterRequest split = ChangeClusterRequest.newBuilder().setSplit(shards).build();
    Wait.untilNodeReports(
        "the cluster accepts the split",
        () ->
            cluster.client(1).admin(CALL_DEADLINE).changeCluster(split).getTargetShards()
                == shards);
  }

  /** Waits until all shards exist, and every replica has deleted the subjects of other shards. */
  void awaitSplit(int shards) {
    Wait.until(
        shards + " shards are pruned",
        () -> {
          List<Replica> replicas = replicas();
          return replicas.size() == shards * INITIAL_NODES
              && replicas.stream().noneMatch(Replica::getPruning);
        });
    cluster.awaitAllReplicas();
  }

  /** Waits until the nodes' replica counts, and their leader counts, differ by at most one. */
  void awaitBalanced() {
    Wait.until(
        "the replicas and leaders are balanced",
        () ->
            isBalanced(replica -> true)
                && isBalanced(replica -> replica.getRole() == Replica.Role.LEADER));
  }

  private boolean isBalanced(Predicate<Replica> counted) {
    var counts =
        all().stream()
            .mapToLong(n -> cluster.replicas(n).stream().filter(counted).count())
            .summaryStatistics();
    return counts.getMax() - counts.getMin() <= 1;
  }

  void awaitArchived() {
    Wait.until(
        "the archive backlog is empty",
        () -> {
          List<Replica> replicas = replicas();
          return !replicas.isEmpty()
              && replicas.stream().allMatch(replica -> replica.getArchiveBacklogMessages() == 0);
        });
  }

  /** Returns the replicas of all nodes that respond. */
  List<Replica> replicas() {
    return all().stream().flatMap(n -> cluster.replicas(n).stream()).toList();
  }

  /**
   * Returns the log lines about quarantined replicas. No injected fault should cause a quarantine.
   */
  List<String> quarantines() {
    return all().stream()
        .flatMap(n ->
            cluster
                .node(n)
                .log()
                .lines()
                .filter(line -> line.contains("replica taken out of service"))
                .map(line -> "n" + n + ": " + line))
        .toList();
  }
}
