package org.raftbroker.cli.cluster;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;
import org.raftbroker.cli.cluster.ClusterView.MemberView;
import org.raftbroker.cli.cluster.ShardReplicas.Arrival;
import org.raftbroker.cli.cluster.ShardReplicas.Placed;
import org.raftbroker.cli.framework.Quantity;
import org.raftbroker.proto.admin.ClusterMember;
import org.raftbroker.proto.admin.Member;
import org.raftbroker.proto.admin.Replica;

/**
 * Detects and describes cluster problems that need an operator's attention. Has no side effects.
 */
final class ClusterProblems {
  /**
   * The replication lag, in log entries, that is reported as a problem. It corresponds to about one
   * second of writes at full load.
   */
  static final long LARGE_LAG = 10_000;

  private ClusterProblems() {}

  static List<String> of(ClusterView view) {
    List<String> problems = new ArrayList<>();
    ofClusterIds(view, problems);
    ofMembers(view, problems);
    // Shards move one at a time, so a waiting shard is a problem only if no shard is moving.
    boolean moving = view.shards().stream().anyMatch(ShardReplicas::hasStartedMoving);
    for (ShardReplicas shard : view.shards()) {
      ofMajority(shard, problems);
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
      if (member.left()) {
        continue;
      }
      if (member.description() == null) {
        ofSilentMember(view, member, problems);
        continue;
      }
      // A member must be ready only if it hosts or is assigned replicas, so new and drained members
      // are exempt.
      boolean needed = !view.isPlaced() || !view.wantedAt(id).isEmpty();
      String why = String.join("; ", member.description().getProblemsList());
      if (!member.description().getReady() && needed) {
        problems.add("member " + id + " is not ready" + (why.isEmpty() ? "" : ": " + why));
      } else if (!why.isEmpty()
          && (member.description().getReady()
              || view.membership(id).equals(Optional.of(ClusterMember.State.ACTIVE)))) {
        problems.add("member " + id + ": " + why);
      }
      if (!member.description().getNodeId().equals(id)) {
        problems.add(
            "the address of member " + id + " belongs to node " + member.description().getNodeId());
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
    if (memberLists.size() > 1) {
      problems.add("members have different member lists: " + String.join(" | ", memberLists));
    }
    List<MemberView> staying = view.members().stream().filter(m -> !m.left()).toList();
    long up = staying.stream().filter(MemberView::up).count();
    // Check for a cluster-wide majority only if the placement is unknown. Otherwise, quorum is
    // checked per shard, because not every member hosts every shard.
    if (!view.isPlaced() && up <= staying.size() / 2) {
      problems.add("only " + up + " of " + staying.size() + " members are responding: no quorum");
    }
  }

  private static void ofSilentMember(ClusterView view, MemberView member, List<String> problems) {
    String id = member.member().getId();
    List<Integer> missing = view.wantedAt(id);
    boolean active = view.membership(id).equals(Optional.of(ClusterMember.State.ACTIVE));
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

  private static void ofMajority(ShardReplicas shard, List<String> problems) {
    List<String> wanted = shard.wanted();
    long responding = wanted.stream().filter(shard.responding()::contains).count();
    if (!wanted.isEmpty() && responding <= wanted.size() / 2) {
      problems.add(
          "shard %s: only %s of its %s can be reached: no quorum"
              .formatted(shard.number(), responding, Quantity.count(wanted.size(), "replica")));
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
