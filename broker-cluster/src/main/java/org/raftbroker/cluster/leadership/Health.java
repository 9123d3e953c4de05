package org.raftbroker.cluster.leadership;

import org.raftbroker.proto.cluster.HealthReport;

/**
 * A replica's health report to its leader.
 *
 * @param totalBytes the size of its disk; 0 if its version does not report the size
 * @param isLow whether its free disk space has dropped to the reserve
 * @param delayMillis its write latency, or the duration of the current stall
 * @param reachesLeader whether its node can forward publishes to the leader
 * @param wantsToLead whether it is the preferred leader and has been healthy for a while
 * @param isCatchingUp whether it cannot serve, because it is still being copied or repaired
 */
public record Health(
    long totalBytes,
    long freeBytes,
    long reserveBytes,
    boolean isLow,
    long delayMillis,
    boolean reachesLeader,
    boolean wantsToLead,
    boolean isCatchingUp) {
  /**
   * The latency ratio at which one disk counts as much slower than another. Identical disks stay
   * below this ratio, even under load.
   */
  private static final long MUCH_SLOWER = 5;

  /** Returns whether this replica's write latency is much lower than {@code millis}. */
  public boolean isMuchFasterThan(long millis) {
    return MUCH_SLOWER * delayMillis < millis;
  }

  /**
   * Returns whether the free space is well above the reserve. A margin is required because
   * identical disks fill up at about the same time.
   */
  boolean hasRoom() {
    return freeBytes > reserveBytes + reserveBytes / 2;
  }

  /** Returns whether half of the disk's reserved space has been consumed. */
  public boolean isNearlyFull() {
    return usableBytes() < 0;
  }

  /** Returns how much can be written before the disk is nearly full. */
  public long usableBytes() {
    return freeBytes - reserveBytes / 2;
  }

  /**
   * Returns how much of the disk incoming snapshots may take. A full disk still takes a small
   * snapshot, which replaces a larger store after a purge.
   */
  public static long snapshotRoomBytes(long freeBytes, long reserveBytes) {
    return freeBytes - Math.min(reserveBytes, freeBytes) / 2;
  }

  /**
   * Returns the disk budget for local copies of archived messages. The budget is half of the disk,
   * which leaves space for the backlog during an archive outage. It drops to 0 when the free space
   * is close to the reserve.
   */
  long localCopyBytes() {
    long halfBytes = totalBytes == 0 ? Long.MAX_VALUE : totalBytes / 2;
    return freeBytes < 2 * reserveBytes ? 0 : halfBytes;
  }

  /** Returns this report for a replica that, unknown to itself, needs a snapshot. */
  public Health catchingUp() {
    return new Health(
        totalBytes, freeBytes, reserveBytes, isLow, delayMillis, reachesLeader, false, true);
  }

  public static Health of(HealthReport proto) {
    return new Health(
        proto.getTotalBytes(),
        proto.getFreeBytes(),
        proto.getReserveBytes(),
        proto.getLow(),
        proto.getDelayMillis(),
        proto.getReachesLeader(),
        proto.getWantsToLead(),
        proto.getCatchingUp());
  }

  public HealthReport toProto() {
    return HealthReport.newBuilder()
        .setTotalBytes(totalBytes)
        .setFreeBytes(freeBytes)
        .setReserveBytes(reserveBytes)
        .setLow(isLow)
        .setDelayMillis(delayMillis)
        .setReachesLeader(reachesLeader)
        .setWantsToLead(wantsToLead)
        .setCatchingUp(isCatchingUp)
        .build();
  }

  /**
   * Returns the free space at which a disk is no longer considered low. This threshold is above the
   * reserve, to prevent flapping.
   */
  public static long resumeBytes(long reserveBytes) {
    return reserveBytes + reserveBytes / 8;
  }
}
