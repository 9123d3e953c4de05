package org.raftbroker.systemtests.scale;

import java.time.Duration;
import java.util.Set;

/**
 * Estimates the peak disk usage of a run whose nodes and backup share one disk.
 *
 * @param loadBytesPerSecond the rate at which the steady load enlarges the store
 */
public record DiskEstimate(Set<ScaleStep> steps, long loadBytesPerSecond, Duration absence) {
  /** The nodes' disk reserve, and their Raft logs. */
  private static final long FIXED_BYTES = 4L << 30;

  /** Half of the default rate limit, because the copy shares the CPUs with the load. */
  private static final long COPY_BYTES_PER_SECOND = 32L << 20;

  private static final long SIZE_STEP = 64L << 20;

  public DiskEstimate {
    steps = Set.copyOf(steps);
  }

  public long neededBytes(long fillBytes) {
    double store = (double) fillBytes;
    double peak = 3 * store;
    for (ScaleStep step : steps.stream().sorted().toList()) {
      double seconds = transfers(step) * store / COPY_BYTES_PER_SECOND;
      store += loadBytesPerSecond * (step == ScaleStep.ABSENCE ? absence.toSeconds() : seconds);
      peak = Math.max(peak, copies(step) * store);
    }
    return FIXED_BYTES + (long) peak;
  }

  /** Returns the largest size up to {@code wantedBytes} that fits; 0 if none does. */
  public long largestSize(long wantedBytes, long freeBytes) {
    long size = wantedBytes;
    while (size > 0 && neededBytes(size) > freeBytes) {
      size -= SIZE_STEP;
    }
    return Math.max(0, size);
  }

  /** Returns the duration of a step, as a multiple of the time to copy the store. */
  private static int transfers(ScaleStep step) {
    if (step == ScaleStep.SPLIT) {
      return 6; // three replicas move in turn, at half the rate, because six nodes share the CPUs
    }
    return step.copiesStore() ? 1 : 0;
  }

  /** Returns the peak disk usage of a step, as a multiple of the store's size. */
  private static double copies(ScaleStep step) {
    return switch (step) {
      case REPLACE_DISK -> 3.3; // the leader keeps the log that follows the snapshot
      case RESTART, ABSENCE -> 4; // a follower may receive a snapshot beside its old replica
      case BACKUP, INCREMENTAL_BACKUP, RESTORE -> 4.2;
      case SPLIT -> 5.2; // compaction enlarges three stores by 40%, while one replica moves
    };
  }
}
