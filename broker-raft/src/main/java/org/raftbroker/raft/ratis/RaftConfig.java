package org.raftbroker.raft.ratis;

import static org.raftbroker.config.ConfigSection.GIB;
import static org.raftbroker.config.ConfigSection.MIB;

import java.time.Duration;
import org.raftbroker.config.ConfigSection;

/**
 * Elections, the log and its snapshots. YAML section {@code raft}; sizes and counts are for each
 * shard.
 *
 * @param electionTimeout a follower that hears nothing from the leader for at least this long
 *     starts an election; 200 ms to 1 m, default 700 ms. Must be longer than pauses of the JVM or
 *     of the machine. {@link RaftSettings} explains how long an election takes to begin
 * @param segmentBytes largest size of one file of the log; always 2 MiB. The newest two of each log
 *     are in memory; entries of larger files would live long enough to need full collections
 * @param logMemoryBytes heap for the newest files of the logs of all shards together; 16 MiB to 64
 *     GiB, default 96 MiB. With more than eight shards, this makes files smaller than {@code
 *     segmentBytes}
 * @param snapshotEveryBytes after this many bytes of log, the store is made durable as a snapshot,
 *     and the log before it is dropped; 1 MiB to 64 GiB, default 256 MiB. A restart replays at most
 *     this much
 * @param snapshotEveryEntries after this many entries, a snapshot is taken as well; always 200,000.
 *     A restart replays at most this many, however small they are. With many shards it is taken
 *     earlier, because what is remembered of the entries must fit into a quarter of {@code
 *     logMemoryBytes}
 * @param keepEntries most entries before a snapshot that stay in the log, so that a follower that
 *     is slightly behind need not be sent the whole store; always 2,000. They have at most a
 *     quarter of {@code snapshotEveryBytes}
 * @param catchUpBytesPerSecond most bytes a second that this node receives for replicas that arrive
 *     empty, all together; 8 MiB to 64 GiB, default 64 MiB. Leaves the rest of disk and network for
 *     publishing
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

  /** Returns this configuration with snapshots after at most so many bytes and entries. */
  RaftConfig within(long bytes, int entries) {
    return new RaftConfig(
        electionTimeout,
        segmentBytes,
        logMemoryBytes,
        Math.min(snapshotEveryBytes, bytes),
        Math.min(snapshotEveryEntries, entries),
        keepEntries,
        catchUpBytesPerSecond);
  }

  /** Reads the section; problems are collected in {@code yaml}. */
  public static RaftConfig read(ConfigSection yaml) {
    Duration electionTimeout =
        yaml.duration(
            "electionTimeout",
            DEFAULT.electionTimeout,
            Duration.ofMillis(200),
            Duration.ofMinutes(1));
    long logMemoryBytes = yaml.bytes("logMemoryBytes", DEFAULT.logMemoryBytes, 16L * MIB, 64 * GIB);
    long snapshotEveryBytes =
        yaml.bytes("snapshotEveryBytes", DEFAULT.snapshotEveryBytes, MIB, 64 * GIB);
    return new RaftConfig(
        electionTimeout,
        DEFAULT.segmentBytes,
        logMemoryBytes,
        snapshotEveryBytes,
        DEFAULT.snapshotEveryEntries,
        DEFAULT.keepEntries,
        yaml.bytes("catchUpBytesPerSecond", DEFAULT.catchUpBytesPerSecond, 8L * MIB, 64 * GIB));
  }
}
