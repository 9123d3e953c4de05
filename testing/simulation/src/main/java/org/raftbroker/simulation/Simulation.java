package org.raftbroker.simulation;

import static java.time.Duration.ofMillis;
import static java.time.Duration.ofSeconds;
import static java.util.Objects.requireNonNull;

import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.SortedMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.rocksdb.RocksShardStore;

/**
 * The simulation of one seed: a cluster starts, works under faults, recovers, finishes its work and
 * becomes idle.
 */
final class Simulation {
  private static final Duration FAULTS = ofSeconds(20);

  /**
   * The timeout for finishing all work after the last fault. Allows for a lease expiry, clock skew,
   * and all attempts of a few poison messages.
   */
  private static final Duration PROGRESS = ofSeconds(90);

  /** The idle phase's duration. Leaders unload a group after one minute without workers. */
  private static final Duration IDLE = ofSeconds(75);

  /** The time until leaders stop waiting for the workers that the operator has restarted. */
  private static final Duration SESSIONS = ofSeconds(11);

  /**
   * The maximum number of subjects in memory. Allows for two groups on a leader of two shards, each
   * with about 150 idle and 150 busy subjects.
   */
  private static final int MAX_SUBJECTS = 600;

  /**
   * The number of extra objects allowed per class, node and new shard. Covers, for example, timers
   * that only additional shards need.
   */
  private static final int SPLIT_OBJECTS = 3;

  /** Every fourth seed runs with the archive enabled. */
  private static final int SEEDS_PER_ARCHIVE = 4;

  /** Every second seed has event-sourced writers. */
  private static final int SEEDS_PER_WRITERS = 2;

  /**
   * The result of a seed.
   *
   * @param digest the SHA-256 of the trace
   * @param paths the {@link Plane#paths} that the seed took
   * @param failure the failure, or null if every guarantee held
   */
  record Result(long seed, String digest, Set<Enum<?>> paths, @Nullable Throwable failure) {}

  private final World world;
  private final Cluster cluster;
  private final Clients clients;

  private Simulation(Cluster cluster) {
    this.world = cluster.world;
    this.cluster = cluster;
    this.clients = new Clients(cluster);
  }

  /** Simulates one seed on the calling thread, passing each trace line to {@code trace}. */
  static Result run(long seed, Consumer<String> trace) {
    World world = new World(seed, trace);
    try (ErrorLog log = new ErrorLog();
        ScratchDirectory directory = new ScratchDirectory();
        Cluster cluster = new Cluster(world, directory.path, seed % SEEDS_PER_ARCHIVE == 0)) {
      Throwable failure = null;
      try {
        new Simulation(cluster).run(seed % SEEDS_PER_WRITERS == 0);
        Violation.unless(log.errors.isEmpty(), "a node logs an error", log.errors);
      } catch (AssertionError | RuntimeException e) {
        failure = e;
      }
      return world.result(failure);
    }
  }

  private void run(boolean hasWriters) {
    cluster.nodes.forEach(Node::start);
    world.run(ofSeconds(5));
    clients.createGroups();
    world.run(ofSeconds(6));
    SortedMap<String, Integer> idle = memory();

    if (hasWriters) {
      clients.startWriters();
    }
    workUnderFaults();
    awaitProgress();

    clients.stop();
    world.run(IDLE);
    checkNothingIsLeft(idle);
    checkNoRowsAreLeft();
    cluster.nodes.forEach(node -> node.stores().forEach(Simulation::checkIsPruned));
  }

  private boolean isSplit() {
    return cluster.nodes.stream()
        .map(Node::stores)
        .allMatch(stores ->
            stores.size() == cluster.targetShards
                && stores.stream().noneMatch(store -> store.reader().split().isPruning()));
  }

  private static void checkIsPruned(RocksShardStore store) {
    List<Subject> all = store.view().allSubjects("", Integer.MAX_VALUE);
    Violation.unless(
        all.stream().allMatch(store.reader().split().range()::contains),
        "a foreign subject is left",
        all);
  }

  private void workUnderFaults() {
    Faults faults = new Faults(cluster, clients);
    clients.start();
    for (long endNanos = world.nanos() + FAULTS.toNanos(); world.nanos() < endNanos; ) {
      world.run(world.between(0, 3_000));
      checkBounds();
      faults.injectOne(1);
    }
    faults.end();
    clients.endFaults();
    // Wait out the longest fault, the requests that it has delayed, and an election.
    world.run(ofMillis(Faults.MAX_MILLIS).plusSeconds(10));
    world.trace("faults are over");
  }

  private void awaitProgress() {
    clients.repair();
    if (!world.runUntil(PROGRESS, () -> isSplit() && clients.unfinished().isEmpty())) {
      throw new Violation("work is not finished after the faults", clients.unfinished(), isSplit());
    }
    if (world.chance(0.25)) {
      world.run(SESSIONS);
      new Scenarios(cluster, clients).runAny();
    }
  }

  private void checkNoRowsAreLeft() {
    if (clients.cleansUp && cluster.tier != null) {
      var left =
          cluster.tier.archive.subjects().stream()
              .filter(name -> name.startsWith(Clients.CLEANED))
              .toList();
      Violation.unless(left.isEmpty(), "a finished subject stays in the archive", left);
    }
    for (Node node : clients.cleansUp ? cluster.nodes : List.<Node>of()) {
      node.stores()
          .forEach(store -> {
            var left = store.reader().subjects(Clients.CLEANED, "", 9);
            Violation.unless(left.isEmpty(), "a finished subject keeps its rows", left);
          });
    }
  }

  private void checkBounds() {
    for (Node node : cluster.nodes) {
      SortedMap<String, Integer> objects = Heap.count(node.engine().parts());
      int subjects =
          objects.getOrDefault("OrderedQueue", 0) + objects.getOrDefault("UnorderedQueue", 0);
      Violation.unless(
          subjects <= MAX_SUBJECTS * Math.max(1, cluster.shards() / 2),
          "too many subjects are in memory",
          node.id,
          subjects);
    }
  }

  private void checkNothingIsLeft(SortedMap<String, Integer> idle) {
    // Raise the memory limit for each new shard and for the record that its parent keeps.
    int growth = cluster.shards() / cluster.first.count();
    int perSplits = SPLIT_OBJECTS * Node.IDS.size() * (cluster.shards() - cluster.first.count());
    memory()
        .forEach((what, count) ->
            Violation.unless(
                count <= growth * idle.getOrDefault(what, 0) + perSplits,
                "memory is not freed",
                what,
                count,
                "before the work",
                idle.getOrDefault(what, 0)));
  }

  /**
   * Counts the objects and the timers of all nodes. Takes the minimum of several samples, because
   * idle nodes also do background work.
   */
  private SortedMap<String, Integer> memory() {
    SortedMap<String, Integer> minimum = null;
    for (int moment = 0; moment < 3; moment++) {
      world.run(ofMillis(130));
      SortedMap<String, Integer> now =
          Heap.count(cluster.nodes.stream().map(node -> node.engine().parts()).toList());
      now.put("timers", cluster.nodes.stream().mapToInt(node -> node.process().tasks()).sum());
      SortedMap<String, Integer> before = minimum;
      now.replaceAll(
          (what, count) -> before == null ? count : Math.min(count, before.getOrDefault(what, 0)));
      minimum = now;
    }
    return requireNonNull(minimum);
  }
}
