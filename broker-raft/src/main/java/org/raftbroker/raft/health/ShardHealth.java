package org.raftbroker.raft.health;

import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;

/**
 * The health of a shard's voters as its leader knows it, and what follows from that. Pure.
 *
 * <p>A leader gives way only if the followers that do better are a majority without it. So nothing
 * changes when all nodes have the same problem, or when the shard needs the leader's disk anyway.
 *
 * @param slowMillis how long the leader has been stalled, or its writes have taken at least for
 *     some seconds; 0 if that is too short to matter
 * @param followers the other voters that have reported recently
 * @param voters how many there are, including the leader and those that are silent
 */
public record ShardHealth(
    String leaderId, Health leader, long slowMillis, Map<String, Health> followers, int voters) {
  public ShardHealth {
    followers = Map.copyOf(followers);
  }

  /** Why a leader hands over. */
  public enum Cause {
    /** It is stalled, or its disk is much slower than those of its followers. */
    SLOW,
    /** Its disk has reached the reserve. */
    LOW_ON_SPACE,
    /** Other nodes cannot forward publishes to it. */
    UNREACHABLE,
    /** Nothing is wrong, but another replica is the preferred leader. */
    NOT_PREFERRED
  }

  /** A reason to hand over, and the followers that may take over, the best one first. */
  public record HandOver(Cause cause, List<String> successors) {}

  /** Returns whether another replica should lead, and which. */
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
        Comparator.comparing(Health::isLow).thenComparingLong(Health::delayMillis);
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
   * Returns the refusal for publishes, if they would need a disk that has reached its reserve: that
   * of the leader, or one without which there is no majority.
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
            "the disk of node %s has reached its reserve (disk.reserveBytes): it has %s bytes free,"
                + " and publishing resumes by itself at %s; purge, delete or limit subjects"
                + " (\"brokerctl subjects\"), or enlarge the disks",
            memberId, disk.freeBytes(), DiskBudget.resumeBytes(disk.reserveBytes())));
  }

  /**
   * Returns whether a follower should be sent no entries, because they would fill its disk and the
   * others are a majority without it. It then keeps the room to receive a snapshot after a purge.
   */
  public boolean holdsBack(String followerId) {
    Health follower = followers.get(followerId);
    return follower != null && follower.isNearlyFull() && isMajority(one -> !one.isNearlyFull());
  }

  private boolean isMajority(Predicate<Health> counts) {
    return Stream.concat(Stream.of(leader), followers.values().stream()).filter(counts).count()
        >= majority();
  }

  private int majority() {
    return voters / 2 + 1;
  }
}
