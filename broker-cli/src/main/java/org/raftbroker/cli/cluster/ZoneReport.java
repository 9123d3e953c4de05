package org.raftbroker.cli.cluster;

import static java.util.stream.Collectors.groupingBy;
import static java.util.stream.Collectors.joining;
import static java.util.stream.Collectors.mapping;
import static java.util.stream.Collectors.toList;

import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.raftbroker.cli.framework.Json;
import org.raftbroker.cli.framework.Quantity;
import org.raftbroker.proto.admin.ClusterDescription;
import org.raftbroker.proto.admin.ClusterMember;
import org.raftbroker.proto.admin.ShardPlacement;

/** Describes the availability zones, and the shards that would not survive the loss of a zone. */
record ZoneReport(ClusterDescription map) {
  /** Returns the member IDs by zone, omitting members without a zone. */
  Map<String, List<String>> members() {
    return map.getMembersList().stream()
        .filter(member -> !member.getZone().isEmpty())
        .collect(
            groupingBy(
                ClusterMember::getZone, TreeMap::new, mapping(ClusterMember::getId, toList())));
  }

  String text() {
    return members().entrySet().stream()
        .map(zone -> zone.getKey() + " (" + String.join(", ", zone.getValue()) + ")")
        .collect(joining(", "));
  }

  List<String> notes() {
    return members().keySet().stream()
        .filter(zone -> !dependentShards(zone).isEmpty())
        .map(zone ->
            "if zone %s fails, %s will lose quorum; avoiding this requires replicas in at least three zones"
                .formatted(zone, Quantity.count(dependentShards(zone).size(), "shard")))
        .toList();
  }

  List<Map<String, Object>> json() {
    return members().entrySet().stream()
        .map(zone ->
            Json.object(
                "name",
                zone.getKey(),
                "members",
                zone.getValue(),
                "dependentShards",
                dependentShards(zone.getKey())))
        .toList();
  }

  private List<Integer> dependentShards(String zone) {
    return map.getShardsList().stream()
        .filter(shard -> shard.getCriticalZonesList().contains(zone))
        .map(ShardPlacement::getShard)
        .toList();
  }
}
