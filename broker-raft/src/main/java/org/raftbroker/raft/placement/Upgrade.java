package org.raftbroker.raft.placement;

import java.time.Duration;
import java.util.Collection;
import java.util.stream.Collectors;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;

/**
 * Decides when the way back to an older version ends. Pure.
 *
 * <p>All members count, including those that are down: a majority is not enough, because the others
 * could never return.
 */
public final class Upgrade {
  private Upgrade() {}

  /**
   * Makes the highest level that all members support the target.
   *
   * @throws BrokerException if only some members support a higher level than the target
   */
  public static ClusterMap finalized(ClusterMap map) {
    int common = map.commonLevel();
    if (common > map.levels().target()) {
      return map.withLevels(map.levels().finalizing(common));
    }
    Collection<ClusterMember> members = map.members().values();
    int highest = members.stream().mapToInt(ClusterMember::supportedLevel).max().orElse(0);
    if (highest <= map.levels().target()) {
      return map;
    }
    String behind =
        members.stream()
            .filter(member -> member.supportedLevel() < highest)
            .map(ClusterMember::id)
            .collect(Collectors.joining(", "));
    throw new BrokerException(
        Reason.LEVEL_UNSUPPORTED,
        "feature level %s is not supported by %s; upgrade or remove every such member first"
            .formatted(highest, behind));
  }

  /**
   * Starts the timer once all members support a higher level, and finalizes when it has run out. A
   * shorter setting, such as that of another leader, starts the timer again: the way back must not
   * end without notice.
   *
   * @param finalizeAfter zero turns the timer off
   */
  public static ClusterMap timed(ClusterMap map, Duration finalizeAfter, long nowMillis) {
    Levels levels = map.levels();
    if (map.commonLevel() <= levels.target()) {
      return map;
    }
    if (finalizeAfter.isZero()) {
      return map.withLevels(levels.withTimer(0, 0));
    }
    long since = levels.supportedSinceMillis();
    long due = since + finalizeAfter.toMillis();
    if (levels.finalizeAtMillis() == 0 || due < levels.finalizeAtMillis()) {
      return map.withLevels(levels.withTimer(nowMillis, nowMillis + finalizeAfter.toMillis()));
    }
    return due <= nowMillis ? finalized(map) : map.withLevels(levels.withTimer(since, due));
  }
}
