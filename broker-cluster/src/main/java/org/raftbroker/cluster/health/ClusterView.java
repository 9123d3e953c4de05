package org.raftbroker.cluster.health;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.health.ShardReplicas.Placed;
import org.raftbroker.proto.admin.ClusterDescription;
import org.raftbroker.proto.admin.ClusterMember;
import org.raftbroker.proto.admin.Member;
import org.raftbroker.proto.admin.NodeCondition;
import org.raftbroker.proto.admin.NodeDescription;
import org.raftbroker.proto.admin.Replica;
import org.raftbroker.proto.admin.ShardPlacement;

/**
 * The cluster state, as reported by all members at about the same time.
 *
 * @param members the members, ordered by ID
 * @param map the newest cluster map reported by any member; null if the server version does not
 *     support cluster maps
 */
public record ClusterView(
    String cluster, List<MemberView> members, @Nullable ClusterDescription map) {

  /**
   * A member and the status that it reported, or the reason why it did not respond. The cluster ID
   * is empty if it is unknown.
   */
  public record MemberView(
      Member member, @Nullable NodeDescription description, String problem, String clusterId) {
    /** Treats a member as down if another node has taken over its address. */
    public MemberView {
      if (description != null && !description.getNodeId().equals(member.getId())) {
        problem = "its address belongs to node " + description.getNodeId();
        description = null;
      }
    }

    public boolean up() {
      return description != null;
    }

    /** Returns whether the member has left permanently. */
    public boolean left() {
      return member.getState() == Member.State.LEFT;
    }
  }

  public ClusterView {
    members = members.stream().sorted(Comparator.comparing(view -> view.member().getId())).toList();
  }

  /**
   * Returns all shards that appear in the cluster map or in a member's status, sorted by number.
   */
  public List<ShardReplicas> shards() {
    Map<Integer, List<String>> wantedByShard = wantedByShard();
    SortedMap<Integer, List<Placed>> replicasByShard = new TreeMap<>();
    wantedByShard.keySet().forEach(shard -> replicasByShard.put(shard, new ArrayList<>()));
    Set<String> responding = new HashSet<>();
    for (MemberView view : members) {
      if (view.description == null) {
        continue;
      }
      responding.add(view.member.getId());
      for (Replica replica : view.description.getReplicasList()) {
        replicasByShard
            .computeIfAbsent(replica.getShard(), shard -> new ArrayList<>())
            .add(new Placed(view.member.getId(), replica));
      }
    }
    List<ShardReplicas> shards = new ArrayList<>();
    replicasByShard.forEach((shard, replicas) ->
        shards.add(
            new ShardReplicas(
                shard, wantedByShard.getOrDefault(shard, List.of()), replicas, responding)));
    return shards;
  }

  public Optional<ShardReplicas> shard(int number) {
    return shards().stream().filter(shard -> shard.number() == number).findFirst();
  }

  /**
   * Returns whether the cluster has an archive. This is inferred from the presence of archived
   * messages or an archive backlog.
   */
  public boolean archived() {
    return shards().stream()
        .flatMap(shard -> shard.replicas().stream())
        .map(Placed::replica)
        .anyMatch(
            replica -> replica.getArchivedIndex() >= 0 || replica.getArchiveBacklogMessages() > 0);
  }

  public Optional<MemberView> member(String id) {
    return members.stream().filter(view -> view.member().getId().equals(id)).findFirst();
  }

  /** Returns a node's conditions, except that it cannot reach members that are down anyway. */
  public List<NodeCondition> conditions(NodeDescription node) {
    return node.getConditionsList().stream()
        .filter(condition ->
            !condition.getType().equals(Condition.Type.PEER_UNREACHABLE.name())
                || !isAboutDownMember(condition))
        .toList();
  }

  private boolean isAboutDownMember(NodeCondition condition) {
    return members.stream()
        .anyMatch(
            view -> !view.up() && condition.getMessage().startsWith(view.member.getId() + " "));
  }

  public boolean isUp(String memberId) {
    return member(memberId).filter(MemberView::up).isPresent();
  }

  /** Returns the member's state in the map; empty if the map does not list it. */
  public Optional<ClusterMember.State> membership(String memberId) {
    return inMap(memberId).map(ClusterMember::getState);
  }

  public boolean isActive(String memberId) {
    return membership(memberId).equals(Optional.of(ClusterMember.State.ACTIVE));
  }

  /** Returns the version that the member last ran; empty if it is unknown. */
  public String lastVersion(String memberId) {
    return inMap(memberId).map(ClusterMember::getVersion).orElse("");
  }

  private Optional<ClusterMember> inMap(String memberId) {
    return map == null
        ? Optional.empty()
        : map.getMembersList().stream()
            .filter(member -> member.getId().equals(memberId))
            .findFirst();
  }

  /** Returns whether the cluster map assigns replicas to members. */
  public boolean isPlaced() {
    return !wantedByShard().isEmpty();
  }

  /** Returns the IDs of the members assigned to each shard; empty if the placement is unknown. */
  private Map<Integer, List<String>> wantedByShard() {
    // Ignore map version 0, which is derived from the configuration and has not been committed by
    // the cluster.
    return map == null || map.getVersion() == 0
        ? Map.of()
        : map.getShardsList().stream()
            .collect(
                Collectors.toMap(
                    ShardPlacement::getShard,
                    placement -> List.copyOf(placement.getReplicasList())));
  }

  /** Returns the shards assigned to the given member, in ascending order. */
  public List<Integer> wantedAt(String memberId) {
    return shards().stream()
        .filter(shard -> shard.wanted().contains(memberId))
        .map(ShardReplicas::number)
        .toList();
  }

  /** Returns the shards whose replicas are moving. */
  public List<ShardReplicas> moving() {
    return shards().stream().filter(ShardReplicas::isMoving).toList();
  }

  public int count(MemberView view, Replica.Role role) {
    return view.description == null
        ? 0
        : (int)
            view.description.getReplicasList().stream()
                .filter(replica -> replica.getRole() == role)
                .count();
  }
}
