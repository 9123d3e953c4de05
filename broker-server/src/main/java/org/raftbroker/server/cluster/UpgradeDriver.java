package org.raftbroker.server.cluster;

import java.time.Duration;
import java.time.InstantSource;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BooleanSupplier;
import java.util.function.IntConsumer;
import java.util.function.IntPredicate;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.metadata.Levels;
import org.raftbroker.cluster.upgrade.Upgrade;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.raft.Shards;
import org.raftbroker.raft.command.Command;
import org.raftbroker.storage.ArchiveException;
import org.raftbroker.time.Scheduler;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the finalization timer, and raises the archive and all shards to the map's target feature
 * level. Active on the node that leads the shard that stores the map. Each step is idempotent, so
 * the next leader can resume from the map alone. The background task may block.
 */
public final class UpgradeDriver {
  private static final Logger log = LoggerFactory.getLogger(UpgradeDriver.class);

  private static final Duration PERIOD = Duration.ofSeconds(1);
  private static final long CHANGE_SECONDS = 15;

  /**
   * The retry delay after a failure. It limits log volume, because each migration attempt logs
   * heavily.
   */
  private static final Duration PAUSE = Duration.ofSeconds(5);

  private final UpgradeConfig config;
  private final MapEditor editor;
  private final BooleanSupplier leadsTheMap;
  private final Shards shards;
  private final IntConsumer raiseArchive;
  private final IntPredicate isArchiveBelow;
  private final InstantSource clock;
  private final LongSupplier nanoClock;

  // The feature level that this node has raised the cluster to. Each new leader repeats the
  // operation once, because a database may have been restored to a lower level.
  private int raisedTo = FeatureLevel.FIRST;
  private long failedNanos;
  private volatile @Nullable ExecutionException failure;

  /**
   * Creates the driver, which is idle until {@link #start} is called.
   *
   * @param raiseArchive migrates the shared databases, if any, to a feature level; blocks
   * @param isArchiveBelow whether a database has lost a migration, which must then be repeated
   */
  public UpgradeDriver(
      UpgradeConfig config,
      MapEditor editor,
      BooleanSupplier leadsTheMap,
      Shards shards,
      IntConsumer raiseArchive,
      IntPredicate isArchiveBelow,
      InstantSource clock,
      LongSupplier nanoClock) {
    this.config = config;
    this.editor = editor;
    this.leadsTheMap = leadsTheMap;
    this.shards = shards;
    this.raiseArchive = raiseArchive;
    this.isArchiveBelow = isArchiveBelow;
    this.clock = clock;
    this.nanoClock = nanoClock;
  }

  public void start(Scheduler maintenance) {
    maintenance.repeat("upgrade", PERIOD, PERIOD, this::step);
  }

  /**
   * Returns a human-readable reason why the target level cannot be reached, or null if nothing has
   * failed.
   */
  public @Nullable String problem() {
    ExecutionException last = failure;
    return last == null ? null : last.getMessage();
  }

  /** Runs the next upgrade step immediately, if a step is due. Thread-safe; may block. */
  public synchronized void step()
      throws InterruptedException, ExecutionException, TimeoutException {
    ClusterMap map = editor.current().map();
    Levels levels = map.levels();
    if (!leadsTheMap.getAsBoolean() || !editor.current().isKnown() || !levels.isSupported()) {
      raisedTo = FeatureLevel.FIRST;
      failure = null;
      return;
    }
    ExecutionException last = failure;
    if (last != null && nanoClock.getAsLong() - failedNanos < PAUSE.toNanos()) {
      throw last;
    }
    try {
      if (Math.min(levels.level(), raisedTo) < levels.target()
          || isArchiveBelow.test(levels.target())) {
        raise(levels.target());
      } else if (!timed(map).equals(map)) {
        runTimer();
      }
      failure = null;

    } catch (ExecutionException | TimeoutException | ArchiveException e) {
      failed(e);
      throw e;
    }
  }

  private void failed(Exception e) {
    Throwable cause = e instanceof ExecutionException ? e.getCause() : e;
    String why =
        "the upgrade cannot continue: "
            + (cause == null || cause.getMessage() == null
                ? "a shard is not responding"
                : cause.getMessage());
    failure = new ExecutionException(why, e);
    failedNanos = nanoClock.getAsLong();
  }

  private ClusterMap timed(ClusterMap map) {
    return Upgrade.timed(map, config.finalizeAfter(), clock.millis());
  }

  private void runTimer() throws InterruptedException, ExecutionException, TimeoutException {
    Levels levels = await(editor.change(this::timed)).levels();
    if (levels.level() < levels.target()) {
      log.atInfo().log("upgrade.finalizeAfter has passed; a rollback is no longer possible");
    }
  }

  private void raise(int level) throws InterruptedException, ExecutionException, TimeoutException {
    raiseArchive.accept(level);
    // Include shards created by a concurrent split, which may have been copied before the parent's
    // feature level was raised.
    for (int shard = 0; shard < shards.all().size(); shard++) {
      await(shards.get(shard).submit(Command.raiseLevel(level)));
    }
    // Update the map last, because nodes use the level's features as soon as they see it in the
    // map.
    await(editor.change(map -> map.withLevels(map.levels().reached(level))));
    raisedTo = level;
    log.atInfo()
        .addKeyValue("featureLevel", level)
        .log("all shards have reached the feature level");
  }

  private static <T> T await(CompletableFuture<T> change)
      throws InterruptedException, ExecutionException, TimeoutException {
    return change.get(CHANGE_SECONDS, TimeUnit.SECONDS);
  }
}
