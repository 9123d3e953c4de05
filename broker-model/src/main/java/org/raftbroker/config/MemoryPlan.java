package org.raftbroker.config;

import static org.raftbroker.config.ConfigSection.MIB;

/**
 * The division of a node's memory, in bytes. Each budget is for the whole node, regardless of the
 * shard count. The heap budgets add up to at most seven eighths of the heap; the rest is for the
 * JVM's and the libraries' own objects, and for garbage. They also fit into the old generation,
 * unless the settings exceed {@link #maxAdvisableSettings}.
 *
 * @param settings the three budgets that an operator can set: the log cache, the subscription cache
 *     and the pending publishes
 * @param store the stores' caches of subjects and cursors
 * @param groups the subjects and leases of consumer groups
 * @param payloads messages on their way to workers
 * @param archive batches on their way to the databases, and the subjects that await eviction
 * @param snapshots metadata changes on their way to PostgreSQL
 * @param archiveReads responses on their way from Cassandra
 * @param readAhead archived messages that were read before they were requested
 * @param connections the state of idle connections
 * @param calls open calls and their buffered requests, which are partly in direct memory
 * @param responses unread responses, which are in direct memory only
 */
public record MemoryPlan(
    long settings,
    long store,
    long groups,
    long payloads,
    long archive,
    long snapshots,
    long archiveReads,
    long readAhead,
    long connections,
    long calls,
    long responses) {
  // Relative weights.
  private static final int STORE = 28;
  private static final int GROUPS = 24;
  private static final int PAYLOADS = 16;
  private static final int ARCHIVE = 22;
  private static final int SNAPSHOTS = 8;
  private static final int ARCHIVE_READS = 8;
  private static final int READ_AHEAD = 12;
  private static final int CONNECTIONS = 24;
  private static final int CALLS = 44;

  /**
   * Divides the heap that the settings leave free.
   *
   * @param oldBytes the capacity of the old generation. With more live data, every collection is a
   *     full collection
   */
  public static MemoryPlan of(long heapBytes, long oldBytes, long settings, boolean hasArchive) {
    int tier = hasArchive ? ARCHIVE + SNAPSHOTS + ARCHIVE_READS + READ_AHEAD : 0;
    long counted = Math.min(settings, maxAdvisableSettings(heapBytes, oldBytes));
    long unit =
        (plannedBytes(heapBytes, oldBytes) - counted)
            / (STORE + GROUPS + PAYLOADS + tier + CONNECTIONS + CALLS);
    long tierUnit = hasArchive ? unit : 0;
    return new MemoryPlan(
        settings,
        STORE * unit,
        GROUPS * unit,
        PAYLOADS * unit,
        ARCHIVE * tierUnit,
        SNAPSHOTS * tierUnit,
        ARCHIVE_READS * tierUnit,
        READ_AHEAD * tierUnit,
        CONNECTIONS * unit,
        CALLS * unit,
        heapBytes / 4);
  }

  private static long plannedBytes(long heapBytes, long oldBytes) {
    return Math.min(heapBytes / 8 * 7, oldBytes / 16 * 15);
  }

  /** Returns the largest total of the settings with which all budgets fit into the heap. */
  public static long maxSettings(long heapBytes) {
    return heapBytes / 3 * 2;
  }

  /** Like {@link #maxSettings}, for the old generation. */
  public static long maxAdvisableSettings(long heapBytes, long oldBytes) {
    return Math.min(maxSettings(heapBytes), plannedBytes(heapBytes, oldBytes) / 5 * 4);
  }

  public static long defaultLog(long heapBytes) {
    return wholeMebibytes(heapBytes / 8);
  }

  public static long defaultTail(long heapBytes) {
    return wholeMebibytes(heapBytes / 14);
  }

  /** The default is capped, because a longer queue adds only latency. */
  public static long defaultPublishes(long heapBytes) {
    return Math.min(wholeMebibytes(heapBytes / 14), 64L * MIB);
  }

  private static long wholeMebibytes(long bytes) {
    return Math.max(16, bytes / MIB) * MIB;
  }
}
