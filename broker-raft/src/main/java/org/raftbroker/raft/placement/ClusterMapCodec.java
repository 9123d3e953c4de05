package org.raftbroker.raft.placement;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import java.util.ArrayList;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import org.raftbroker.proto.cluster.ShardPlacement;

/** Encodes and decodes the cluster map. Thread-safe. */
public final class ClusterMapCodec {
  private ClusterMapCodec() {}

  public static ByteString encode(ClusterMap map) {
    return toProto(map).toByteString();
  }

  /** Decodes a cluster map. Throws if the bytes were not produced by {@link #encode}. */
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
            .setAccessPolicy(map.accessPolicy())
            .setClusterId(map.id())
            .setBackupMillis(map.backupMillis())
            .setTargetShards(map.targetShards())
            .setArchiveId(map.archiveId())
            .setOriginId(map.originId())
            .setLevel(map.levels().level())
            .setTargetLevel(map.levels().target())
            .setSupportedSinceMillis(map.levels().supportedSinceMillis())
            .setFinalizeAtMillis(map.levels().finalizeAtMillis())
            .setUnknownFields(map.unknown().ofMap());
    for (ClusterMember member : map.members().values()) {
      proto.addMembers(
          org.raftbroker.proto.cluster.ClusterMember.newBuilder()
              .setId(member.id())
              .setGrpcAddress(member.grpc())
              .setRaftAddress(member.raft())
              .setHttpAddress(member.http())
              .setDisk(member.disk())
              .setVersion(member.version())
              .setSupportedLevel(member.supportedLevel())
              .setHasArchive(member.hasArchive())
              .setUnknownFields(map.unknown().ofMember(member.id()))
              .setState(
                  org.raftbroker.proto.cluster.ClusterMember.State.valueOf(member.state().name())));
    }
    for (int shard = 0; shard < map.placements().size(); shard++) {
      proto.addShards(
          ShardPlacement.newBuilder()
              .addAllReplicas(map.placement(shard))
              .setUnknownFields(map.unknown().ofShard(shard)));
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
              fromProto(member.getState()),
              member.getVersion(),
              member.getSupportedLevel(),
              member.getHasArchive()));
    }
    List<List<String>> placements = new ArrayList<>();
    for (ShardPlacement shard : proto.getShardsList()) {
      placements.add(List.copyOf(shard.getReplicasList()));
    }
    return new ClusterMap(
        proto.getReplicas(),
        proto.getPaused(),
        members,
        placements,
        proto.getAccessPolicy(),
        proto.getClusterId(),
        new Levels(
            proto.getLevel(),
            proto.getTargetLevel(),
            proto.getSupportedSinceMillis(),
            proto.getFinalizeAtMillis()),
        proto.getBackupMillis(),
        proto.getTargetShards(),
        proto.getArchiveId(),
        proto.getOriginId(),
        UnknownFields.of(proto));
  }

  private static ClusterMember.State fromProto(
      org.raftbroker.proto.cluster.ClusterMember.State state) {
    if (state == org.raftbroker.proto.cluster.ClusterMember.State.UNRECOGNIZED) {
      throw new IllegalStateException(
          "the cluster map was written by a newer version; start this node with that version");
    }
    return ClusterMember.State.valueOf(state.name());
  }
}
