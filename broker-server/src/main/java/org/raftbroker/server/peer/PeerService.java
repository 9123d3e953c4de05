package org.raftbroker.server.peer;

import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.ServerCall;
import io.grpc.ServerServiceDefinition;
import io.grpc.ServiceDescriptor;
import io.grpc.Status;
import io.grpc.stub.ServerCalls;
import io.grpc.stub.StreamObserver;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.raftbroker.engine.queue.dispatch.Dispatchers;
import org.raftbroker.engine.subscription.pattern.PatternReader;
import org.raftbroker.message.BrokerException;
import org.raftbroker.proto.BroadcastResponse;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.peer.FollowRequest;
import org.raftbroker.proto.peer.FollowResponse;
import org.raftbroker.proto.peer.ForwardRequest;
import org.raftbroker.proto.peer.ForwardResponse;
import org.raftbroker.proto.peer.GroupRequest;
import org.raftbroker.proto.peer.GroupResponse;
import org.raftbroker.proto.peer.LinkRequest;
import org.raftbroker.proto.peer.LinkResponse;
import org.raftbroker.proto.peer.PeerGrpc;
import org.raftbroker.proto.peer.ReplicaQuery;
import org.raftbroker.proto.peer.ReplicaResult;
import org.raftbroker.raft.Shards;
import org.raftbroker.raft.read.ShardQueries;
import org.raftbroker.raft.write.ForwardedSubmissions;
import org.raftbroker.server.transport.AliasingMarshaller;
import org.raftbroker.server.transport.EventLoops;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The node-to-node gRPC service. Runs on event loops and never blocks. Callers are authenticated
 * before they reach this service.
 */
public final class PeerService {
  private static final Logger log = LoggerFactory.getLogger(PeerService.class);

  private static final Status STOPPING =
      Status.UNAVAILABLE.withDescription("this node is stopping");

  private final ForwardedSubmissions submissions;
  private final ReplicaQueryHandler responses;
  private final Shards shards;
  private final PeerBroadcast broadcast;
  private final Dispatchers dispatchers;
  private final PatternReader matches;
  private final EventLoops loops;
  private final Set<LinkCall> linked = ConcurrentHashMap.newKeySet();
  private final Set<ForwardCall> forwarding = ConcurrentHashMap.newKeySet();
  private volatile boolean stopping;

  /** Creates the service. Queries for shards without a local replica are rejected. */
  public PeerService(
      ForwardedSubmissions submissions,
      List<? extends ShardQueries> replicas,
      Shards shards,
      PeerBroadcast broadcast,
      Dispatchers dispatchers,
      PatternReader matches,
      EventLoops loops) {
    this.dispatchers = dispatchers;
    this.matches = matches;
    this.submissions = submissions;
    this.responses = new ReplicaQueryHandler(replicas, shards);
    this.shards = shards;
    this.broadcast = broadcast;
    this.loops = loops;
  }

  /** Returns the service definition, without caller authentication. */
  public ServerServiceDefinition definition() {
    // Let message bodies alias the receive buffer, to avoid copying them on their way to the log.
    MethodDescriptor<ForwardRequest, ForwardResponse> forward =
        PeerGrpc.getForwardMethod().toBuilder(
                new AliasingMarshaller<>(ForwardRequest.getDefaultInstance()),
                PeerGrpc.getForwardMethod().getResponseMarshaller())
            .build();
    ServiceDescriptor generated = PeerGrpc.getServiceDescriptor();
    ServiceDescriptor descriptor =
        ServiceDescriptor.newBuilder(generated.getName())
            .setSchemaDescriptor(generated.getSchemaDescriptor())
            .addMethod(forward)
            .addMethod(PeerGrpc.getAskMethod())
            .addMethod(PeerGrpc.getFollowMethod())
            .addMethod(PeerGrpc.getDeliverBroadcastMethod())
            .addMethod(PeerGrpc.getAskLeaderMethod())
            .addMethod(PeerGrpc.getLinkMethod())
            .build();
    return ServerServiceDefinition.builder(descriptor)
        .addMethod(forward, this::startForwarding)
        .addMethod(PeerGrpc.getAskMethod(), ServerCalls.asyncUnaryCall(this::ask))
        .addMethod(PeerGrpc.getFollowMethod(), this::startFollowing)
        .addMethod(PeerGrpc.getDeliverBroadcastMethod(), ServerCalls.asyncUnaryCall(this::deliver))
        .addMethod(PeerGrpc.getAskLeaderMethod(), ServerCalls.asyncUnaryCall(this::askLeader))
        .addMethod(PeerGrpc.getLinkMethod(), this::startLinks)
        .build();
  }

  private ServerCall.Listener<ForwardRequest> startForwarding(
      ServerCall<ForwardRequest, ForwardResponse> call, Metadata headers) {
    ForwardCall started = new ForwardCall(call, loops.current(), submissions, forwarding::remove);
    forwarding.add(started);
    started.start();
    if (stopping) {
      started.end(STOPPING);
    }
    return started;
  }

  private ServerCall.Listener<FollowRequest> startFollowing(
      ServerCall<FollowRequest, FollowResponse> call, Metadata headers) {
    FollowCall started = new FollowCall(call, loops.current(), shards, broadcast.delivery());
    started.start();
    return started;
  }

  private ServerCall.Listener<LinkRequest> startLinks(
      ServerCall<LinkRequest, LinkResponse> call, Metadata headers) {
    LinkCall started = new LinkCall(call, loops.current(), dispatchers, matches, linked::remove);
    linked.add(started);
    started.start();
    if (stopping) {
      started.end(STOPPING);
    }
    return started;
  }

  private void askLeader(GroupRequest query, StreamObserver<GroupResponse> response) {
    var _ =
        dispatchers
            .get(query.getShard())
            .ask(query)
            .thenAccept(reply -> {
              response.onNext(reply);
              response.onCompleted();
            });
  }

  private void ask(ReplicaQuery query, StreamObserver<ReplicaResult> response) {
    var _ =
        responses
            .reply(query)
            .whenComplete((reply, failure) -> {
              if (failure == null) {
                response.onNext(reply);
                response.onCompleted();
              } else {
                log.atError().setCause(failure).log("a peer's request failed unexpectedly");
                response.onError(
                    Status.INTERNAL
                        .withDescription("internal error; see this node's log for the cause")
                        .asRuntimeException());
              }
            });
  }

  /**
   * Closes the link and forward streams at shutdown, including those that open later. Forward
   * streams first send their pending responses. Follow streams close when their subscriptions end.
   */
  public void endStreams() {
    stopping = true;
    forwarding.forEach(call -> call.end(STOPPING));
    linked.forEach(call -> call.end(STOPPING));
  }

  private void deliver(PublishRequest hop, StreamObserver<BroadcastResponse> response) {
    try {
      var _ =
          broadcast
              .deliverLocally(hop)
              .whenComplete((reached, failure) -> {
                if (failure != null) {
                  response.onError(failure);
                  return;
                }
                response.onNext(
                    BroadcastResponse.newBuilder().setAck(true).setReached(reached).build());
                response.onCompleted();
              });
    } catch (BrokerException rejection) {
      response.onError(
          Status.INVALID_ARGUMENT.withDescription(rejection.getMessage()).asRuntimeException());
    }
  }
}
