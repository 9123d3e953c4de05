package org.raftbroker.server.cluster;

import java.time.Duration;
import java.time.InstantSource;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BooleanSupplier;
import java.util.function.IntConsumer;
import org.raftbroker.raft.Shard;
import org.raftbroker.raft.command.Command.RaiseLevel;
import org.raftbroker.raft.placement.ClusterMap;
import org.raftbroker.raft.placement.Levels;
import org.raftbroker.raft.placement.Upgrade;
import org.raftbroker.storage.ArchiveException;
import org.raftbroker.time.Scheduler;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the timer of an upgrade, and brings the archive and all shards to the map's target level.
 * Active on the node that leads the shard with the map. Each step may be repeated, so the next
 * leader continues from the map. Its task may block.
 */
public final class UpgradeDriver {
  private static final Logger log = LoggerFactory.getLogger(UpgradeDriver.class);

  private static final Duration PERIOD = Duration.ofSeconds(1);
  private static final long CHANGE_SECONDS = 15;

  private final UpgradeConfig config;
  private final MapEditor editor;
  private final BooleanSupplier leadsTheMap;
  private final List<? extends Shard> shards;
  private final IntConsumer raiseArchive;
  private final InstantSource clock;

  private String lastProblem = "";

  /**
   * Creates the driver; {@link #start} begins.
   *
   * @param raiseArchive migrates the shared databases to a level, if the cluster has any; blocks
   */
  public UpgradeDriver(
      UpgradeConfig config,
      MapEditor editor,
      BooleanSupplier leadsTheMap,
      List<? extends Shard> shards,
      IntConsumer raiseArchive,
      InstantSource clock) {
    this.config = config;
    this.editor = editor;
    this.leadsTheMap = leadsTheMap;
    this.shards = List.copyOf(shards);
    this.raiseArchive = raiseArchive;
    this.clock = clock;
  }

  public void start(Scheduler upkeep) {
    upkeep.every(PERIOD, PERIOD, this::step);
  }

  /** Takes the next step now, if one is due. Any thread; may block. */
  public synchronized void step() {
    ClusterMap map = editor.current().map();
    Levels levels = map.levels();
    if (!leadsTheMap.getAsBoolean() || !editor.current().isKnown() || !levels.isSupported()) {
      return;
    }
    try {
      if (levels.level() < levels.target()) {
        raise(levels.target());
      } else if (!timed(map).equals(map)) {
        await(editor.change(this::timed));
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    } catch (ExecutionException | TimeoutException | ArchiveException e) {
      if (!e.toString().equals(lastProblem)) {
        lastProblem = e.toString();
        log.atWarn().addKeyValue("why", lastProblem).log("the upgrade cannot continue; retrying");
      }
    }
  }

  private ClusterMap timed(ClusterMap map) {
    return Upgrade.timed(map, config.finalizeAfter(), clock.millis());
  }

  private void raise(int level) throws InterruptedException, ExecutionException, TimeoutException {
    raiseArchive.accept(level);
    for (Shard shard : shards) {
      await(shard.submit(new RaiseLevel(level)));
    }
    // Last, because nodes use the level's features as soon as they see it in the map.
    await(editor.change(map -> map.withLevels(map.levels().reached(level))));
    log.atInfo().addKeyValue("featureLevel", level).log("feature level raised");
  }

  private static void await(CompletableFuture<?> change)
      throws InterruptedException, ExecutionException, TimeoutException {
    change.get(CHANGE_SECONDS, TimeUnit.SECONDS);
  }
}
