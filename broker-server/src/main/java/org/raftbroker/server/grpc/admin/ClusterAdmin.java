package org.raftbroker.server.grpc.admin;

import static org.raftbroker.server.grpc.call.UnaryHandler.Method.requiring;

import io.grpc.CallOptions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.metadata.ClusterMember;
import org.raftbroker.cluster.placement.ClusterChange;
import org.raftbroker.cluster.placement.DiskCapacity;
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
import org.raftbroker.proto.admin.DescribeNodeRequest;
import org.raftbroker.proto.admin.MoveReplica;
import org.raftbroker.proto.admin.NodeDescription;
import org.raftbroker.proto.admin.Replica;
import org.raftbroker.proto.admin.ShardPlacement;
import org.raftbroker.server.cluster.CurrentMap;
import org.raftbroker.server.cluster.MapEditor;
import org.raftbroker.server.grpc.call.ServiceBinding;
import org.raftbroker.server.peer.PeerConnections;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Administration of members, placement, splits and upgrades. Runs on event loops and never blocks.
 */
public record ClusterAdmin(
    CurrentMap current, MapEditor editor, PeerConnections peers, Runnable acceptClockJump) {
  private static final Logger log = LoggerFactory.getLogger(ClusterAdmin.class);

  private static final Duration DESCRIBE_TIMEOUT = Duration.ofSeconds(3);

  ServiceBinding bindTo(ServiceBinding admin, Supplier<NodeDescription> self) {
    return admin
        .unary(
            AdminGrpc.getDescribeClusterMethod(),
            requiring(Action.MONITOR, request -> CompletableFuture.completedFuture(description())))
        .audited(
            AdminGrpc.getChangeClusterMethod(),
            requiring(Action.ADMINISTER, request -> change(request, self)));
  }

  /** Explains why a member has no replicas. */
  String noReplicaReason(String memberId) {
    return current.isKnown()
        ? EmptyMember.reason(current.map(), memberId)
        : "it does not know the cluster map yet";
  }

  private CompletableFuture<ClusterDescription> change(
      ChangeClusterRequest request, Supplier<NodeDescription> self) {
    if (request.getAcceptClock()) {
      return acceptClock().thenApply(done -> description());
    }
    CompletableFuture<Map<String, DiskCapacity>> measured =
        request.hasSplit() ? disks(self.get()) : CompletableFuture.completedFuture(Map.of());
    return measured
        .thenCompose(disks -> editor.changeLinearizably(map -> changed(map, request, disks)))
        .thenApply(changed -> description());
  }

  /** Bypasses the log, which accepts no entries while a restarted cluster confirms its clocks. */
  private CompletableFuture<Void> acceptClock() {
    acceptClockJump.run();
    // An unreachable member later takes the time from the others.
    return CompletableFuture.allOf(
        peers.peers().stream()
            .map(id -> peers.readClock(id, true).handle((reading, unreachable) -> id))
            .toArray(CompletableFuture<?>[]::new));
  }

  /** Returns the disk capacity of each member that responds. */
  private CompletableFuture<Map<String, DiskCapacity>> disks(NodeDescription self) {
    Map<String, DiskCapacity> disks = new ConcurrentHashMap<>(Map.of(self.getNodeId(), disk(self)));
    CallOptions options =
        CallOptions.DEFAULT.withWaitForReady().withDeadlineAfter(DESCRIBE_TIMEOUT);
    List<CompletableFuture<?>> calls = new ArrayList<>();
    for (String id : peers.peers()) {
      calls.add(
          peers
              .ask(
                  id,
                  AdminGrpc.getDescribeNodeMethod(),
                  DescribeNodeRequest.getDefaultInstance(),
                  options)
              .thenAccept(node -> disks.put(id, disk(node)))
              .exceptionally(e -> {
                log.atDebug().setCause(e).addKeyValue("member", id).log("no response");
                return null;
              }));
    }
    return CompletableFuture.allOf(calls.toArray(CompletableFuture<?>[]::new))
        .thenApply(done -> disks);
  }

  private static DiskCapacity disk(NodeDescription node) {
    return new DiskCapacity(
        node.getReplicasList().stream().mapToLong(Replica::getStoreBytes).sum(),
        node.getSpareDiskBytes());
  }

  private ClusterMap changed(
      ClusterMap map, ChangeClusterRequest request, Map<String, DiskCapacity> disks) {
    return switch (request.getChangeCase()) {
      case DRAIN -> ClusterChange.drain(map, request.getDrain());
      case ACTIVATE -> ClusterChange.activate(map, request.getActivate());
      case REMOVE -> ClusterChange.remove(map, request.getRemove());
      case MOVE -> {
        MoveReplica move = request.getMove();
        String outage = peers.outage(move.getToMemberId());
        if (outage != null) {
          throw new BrokerException(
              Reason.MOVE_REFUSED, outage + "; start it, or choose another member");
        }
        yield ClusterChange.move(
            map, move.getShard(), move.getFromMemberId(), move.getToMemberId());
      }
      case PAUSE -> map.withPaused(request.getPause());
      case FINALIZE -> request.getFinalize() ? Upgrade.finalized(map) : map;
      case SPLIT -> {
        ClusterMap split = ClusterChange.split(map, current.first().count(), request.getSplit());
        DiskCapacity.requireForSplit(map, split, disks);
        yield split;
      }
      case REPLICAS -> ClusterChange.setReplicas(map, request.getReplicas());
      case ACCEPT_CLOCK -> map;
      case CHANGE_NOT_SET ->
          throw new BrokerException(
              Reason.MALFORMED_REQUEST,
              "the request does not specify a change; set one of drain, activate, remove,"
                  + " move, pause, finalize, split, replicas, accept_clock");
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
