package org.raftbroker.server.restore;

import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeoutException;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.HashRange;
import org.raftbroker.raft.ApplyListener;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.ReplicatedShards;
import org.raftbroker.raft.archive.Waiter;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.Catalog;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.Incarnation;
import org.raftbroker.storage.LegacyFormat;
import org.raftbroker.storage.RecoveryTables;
import org.raftbroker.storage.RecoveryTables.Snapshot;
import org.raftbroker.time.BackgroundTask;
import org.raftbroker.time.BackgroundTasks;
import org.raftbroker.time.Scheduler;

/**
 * Saves the metadata that a recovery needs in addition to the catalog's subjects: groups, cursors,
 * dead letters, retention policies and the cluster map with its access policy. Each node does this
 * for the shards that it leads, and sends heartbeats for those shards.
 *
 * <p>A snapshot becomes current only when the databases have every earlier message of every shard.
 * A restored settlement or removal therefore never lacks a message that was published before it,
 * which makes the restore a consistent cut (Chandy and Lamport, 1985).
 *
 * <p>From feature level 6, a leader scans a shard once, and then saves only the changes. It scans
 * again when the changes add up to the size of the scan, or when they outgrow their memory.
 */
public final class MetadataSnapshots implements ApplyListener {
  static final Duration HEARTBEAT_TIMEOUT = Duration.ofSeconds(20);

  private static final Duration PERIOD = Duration.ofSeconds(5);
  private static final Duration STEP_PERIOD = Duration.ofMillis(2_500);
  private static final Duration APPLY_TIMEOUT = Duration.ofSeconds(5);

  /** The time for a snapshot to be taken and to become current, apart from scans and pauses. */
  private static final Duration DEADLINE = Duration.ofMinutes(2);

  /** How long a replaced base is kept for a recovery drill that may be reading it. */
  private static final Duration DRILL_TIME = Duration.ofMinutes(2);

  /**
   * The pause between rounds of scans, as a multiple of the last round's duration, up to a limit.
   */
  private static final int PAUSE_FACTOR = 30;

  private static final Duration MAX_PAUSE = Duration.ofMinutes(2);

  /** The average rate at which bases are rewritten to erase deleted data before its deadline. */
  private static final long ERASURE_BYTES_PER_SECOND = 1_024;

  /** The tolerated difference between the leaders' clocks. */
  private static final long SKEW_MILLIS = 1_000;

  private final ReplicatedShards shards;
  private final Catalog catalog;
  private final RecoveryTables tables;
  private final HistoryCheck history;
  private final Supplier<String> archiveId;
  private final LongSupplier clockMillis;
  private final Waiter waiter;

  private final Limits limits;
  private final BackgroundTasks tasks;
  private final List<ShardTask> shardTasks;

  private volatile boolean needsMigration;

  // Confined to the snapshot task.
  private long scanDueNanos;
  private long lastRoundNanos;
  private long roundStartNanos;

  /**
   * The settings that apply to snapshots.
   *
   * @param heapBytes the memory for the unsaved changes of all shards
   * @param archiveInterval how long messages wait to be archived, which a snapshot waits for too
   * @param deletionDeadline how long a base may keep deleted dead letters and subjects
   */
  public record Limits(
      long heapBytes, Duration archiveInterval, Supplier<Duration> deletionDeadline) {}

  /**
   * A snapshot whose contents are stored, but which a restore must not use yet.
   *
   * @param logMillis the log time before which it contains all changes
   * @param logIndex the last entry whose changes it may contain
   */
  private record Pending(Snapshot snapshot, long logMillis, long logIndex) {}

  public MetadataSnapshots(
      ReplicatedShards shards,
      Catalog catalog,
      HistoryCheck history,
      Supplier<String> archiveId,
      Limits limits,
      LongSupplier clockMillis,
      Waiter waiter,
      BackgroundTasks tasks) {
    this.shards = shards;
    this.catalog = catalog;
    this.tables = catalog.recoveryTables();
    this.history = history;
    this.archiveId = archiveId;
    this.limits = limits;
    this.clockMillis = clockMillis;
    this.waiter = waiter;
    this.tasks = tasks;
    this.scanDueNanos = waiter.nanoTime();
    this.shardTasks = shards.map(ShardTask::new);
  }

  @Override
  public void onChanged(int shard, Changes changes) {
    SnapshotWriter writer = shard < shardTasks.size() ? shardTasks.get(shard).writer : null;
    if (writer != null) {
      writer.changes.add(changes);
    }
  }

  /**
   * Starts the snapshot and heartbeat tasks. Both may block, and run until the scheduler shuts
   * down.
   */
  public void start(Scheduler scheduler) {
    scheduler.repeat("catalog-heartbeat", PERIOD, PERIOD, this::sendHeartbeats);
    // The deadlines of the shards detect a step that hangs.
    BackgroundTask task =
        tasks.register("metadata-snapshot").withTimeout(ChronoUnit.FOREVER.getDuration());
    scheduler.every(STEP_PERIOD, STEP_PERIOD, () -> task.run(this::step));
  }

  /**
   * Returns a log time before which a shard's current snapshot contains all changes; 0 if unknown.
   * Thread-safe.
   */
  public long logMillis(int shard) {
    return shard < shardTasks.size() ? shardTasks.get(shard).currentLogMillis : 0;
  }

  /**
   * Returns whether the catalog has lost the tables for deltas, as after its own restore. Full
   * snapshots are saved meanwhile. Thread-safe.
   */
  public boolean needsMigration() {
    return needsMigration;
  }

  /** Records that the catalog has been migrated. Thread-safe. */
  public void onMigrated() {
    needsMigration = false;
  }

  /**
   * Sends heartbeats for the shards that this node leads, and returns the shards that still own
   * their catalog rows. A fenced cluster sends none, so that it does not block a restore.
   */
  private List<ReplicatedShard> sendHeartbeats() {
    List<ReplicatedShard> led = shards.all().stream().filter(this::isResponsibleFor).toList();
    if (led.isEmpty() || !catalog.isClaimedBy(archiveId.get())) {
      return List.of();
    }
    return led.stream()
        .filter(shard -> tables.heartbeat(shard.number(), shard.reader().archive().incarnation()))
        .toList();
  }

  private boolean isResponsibleFor(ReplicatedShard shard) {
    return shard.status().leads()
        && HistoryCheck.ownsArchive(shard)
        && !history.isFenced()
        && !archiveId.get().isEmpty();
  }

  /**
   * Advances the recovery points of idle shards, completes pending snapshots, and takes new ones.
   * Blocks.
   */
  public void step() throws InterruptedException {
    shardTasks.forEach(ShardTask::checkLeadership);
    long confirmedMillis = clockMillis.getAsLong() - SKEW_MILLIS;
    List<ReplicatedShard> led =
        ReadBarriers.await(
            sendHeartbeats().stream().filter(shard -> history.mayWrite(shard.number())).toList(),
            waiter);

    for (ReplicatedShard shard : led) {
      ArchiveState archive = shard.reader().archive();
      if (archive.backlogMessages() == 0) {
        tables.advanceRecoveryPoint(shard.number(), archive, confirmedMillis);
      }
    }
    List<ShardTask> due = led.stream().map(shard -> shardTasks.get(shard.number())).toList();
    long archivedMillis =
        due.stream().allMatch(task -> task.pending == null) ? 0 : archivedMillis();
    List<ShardTask> healthy =
        due.stream()
            .filter(task -> task.run(() -> task.advance(archivedMillis, confirmedMillis)))
            .toList();
    List<ShardTask> scans = healthy.stream().filter(ShardTask::needsBase).toList();
    if (!scans.isEmpty() && waiter.nanoTime() - scanDueNanos >= 0) {
      roundStartNanos = waiter.nanoTime();
      scans.forEach(task -> task.run(() -> task.takeBase(confirmedMillis)));
      lastRoundNanos = waiter.nanoTime() - roundStartNanos;
      scanDueNanos = waiter.nanoTime() + pauseNanos(lastRoundNanos);
    }
  }

  private static long pauseNanos(long roundNanos) {
    return Math.min(MAX_PAUSE.toNanos(), PAUSE_FACTOR * roundNanos);
  }

  private Duration deadline(long roundNanos) {
    return DEADLINE
        .plus(limits.archiveInterval.multipliedBy(2))
        .plusNanos(roundNanos + pauseNanos(roundNanos));
  }

  /** Returns the time up to which the databases have the messages of all shards. */
  private long archivedMillis() {
    long[] points = new long[shards.layout().count()];
    tables.positions().stream()
        .filter(position -> position.shard() < points.length)
        .forEach(position -> points[position.shard()] = position.timeMillis());
    return Arrays.stream(points).min().orElseThrow();
  }

  private HashRange range(ReplicatedShard shard) {
    return new HashRange(
        shard.number(),
        Math.max(shards.layout().first(), shard.reader().split().range().modulus()));
  }

  /** The snapshots of one shard. Confined to the snapshot task, except for the volatile fields. */
  private final class ShardTask {
    final ReplicatedShard shard;
    final BackgroundTask monitor;
    volatile @Nullable SnapshotWriter writer;
    volatile long currentLogMillis;
    @Nullable Pending pending;

    // The term and the range for which the writer was created, and when.
    private OptionalLong term = OptionalLong.empty();
    private HashRange range = HashRange.ALL;
    private long baseMillis;
    private boolean knowsSavedAge;

    // The base of the current snapshot, and when the base that it replaced can be deleted.
    private long savedBaseId;
    private long cleanupMillis = Long.MAX_VALUE;

    ShardTask(ReplicatedShard shard) {
      this.shard = shard;
      this.monitor =
          tasks
              .register("metadata-snapshot", shard.number())
              .withTimeout(ChronoUnit.FOREVER.getDuration())
              .withDeadline(deadline(0));
    }

    void checkLeadership() {
      if (!isCurrent()) {
        reset(); // another leader may have saved a newer snapshot, or a split may have hidden rows
      }
      checkResponsibility();
    }

    private void checkResponsibility() {
      if (!isResponsibleFor(shard)) {
        monitor.run(monitor::onOutcome); // as a step, so that an earlier failure ends too
        knowsSavedAge = false;
      }
    }

    private boolean isCurrent() {
      return term.isPresent()
          && term.equals(shard.status().leadingTerm())
          && range.equals(range(shard));
    }

    private void reset() {
      writer = null;
      pending = null;
      term = OptionalLong.empty();
    }

    /** Runs a step. After a failure, it is unknown what the database has, so a new base follows. */
    boolean run(BackgroundTask.Step step) {
      boolean hasSucceeded = monitor.run(step);
      if (!hasSucceeded) {
        reset();
      }
      return hasSucceeded;
    }

    /** Saves the pending snapshot if it is complete, and writes the changes since. */
    void advance(long archivedMillis, long confirmedMillis)
        throws InterruptedException, ExecutionException, TimeoutException {
      Pending next = pending;
      if (next != null && isArchived(next, archivedMillis) && isCurrent()) {
        save(next);
      }
      SnapshotWriter current = writer;
      if (current == null || current.isExhausted()) {
        writer = null;
      } else if (pending != null) {
        current.writeChanges();
      } else if (!needsErasure(current) || waiter.nanoTime() - scanDueNanos < 0) {
        roundStartNanos = waiter.nanoTime();
        cut(current, confirmedMillis);
      }
    }

    private boolean isArchived(Pending next, long archivedMillis) {
      return archivedMillis >= next.snapshot.takenAtMillis() + SKEW_MILLIS
          && shard.reader().backlog(-1, 1, 1).stream()
              .noneMatch(run -> run.logIndex() <= next.logIndex);
    }

    private void save(Pending next) {
      Incarnation incarnation = shard.reader().archive().incarnation();
      tables.save(next.snapshot, incarnation);
      pending = null;
      currentLogMillis = next.logMillis;
      monitor.onOutcome();
      if (next.snapshot.baseId() != savedBaseId) {
        savedBaseId = next.snapshot.baseId();
        cleanupMillis =
            clockMillis.getAsLong() + Math.min(DRILL_TIME.toMillis(), deletionMillis() / 4);
      } else if (savedBaseId != 0 && clockMillis.getAsLong() >= cleanupMillis) {
        tables.deleteUnused(next.snapshot, incarnation);
        cleanupMillis = Long.MAX_VALUE;
      }
    }

    private long deletionMillis() {
      return limits.deletionDeadline.get().toMillis();
    }

    private boolean needsErasure(SnapshotWriter current) {
      return current.changes.hasDeletions()
          && clockMillis.getAsLong() - baseMillis
              >= Math.min(
                  deletionMillis() / 2, current.baseBytes() * 1_000 / ERASURE_BYTES_PER_SECOND);
    }

    boolean needsBase() {
      SnapshotWriter current = writer;
      return pending == null
          && (current == null || !current.changes.isComplete() || needsErasure(current));
    }

    void takeBase(long confirmedMillis)
        throws InterruptedException, ExecutionException, TimeoutException {
      if (!knowsSavedAge) {
        tables.snapshots().stream()
            .filter(saved -> saved.range().number() == shard.number())
            .map(Snapshot::takenAtMillis)
            .max(Long::compare)
            .ifPresent(millis ->
                monitor.onEarlierOutcome(
                    Duration.ofMillis(Math.max(0, clockMillis.getAsLong() - millis))));
        knowsSavedAge = true;
      }
      term = shard.status().leadingTerm();
      range = range(shard);
      baseMillis = clockMillis.getAsLong();
      SnapshotWriter next =
          new SnapshotWriter(
              shard.reader(), range, tables, newBaseId(), limits.heapBytes / range.modulus());
      writer = next;
      next.writeBase(this::duringScan);
      if (next.changes.isComplete()) {
        cut(next, confirmedMillis);
      }
      if (pending == null) {
        writer = null;
        propose(next.baseOnly(clockMillis), confirmedMillis);
      }
    }

    /** Returns a random ID, or 0 if the feature level or the catalog allows no deltas. */
    private long newBaseId() {
      if (LegacyFormat.FULL_METADATA_SNAPSHOTS.appliesAt(shard.reader().level())) {
        return 0;
      }
      boolean supportsDeltas = tables.supportsDeltas();
      needsMigration = !supportsDeltas;
      return supportsDeltas ? ThreadLocalRandom.current().nextLong(1, Long.MAX_VALUE) : 0;
    }

    /** Looks after all shards, because they wait for a scan, which can take minutes. */
    private void duringScan() {
      Duration deadline = deadline(Math.max(lastRoundNanos, waiter.nanoTime() - roundStartNanos));
      for (ShardTask task : shardTasks) {
        task.monitor.withDeadline(deadline);
        task.checkResponsibility();
        SnapshotWriter theirs = task.writer;
        if (theirs == null || !theirs.changes.isHalfFull()) {
          continue;
        }
        if (task == this) {
          theirs.writeChanges();
        } else {
          task.run(theirs::writeChanges);
        }
      }
    }

    private void cut(SnapshotWriter current, long confirmedMillis)
        throws InterruptedException, ExecutionException, TimeoutException {
      current.scanNewGroups(this::duringScan);
      waiter.await(current.catchUp(), APPLY_TIMEOUT);
      propose(current.cut(clockMillis), confirmedMillis);
    }

    private void propose(Optional<SnapshotWriter.Cut> taken, long confirmedMillis) {
      // A recent millisecond may get more entries.
      pending =
          taken
              .map(cut ->
                  new Pending(
                      cut.snapshot(),
                      cut.logMillis() + (cut.logMillis() < confirmedMillis ? 1 : 0),
                      shard.status().replica().appliedIndex()))
              .orElse(null);
    }
  }
}
