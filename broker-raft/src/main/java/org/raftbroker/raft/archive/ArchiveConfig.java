package org.raftbroker.raft.archive;

import static org.raftbroker.config.ConfigSection.GIB;
import static org.raftbroker.config.ConfigSection.MIB;

import java.time.Duration;
import org.raftbroker.config.ConfigSection;

/**
 * Whether and how messages move to an archive that all nodes share. YAML section {@code archive};
 * sections {@code cassandra} and {@code postgres} configure its location.
 *
 * @param enabled whether to archive messages; default false, which keeps messages in the nodes' own
 *     stores. A running cluster starts to use the archive once all members have enabled it, and it
 *     cannot be disabled afterwards
 * @param maxBacklogBytes maximum size of unarchived data on this node, divided evenly among the
 *     shards; 16 MiB to 16 TiB, default 8 GiB. Above this limit, publishes are rejected with
 *     ARCHIVE_BACKLOG_FULL. A one-hour database outage, at 5,000 messages of 256 bytes per second,
 *     needs about 6 GiB
 * @param interval how long messages accumulate before they are archived as a batch; 10 ms to 1 h,
 *     default 1 s. Shorter intervals cause more and smaller transactions
 * @param localRetention how long nodes keep their copy of an archived message, if their disks have
 *     enough free space; 0 s to 365 d, default 4 h. Copies that a consumer group still needs are
 *     kept longer
 * @param backupWindow how long the archive keeps evicted messages after their removal, so that
 *     backups up to this age can restore them; 0 s to 365 d, default 7 d. Has no effect unless the
 *     cluster has such a backup
 * @param maxStepMessages maximum number of messages archived per step, rounded to whole log
 *     entries; fixed at 20,000
 * @param maxStepBytes maximum number of bytes archived per step; fixed at 8 MiB. Steps are smaller
 *     if the memory budget requires it
 */
public record ArchiveConfig(
    boolean enabled,
    long maxBacklogBytes,
    Duration interval,
    Duration localRetention,
    Duration backupWindow,
    int maxStepMessages,
    long maxStepBytes) {
  public static final ArchiveConfig DEFAULT =
      new ArchiveConfig(
          false,
          8 * GIB,
          Duration.ofSeconds(1),
          Duration.ofHours(4),
          Duration.ofDays(7),
          20_000,
          8L * MIB);

  public static ArchiveConfig read(ConfigSection yaml) {
    return new ArchiveConfig(
        yaml.flag("enabled", DEFAULT.enabled),
        yaml.bytes("maxBacklogBytes", DEFAULT.maxBacklogBytes, 16L * MIB, 16 * 1024 * GIB),
        yaml.duration("interval", DEFAULT.interval, Duration.ofMillis(10), Duration.ofHours(1)),
        yaml.duration(
            "localRetention", DEFAULT.localRetention, Duration.ZERO, Duration.ofDays(365)),
        yaml.duration("backupWindow", DEFAULT.backupWindow, Duration.ZERO, Duration.ofDays(365)),
        DEFAULT.maxStepMessages,
        DEFAULT.maxStepBytes);
  }
}
