package org.raftbroker.raft.health;

import static org.raftbroker.config.ConfigSection.GIB;
import static org.raftbroker.config.ConfigSection.MIB;

/**
 * How a node divides its disk. Everything that is still written after publishes are refused must
 * fit into the reserve: the publishes in progress, the write buffers and a merge of files. From a
 * disk of 20 GiB on, these bounds are above the defaults for one shard, and have no effect. Pure.
 *
 * @param reserveBytes free space below which the disk counts as low
 */
public record DiskBudget(long totalBytes, long reserveBytes) {
  private static final long MIN_RESERVE_BYTES = 96L * MIB;
  private static final long MAX_RESERVE_BYTES = 2 * GIB;

  /** Enough to write the stores' buffers to files, after which a purge frees more. */
  private static final long MAX_BALLAST_BYTES = 64L * MIB;

  /**
   * Returns the budget of a disk. The default reserve is a tenth of it, from 96 MiB to 2 GiB, but
   * never more than a quarter.
   */
  public static DiskBudget of(long totalBytes, DiskConfig config) {
    long tenth = Math.max(MIN_RESERVE_BYTES, Math.min(totalBytes / 10, MAX_RESERVE_BYTES));
    return new DiskBudget(
        totalBytes,
        config.reserveBytes() > 0 ? config.reserveBytes() : Math.min(tenth, totalBytes / 4));
  }

  /** Returns the free space at which a low disk has room again; more, so that it does not flap. */
  static long resumeBytes(long reserveBytes) {
    return reserveBytes + reserveBytes / 8;
  }

  /** Returns the most bytes of a shard's log between two snapshots, and those of its journal. */
  public long logBytes(int shards) {
    return Math.max(MIB, totalBytes / 32 / shards);
  }

  /** Returns the most bytes of unacknowledged messages for a shard at this node. */
  public long pendingBytes(int shards) {
    return Math.max(MIB, reserveBytes / 16 / shards);
  }

  /**
   * Returns how many bytes of messages a node with an archive keeps: half of the disk, which leaves
   * room for the backlog during an outage, and none if the disk is close to its reserve.
   */
  public long localCopyBytes(long freeBytes) {
    return freeBytes < 2 * reserveBytes ? 0 : totalBytes / 2;
  }

  /** Returns the space for one merge of a store's files. */
  public long mergeBytes() {
    return reserveBytes / 2;
  }

  long ballastBytes() {
    return Math.min(reserveBytes / 3, MAX_BALLAST_BYTES);
  }
}
