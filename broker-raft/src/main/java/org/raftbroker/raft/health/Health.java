package org.raftbroker.raft.health;

import org.raftbroker.proto.cluster.HealthReport;

/**
 * What a replica reports about itself to its leader.
 *
 * @param isLow whether its disk has reached the reserve
 * @param delayMillis how long a write takes it; during a stall, how long that has lasted
 * @param reachesLeader whether its node can forward publishes to the leader
 * @param wantsToLead whether it is the preferred leader, and has been well for a while
 */
public record Health(
    long freeBytes,
    long reserveBytes,
    boolean isLow,
    long delayMillis,
    boolean reachesLeader,
    boolean wantsToLead) {
  /** Equal disks differ by less, even under load. */
  private static final long MUCH_SLOWER = 5;

  /** Returns whether a write that takes {@code millis} is much slower than one of this replica. */
  public boolean isMuchFasterThan(long millis) {
    return MUCH_SLOWER * delayMillis < millis;
  }

  /** Returns whether the disk is well above its reserve; equal disks reach that together. */
  boolean hasRoom() {
    return freeBytes > reserveBytes + reserveBytes / 2;
  }

  /** Returns whether half of the reserve is used. */
  public boolean isNearlyFull() {
    return freeBytes < reserveBytes / 2;
  }

  public static Health of(HealthReport proto) {
    return new Health(
        proto.getFreeBytes(),
        proto.getReserveBytes(),
        proto.getLow(),
        proto.getDelayMillis(),
        proto.getReachesLeader(),
        proto.getWantsToLead());
  }

  public HealthReport toProto() {
    return HealthReport.newBuilder()
        .setFreeBytes(freeBytes)
        .setReserveBytes(reserveBytes)
        .setLow(isLow)
        .setDelayMillis(delayMillis)
        .setReachesLeader(reachesLeader)
        .setWantsToLead(wantsToLead)
        .build();
  }
}
