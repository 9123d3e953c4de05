package org.raftbroker.server.grpc.broker;

import io.grpc.Metadata;
import io.grpc.ServerCall;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.queue.GroupService;
import org.raftbroker.engine.queue.Relay;
import org.raftbroker.engine.quota.Quotas;
import org.raftbroker.message.BrokerException;
import org.raftbroker.proto.ConsumeRequest;
import org.raftbroker.proto.PullRequest;
import org.raftbroker.proto.SettleRequest;
import org.raftbroker.proto.SettleResponse;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.Worker;
import org.raftbroker.proto.admin.Action;
import org.raftbroker.proto.peer.SettleStatus;
import org.raftbroker.server.access.Caller;
import org.raftbroker.server.grpc.call.Encoded;
import org.raftbroker.server.grpc.call.GroupAccess;
import org.raftbroker.server.grpc.call.Request;
import org.raftbroker.server.grpc.call.RequestObserver;
import org.raftbroker.server.transport.EventLoops;

/**
 * Handles the worker RPCs: {@code Consume} and {@code Receive} as a {@link WorkerStream}, {@code
 * Pull} as a {@link PullCall}, and {@code Settle}. Tracks the open calls, so that a shutdown can
 * end them. Thread-safe; never blocks.
 */
final class ConsumeCalls {
  private final WorkerCall.Context context;
  private final Set<WorkerCall<?>> open = ConcurrentHashMap.newKeySet();
  private volatile @Nullable BrokerException shutdownReason;

  ConsumeCalls(
      GroupService groups,
      Quotas quotas,
      EventLoops loops,
      RequestObserver observer,
      MessageTracer tracer) {
    this.context = new WorkerCall.Context(groups, quotas, loops, observer, tracer);
  }

  ServerCall.Listener<Request<ConsumeRequest>> consume(
      ServerCall<Request<ConsumeRequest>, Encoded> call, Metadata headers) {
    return start(WorkerStream.consume(context, call, headers));
  }

  ServerCall.Listener<Request<Worker>> receive(
      ServerCall<Request<Worker>, Encoded> call, Metadata headers) {
    return start(WorkerStream.receive(context, call));
  }

  ServerCall.Listener<Request<PullRequest>> pull(
      ServerCall<Request<PullRequest>, Encoded> call, Metadata headers) {
    return start(new PullCall(context, call));
  }

  private <Q> WorkerCall<Q> start(WorkerCall<Q> call) {
    open.add(call);
    call.onClose(() -> open.remove(call));
    // Read the shutdown reason after registering the call: either endAll sees the call, or this
    // read sees the shutdown.
    BrokerException rejection = shutdownReason;
    if (rejection == null) {
      call.start();
    } else {
      call.end(rejection);
    }
    return call;
  }

  /** Settles leases outside the call that received them. */
  CompletableFuture<SettleResponse> settle(Caller caller, SettleRequest request) {
    List<Settlement> settlements = WorkerFormat.checked(request.getSettlementsList(), 1);
    GroupService groups = context.groups();
    return groups
        .get(request.getGroup())
        .thenCompose(group ->
            groups.settle(GroupAccess.permitted(caller, Action.CONSUME, group), settlements))
        .thenApplyAsync(
            statuses -> response(settlements, statuses),
            context.loops().executorFor(caller.client()));
  }

  private SettleResponse response(List<Settlement> settlements, List<SettleStatus> statuses) {
    List<Relay.Result> results =
        IntStream.range(0, statuses.size())
            .mapToObj(i -> new Relay.Result(settlements.get(i).getLease(), statuses.get(i)))
            .toList();
    return SettleResponse.newBuilder().addAllResults(context.encode(results, "Settle")).build();
  }

  /**
   * Ends every open {@link WorkerCall} with {@code reason}, and rejects new ones. Workers keep
   * their leases if they reconnect in time.
   */
  void endAll(BrokerException reason) {
    shutdownReason = reason;
    open.forEach(call -> call.endSoon(reason));
  }
}
