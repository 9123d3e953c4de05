package org.raftbroker.cluster.health;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.proto.admin.NodeDescription;

/** A node's conditions, ordered by type. A node without conditions is healthy. Immutable. */
public record NodeHealth(List<Condition> conditions) {
  /** Omits the warm-up while anything else blocks readiness, because it needs a working node. */
  public NodeHealth {
    boolean blocked =
        conditions.stream()
            .map(Condition::type)
            .anyMatch(type -> type.blocksReadiness() && type != Condition.Type.WARMING_UP);
    conditions =
        conditions.stream()
            .filter(condition -> !blocked || condition.type() != Condition.Type.WARMING_UP)
            .sorted(Comparator.comparing(Condition::type))
            .toList();
  }

  /** Derives a node's health from its observations. Free of side effects. */
  public static NodeHealth of(ObservedNode node) {
    List<Condition> all = new ArrayList<>(node.reported());
    // A shard without a quorum does not normally make this node unready: only that shard's subjects
    // fail, and no other node can serve them either. The exception is when peers belong to another
    // cluster, because a disaster recovery may have replaced this node.
    boolean needsAllLeaders =
        node.awaitsLeaders()
            || node.shards().stream().noneMatch(ObservedShard::isServed)
            || new NodeHealth(all).has(Condition.Type.FOREIGN_NODE);
    node.shards()
        .forEach(shard -> addAvailability(shard, shard.isLeaderless() && !needsAllLeaders, all));
    ClusterMap map = node.map();
    if (map != null) {
      node.shards().forEach(shard -> addReplication(shard, map, all));
      map.activeMembers().stream()
          .flatMap(id -> Stream.ofNullable(node.unreachable().get(id)))
          .forEach(error -> all.add(new Condition(Condition.Type.PEER_UNREACHABLE, error)));
    }
    return new NodeHealth(all);
  }

  private static void addAvailability(
      ObservedShard shard, boolean isTolerated, List<Condition> all) {
    String name = "shard " + shard.number() + " ";
    if (shard.outage() != null) {
      all.add(
          new Condition(
              isTolerated ? Condition.Type.SHARD_LEADERLESS : Condition.Type.SHARD_UNAVAILABLE,
              name + shard.outage()));
    }
    if (shard.isBehind()) {
      all.add(
          new Condition(
              isTolerated ? Condition.Type.SHARD_LEADERLESS : Condition.Type.CATCHING_UP,
              name + "is catching up"));
    }
    // A node with a full disk stays ready, so that workers, readers and purges still reach it.
    if (shard.publishError() != null) {
      all.add(
          new Condition(
              Condition.Type.PUBLISHES_REJECTED,
              name + "is rejecting publishes: " + shard.publishError()));
    }
  }

  private static void addReplication(ObservedShard shard, ClusterMap map, List<Condition> all) {
    List<String> serving = shard.servingVoters();
    if (!serving.isEmpty() && serving.size() < map.replicas()) {
      int active = map.activeMembers().size();
      String remedy =
          active < map.replicas()
              ? "; add or activate a member, or run \"brokerctl cluster replicas " + active + "\""
              : "";
      all.add(
          new Condition(
              Condition.Type.UNDER_REPLICATED,
              "shard %s has %s of %s replicas in service, on %s%s"
                  .formatted(
                      shard.number(),
                      serving.size(),
                      map.replicas(),
                      String.join(", ", serving),
                      remedy)));
    }
  }

  /** Returns whether clients should use the node. */
  public boolean isReady() {
    return conditions.stream().noneMatch(condition -> condition.type().blocksReadiness());
  }

  public boolean has(Condition.Type type) {
    return conditions.stream().anyMatch(condition -> condition.type() == type);
  }

  /** Returns the messages that unauthenticated callers may see. */
  public List<String> publicMessages() {
    return conditions.stream()
        .filter(condition -> !condition.type().isRestricted())
        .map(Condition::message)
        .toList();
  }

  /** Returns a node description that contains only the readiness and the conditions. */
  public NodeDescription.Builder toProto() {
    NodeDescription.Builder node = NodeDescription.newBuilder().setReady(isReady());
    for (Condition condition : conditions) {
      node.addProblems(condition.message())
          .addConditionsBuilder()
          .setType(condition.type().name())
          .setMessage(condition.message())
          .setBlocksReadiness(condition.type().blocksReadiness());
    }
    return node;
  }
}
