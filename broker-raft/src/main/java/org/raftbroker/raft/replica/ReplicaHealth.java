package org.raftbroker.raft.replica;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.leadership.Health;
import org.raftbroker.cluster.leadership.ShardHealth;
import org.raftbroker.cluster.leadership.SlowDiskDetector;
import org.raftbroker.cluster.leadership.SnapshotFit;
import org.raftbroker.message.BrokerException;
import org.raftbroker.proto.cluster.HealthReport;
import org.raftbroker.proto.cluster.HealthRequest;
import org.raftbroker.raft.health.Disk;
import org.raftbroker.raft.health.StallTimer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Tracks a replica's health and the health reports exchanged between the leader and its followers.
 * Never accesses the disk or takes a Raft lock, because it must keep working when the disk hangs.
 * One thread calls {@link #check}; the other methods are thread-safe.
 */
public final class ReplicaHealth {
  private static final Logger log = LoggerFactory.getLogger(ReplicaHealth.class);

  /**
   * Maximum age of a health report. A follower reports every second, unless it is stuck in a write.
   */
  private static final long FRESH_NANOS = TimeUnit.SECONDS.toNanos(2);

  /**
   * The ratio of the stall threshold to the slow-disk threshold. A disk is slow if the latency of
   * every write reaches the slow-disk threshold.
   */
  private static final long SLOW_PER_STALL = 16;

  private final String selfId;
  private final Replica replica;
  private final Disk disk;
  private final LongSupplier nanoClock;
  private final long stallLimitMillis;
  private final CatchUpTracker catchUp;
  private final Map<String, Report> reportByFollower = new ConcurrentHashMap<>();

  // Accessed only by check().
  private final StallTimer writing;
  private final StallTimer applying;
  private final SlowDiskDetector slowDiskDetector = new SlowDiskDetector();

  private volatile long stallMillis;
  private volatile HealthRequest fromLeader = HealthRequest.getDefaultInstance();
  private volatile @Nullable String impairment;
  private volatile @Nullable String slowDisk;
  private volatile boolean yieldsLeadership;
  private volatile ShardHealth shard;

  private volatile boolean isHeldBack;
  private volatile boolean wantsToLead;
  private volatile boolean heartbeatsSuspended;

  /** The monitored replica. No method may block. */
  public interface Replica {
    int number();

    /** Returns whether the replica has started and has not failed since. */
    boolean isStarted();

    /** Returns whether the replica is running with intact data. */
    boolean isIntact();

    /** Returns whether the apply thread has work. */
    boolean isApplying();

    long appliedIndex();

    /** Returns whether the replica was elected, even if it accepts no entries yet. */
    boolean isLeader();

    List<String> voterIds();

    /** Announces that the replica may have started or stopped serving reads. */
    void reportServingState();
  }

  /** {@code snapshotFit} is null unless the follower needs a snapshot. */
  private record Report(Health health, long receivedNanos, @Nullable SnapshotFit snapshotFit) {}

  public ReplicaHealth(
      String selfId,
      Replica replica,
      Disk disk,
      LongSupplier nanoClock,
      long stallLimitMillis,
      long checkPeriodMillis) {
    this.selfId = selfId;
    this.replica = replica;
    this.disk = disk;
    this.nanoClock = nanoClock;
    this.stallLimitMillis = stallLimitMillis;
    this.catchUp = new CatchUpTracker(nanoClock);
    this.writing = new StallTimer(checkPeriodMillis);
    this.applying = new StallTimer(checkPeriodMillis);
    this.shard = new ShardHealth(selfId, own(true), 0, Map.of(), 1);
  }

  /**
   * Samples the replica's progress and returns the shard's health. Must be called once per check
   * interval.
   */
  public ShardHealth check() {
    applying.observe(replica.isIntact() && replica.isApplying(), replica.appliedIndex());
    disk.report(writing);
    stallMillis = replica.isIntact() ? Math.max(writing.millis(), applying.millis()) : 0;
    boolean isLeader = replica.isLeader();
    if (!replica.isStarted()) {
      isHeldBack = false;
    }
    if (isLeader || !replica.isStarted()) {
      catchUp.reset();
    }
    if (isLeader || !replica.isIntact()) {
      fromLeader = HealthRequest.getDefaultInstance();
    }
    if (!isLeader) {
      reportByFollower.clear();
    }
    record(findImpairment());
    boolean hasYielded = yieldsLeadership;
    yieldsLeadership =
        !isLeader && (isStalled() || fromLeader.getHeldBack() || catchUp.isFarBehind());
    if (yieldsLeadership != hasYielded) {
      replica.reportServingState();
    }
    ShardHealth updated = update();
    HealthRequest leader = fromLeader;
    slowDisk =
        slowDiskDetector.observe(
            disk.typicalMillis(),
            leader.hasLeader()
                ? List.of(Health.of(leader.getLeader()))
                : updated.followers().values(),
            nanoClock.getAsLong());
    return updated;
  }

  private @Nullable String findImpairment() {
    HealthRequest leader = fromLeader;
    if (isStalled()) {
      return writing.millis() >= applying.millis()
          ? "cannot write: disk I/O has stalled for several seconds"
          : "has not applied an entry for several seconds";
    }
    if (leader.getHeldBack()) {
      return "is not receiving entries because this node's disk is nearly full or has no room for a snapshot; free some space";
    }
    return leader.hasLeader() && Health.of(leader.getLeader()).isMuchFasterThan(slowMillis())
        ? "has a much slower disk than its leader"
        : null;
  }

  private void record(@Nullable String found) {
    if (found != null && !found.equals(impairment)) {
      log.atWarn()
          .addKeyValue("shard", replica.number())
          .addKeyValue("problem", found)
          .log("replica cannot keep up");
    } else if (found == null && impairment != null) {
      log.atInfo().addKeyValue("shard", replica.number()).log("replica is keeping up again");
    }
    impairment = found;
  }

  private synchronized ShardHealth update() {
    reportByFollower
        .values()
        .removeIf(report -> nanoClock.getAsLong() - report.receivedNanos >= FRESH_NANOS);
    List<String> voters = replica.voterIds();
    Map<String, Health> followers = new HashMap<>();
    reportByFollower.forEach((id, report) -> {
      if (voters.contains(id)) {
        followers.put(id, report.health);
      }
    });
    shard = new ShardHealth(selfId, own(true), slowMillis(), followers, voters.size());
    return shard;
  }

  private Health own(boolean reachesLeader) {
    return new Health(
        disk.budget().totalBytes(),
        disk.freeBytes(),
        disk.budget().reserveBytes(),
        disk.isLow(),
        Math.max(stallMillis, disk.typicalMillis()),
        reachesLeader,
        wantsToLead,
        !replica.isIntact() || catchUp.isFarBehind());
  }

  /** See {@link ShardHealth#slowMillis}. */
  private long slowMillis() {
    if (isStalled()) {
      return stallMillis;
    }
    return disk.fastestMillis() >= stallLimitMillis / SLOW_PER_STALL ? disk.fastestMillis() : 0;
  }

  /** Returns whether writing or applying entries has exceeded the stall limit. */
  public boolean isStalled() {
    return stallMillis >= stallLimitMillis;
  }

  /** Builds the leader's health request for a follower. */
  public HealthRequest request(String followerId) {
    return HealthRequest.newBuilder()
        .setShard(replica.number())
        .setLeader(own(true).toProto())
        .setHeldBack(holdsBack(followerId))
        .build();
  }

  /** Responds to the leader's health request. */
  public HealthReport response(HealthRequest request, boolean reachesLeader) {
    fromLeader = request;
    isHeldBack = request.getHeldBack();
    return own(reachesLeader).toProto();
  }

  /**
   * Records a follower's health report.
   *
   * @param snapshotFit null unless the follower needs a snapshot
   */
  public void heard(String followerId, Health health, @Nullable SnapshotFit snapshotFit) {
    reportByFollower.put(
        followerId,
        new Report(
            snapshotFit == null ? health : health.catchingUp(),
            nanoClock.getAsLong(),
            snapshotFit));
    update();
  }

  /** Returns the followers whose snapshot fits only instead of their old replica, sorted by ID. */
  public List<String> followersWithoutRoom() {
    return reportByFollower.entrySet().stream()
        .filter(report -> report.getValue().snapshotFit == SnapshotFit.INSTEAD)
        .map(Map.Entry::getKey)
        .sorted()
        .toList();
  }

  public CatchUpTracker catchUp() {
    return catchUp;
  }

  /** Returns the result of the last check. Only a leader knows the health of other replicas. */
  public ShardHealth shard() {
    return shard;
  }

  /** Returns whether the leader has paused replication because this disk lacks space. */
  public boolean isHeldBack() {
    return isHeldBack;
  }

  /**
   * Returns whether a follower lacks the disk space for new entries, or for the snapshot that it
   * needs.
   */
  public boolean holdsBack(String followerId) {
    Report report = reportByFollower.get(followerId);
    return shard.holdsBack(followerId)
        || (report != null
            && report.snapshotFit != null
            && report.snapshotFit != SnapshotFit.BESIDE);
  }

  /** Returns the error for publishes if the shard's disks are full, or null otherwise. */
  public @Nullable BrokerException diskFull() {
    ShardHealth known = shard;
    // Recompute the health if the disk state has changed, because a small disk can fill up between
    // periodic checks.
    return (known.leader().isLow() == disk.isLow() ? known : update()).diskFull().orElse(null);
  }

  /** Returns whether half of the local disk's reserve has been consumed. */
  public boolean isNearlyFull() {
    return own(true).isNearlyFull();
  }

  /** See {@link SlowDiskDetector#observe}. */
  public @Nullable String slowDisk() {
    return slowDisk;
  }

  /** Returns why the replica cannot keep up, or null if it can. */
  public @Nullable String impairment() {
    return impairment;
  }

  /**
   * Returns whether this follower is far behind or making no progress, so that its node should read
   * from other replicas.
   */
  public boolean yieldsLeadership() {
    return yieldsLeadership;
  }

  /** Sets whether this replica requests leadership in its health reports. */
  public void setWantsToLead(boolean wantsToLead) {
    this.wantsToLead = wantsToLead;
  }

  /**
   * Suspends or resumes this leader's heartbeats and replication. Suspending them forces the
   * election of another leader.
   */
  public void setHeartbeatsSuspended(boolean heartbeatsSuspended) {
    this.heartbeatsSuspended = heartbeatsSuspended;
  }

  public boolean heartbeatsSuspended() {
    return heartbeatsSuspended;
  }
}
