package org.raftbroker.raft.health;

import static org.raftbroker.config.ConfigSection.GIB;
import static org.raftbroker.config.ConfigSection.MIB;

/**
 * The allocation of a node's disk space. The reserve must hold all data that is written after the
 * node starts rejecting publishes: in-flight publishes, the write buffers and one compaction. On
 * disks of 20 GiB or more, the resulting limits exceed the single-shard defaults and have no
 * effect. Free of side effects.
 *
 * @param reserveBytes free space below which the disk counts as low
 */
public record DiskBudget(long totalBytes, long reserveBytes) {
  private static final long MIN_RESERVE_BYTES = 96L * MIB;
  private static final long MAX_RESERVE_BYTES = 2 * GIB;

  /**
   * The usual ballast size. Deleting a ballast file of this size frees enough space to flush the
   * stores' write buffers, after which a purge can free more.
   */
  private static final long BALLAST_BYTES = 64L * MIB;

  /**
   * The ballast grows with a large reserve, because a store may buffer up to 1/48 of the reserve.
   */
  private static final long RESERVE_PER_BALLAST = 32;

  private static final long MAX_BALLAST_BYTES = 384L * MIB;

  /**
   * Returns the space budget for a disk. The default reserve is 10% of the disk size, clamped
   * between 96 MiB and 2 GiB, and at most 25% of the disk size. Large write buffers raise the upper
   * bound.
   */
  public static DiskBudget of(long totalBytes, DiskConfig config) {
    long maxBytes = Math.max(MAX_RESERVE_BYTES, 2 * config.compactionBytes());
    long tenth = Math.max(MIN_RESERVE_BYTES, Math.min(totalBytes / 10, maxBytes));
    return new DiskBudget(
        totalBytes,
        config.reserveBytes() > 0 ? config.reserveBytes() : Math.min(tenth, totalBytes / 4));
  }

  /**
   * Returns the maximum size of a shard's log between snapshots. The same limit applies to the
   * shard's journal.
   */
  public long logBytes(int shards) {
    return Math.max(MIB, totalBytes / 32 / shards);
  }

  /**
   * Returns the maximum size of the log entries that a node keeps for other replicas. They take at
   * most a third of the space that would otherwise be spare, and give way as the disk fills.
   */
  public long retainedLogBytes(long freeBytes) {
    return Math.max(0, freeBytes - reserveBytes) / 2;
  }

  /** Returns the maximum size of unacknowledged messages on this node. */
  public long pendingBytes() {
    return Math.max(MIB, reserveBytes / 16);
  }

  /** Returns the space available for one compaction. */
  public long compactionBytes() {
    return reserveBytes / 2;
  }

  long ballastBytes() {
    long scaledBytes = Math.min(reserveBytes / RESERVE_PER_BALLAST, MAX_BALLAST_BYTES);
    return Math.min(reserveBytes / 3, Math.max(BALLAST_BYTES, scaledBytes));
  }
}
