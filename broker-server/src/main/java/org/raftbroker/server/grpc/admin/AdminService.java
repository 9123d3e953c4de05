package org.raftbroker.server.grpc.admin;

import static org.raftbroker.server.grpc.call.UnaryHandler.Method.requiring;

import io.grpc.ServerServiceDefinition;
import java.time.Instant;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.raftbroker.cluster.health.NodeHealth;
import org.raftbroker.engine.queue.GroupService;
import org.raftbroker.engine.quota.Quotas;
import org.raftbroker.engine.retention.RetentionPolicies;
import org.raftbroker.engine.subscription.Delivery;
import org.raftbroker.engine.subscription.SubscriptionStatus;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.proto.admin.Action;
import org.raftbroker.proto.admin.Activity;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.CatchUp;
import org.raftbroker.proto.admin.ListSubscriptionsRequest;
import org.raftbroker.proto.admin.ListSubscriptionsResponse;
import org.raftbroker.proto.admin.Member.State;
import org.raftbroker.proto.admin.NodeDescription;
import org.raftbroker.proto.admin.Replica;
import org.raftbroker.proto.admin.SubscriptionDescription;
import org.raftbroker.proto.admin.TrafficDescription;
import org.raftbroker.proto.admin.TransferLeadershipRequest;
import org.raftbroker.proto.admin.TransferLeadershipResponse;
import org.raftbroker.raft.Shard;
import org.raftbroker.raft.Shards;
import org.raftbroker.raft.consensus.CatchUpStatus;
import org.raftbroker.raft.consensus.ReplicaStatus;
import org.raftbroker.server.grpc.call.ErrorStatus;
import org.raftbroker.server.grpc.call.LimitsConfig;
import org.raftbroker.server.grpc.call.RequestObserver;
import org.raftbroker.server.grpc.call.ServiceBinding;
import org.raftbroker.server.membership.MemberView;
import org.raftbroker.server.membership.Membership;
import org.raftbroker.server.membership.Presence;
import org.raftbroker.server.transport.EventLoops;

/** The administration service. Runs on event loops and never blocks. */
public record AdminService(
    Build build,
    Membership membership,
    Shards shards,
    ClusterAdmin cluster,
    AccessAdmin access,
    BackupAdmin backups,
    StorageAdmin storage,
    GroupService groups,
    RetentionPolicies retention,
    Quotas quotas,
    Delivery delivery,
    Supplier<NodeHealth> health,
    Supplier<Activity> activity,
    Supplier<TrafficDescription> traffic,
    LongSupplier spareDiskBytes) {
  static final int MAX_SUBSCRIPTIONS = 1000;

  private static final int DEFAULT_SUBSCRIPTIONS = 50;

  /** Node information that does not change while the node runs. */
  public record Build(String cluster, String version, Instant startedAt) {}

  public ServerServiceDefinition definition(
      LimitsConfig limits, EventLoops loops, RequestObserver observer) {
    ServiceBinding nodes =
        new ServiceBinding(AdminGrpc.getServiceDescriptor(), limits, loops, observer)
            .unary(
                AdminGrpc.getDescribeNodeMethod(),
                requiring(Action.MONITOR, request -> CompletableFuture.completedFuture(describe())))
            .audited(
                AdminGrpc.getTransferLeadershipMethod(),
                requiring(Action.ADMINISTER, this::transferLeadership))
            .unary(
                AdminGrpc.getDescribeTrafficMethod(),
                requiring(
                    Action.MONITOR,
                    request ->
                        CompletableFuture.completedFuture(
                            traffic.get().toBuilder().setNodeId(membership.self().id()).build())))
            .unary(
                AdminGrpc.getListSubscriptionsMethod(),
                requiring(Action.MONITOR, this::subscriptions));
    return new GroupAdmin(groups)
        .bindTo(
            new RetentionAdmin(retention, limits.idempotencyWindow())
                .bindTo(
                    new SubjectAdmin(shards, quotas)
                        .bindTo(
                            access.bindTo(
                                cluster.bindTo(
                                    backups.bindTo(storage.bindTo(nodes)), this::describe)))))
        .build();
  }

  private NodeDescription describe() {
    NodeDescription.Builder node =
        health
            .get()
            .toProto()
            .setCluster(build.cluster())
            .setNodeId(membership.self().id())
            .setVersion(build.version())
            .setStartedAtMillis(build.startedAt().toEpochMilli())
            .setSubscriptions(delivery.subscriptions())
            .setActivity(activity.get())
            .setSpareDiskBytes(spareDiskBytes.getAsLong());
    for (MemberView view : membership.members()) {
      node.addMembers(
          org.raftbroker.proto.admin.Member.newBuilder()
              .setId(view.id())
              .setGrpcAddress(view.member().grpc().toString())
              .setRaftAddress(view.member().raft().toString())
              .setHttpAddress(view.member().http().toString())
              .setState(state(view.presence()))
              .setDownReason(view.presence().isDown() ? view.presence().toString() : ""));
    }
    for (Shard shard : shards.all()) {
      ReplicaStatus status = shard.status().replica();
      if (!status.isAbsent()) {
        node.addReplicas(replica(status));
      }
    }
    if (node.getReplicasCount() == 0) {
      node.setNoReplicaReason(cluster.noReplicaReason(node.getNodeId()));
    }
    return node.build();
  }

  private CompletableFuture<TransferLeadershipResponse> transferLeadership(
      TransferLeadershipRequest request) {
    Shard shard = shards.get(request.getShard());
    String to = request.getToMemberId();
    if (!to.isEmpty() && membership.member(to) == null) {
      throw new BrokerException(
          Reason.TRANSFER_FAILED,
          "to_member_id is not a member of this cluster; the members are "
              + String.join(", ", membership.members().stream().map(MemberView::id).toList()));
    }
    return shard
        .transferLeadership(to.isEmpty() ? null : to)
        .thenApply(leader -> TransferLeadershipResponse.newBuilder().setLeaderId(leader).build());
  }

  private CompletableFuture<ListSubscriptionsResponse> subscriptions(
      ListSubscriptionsRequest request) {
    int limit = request.getLimit();
    if (limit < 0 || limit > MAX_SUBSCRIPTIONS) {
      throw new BrokerException(
          Reason.COUNT_INVALID,
          "limit is " + limit + "; it must be between 1 and " + MAX_SUBSCRIPTIONS + " (0 means 50)",
          Map.of(ErrorStatus.FIELD, "limit"));
    }
    ListSubscriptionsResponse.Builder response =
        ListSubscriptionsResponse.newBuilder().setTotal(delivery.subscriptions());
    for (SubscriptionStatus status :
        delivery.furthestBehind(limit == 0 ? DEFAULT_SUBSCRIPTIONS : limit)) {
      response.addSubscriptions(
          SubscriptionDescription.newBuilder()
              .setSubject(status.subject().toString())
              .setClient(status.client())
              .setNextId(status.nextId())
              .setHeadId(status.headId())
              .setLag(status.lag())
              .setStartedAtMillis(status.startedAtMillis())
              .setBehindSinceMillis(status.behindSinceMillis())
              .setStalled(status.stalled()));
    }
    return CompletableFuture.completedFuture(response.build());
  }

  private static Replica replica(ReplicaStatus status) {
    Replica.Builder replica = Replica.newBuilder();
    CatchUpStatus catchUp = status.catchUp();
    if (catchUp != null) {
      replica
          .getCatchUpBuilder()
          .setKind(catchUp.isSnapshot() ? CatchUp.Kind.SNAPSHOT : CatchUp.Kind.LOG)
          .setReceivedBytes(catchUp.receivedBytes())
          .setRemainingBytes(catchUp.remainingBytes())
          .setBytesPerSecond(catchUp.bytesPerSecond())
          .setRemainingSeconds(catchUp.remainingSeconds());
    }
    return replica
        .setShard(status.shard())
        .setRole(role(status.role()))
        .setLeaderId(Objects.requireNonNullElse(status.leaderId(), ""))
        .setTerm(status.term())
        .setCommitIndex(status.commitIndex())
        .setAppliedIndex(status.appliedIndex())
        .setSnapshotIndex(status.snapshotIndex())
        .setStoreBytes(status.storeBytes())
        .setSubjects(status.subjects())
        .setProblem(Objects.requireNonNullElse(status.problem(), ""))
        .setArchiveBacklogMessages(status.archive().backlogMessages())
        .setArchiveBacklogBytes(status.archive().backlogBytes())
        .setArchivedIndex(status.archive().archivedIndex())
        .setPruning(status.isPruning())
        .addAllVoters(status.voters())
        .build();
  }

  private static State state(Presence presence) {
    return switch (presence) {
      case UP -> State.UP;
      case UNSEEN, FAILED, STOPPED -> State.DOWN;
      case LEFT -> State.LEFT;
    };
  }

  private static Replica.Role role(ReplicaStatus.Role role) {
    return switch (role) {
      case ABSENT -> Replica.Role.ROLE_UNSPECIFIED;
      case STARTING -> Replica.Role.STARTING;
      case LEADER -> Replica.Role.LEADER;
      case FOLLOWER -> Replica.Role.FOLLOWER;
      case CANDIDATE -> Replica.Role.CANDIDATE;
      case LEARNER -> Replica.Role.LEARNER;
      case QUARANTINED -> Replica.Role.QUARANTINED;
    };
  }
}
