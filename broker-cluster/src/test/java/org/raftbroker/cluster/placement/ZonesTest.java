package org.raftbroker.cluster.placement;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Objects;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.metadata.ClusterMember;
import org.raftbroker.cluster.metadata.Levels;

class ZonesTest {
  @Test
  void forcedRecoveryKeepsZonesButARestoreDoesNot() {
    ClusterMember member = new ClusterMember("n1", "", "", "", "", ClusterMember.State.ACTIVE);
    ClusterMap restored = ClusterMap.of(3, 1, List.of(member));
    ClusterMap earlier = restored.withMember(member.withZone("a"));

    assertThat(restored.withId("forced").inheriting(earlier).members())
        .isEqualTo(earlier.members());
    assertThat(restored.inheriting(earlier).members()).isEqualTo(restored.members());
  }

  @Test
  void drainKeepsOneReplicaPerZone() {
    ClusterMap map = rebalanced(ClusterChange.drain(cluster(3, 4, "aabbcc"), "n4"));

    assertThat(criticalZones(map)).isEmpty();
    assertThat(map.placements()).allMatch(placement -> placement.contains("n5"));
  }

  @Test
  void twoZonesAreBothUsedAndReported() {
    ClusterMap map = cluster(3, 4, "aaaab");

    assertThat(map.placements()).allMatch(placement -> placement.contains("n4"));
    assertThat(criticalZones(map)).containsExactly("a");
  }

  @Test
  void zonesTakeEffectOnlyAfterTheUpgradeIsFinalized() {
    ClusterMap old =
        cluster(3, 1, "aaa")
            .withLevels(new Levels(2, 2, 0, 0))
            .withMember(member(3, 'b'))
            .withMember(member(4, 'c'));

    assertThat(criticalZones(rebalanced(old))).containsExactly("a");
    assertThat(criticalZones(rebalanced(old.withLevels(new Levels(3, 3, 0, 0))))).isEmpty();
  }

  @Test
  void explainsWhyAMemberOfALargeZoneIsEmpty() {
    assertThat(EmptyMember.reason(cluster(3, 2, "aaabc"), "n2")).contains("its zone");
  }

  @Test
  void convergesToAZoneTolerantPlacementWheneverOneExists() {
    for (int seed = 0; seed < 200; seed++) {
      Random random = new Random(seed);
      ClusterMap map = cluster(3, 1 + random.nextInt(12), "a");
      for (int step = 0; step < 15; step++) {
        ClusterMember member = member(1 + random.nextInt(11), (char) ('a' + random.nextInt(4)));
        map =
            rebalanced(
                switch (random.nextInt(5)) {
                  case 0 -> map.withReplicas(1 + random.nextInt(ClusterMap.MAX_REPLICAS));
                  case 1 ->
                      ClusterChange.canSpare(map, member.id())
                          ? map.withMember(member.withState(ClusterMember.State.DRAINING))
                          : map;
                  default -> map.withMember(member);
                });

        int replicas = Math.min(map.replicas(), map.activeMembers().size());
        assertThat(map.placements())
            .allSatisfy(
                placement -> assertThat(placement).hasSize(replicas).doesNotHaveDuplicates());
        assertThat(criticalZones(map).isEmpty())
            .as("seed %s: %s", seed, map)
            .isEqualTo(usableMembers(map, (replicas - 1) / 2) >= replicas);
      }
    }
  }

  private static long usableMembers(ClusterMap map, int perZone) {
    List<String> zones =
        map.activeMembers().stream()
            .map(id -> Objects.requireNonNull(map.member(id)).zone())
            .toList();
    return zones.stream()
        .distinct()
        .mapToLong(zone -> zones.stream().filter(zone::equals).limit(perZone).count())
        .sum();
  }

  private static List<String> criticalZones(ClusterMap map) {
    return IntStream.range(0, map.placements().size())
        .boxed()
        .flatMap(shard -> Zones.critical(map, shard).stream())
        .distinct()
        .toList();
  }

  /** Moves one shard at a time, as a running cluster does. */
  private static ClusterMap rebalanced(ClusterMap start) {
    ClusterMap map = start;
    for (int step = 0; step < 100; step++) {
      ClusterMap next = RebalanceTest.next(map, 1, shard -> true);
      if (next.equals(map)) {
        return map;
      }
      map = next;
    }
    throw new AssertionError("rebalancing does not converge from " + start);
  }

  /** Returns a cluster with one member for each letter, which names the member's zone. */
  private static ClusterMap cluster(int replicas, int shards, String zones) {
    return rebalanced(
        ClusterMap.of(
            replicas,
            shards,
            IntStream.range(0, zones.length()).mapToObj(i -> member(i, zones.charAt(i))).toList()));
  }

  private static ClusterMember member(int number, char zone) {
    return new ClusterMember("n" + number, "", "", "", "", ClusterMember.State.ACTIVE)
        .withZone(String.valueOf(zone));
  }
}
