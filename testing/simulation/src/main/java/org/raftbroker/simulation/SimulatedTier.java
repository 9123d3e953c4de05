package org.raftbroker.simulation;

import static java.time.Duration.ofMillis;

import java.time.Duration;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Predicate;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.SharedArchive;
import org.raftbroker.raft.archive.ArchiveConfig;
import org.raftbroker.raft.archive.ArchiveContext;
import org.raftbroker.raft.archive.ArchiveObserver;
import org.raftbroker.raft.archive.Ownership;
import org.raftbroker.raft.archive.ShardTier;
import org.raftbroker.raft.archive.Waiter;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.read.ReadAheadCache;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.Catalog;
import org.raftbroker.storage.Catalog.ArchiveStep;
import org.raftbroker.storage.Catalog.ArchivedShard;
import org.raftbroker.storage.Catalog.ArchivedSubject;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.Incarnation;
import org.raftbroker.storage.LostRange;
import org.raftbroker.storage.RecoveryTables;
import org.raftbroker.time.Scheduler;

/**
 * Runs the real archiver, resynchronizer and evictor of each shard against a {@link
 * SimulatedArchive}. The cluster starts with embedded storage, and enables the archive at a random
 * time. This class also acts as a stub catalog that accepts all writes.
 */
final class SimulatedTier implements Catalog, Ownership, ArchiveObserver {
  final SimulatedArchive archive;

  private final World world;
  private final ArchiveConfig config;
  private final long budgetBytes;
  private final long enabledNanos;
  private final Map<String, ShardTier> tiers = new TreeMap<>();

  SimulatedTier(World world) {
    this.world = world;
    this.archive = new SimulatedArchive(world);
    this.config =
        new ArchiveConfig(
            true,
            Long.MAX_VALUE,
            ofMillis(300),
            world.between(0, 5_000),
            ofMillis(3_000),
            200,
            1 << 20);
    this.budgetBytes = world.chance(0.7) ? 0 : Long.MAX_VALUE;
    this.enabledNanos = world.between(0, 20_000).toNanos();
  }

  SharedArchive forShards(Scheduler timer) {
    return new SharedArchive(archive, config.maxBacklogBytes(), new ReadAheadCache(1 << 20, timer));
  }

  /** Starts the archive tasks of a shard, which end with the node's process. */
  void start(Node node, ReplicatedShard shard) {
    SimulatedProcess process = node.process();
    var context =
        new ArchiveContext(
            archive,
            this,
            this,
            config,
            64 << 20,
            number -> true,
            number -> node.millis() - 1_000, // the age of the metadata snapshot
            node::millis, // simulates a recent backup, which defers removals
            anyShard -> budgetBytes,
            node::millis,
            new NestedWait(process),
            this);
    ShardTier tier = new ShardTier(shard, context, process.main.tasks());
    tiers.put(node.id + "-" + shard.number(), tier);
    world.after(ofMillis(1), () -> step(process, shard, tier));
  }

  /** Returns the losses that any node reports. */
  List<LostRange> lost() {
    return tiers.values().stream()
        .flatMap(tier -> tier.status().lost().stream())
        .distinct()
        .toList();
  }

  private void step(SimulatedProcess process, ReplicatedShard shard, ShardTier tier) {
    long waitNanos = ofMillis(100).toNanos();
    if (process.isRunning()
        && shard.status().leads()
        && shard.reader().level() < FeatureLevel.ISOLATION) {
      var _ = shard.writer().propose(Command.raiseLevel(FeatureLevel.ISOLATION));
    } else if (process.isRunning() && shard.status().servesLocally()) {
      waitNanos = tier.step();
      var _ = Thread.interrupted(); // clear the flag set by a simulated kill
    }
    if (process.isAlive()) {
      world.after(
          Duration.ofNanos(Math.max(waitNanos, 0)).plusMillis(1), () -> step(process, shard, tier));
    }
  }

  /**
   * Simulates blocking by running other events until the wait is over and the process is running.
   */
  private final class NestedWait implements Waiter {
    private final SimulatedProcess process;

    NestedWait(SimulatedProcess process) {
      this.process = process;
    }

    @Override
    public long nanoTime() {
      return process.main.nanoTime();
    }

    @Override
    public void await(CompletableFuture<?> result, Duration timeout)
        throws InterruptedException, ExecutionException, TimeoutException {
      long endNanos = world.nanos() + timeout.toNanos();
      world.runWhile(() ->
          process.isAlive()
              && (!process.isRunning() || (!result.isDone() && world.nanos() < endNanos)));
      if (!process.isAlive()) {
        throw new InterruptedException();
      }
      result.get(0, TimeUnit.NANOSECONDS);
    }
  }

  @Override
  public boolean isEnabledEverywhere() {
    return world.nanos() >= enabledNanos;
  }

  @Override
  public boolean claim(boolean isNew) {
    return true;
  }

  @Override
  public String archiveId() {
    return "simulated";
  }

  @Override
  public void claim(String archiveId) {}

  @Override
  public boolean isClaimedBy(String archiveId) {
    return true;
  }

  @Override
  public Optional<ArchivedShard> shard(int shard) {
    return Optional.empty();
  }

  @Override
  public void open(int shard, Incarnation incarnation) {}

  @Override
  public void record(ArchiveStep step) {}

  @Override
  public boolean resynchronize(
      int shard,
      HashRange range,
      ArchiveState state,
      long nowMillis,
      long recoveryPointMillis,
      Iterator<Page> pages,
      Predicate<Subject> isForgotten) {
    return false;
  }

  @Override
  public void raiseLevel(int level) {}

  @Override
  public void requireRestorable(String archiveId, boolean takesOver) {}

  @Override
  public RecoveryTables recoveryTables() {
    throw new UnsupportedOperationException("the simulation has no recoveries");
  }

  @Override
  public List<ArchivedSubject> subjects(int shard, String afterName, int limit) {
    return List.of();
  }

  @Override
  public Map<Subject, List<Changes.ReservedRange>> reserved(List<Subject> subjects) {
    return Map.of();
  }

  @Override
  public void onArchived(int shard, int messages, long bytes, long nanos) {
    world.trace("shard", shard, "archives", messages);
  }

  @Override
  public void onArchiveFailure(int shard) {}

  @Override
  public void close() {}
}
