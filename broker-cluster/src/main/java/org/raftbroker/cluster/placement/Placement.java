package org.raftbroker.cluster.placement;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableSet;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.metadata.ClusterMap;

/**
 * Computes the replica placement of all shards. Deterministic: the same input gives the same result
 * on every node.
 *
 * <p>Replicas are spread across {@link Zones}. As far as that allows, the replica counts of any two
 * active members differ by at most one. Preferred leaders are balanced in the same way, as far as
 * the replica locations allow. Existing replicas move only as much as this balance requires.
 *
 * <p>An unreachable member keeps its replicas, but is the last choice for a new replica and the
 * first choice for dropping a surplus replica. Each instance computes one placement.
 */
public final class Placement {
  private final Map<String, NavigableSet<Integer>> shardsByMember = new HashMap<>();

  // The shard count of each member, in ascending order, with ties broken by member ID.
  private final NavigableSet<Load> loads =
      new TreeSet<>(Comparator.comparingInt(Load::replicas).thenComparing(Load::member));
  private final int replicas;
  private final Zones zones;
  private final Set<String> unreachable;
  private final List<List<String>> placements = new ArrayList<>();
  private final List<String> leaders = new ArrayList<>();

  private record Load(int replicas, String member) {}

  private Placement(ClusterMap map, List<String> active, Set<String> unreachable) {
    this.unreachable = unreachable;
    for (String id : active) {
      loads.add(new Load(0, id));
      shardsByMember.put(id, new TreeSet<>());
    }
    this.replicas = Math.min(map.replicas(), active.size());
    this.zones = new Zones(map, replicas);
    for (List<String> before : map.placements()) {
      List<String> kept = new ArrayList<>(before);
      kept.removeIf(id -> !shardsByMember.containsKey(id));
      int shard = placements.size();
      placements.add(kept);
      kept.forEach(id -> count(shard, id));
      // An empty ID means that the shard has no active preferred leader.
      leaders.add(before.isEmpty() || !kept.contains(before.get(0)) ? "" : before.get(0));
    }
  }

  /**
   * Returns the desired placements for a cluster map. If there are no active members to host
   * replicas, returns the current placements.
   */
  public static List<List<String>> of(ClusterMap map) {
    return of(map, Set.of());
  }

  /** Returns the desired placements while the given members are unreachable. */
  static List<List<String>> of(ClusterMap map, Set<String> unreachable) {
    List<String> active = map.activeMembers();
    if (active.isEmpty()) {
      return map.placements();
    }
    return new Placement(map, active, unreachable).make();
  }

  private List<List<String>> make() {
    for (int shard = 0; shard < placements.size(); shard++) {
      shrink(shard);
    }
    for (int shard = 0; shard < placements.size(); shard++) {
      fill(shard);
    }
    balanceReplicas();
    chooseMissingLeaders();
    balanceLeaders();
    List<List<String>> made = new ArrayList<>();
    for (int shard = 0; shard < placements.size(); shard++) {
      made.add(ordered(leaders.get(shard), placements.get(shard)));
    }
    return made;
  }

  /**
   * Returns the leader followed by the other members sorted by ID, so that a reordering does not
   * count as a change.
   */
  private static List<String> ordered(String leader, List<String> placement) {
    List<String> ordered = new ArrayList<>(placement);
    Collections.sort(ordered);
    ordered.remove(leader);
    ordered.add(0, leader);
    return ordered;
  }

  /** Removes the replicas that exceed the zone limit, then those that exceed the replica count. */
  private void shrink(int shard) {
    List<String> placement = placements.get(shard);
    List<String> fullestFirst = new ArrayList<>(placement);
    fullestFirst.sort(
        Comparator.comparing((String id) -> unreachable.contains(id))
            .thenComparingInt(this::load)
            .thenComparing(Comparator.naturalOrder())
            .reversed());
    for (String id : fullestFirst) {
      if (!zones.allows(placement, id) && placement.remove(id)) {
        discount(shard, id);
      }
    }
    for (String id : fullestFirst) {
      if (placement.size() > replicas && placement.remove(id)) {
        discount(shard, id);
      }
    }
  }

  private void fill(int shard) {
    List<String> placement = placements.get(shard);
    while (placement.size() < replicas) {
      String minimum =
          leastLoaded(placement, unreachable)
              .or(() -> leastLoaded(placement, Set.of()))
              .orElseThrow();
      placement.add(minimum);
      count(shard, minimum);
    }
  }

  /** Returns the member with the fewest replicas among those that may join a placement. */
  private Optional<String> leastLoaded(List<String> placement, Set<String> excluded) {
    return loads.stream()
        .map(Load::member)
        .filter(
            id -> !excluded.contains(id) && !placement.contains(id) && zones.allows(placement, id))
        .findFirst();
  }

  private void balanceReplicas() {
    for (Shift move = nextMove(); move != null; move = nextMove()) {
      Collections.replaceAll(placements.get(move.shard), move.from, move.to);
      discount(move.shard, move.from);
      count(move.shard, move.to);
    }
  }

  /** Returns a replica move that improves the balance, or null if the zones allow none. */
  private @Nullable Shift nextMove() {
    for (Load to : loads) {
      for (int load = loads.last().replicas; load > to.replicas + 1; load--) {
        for (Load from : loads.subSet(new Load(load, ""), new Load(load + 1, ""))) {
          Shift move = findMove(from.member, to.member);
          if (move != null) {
            return move;
          }
        }
      }
    }
    return null;
  }

  /** Returns a possible move between two members, avoiding preferred leaders, or null. */
  private @Nullable Shift findMove(String from, String to) {
    return shardsOf(from).stream()
        .filter(shard -> {
          List<String> others = new ArrayList<>(placements.get(shard));
          others.remove(from);
          // A move finishes only when all remaining replicas serve.
          return !others.contains(to)
              && !unreachable.contains(to)
              && Collections.disjoint(others, unreachable)
              && zones.allows(others, to);
        })
        .min(
            Comparator.comparing((Integer shard) -> leaders.get(shard).equals(from))
                .thenComparing(Comparator.naturalOrder()))
        .map(shard -> new Shift(shard, from, to))
        .orElse(null);
  }

  private void chooseMissingLeaders() {
    Map<String, Integer> leads = new HashMap<>();
    leaders.forEach(id -> leads.merge(id, 1, Integer::sum));
    for (int shard = 0; shard < placements.size(); shard++) {
      List<String> placement = placements.get(shard);
      if (!placement.contains(leaders.get(shard))) {
        leads.merge(leaders.get(shard), -1, Integer::sum);
        String chosen =
            Collections.min(
                placement,
                Comparator.<String>comparingInt(id -> leads.getOrDefault(id, 0))
                    .thenComparing(Comparator.naturalOrder()));
        leaders.set(shard, chosen);
        leads.merge(chosen, 1, Integer::sum);
      }
    }
  }

  /**
   * Balances the preferred leaders across members. If no direct transfer is possible, shifts
   * leadership through a chain of intermediate members.
   */
  private void balanceLeaders() {
    boolean shifted = true;
    while (shifted) {
      shifted = false;
      Map<String, List<Integer>> shardsByLeader = shardsByLeader();
      List<String> fullestFirst = new ArrayList<>(shardsByMember.keySet());
      fullestFirst.sort(
          Comparator.<String>comparingInt(id -> -led(shardsByLeader, id).size())
              .thenComparing(Comparator.naturalOrder()));
      int fewest = led(shardsByLeader, fullestFirst.getLast()).size();
      for (String from : fullestFirst) {
        if (led(shardsByLeader, from).size() - fewest <= 1) {
          // No further transfer would improve the balance.
          return;
        }
        if (shiftFrom(from, shardsByLeader)) {
          shifted = true;
          break;
        }
      }
    }
  }

  /**
   * Tries to move the leadership of one shard away from a member through a chain of transfers. Uses
   * breadth-first search to minimize the number of leader changes.
   */
  private boolean shiftFrom(String from, Map<String, List<Integer>> shardsByLeader) {
    Map<String, Shift> shiftByTarget = new HashMap<>();
    Deque<String> reached = new ArrayDeque<>(List.of(from));
    while (!reached.isEmpty()) {
      String member = reached.remove();
      List<Integer> led = led(shardsByLeader, member);
      if (led(shardsByLeader, from).size() - led.size() > 1) {
        for (Shift last = shiftByTarget.get(member);
            last != null;
            last = shiftByTarget.get(last.from)) {
          leaders.set(last.shard, last.to);
        }
        return true;
      }
      for (int shard : led) {
        for (String next : placements.get(shard).stream().sorted().toList()) {
          if (!next.equals(from) && !shiftByTarget.containsKey(next)) {
            shiftByTarget.put(next, new Shift(shard, member, next));
            reached.add(next);
          }
        }
      }
    }
    return false;
  }

  /** The transfer of a shard's replica or leadership between two members. */
  private record Shift(int shard, String from, String to) {}

  private Map<String, List<Integer>> shardsByLeader() {
    Map<String, List<Integer>> shards = new HashMap<>();
    for (int shard = 0; shard < leaders.size(); shard++) {
      shards.computeIfAbsent(leaders.get(shard), id -> new ArrayList<>()).add(shard);
    }
    return shards;
  }

  private static List<Integer> led(Map<String, List<Integer>> shardsByLeader, String id) {
    return shardsByLeader.getOrDefault(id, List.of());
  }

  private void count(int shard, String id) {
    loads.remove(new Load(load(id), id));
    shardsOf(id).add(shard);
    loads.add(new Load(load(id), id));
  }

  private void discount(int shard, String id) {
    loads.remove(new Load(load(id), id));
    shardsOf(id).remove(shard);
    loads.add(new Load(load(id), id));
  }

  private NavigableSet<Integer> shardsOf(String id) {
    return Objects.requireNonNull(shardsByMember.get(id), id);
  }

  private int load(String id) {
    return shardsOf(id).size();
  }
}
