package org.raftbroker.cluster.upgrade;

import java.time.Duration;
import java.util.Collection;
import java.util.stream.Collectors;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.metadata.ClusterMember;
import org.raftbroker.cluster.metadata.Levels;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;

/**
 * Decides when an upgrade is finalized, which closes the rollback window. Free of side effects.
 *
 * <p>All members are considered, including those that are down. A majority is not enough, because
 * the remaining members could never rejoin.
 */
public final class Upgrade {
  private Upgrade() {}

  /**
   * Sets the target to the highest level that all members support.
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
        "feature level %s is not supported by %s; upgrade or remove those members first"
            .formatted(highest, behind));
  }

  /**
   * Starts the timer once all members support a higher level, and finalizes the upgrade when the
   * timer expires. If the configured delay becomes shorter, for example after a leader change, the
   * timer restarts. This keeps the rollback window from closing without notice.
   *
   * @param finalizeAfter the delay before automatic finalization; zero disables the timer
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
