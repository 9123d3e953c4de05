package org.raftbroker.server.restore;

import com.google.common.hash.Hashing;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.raftbroker.message.HashRange;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.ReplicatedShards;
import org.raftbroker.raft.archive.Waiter;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.Catalog;
import org.raftbroker.storage.RecoveryTables;
import org.raftbroker.storage.RecoveryTables.Snapshot;
import org.raftbroker.time.BackgroundTask;
import org.raftbroker.time.Scheduler;

/**
 * Saves the metadata that a recovery needs in addition to the catalog's subjects: groups, cursors,
 * dead letters, retention policies and the cluster map with its access policy. Each node does this
 * for the shards that it leads, and sends heartbeats for those shards.
 *
 * <p>A snapshot becomes current only when the databases have every earlier message of every shard.
 * A restored settlement or removal therefore never lacks a message that was published before it,
 * which makes the restore a consistent cut (Chandy and Lamport, 1985).
 */
public final class MetadataSnapshots {
  static final Duration HEARTBEAT_TIMEOUT = Duration.ofSeconds(20);

  private static final Duration PERIOD = Duration.ofSeconds(5);
  private static final Duration STEP_PERIOD = Duration.ofMillis(2_500);
  private static final Duration SNAPSHOT_TIMEOUT = Duration.ofMinutes(10);

  /**
   * The pause between snapshot rounds, as a multiple of the last round's duration. The pause is
   * capped at {@link #MAX_PAUSE}.
   */
  private static final int PAUSE_FACTOR = 30;

  private static final Duration MAX_PAUSE = Duration.ofMinutes(2);

  /** The tolerated difference between the leaders' clocks. */
  private static final long SKEW_MILLIS = 1_000;

  private final ReplicatedShards shards;
  private final Catalog catalog;
  private final RecoveryTables tables;
  private final HistoryCheck history;
  private final Supplier<String> archiveId;
  private final LongSupplier clockMillis;
  private final Waiter waiter;
  private final Map<Integer, Long> currentLogMillis = new ConcurrentHashMap<>();

  // Confined to the snapshot task.
  private final Map<ReplicatedShard, Pending> pending = new HashMap<>();
  private long dueNanos;

  /**
   * A snapshot whose pages are stored, but which a restore must not use yet.
   *
   * @param logMillis the log time before which it contains all changes
   * @param logIndex the last entry whose changes it may contain
   */
  private record Pending(Snapshot snapshot, OptionalLong term, long logMillis, long logIndex) {}

  public MetadataSnapshots(
      ReplicatedShards shards,
      Catalog catalog,
      HistoryCheck history,
      Supplier<String> archiveId,
      LongSupplier clockMillis,
      Waiter waiter) {
    this.shards = shards;
    this.catalog = catalog;
    this.tables = catalog.recoveryTables();
    this.history = history;
    this.archiveId = archiveId;
    this.clockMillis = clockMillis;
    this.waiter = waiter;
    this.dueNanos = waiter.nanoTime();
  }

  /**
   * Starts the snapshot and heartbeat tasks. Both may block, and run until the scheduler shuts
   * down.
   */
  public void start(Scheduler scheduler) {
    scheduler.repeat("catalog-heartbeat", PERIOD, PERIOD, this::sendHeartbeats);
    BackgroundTask task =
        scheduler.tasks().register("metadata-snapshot").withTimeout(SNAPSHOT_TIMEOUT);
    scheduler.every(STEP_PERIOD, STEP_PERIOD, () -> task.run(this::step));
  }

  /**
   * Returns a log time before which a shard's current snapshot contains all changes; 0 if unknown.
   * Thread-safe.
   */
  public long logMillis(int shard) {
    return currentLogMillis.getOrDefault(shard, 0L);
  }

  /**
   * Sends heartbeats for the shards that this node leads, and returns the shards that still own
   * their catalog rows. A fenced cluster sends none, so that it does not block a restore.
   */
  private List<ReplicatedShard> sendHeartbeats() {
    List<ReplicatedShard> led =
        shards.all().stream()
            .filter(shard -> shard.status().leads() && HistoryCheck.ownsArchive(shard))
            .toList();
    if (led.isEmpty()
        || history.isFenced()
        || archiveId.get().isEmpty()
        || !catalog.isClaimedBy(archiveId.get())) {
      return List.of();
    }
    return led.stream()
        .filter(shard -> tables.heartbeat(shard.number(), shard.reader().archive().incarnation()))
        .toList();
  }

  /**
   * Advances the recovery points of idle shards, completes pending snapshots, and takes new ones.
   * Blocks.
   */
  public void step() throws InterruptedException {
    long confirmedMillis = clockMillis.getAsLong() - SKEW_MILLIS;
    List<ReplicatedShard> led =
        ReadBarriers.await(
            sendHeartbeats().stream().filter(shard -> history.mayWrite(shard.number())).toList(),
            waiter);
    pending.keySet().retainAll(led);
    for (ReplicatedShard shard : led) {
      ArchiveState archive = shard.reader().archive();
      if (archive.backlogMessages() == 0) {
        tables.advanceRecoveryPoint(shard.number(), archive, confirmedMillis);
      }
    }
    long archivedMillis = pending.isEmpty() ? 0 : archivedMillis();
    led.forEach(shard -> complete(shard, archivedMillis));

    long startNanos = waiter.nanoTime();
    if (startNanos - dueNanos >= 0) {
      led.forEach(shard -> pending.computeIfAbsent(shard, same -> take(shard, confirmedMillis)));
      dueNanos =
          waiter.nanoTime()
              + Math.min(MAX_PAUSE.toNanos(), PAUSE_FACTOR * (waiter.nanoTime() - startNanos));
    }
  }

  /** Returns the time up to which the databases have the messages of all shards. */
  private long archivedMillis() {
    long[] points = new long[shards.layout().count()];
    tables.positions().stream()
        .filter(position -> position.shard() < points.length)
        .forEach(position -> points[position.shard()] = position.timeMillis());
    return Arrays.stream(points).min().orElseThrow();
  }

  private void complete(ReplicatedShard shard, long archivedMillis) {
    Pending next = pending.remove(shard);
    if (next == null
        || !next.term.equals(shard.status().leadingTerm())
        || !next.snapshot.range().equals(range(shard))) {
      return; // another leader may have saved a newer snapshot, or a split may have hidden rows
    }
    if (archivedMillis < next.snapshot.takenAtMillis() + SKEW_MILLIS
        || shard.reader().backlog(-1, 1, 1).stream()
            .anyMatch(run -> run.logIndex() <= next.logIndex)) {
      pending.put(shard, next);
      return;
    }
    tables.save(next.snapshot, shard.reader().archive().incarnation());
    currentLogMillis.put(shard.number(), next.logMillis);
  }

  private HashRange range(ReplicatedShard shard) {
    return new HashRange(
        shard.number(),
        Math.max(shards.layout().first(), shard.reader().split().range().modulus()));
  }

  private Pending take(ReplicatedShard shard, long confirmedMillis) {
    OptionalLong term = shard.status().leadingTerm();
    HashRange range = range(shard);
    long logMillis = shard.reader().lastTimeMillis();
    Set<String> existing = tables.pageHashes(range);
    List<String> hashes = new ArrayList<>();
    MetadataPages.read(
        shard.reader(),
        page -> {
          byte[] content = page.toByteArray();
          String hash = Hashing.sha256().hashBytes(content).toString();
          if (!existing.contains(hash)) {
            tables.putPage(range, hash, content);
          }
          hashes.add(hash);
        });
    return new Pending(
        new Snapshot(range, clockMillis.getAsLong(), hashes),
        term,
        logMillis < confirmedMillis
            ? logMillis + 1
            : logMillis, // a recent millisecond may get more entries
        shard.status().replica().appliedIndex());
  }
}
