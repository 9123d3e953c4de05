package org.raftbroker.server.grpc.admin;

import static org.raftbroker.server.grpc.call.UnaryHandler.Method.requiring;

import java.util.concurrent.CompletableFuture;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.metadata.ClusterMember;
import org.raftbroker.cluster.placement.ClusterChange;
import org.raftbroker.cluster.placement.EmptyMember;
import org.raftbroker.cluster.placement.Rebalance;
import org.raftbroker.cluster.placement.Zones;
import org.raftbroker.cluster.upgrade.Upgrade;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.proto.admin.Action;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.ChangeClusterRequest;
import org.raftbroker.proto.admin.ClusterDescription;
import org.raftbroker.proto.admin.MoveReplica;
import org.raftbroker.proto.admin.ShardPlacement;
import org.raftbroker.server.cluster.CurrentMap;
import org.raftbroker.server.cluster.MapEditor;
import org.raftbroker.server.grpc.call.ServiceBinding;

/**
 * Administration of members, placement, splits and upgrades. Runs on event loops and never blocks.
 */
public record ClusterAdmin(CurrentMap current, MapEditor editor) {
  ServiceBinding bindTo(ServiceBinding admin) {
    return admin
        .unary(
            AdminGrpc.getDescribeClusterMethod(),
            requiring(Action.MONITOR, request -> CompletableFuture.completedFuture(description())))
        .audited(AdminGrpc.getChangeClusterMethod(), requiring(Action.ADMINISTER, this::change));
  }

  /** Explains why a member has no replicas. */
  String noReplicaReason(String memberId) {
    return current.isKnown()
        ? EmptyMember.reason(current.map(), memberId)
        : "it does not know the cluster map yet";
  }

  private CompletableFuture<ClusterDescription> change(ChangeClusterRequest request) {
    return editor.change(map -> changed(map, request)).thenApply(changed -> description());
  }

  private ClusterMap changed(ClusterMap map, ChangeClusterRequest request) {
    return switch (request.getChangeCase()) {
      case DRAIN -> ClusterChange.drain(map, request.getDrain());
      case ACTIVATE -> ClusterChange.activate(map, request.getActivate());
      case REMOVE -> ClusterChange.remove(map, request.getRemove());
      case MOVE -> {
        MoveReplica move = request.getMove();
        yield ClusterChange.move(
            map, move.getShard(), move.getFromMemberId(), move.getToMemberId());
      }
      case PAUSE -> map.withPaused(request.getPause());
      case FINALIZE -> request.getFinalize() ? Upgrade.finalized(map) : map;
      case SPLIT -> ClusterChange.split(map, current.first().count(), request.getSplit());
      case REPLICAS -> ClusterChange.setReplicas(map, request.getReplicas());
      case CHANGE_NOT_SET ->
          throw new BrokerException(
              Reason.MALFORMED_REQUEST,
              "the request does not specify a change; set one of drain, activate, remove,"
                  + " move, pause, finalize, split, replicas");
    };
  }

  private ClusterDescription description() {
    CurrentMap.Versioned known = current.get();
    ClusterMap map = known.map();
    ClusterDescription.Builder description =
        ClusterDescription.newBuilder()
            .setVersion(known.version())
            .setReplicas(map.replicas())
            .setPaused(map.paused())
            .setClusterId(map.id())
            .setTargetShards(Math.max(map.placements().size(), map.targetShards()))
            .setInitialShards(current.first().count())
            .setLevel(map.levels().level())
            .setTargetLevel(map.levels().target())
            .setFinalizeAtMillis(map.levels().finalizeAtMillis());
    for (ClusterMember member : map.members().values()) {
      description.addMembers(
          org.raftbroker.proto.admin.ClusterMember.newBuilder()
              .setId(member.id())
              .setGrpcAddress(member.grpc())
              .setState(state(member.state()))
              .setZone(member.zone())
              .setVersion(member.version())
              .setSupportedLevel(member.supportedLevel()));
    }
    for (int shard = 0; shard < map.placements().size(); shard++) {
      description.addShards(
          ShardPlacement.newBuilder()
              .setShard(shard)
              .addAllReplicas(map.placement(shard))
              .addAllCriticalZones(Zones.critical(map, shard)));
    }
    if (!map.paused()) {
      description.addAllMisplaced(Rebalance.misplaced(map));
    }
    return description.build();
  }

  private static org.raftbroker.proto.admin.ClusterMember.State state(ClusterMember.State state) {
    return switch (state) {
      case ACTIVE -> org.raftbroker.proto.admin.ClusterMember.State.ACTIVE;
      case DRAINING -> org.raftbroker.proto.admin.ClusterMember.State.DRAINING;
      case LEAVING -> org.raftbroker.proto.admin.ClusterMember.State.LEAVING;
    };
  }
}
