package org.raftbroker.storage;

import java.nio.ByteBuffer;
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
   * A metadata snapshot: the pages of a full scan (the <em>base</em>), followed by deltas.
   *
   * @param takenAtMillis when the snapshot ended; it contains no later change
   * @param pages the SHA-256 of each page, in order
   * @param baseId a unique ID of the scan; 0 if no delta can follow it
   * @param deltas the number of deltas
   * @param header the page that replaces the first page; empty if the base ID is 0
   */
  record Snapshot(
      HashRange range,
      long takenAtMillis,
      List<String> pages,
      long baseId,
      int deltas,
      ByteBuffer header) {
    /** Creates a snapshot without deltas, which earlier releases can read too. */
    public Snapshot(HashRange range, long takenAtMillis, List<String> pages) {
      this(range, takenAtMillis, pages, 0, 0, ByteBuffer.allocate(0));
    }
  }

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

  /** Returns whether the tables have been migrated to feature level 6, which adds deltas. */
  boolean supportsDeltas();

  /** Writes a delta. The deltas of each base are numbered from 0. */
  void putDelta(HashRange range, long baseId, int sequence, byte[] content);

  /**
   * Replaces a range's snapshot, after its pages and deltas were written. Fails if another leader
   * has deleted any of them. A new base deletes all others except for the previous base, which a
   * recovery drill may be reading.
   */
  void save(Snapshot snapshot, Incarnation incarnation);

  /** Deletes all pages and deltas of other bases, unless the snapshot has been replaced. */
  void deleteUnused(Snapshot saved, Incarnation incarnation);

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
   * Returns a snapshot page. Fails if the page was deleted, which can happen soon after a newer
   * base was saved.
   */
  byte[] page(HashRange range, String sha256);

  /**
   * Returns the next few megabytes of a snapshot's deltas, but at least one. Fails like {@link
   * #page}.
   */
  List<byte[]> deltas(Snapshot snapshot, int fromSequence);

  void recordRecovery(long timeMillis, long skippedIds);

  /**
   * Returns the highest cumulative count of skipped IDs among the recoveries since the given time,
   * or 0 if there was no recovery.
   */
  long skippedIdsSince(long timeMillis);
}
