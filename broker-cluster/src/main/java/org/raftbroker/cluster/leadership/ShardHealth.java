package org.raftbroker.cluster.leadership;

import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;

/**
 * The leader's view of the health of a shard's voters, and the decisions derived from it. Free of
 * side effects.
 *
 * <p>A leader steps down only if the healthier followers form a majority without it. Leadership
 * therefore does not move when all nodes have the same problem, or when the quorum needs the
 * leader's disk anyway.
 *
 * @param slowMillis the duration of the leader's stall, or its minimum write latency over the last
 *     few seconds; 0 if negligible
 * @param followers the other voters that have reported recently
 * @param voters the number of voters, including the leader and unresponsive followers
 */
public record ShardHealth(
    String leaderId, Health leader, long slowMillis, Map<String, Health> followers, int voters) {
  public ShardHealth {
    followers = Collections.unmodifiableMap(new TreeMap<>(followers));
  }

  /** The reason for a leadership transfer. */
  public enum Cause {
    /** The leader is stalled, or its disk is much slower than its followers' disks. */
    SLOW,
    /** The leader's free disk space has dropped to the reserve. */
    LOW_ON_SPACE,
    /** Other nodes cannot forward publishes to the leader. */
    UNREACHABLE,
    /** Nothing is wrong, but another replica is the preferred leader. */
    NOT_PREFERRED
  }

  /** A reason to transfer leadership, and the candidate successors in order of preference. */
  public record HandOver(Cause cause, List<String> successors) {}

  /** Returns the leadership transfer that should take place, if any. */
  public Optional<HandOver> handOver() {
    return toMajority(Cause.SLOW, one -> one.isMuchFasterThan(slowMillis))
        .or(() -> toMajority(Cause.LOW_ON_SPACE, one -> leader.isLow() && one.hasRoom()))
        .or(() -> toMajority(Cause.UNREACHABLE, one -> !one.reachesLeader()))
        .or(() -> to(Cause.NOT_PREFERRED, Health::wantsToLead, 1));
  }

  private Optional<HandOver> toMajority(Cause cause, Predicate<Health> isBetter) {
    return to(cause, isBetter, majority());
  }

  private Optional<HandOver> to(Cause cause, Predicate<Health> isBetter, int needed) {
    Comparator<Health> best =
        Comparator.comparing((Health one) -> !one.reachesLeader())
            .thenComparing(Health::isLow)
            .thenComparingLong(Health::delayMillis);
    List<String> successors =
        followers.entrySet().stream()
            .filter(follower -> isBetter.test(follower.getValue()))
            .sorted(Map.Entry.comparingByValue(best))
            .map(Map.Entry::getKey)
            .toList();
    return successors.size() < needed
        ? Optional.empty()
        : Optional.of(new HandOver(cause, successors));
  }

  /**
   * Returns the error with which to reject publishes if a required disk is low on space. A disk is
   * required if it belongs to the leader or is needed for a majority.
   */
  public Optional<BrokerException> diskFull() {
    if (leader.isLow()) {
      return Optional.of(diskFull(leaderId, leader));
    }
    return isMajority(one -> !one.isLow())
        ? Optional.empty()
        : followers.entrySet().stream()
            .filter(follower -> follower.getValue().isLow())
            .min(Map.Entry.comparingByKey())
            .map(follower -> diskFull(follower.getKey(), follower.getValue()));
  }

  private static BrokerException diskFull(String memberId, Health disk) {
    return new BrokerException(
        Reason.DISK_FULL,
        String.format(
            "the disk on node %s has reached its reserve (disk.reserveBytes): it has %s bytes free, and publishing resumes automatically once %s bytes are free; purge, delete or"
                + " limit subjects (\"brokerctl subjects\"), or enlarge the disks; with the database tier, only archived messages can be freed",
            memberId, disk.freeBytes(), Health.resumeBytes(disk.reserveBytes())));
  }

  /**
   * Returns whether to pause replication to a follower. Replication is paused if more entries would
   * fill the follower's disk and the other voters form a majority without it. This leaves the
   * follower enough space to receive a snapshot after a purge.
   */
  public boolean holdsBack(String followerId) {
    Health follower = followers.get(followerId);
    return follower != null && follower.isNearlyFull() && isMajority(one -> !one.isNearlyFull());
  }

  /** Returns whether a voter is the leader, or an intact follower that receives its entries. */
  public boolean serves(String memberId) {
    Health report = followers.get(memberId);
    return memberId.equals(leaderId)
        || (report != null && !report.isCatchingUp() && !holdsBack(memberId));
  }

  /** Returns whether all voters have recently reported enough free disk space. */
  public boolean allVotersHaveSpace() {
    return followers.size() + 1 == voters
        && !leader.isLow()
        && followers.values().stream().noneMatch(Health::isLow);
  }

  /** Returns the smallest budget for local copies, because all replicas keep the same messages. */
  public long localCopyBytes() {
    return followers.values().stream()
        .mapToLong(Health::localCopyBytes)
        .reduce(leader.localCopyBytes(), Math::min);
  }

  /** A follower that is catching up does not count, because it cannot acknowledge new entries. */
  private boolean isMajority(Predicate<Health> counts) {
    Stream<Health> committing = followers.values().stream().filter(one -> !one.isCatchingUp());
    return Stream.concat(Stream.of(leader), committing).filter(counts).count() >= majority();
  }

  private int majority() {
    return voters / 2 + 1;
  }
}
