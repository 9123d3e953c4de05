package org.raftbroker.raft.placement;

import com.google.protobuf.UnknownFieldSet;
import java.util.HashMap;
import java.util.Map;
import org.raftbroker.proto.cluster.ClusterMap;

/**
 * Cluster map fields that were added by newer versions. A node preserves them when it updates the
 * map.
 */
public record UnknownFields(
    UnknownFieldSet ofMap,
    Map<String, UnknownFieldSet> byMember,
    Map<Integer, UnknownFieldSet> byShard) {
  static final UnknownFields NONE = of(ClusterMap.getDefaultInstance());

  public UnknownFields {
    byMember = Map.copyOf(byMember);
    byShard = Map.copyOf(byShard);
  }

  static UnknownFields of(ClusterMap map) {
    Map<String, UnknownFieldSet> byMember = new HashMap<>();
    map.getMembersList().forEach(member -> byMember.put(member.getId(), member.getUnknownFields()));
    Map<Integer, UnknownFieldSet> byShard = new HashMap<>();
    for (int shard = 0; shard < map.getShardsCount(); shard++) {
      byShard.put(shard, map.getShards(shard).getUnknownFields());
    }
    byMember.values().removeIf(UnknownFieldSet::isEmpty);
    byShard.values().removeIf(UnknownFieldSet::isEmpty);
    return new UnknownFields(map.getUnknownFields(), byMember, byShard);
  }

  UnknownFieldSet ofMember(String id) {
    return byMember.getOrDefault(id, UnknownFieldSet.getDefaultInstance());
  }

  UnknownFieldSet ofShard(int shard) {
    return byShard.getOrDefault(shard, UnknownFieldSet.getDefaultInstance());
  }
}
