package org.raftbroker.cluster.placement;

import static java.util.stream.Collectors.counting;
import static java.util.stream.Collectors.groupingBy;

import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.metadata.ClusterMember;
import org.raftbroker.cluster.metadata.LegacyCluster;

/**
 * Limits how many replicas of a shard may share an availability zone. The limit is a minority of
 * the replicas, so that the shard survives the loss of any zone. If the active members cannot meet
 * that limit, it is the lowest number that they can meet. Members without a zone are assumed to
 * fail independently.
 */
public final class Zones {
  private final ClusterMap map;
  private final int limit;

  /**
   * @param replicas the number of replicas per shard; at most the number of active members
   */
  Zones(ClusterMap map, int replicas) {
    this.map = map;
    boolean isEnabled = !LegacyCluster.NO_ZONES.appliesAt(map.levels().target());
    this.limit = isEnabled ? lowestLimit(map, replicas) : replicas;
  }

  /** Returns the zones that a shard's quorum depends on, in ascending order. */
  public static List<String> critical(ClusterMap map, int shard) {
    List<String> placement = map.placement(shard);
    return countByZone(map, placement).entrySet().stream()
        .filter(zone -> zone.getValue() > minority(placement.size()))
        .map(Map.Entry::getKey)
        .toList();
  }

  /** Returns whether a member's zone has room for it, given the placement's other members. */
  boolean allows(Collection<String> placement, String memberId) {
    String zone = zoneOf(map, memberId);
    return zone.isEmpty()
        || placement.stream()
                .filter(id -> !id.equals(memberId) && zoneOf(map, id).equals(zone))
                .count()
            < limit;
  }

  private static int lowestLimit(ClusterMap map, int replicas) {
    List<String> active = map.activeMembers();
    Collection<Long> sizes = countByZone(map, active).values();
    int limit = Math.max(1, minority(replicas));
    while (active.size() - excess(sizes, limit) < replicas) {
      limit++;
    }
    return limit;
  }

  private static long excess(Collection<Long> sizes, int limit) {
    return sizes.stream().mapToLong(size -> Math.max(0, size - limit)).sum();
  }

  private static int minority(int replicas) {
    return (replicas - 1) / 2;
  }

  private static Map<String, Long> countByZone(ClusterMap map, List<String> memberIds) {
    return memberIds.stream()
        .map(id -> zoneOf(map, id))
        .filter(zone -> !zone.isEmpty())
        .collect(groupingBy(zone -> zone, TreeMap::new, counting()));
  }

  private static String zoneOf(ClusterMap map, String memberId) {
    ClusterMember member = map.member(memberId);
    return member == null ? "" : member.zone();
  }
}
