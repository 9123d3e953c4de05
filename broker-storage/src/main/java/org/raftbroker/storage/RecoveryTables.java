package org.raftbroker.storage;

import java.time.Duration;
import java.util.List;
import java.util.Set;
import org.raftbroker.message.HashRange;
import org.raftbroker.retention.Recovery;

/**
 * The catalog tables for disaster recovery: positions, metadata snapshots, heartbeats and past
 * recoveries. Below feature level 3, reads find nothing and writes fail. Thread-safe; every method
 * blocks, and throws {@link ArchiveException} if the database fails.
 */
public interface RecoveryTables {
  /**
   * A metadata snapshot.
   *
   * @param takenAtMillis when the snapshot ended; it contains no later change
   * @param pages the SHA-256 of each page, in order
   */
  record Snapshot(HashRange range, long takenAtMillis, List<String> pages) {}

  /**
   * Records that a shard has a leader; returns false if the catalog records a different incarnation
   * of the shard.
   */
  boolean heartbeat(int shard, Incarnation incarnation);

  /**
   * Advances the recovery point of a shard that has no archive backlog. Has no effect if the
   * catalog lags behind the shard.
   */
  void advanceRecoveryPoint(int shard, ArchiveState state, long logMillis);

  /** Returns whether any shard has sent a heartbeat within a period, by the database's clock. */
  boolean hasHeartbeatWithin(Duration period);

  /** Returns the hashes of the snapshot pages that are already stored. */
  Set<String> pageHashes(HashRange range);

  void putPage(HashRange range, String sha256, byte[] content);

  /** Replaces a range's snapshot, after its pages were written. */
  void save(Snapshot snapshot, Incarnation incarnation);

  /** Deletes a range's snapshots of the history that a recovery has discarded. */
  void discardSnapshots(HashRange range, Recovery recovery);

  /** Returns the position of each shard. Works at all feature levels. */
  List<LogPosition> positions();

  /**
   * Returns when any subject of an initial shard was last written, or 0 if it has none. Works at
   * all feature levels.
   */
  long lastChangeMillis(int shard);

  List<Snapshot> snapshots();

  /**
   * Returns a snapshot page. Fails if the page was deleted, which can happen once two newer
   * snapshots have been saved.
   */
  byte[] page(HashRange range, String sha256);

  void recordRecovery(long timeMillis, long skippedIds);

  /**
   * Returns the highest cumulative count of skipped IDs among the recoveries since the given time,
   * or 0 if there was no recovery.
   */
  long skippedIdsSince(long timeMillis);
}
