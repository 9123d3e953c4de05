package org.raftbroker.server.restore;

import com.google.common.hash.Hashing;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.raftbroker.message.HashRange;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.ReplicatedShards;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.postgres.PostgresCatalog;
import org.raftbroker.storage.postgres.RecoveryTables;
import org.raftbroker.time.BackgroundTask;
import org.raftbroker.time.Scheduler;

/**
 * Saves the metadata that a recovery needs in addition to the catalog's subjects: groups, cursors,
 * dead letters, retention policies and the cluster map with its access policy. Each node does this
 * for the shards that it leads, and sends heartbeats for those shards.
 */
public final class MetadataSnapshots {
  static final Duration HEARTBEAT_TIMEOUT = Duration.ofSeconds(20);

  private static final Duration PERIOD = Duration.ofSeconds(5);
  private static final Duration SNAPSHOT_TIMEOUT = Duration.ofMinutes(10);

  /**
   * The pause between snapshot rounds, as a multiple of the last round's duration. The pause is
   * capped at {@link #MAX_PAUSE}.
   */
  private static final int PAUSE_FACTOR = 30;

  private static final Duration MAX_PAUSE = Duration.ofMinutes(2);

  private final ReplicatedShards shards;
  private final PostgresCatalog catalog;
  private final RecoveryTables tables;
  private final Supplier<String> archiveId;
  private final LongSupplier clockMillis;

  // Confined to the snapshot task.
  private long dueNanos = System.nanoTime();

  public MetadataSnapshots(
      ReplicatedShards shards,
      PostgresCatalog catalog,
      Supplier<String> archiveId,
      LongSupplier clockMillis) {
    this.shards = shards;
    this.catalog = catalog;
    this.tables = catalog.recoveryTables();
    this.archiveId = archiveId;
    this.clockMillis = clockMillis;
  }

  /**
   * Starts the snapshot and heartbeat tasks. Both may block, and run until the scheduler shuts
   * down.
   */
  public void start(Scheduler scheduler) {
    scheduler.repeat("catalog-heartbeat", PERIOD, PERIOD, this::sendHeartbeats);
    BackgroundTask task =
        scheduler.tasks().register("metadata-snapshot").withTimeout(SNAPSHOT_TIMEOUT);
    scheduler.every(PERIOD, PERIOD, () -> task.run(this::saveIfDue));
  }

  /**
   * Sends heartbeats for the shards that this node leads, and returns the shards that still own
   * their catalog rows. If a shard has lost ownership, its archiver reports the problem.
   */
  private List<ReplicatedShard> sendHeartbeats() {
    List<ReplicatedShard> led =
        shards.all().stream()
            .filter(
                shard ->
                    shard.leads()
                        && shard.reader().archive().open()
                        && !shard.reader().retention().isDrill())
            .toList();
    if (led.isEmpty() || archiveId.get().isEmpty() || !catalog.isClaimedBy(archiveId.get())) {
      return List.of();
    }
    return led.stream()
        .filter(shard -> tables.heartbeat(shard.number(), shard.reader().archive().incarnation()))
        .toList();
  }

  private void saveIfDue() {
    if (System.nanoTime() - dueNanos >= 0) {
      List<ReplicatedShard> led = sendHeartbeats();
      long startNanos = System.nanoTime();
      led.forEach(this::save);
      dueNanos =
          System.nanoTime()
              + Math.min(MAX_PAUSE.toNanos(), PAUSE_FACTOR * (System.nanoTime() - startNanos));
    }
  }

  private void save(ReplicatedShard shard) {
    ShardReader reader = shard.reader();
    HashRange stored = reader.split().range();
    HashRange range =
        new HashRange(shard.number(), Math.max(shards.layout().first(), stored.modulus()));
    long takenAtMillis = clockMillis.getAsLong();
    long logMillis = reader.lastTimeMillis();
    ArchiveState archive = reader.archive();
    Set<String> existing = tables.pageHashes(range);
    List<String> hashes = new ArrayList<>();
    MetadataPages.read(
        reader,
        page -> {
          byte[] content = page.toByteArray();
          String hash = Hashing.sha256().hashBytes(content).toString();
          if (!existing.contains(hash)) {
            tables.putPage(range, hash, content);
          }
          hashes.add(hash);
        });
    if (shard.leads()
        && reader.split().range().equals(stored)) { // a concurrent split would hide rows
      tables.save(new RecoveryTables.Snapshot(range, takenAtMillis, hashes), archive.incarnation());
      if (archive.backlogMessages() == 0) {
        tables.advanceRecoveryPoint(shard.number(), archive, logMillis);
      }
    }
  }
}
