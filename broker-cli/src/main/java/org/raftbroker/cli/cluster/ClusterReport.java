package org.raftbroker.cli.cluster;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import org.raftbroker.cli.framework.Json;
import org.raftbroker.cli.framework.Quantity;
import org.raftbroker.cli.framework.TextTable;
import org.raftbroker.cluster.health.ClusterView;
import org.raftbroker.cluster.health.ClusterView.MemberView;
import org.raftbroker.cluster.health.ShardReplicas;
import org.raftbroker.cluster.health.ShardReplicas.Arrival;
import org.raftbroker.cluster.health.ShardReplicas.Placed;
import org.raftbroker.proto.admin.ClusterDescription;
import org.raftbroker.proto.admin.NodeDescription;
import org.raftbroker.proto.admin.Replica;

/** Formats the cluster status as text or JSON. */
final class ClusterReport {
  private static final String UNKNOWN = "-";

  private ClusterReport() {}

  static List<String> text(ClusterView view, List<String> problems) {
    List<String> lines = new ArrayList<>();
    lines.add(
        "cluster %s: %s, %s, %s"
            .formatted(
                view.cluster(),
                Quantity.count(view.members().stream().filter(m -> !m.left()).count(), "member"),
                Quantity.count(view.shards().size(), "shard"),
                problems.isEmpty() ? "no problems" : Quantity.count(problems.size(), "problem")));
    ClusterDescription map = view.map();
    if (map != null && !map.getClusterId().isEmpty()) {
      lines.add("id " + map.getClusterId() + ", " + new UpgradeReport(map).text());
    }
    if (map != null && !new ZoneReport(map).members().isEmpty()) {
      lines.add("zones: " + new ZoneReport(map).text());
    }
    String split = SplitPlan.progress(view);
    if (!split.isEmpty()) {
      lines.add("split: " + split);
    }
    String rebalance = MoveReport.rebalance(view);
    if (!rebalance.isEmpty()) {
      lines.add("rebalance: " + rebalance);
    }
    lines.add("");
    lines.addAll(members(view).take());
    lines.add("");
    lines.addAll(shards(view).take());
    addSection(lines, "catching up:", CatchUpReport.lines(view));
    addSection(lines, "notes:", notes(view));
    addSection(lines, "problems:", problems);
    return lines;
  }

  private static void addSection(List<String> lines, String title, List<String> items) {
    if (!items.isEmpty()) {
      lines.add("");
      lines.add(title);
      items.forEach(item -> lines.add("  " + item));
    }
  }

  private static List<String> notes(ClusterView view) {
    List<String> notes = new ArrayList<>();
    for (MemberView member : view.members()) {
      NodeDescription node = member.description();
      if (node != null && !node.getNoReplicaReason().isEmpty()) {
        notes.add(
            "member " + member.member().getId() + " has no replica: " + node.getNoReplicaReason());
      }
    }
    if (view.map() != null) {
      notes.addAll(new ZoneReport(view.map()).notes());
    }
    return notes;
  }

  private static TextTable members(ClusterView view) {
    TextTable table =
        new TextTable(
            "MEMBER,GRPC,HTTP,MEMBERSHIP,STATE,VERSION,UP FOR,LEADS,FOLLOWS,LEARNS,SUBSCRIPTIONS");
    for (MemberView member : view.members()) {
      NodeDescription node = member.description();
      String id = member.member().getId();
      String grpc = member.member().getGrpcAddress();
      String address = member.member().getHttpAddress();
      String http =
          address.isEmpty() ? UNKNOWN : address; // unknown if only the cluster map lists the member
      String membership = view.membership(id).map(ClusterReport::lowerCase).orElse(UNKNOWN);
      if (node == null) {
        table.row(
            id, grpc, http, membership, member.left() ? "left" : "down", view.lastVersion(id));
        continue;
      }
      table.row(
          id,
          grpc,
          http,
          membership,
          member.left() ? "left" : node.getReady() ? "up" : "not ready",
          node.getVersion(),
          upFor(node.getStartedAtMillis()),
          view.count(member, Replica.Role.LEADER),
          view.count(member, Replica.Role.FOLLOWER),
          view.count(member, Replica.Role.LEARNER),
          node.getSubscriptions());
    }
    return table;
  }

  private static TextTable shards(ClusterView view) {
    boolean archived = view.archived();
    TextTable table =
        new TextTable(
            "SHARD,MEMBER,ROLE,TERM,COMMIT,APPLIED,LAG,SNAPSHOT,SUBJECTS,STORE,"
                + (archived ? "ARCHIVE-BACKLOG" : ""));
    for (ShardReplicas shard : view.shards()) {
      for (Placed placed : shard.replicas()) {
        Replica replica = placed.replica();
        table.row(
            shard.number(),
            placed.memberId(),
            lowerCase(replica.getRole()),
            replica.getTerm(),
            replica.getCommitIndex(),
            replica.getAppliedIndex(),
            shard.lag(placed),
            replica.getSnapshotIndex(),
            replica.getSubjects(),
            Quantity.size(replica.getStoreBytes()),
            archived ? archiveBacklog(placed, shard) : "");
      }
    }
    return table;
  }

  /**
   * Returns the archive backlog of a leader replica, or "-" for other replicas, which do not run
   * the archiver.
   */
  private static String archiveBacklog(Placed placed, ShardReplicas shard) {
    return shard
        .leader()
        .filter(placed::equals)
        .map(Placed::replica)
        .map(leader ->
            Quantity.count(leader.getArchiveBacklogMessages(), "message")
                + ", "
                + Quantity.size(leader.getArchiveBacklogBytes()))
        .orElse(UNKNOWN);
  }

  static String json(ClusterView view, List<String> problems) {
    Map<String, Object> json =
        Json.object(
            "cluster", view.cluster(),
            "members", view.members().stream().map(member -> json(view, member)).toList(),
            "shards", view.shards().stream().map(ClusterReport::json).toList());
    ClusterDescription map = view.map();
    if (map != null) {
      json.put("clusterId", map.getClusterId());
      json.put("upgrade", new UpgradeReport(map).json());
      json.put("mapVersion", map.getVersion());
      json.put("replicas", map.getReplicas());
      json.put("zones", new ZoneReport(map).json());
      json.put("targetShards", map.getTargetShards());
      json.put(
          "rebalance",
          Json.object(
              "paused", map.getPaused(),
              "shardsMoving", view.moving().size(),
              "shardsToGo", map.getMisplacedCount()));
    }
    json.put("problems", problems);
    return Json.line(json);
  }

  private static Map<String, Object> json(ClusterView view, MemberView member) {
    Map<String, Object> json =
        Json.object(
            "id", member.member().getId(),
            "grpcAddress", member.member().getGrpcAddress(),
            "raftAddress", member.member().getRaftAddress(),
            "httpAddress", member.member().getHttpAddress());
    view.membership(member.member().getId())
        .ifPresent(membership -> json.put("membership", membership.name()));
    json.put("up", member.up());
    json.put("left", member.left());
    NodeDescription node = member.description();
    if (node == null) {
      json.put("problem", member.problem());
      return json;
    }
    json.put("ready", node.getReady());
    json.put(
        "conditions",
        node.getConditionsList().stream()
            .map(one ->
                Json.object(
                    "type",
                    one.getType(),
                    "message",
                    one.getMessage(),
                    "blocksReadiness",
                    one.getBlocksReadiness()))
            .toList());
    json.put("version", node.getVersion());
    json.put("startedAtMillis", node.getStartedAtMillis());
    json.put("leads", view.count(member, Replica.Role.LEADER));
    json.put("follows", view.count(member, Replica.Role.FOLLOWER));
    json.put("learns", view.count(member, Replica.Role.LEARNER));
    json.put("subscriptions", node.getSubscriptions());
    if (!node.getNoReplicaReason().isEmpty()) {
      json.put("noReplicaReason", node.getNoReplicaReason());
    }
    return json;
  }

  private static Map<String, Object> json(ShardReplicas shard) {
    Map<String, Object> json =
        Json.object(
            "shard", shard.number(),
            "leader", shard.leader().map(Placed::memberId).orElse(null),
            "replicas", shard.replicas().stream().map(placed -> json(placed, shard)).toList());
    if (!shard.wanted().isEmpty()) {
      json.put("wanted", shard.wanted());
      json.put("arriving", shard.arriving().stream().map(ClusterReport::json).toList());
      json.put("leaving", shard.leaving());
    }
    return json;
  }

  /**
   * Returns a new replica's progress as JSON. The lag is null if the replica does not exist yet.
   */
  private static Map<String, Object> json(Arrival arrival) {
    return arrival.behind() == null
        ? Json.object("member", arrival.memberId())
        : Json.object("member", arrival.memberId(), "lag", arrival.behind());
  }

  private static Map<String, Object> json(Placed placed, ShardReplicas shard) {
    Map<String, Object> json = Json.object("member", placed.memberId(), "lag", shard.lag(placed));
    json.putAll(Json.fields(placed.replica()));
    return json;
  }

  private static String lowerCase(Enum<?> value) {
    return value.name().toLowerCase(Locale.ROOT);
  }

  private static String upFor(long startedAtMillis) {
    return Quantity.duration(
        Duration.ofMillis(Math.max(0, System.currentTimeMillis() - startedAtMillis)));
  }
}
