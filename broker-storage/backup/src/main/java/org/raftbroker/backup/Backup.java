package org.raftbroker.backup;

import java.time.Instant;
import java.util.List;
import org.raftbroker.proto.backup.Manifest;
import org.raftbroker.proto.backup.StoredFile;

/**
 * A checkpoint of each shard, and the log after the checkpoints. It restores the cluster to any
 * point in time from {@code time} to {@link #until}.
 *
 * @param time when the last checkpoint was taken; identifies the backup
 * @param log the available log segments, oldest first
 */
public record Backup(Instant time, Manifest manifest, List<Segment> log) {
  public Backup {
    log = List.copyOf(log);
  }

  /**
   * A log segment.
   *
   * @param number the segment's zero-based index within the backup
   * @param until the time up to which this segment and its predecessors contain all acknowledged
   *     changes
   */
  public record Segment(long number, Instant until) {}

  /** Returns the cluster's initial shard count. */
  public int firstShards() {
    return manifest.getFirstShards() == 0 ? manifest.getShardsCount() : manifest.getFirstShards();
  }

  /** Returns the latest point in time to which this backup can restore. */
  public Instant until() {
    return until(time, log);
  }

  static Instant until(Instant time, List<Segment> log) {
    Instant last = log.isEmpty() ? time : log.getLast().until;
    return last.isAfter(time) ? last : time;
  }

  static List<StoredFile> files(Manifest manifest) {
    return manifest.getShardsList().stream()
        .flatMap(shard -> shard.getFilesList().stream())
        .toList();
  }

  /**
   * Returns the size of a backup's checkpoints, including the files that it shares with other
   * backups.
   */
  public static long bytes(Manifest manifest) {
    return files(manifest).stream().mapToLong(StoredFile::getBytes).sum();
  }

  /**
   * Returns the segments that a restore to a point in time must apply.
   *
   * @throws BackupException.Damaged if a required segment is missing
   */
  public List<Segment> logUntil(Instant moment) throws BackupException {
    int whole = 0;
    while (whole < log.size() && log.get(whole).number == whole) {
      if (!log.get(whole++).until.isBefore(moment)) {
        return log.subList(0, whole);
      }
    }
    Instant usable = whole == 0 ? Instant.MIN : log.get(whole - 1).until;
    throw new BackupException.Damaged(
        "log segment %s of backup %s is missing; the backup restores %s"
            .formatted(whole, time, usable.isBefore(time) ? "nothing" : "only until " + usable));
  }
}
