package org.raftbroker.raft.consensus;

import static org.raftbroker.config.ConfigSection.GIB;
import static org.raftbroker.config.ConfigSection.MIB;

import java.time.Duration;
import org.raftbroker.config.ConfigSection;

/**
 * Election, log and snapshot settings. YAML section {@code raft}; sizes and counts are per shard.
 *
 * @param electionTimeout the minimum time without contact from the leader before a follower starts
 *     an election; 200 ms to 1 m, default 700 ms. Must exceed JVM and machine pauses. {@code
 *     RaftSettings} explains how long an election takes to start
 * @param segmentBytes maximum size of a log segment; fixed at 2 MiB. The newest two segments of
 *     each log are cached in memory; with larger segments, entries would live long enough to
 *     require full garbage collections
 * @param logMemoryBytes heap budget for the cached segments and the entry index of all shards; 16
 *     MiB to 64 GiB, default an eighth of the heap. With many shards, this makes segments smaller
 *     than {@code segmentBytes}
 * @param snapshotEveryBytes the log growth after which the store is persisted as a snapshot and the
 *     preceding log is purged; 1 MiB to 64 GiB, default 256 MiB. A restart replays at most this
 *     many bytes
 * @param snapshotEveryEntries the number of new log entries that triggers a snapshot regardless of
 *     their size; fixed at 200,000. A restart replays at most this many entries, however small they
 *     are. With many shards, snapshots are taken sooner, because the per-entry metadata must fit in
 *     a quarter of {@code logMemoryBytes}
 * @param keepEntries maximum number of entries kept before a snapshot even if no replica or backup
 *     is known to need them; fixed at 2,000. Their size is limited to a quarter of {@code
 *     snapshotEveryBytes}
 * @param catchUpBytesPerSecond maximum total rate at which this node receives snapshots, and log
 *     entries for learners; 1 MiB to 64 GiB, default 64 MiB. Leaves the remaining disk and network
 *     bandwidth for publishing
 */
public record RaftConfig(
    Duration electionTimeout,
    int segmentBytes,
    long logMemoryBytes,
    long snapshotEveryBytes,
    int snapshotEveryEntries,
    int keepEntries,
    long catchUpBytesPerSecond) {
  public static final RaftConfig DEFAULT =
      new RaftConfig(
          Duration.ofMillis(700), 2 * MIB, 96L * MIB, 256L * MIB, 200_000, 2_000, 64L * MIB);

  /**
   * Returns the share of one of a node's replicas, with the snapshot intervals capped at the given
   * bytes and entries.
   */
  public RaftConfig share(int replicas, long bytes, int entries) {
    return new RaftConfig(
        electionTimeout,
        segmentBytes,
        logMemoryBytes / replicas,
        Math.min(snapshotEveryBytes, bytes),
        Math.min(snapshotEveryEntries, entries),
        keepEntries,
        catchUpBytesPerSecond);
  }

  /** Reads the configuration section. Validation errors are recorded in {@code yaml}. */
  public static RaftConfig read(ConfigSection yaml, long defaultLogMemoryBytes) {
    Duration electionTimeout =
        yaml.duration(
            "electionTimeout",
            DEFAULT.electionTimeout,
            Duration.ofMillis(200),
            Duration.ofMinutes(1));
    long logMemoryBytes = yaml.bytes("logMemoryBytes", defaultLogMemoryBytes, 16L * MIB, 64 * GIB);
    long snapshotEveryBytes =
        yaml.bytes("snapshotEveryBytes", DEFAULT.snapshotEveryBytes, MIB, 64 * GIB);
    return new RaftConfig(
        electionTimeout,
        DEFAULT.segmentBytes,
        logMemoryBytes,
        snapshotEveryBytes,
        DEFAULT.snapshotEveryEntries,
        DEFAULT.keepEntries,
        yaml.bytes("catchUpBytesPerSecond", DEFAULT.catchUpBytesPerSecond, MIB, 64 * GIB));
  }
}
