package org.raftbroker.raft.placement;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import java.util.ArrayList;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import org.raftbroker.proto.cluster.ShardPlacement;

/** Encodes and decodes the cluster map. Any thread. */
public final class ClusterMapCodec {
  private ClusterMapCodec() {}

  public static ByteString encode(ClusterMap map) {
    return toProto(map).toByteString();
  }

  /** Decodes a cluster map; throws if {@link #encode} did not return these bytes. */
  public static ClusterMap decode(ByteString bytes) {
    try {
      return fromProto(org.raftbroker.proto.cluster.ClusterMap.parseFrom(bytes));
    } catch (InvalidProtocolBufferException e) {
      throw new IllegalStateException("the cluster map cannot be decoded", e);
    }
  }

  public static org.raftbroker.proto.cluster.ClusterMap toProto(ClusterMap map) {
    var proto =
        org.raftbroker.proto.cluster.ClusterMap.newBuilder()
            .setReplicas(map.replicas())
            .setPaused(map.paused())
            .setAccessPolicy(map.accessPolicy());
    for (ClusterMember member : map.members().values()) {
      proto.addMembers(
          org.raftbroker.proto.cluster.ClusterMember.newBuilder()
              .setId(member.id())
              .setGrpcAddress(member.grpc())
              .setRaftAddress(member.raft())
              .setHttpAddress(member.http())
              .setDisk(member.disk())
              .setState(
                  org.raftbroker.proto.cluster.ClusterMember.State.valueOf(member.state().name())));
    }
    for (List<String> placement : map.placements()) {
      proto.addShards(ShardPlacement.newBuilder().addAllReplicas(placement));
    }
    return proto.build();
  }

  public static ClusterMap fromProto(org.raftbroker.proto.cluster.ClusterMap proto) {
    SortedMap<String, ClusterMember> members = new TreeMap<>();
    for (var member : proto.getMembersList()) {
      members.put(
          member.getId(),
          new ClusterMember(
              member.getId(),
              member.getGrpcAddress(),
              member.getRaftAddress(),
              member.getHttpAddress(),
              member.getDisk(),
              fromProto(member.getState())));
    }
    List<List<String>> placements = new ArrayList<>();
    for (ShardPlacement shard : proto.getShardsList()) {
      placements.add(List.copyOf(shard.getReplicasList()));
    }
    return new ClusterMap(
        proto.getReplicas(), proto.getPaused(), members, placements, proto.getAccessPolicy());
  }

  private static ClusterMember.State fromProto(
      org.raftbroker.proto.cluster.ClusterMember.State state) {
    if (state == org.raftbroker.proto.cluster.ClusterMember.State.UNRECOGNIZED) {
      throw new IllegalStateException(
          "a newer version wrote the cluster map; start this node with that version");
    }
    return ClusterMember.State.valueOf(state.name());
  }
}
