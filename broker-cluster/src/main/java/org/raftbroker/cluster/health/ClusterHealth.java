package org.raftbroker.cluster.health;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.health.ClusterView.MemberView;
import org.raftbroker.cluster.health.ShardReplicas.Arrival;
import org.raftbroker.cluster.health.ShardReplicas.Placed;
import org.raftbroker.proto.admin.ClusterDescription;
import org.raftbroker.proto.admin.Member;
import org.raftbroker.proto.admin.NodeDescription;
import org.raftbroker.proto.admin.Replica;

/**
 * Combines the {@link NodeHealth} of all members with the problems that only a view of the whole
 * cluster reveals. Has no side effects.
 */
public final class ClusterHealth {
  /**
   * The replication lag, in log entries, that is reported as a problem. It corresponds to about one
   * second of writes at full load.
   */
  public static final long LARGE_LAG = 10_000;

  private ClusterHealth() {}

  /** Returns a message for each problem; empty if the cluster is healthy. */
  public static List<String> problems(ClusterView view) {
    List<String> problems = new ArrayList<>();
    ofClusterIds(view, problems);
    ofMembers(view, problems);
    // Shards move one at a time, so a waiting shard is a problem only if no shard is moving.
    boolean moving = view.shards().stream().anyMatch(ShardReplicas::hasStartedMoving);
    for (ShardReplicas shard : view.shards()) {
      ofMajority(shard, problems);
      ofShortPlacement(view.map(), shard, problems);
      ofReplicas(shard, problems);
      if (!moving) {
        ofMissingReplicas(shard, problems);
      }
    }
    return problems;
  }

  private static void ofClusterIds(ClusterView view, List<String> problems) {
    Map<String, List<String>> membersById = new TreeMap<>();
    for (MemberView member : view.members()) {
      if (!member.clusterId().isEmpty()) {
        membersById
            .computeIfAbsent(member.clusterId(), id -> new ArrayList<>())
            .add(member.member().getId());
      }
    }
    if (membersById.size() > 1) {
      problems.add("members have different cluster IDs: " + membersById);
    }
  }

  private static void ofMembers(ClusterView view, List<String> problems) {
    Set<String> versions = new TreeSet<>();
    Set<String> memberLists = new TreeSet<>();
    for (MemberView member : view.members()) {
      String id = member.member().getId();
      // Older versions report a member as having left when only its Serf agent has.
      if (member.left() && !(view.isPlaced() && view.isActive(id))) {
        continue;
      }
      if (member.description() == null) {
        ofSilentMember(view, member, problems);
        continue;
      }
      // A member must be ready only if it hosts or is assigned replicas, so new and drained members
      // are exempt.
      boolean needed =
          !view.isPlaced()
              || !view.wantedAt(id).isEmpty()
              || member.description().getReplicasCount() > 0;
      String why = conditions(view, member.description());
      if (!member.description().getReady() && needed) {
        problems.add("member " + id + " is not ready" + (why.isEmpty() ? "" : ": " + why));
      } else if (!why.isEmpty() && (member.description().getReady() || view.isActive(id))) {
        problems.add("member " + id + ": " + why);
      }

      versions.add(member.description().getVersion());
      memberLists.add(
          member.description().getMembersList().stream()
              .filter(known -> known.getState() != Member.State.LEFT)
              .map(Member::getId)
              .sorted()
              .collect(Collectors.joining(" ")));
    }
    if (versions.size() > 1) {
      problems.add("members run different versions: " + String.join(", ", versions));
    }
    if (!view.isPlaced() && memberLists.size() > 1) {
      problems.add("members have different member lists: " + String.join(" | ", memberLists));
    }
    List<MemberView> staying = view.members().stream().filter(m -> !m.left()).toList();
    long up = staying.stream().filter(MemberView::up).count();
    // Check for a cluster-wide majority only if no voters are known. Otherwise, quorum is
    // checked per shard, because not every member hosts every shard.
    if (view.shards().stream().allMatch(shard -> shard.voters().isEmpty())
        && up <= staying.size() / 2) {
      problems.add("only " + up + " of " + staying.size() + " members are responding: no quorum");
    }
  }

  private static String conditions(ClusterView view, NodeDescription node) {
    if (node.getConditionsCount() == 0) {
      return String.join("; ", node.getProblemsList()); // versions before 1.2 report no types
    }
    return view.conditions(node).stream()
        .map(condition -> condition.getMessage() + " (" + condition.getType() + ")")
        .collect(Collectors.joining("; "));
  }

  private static void ofSilentMember(ClusterView view, MemberView member, List<String> problems) {
    String id = member.member().getId();
    List<Integer> missing = view.wantedAt(id);
    boolean active = view.isActive(id);
    if (view.isPlaced() && missing.isEmpty() && !active) {
      return; // not a problem: the member was drained or removed, then stopped on purpose
    }
    problems.add("member " + id + " is down: " + member.problem());
    if (!missing.isEmpty()) {
      problems.add(
          (missing.size() == 1 ? "shard " : "shards ")
              + missing.stream().map(String::valueOf).collect(Collectors.joining(", "))
              + (missing.size() == 1
                  ? " is missing its replica on "
                  : " are missing their replicas on ")
              + id
              + " while it is down");
    }
  }

  private static void ofReplicas(ShardReplicas shard, List<String> problems) {
    if (shard.leader().isEmpty()) {
      problems.add("shard " + shard.number() + " has no leader among the members that responded");
    }
    List<String> arriving = shard.arriving().stream().map(Arrival::memberId).toList();
    for (Placed placed : shard.replicas()) {
      Replica replica = placed.replica();
      String where = "shard " + shard.number() + " at " + placed.memberId();
      if (replica.getRole() == Replica.Role.QUARANTINED) {
        problems.add(where + " is quarantined: " + replica.getProblem());
      } else if (!replica.getProblem().isEmpty()) {
        problems.add(where + ": " + replica.getProblem());
      }
      long lag = shard.lag(placed);
      if (lag > LARGE_LAG && !arriving.contains(placed.memberId())) {
        problems.add(where + " is " + lag + " entries behind");
      }
    }
  }

  /** Reports under-replication for a leader older than 1.3, which has no such condition. */
  private static void ofShortPlacement(
      @Nullable ClusterDescription map, ShardReplicas shard, List<String> problems) {
    boolean hasOldLeader =
        shard.leader().filter(leader -> leader.replica().getVotersCount() == 0).isPresent();
    int placed = shard.wanted().size();
    if (hasOldLeader && map != null && placed > 0 && placed < map.getReplicas()) {
      problems.add(
          "shard %s has %s of %s replicas; add or activate a member"
              .formatted(shard.number(), placed, map.getReplicas()));
    }
  }

  private static void ofMajority(ShardReplicas shard, List<String> problems) {
    List<String> voters = shard.voters();
    long responding = voters.stream().filter(shard.responding()::contains).count();
    // A leader proves a quorum, even if the observer cannot reach all of its followers.
    boolean hasLeader =
        shard.replicas().stream().anyMatch(placed -> !placed.replica().getLeaderId().isEmpty());
    if (!hasLeader && !voters.isEmpty() && responding <= voters.size() / 2) {
      problems.add(
          "shard %s: only %s of its %s replica%s can be reached: no quorum"
              .formatted(shard.number(), responding, voters.size(), voters.size() == 1 ? "" : "s"));
    }
  }

  private static void ofMissingReplicas(ShardReplicas shard, List<String> problems) {
    for (Arrival arrival : shard.arriving()) {
      problems.add(
          "shard %s is missing its assigned replica on %s, and no move is in progress"
              .formatted(shard.number(), arrival.memberId()));
    }
  }
}
