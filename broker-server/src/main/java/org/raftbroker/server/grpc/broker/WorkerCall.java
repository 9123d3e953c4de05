package org.raftbroker.server.grpc.broker;

import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.Status;
import io.netty.util.concurrent.EventExecutor;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.queue.GroupService;
import org.raftbroker.engine.queue.Relay;
import org.raftbroker.engine.quota.Quotas;
import org.raftbroker.group.Group;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.proto.SettleResult;
import org.raftbroker.proto.Worker;
import org.raftbroker.proto.admin.Action;
import org.raftbroker.proto.peer.DispatchedBatch;
import org.raftbroker.proto.peer.DispatchedMessage;
import org.raftbroker.proto.peer.SettleStatus;
import org.raftbroker.server.access.Caller;
import org.raftbroker.server.grpc.call.Authentication;
import org.raftbroker.server.grpc.call.Encoded;
import org.raftbroker.server.grpc.call.ErrorStatus;
import org.raftbroker.server.grpc.call.GroupAccess;
import org.raftbroker.server.grpc.call.Request;
import org.raftbroker.server.grpc.call.RequestObserver;
import org.raftbroker.server.transport.EventLoops;
import org.raftbroker.server.transport.MeteredCall;

/**
 * A gRPC call that delivers a group's messages to one worker. It authorizes the worker, and closes
 * exactly once: when it is ended, when the client cancels it, or when one of its steps throws.
 * Confined to the call's event loop.
 *
 * @param <Q> the request type
 */
abstract class WorkerCall<Q> extends ServerCall.Listener<Request<Q>> {
  /** The dependencies of all worker calls. Its methods must be called on an event loop. */
  record Context(
      GroupService groups,
      Quotas quotas,
      EventLoops loops,
      RequestObserver observer,
      MessageTracer tracer) {
    /** Encodes settlement results, and reports their errors as errors of the given RPC. */
    List<SettleResult> encode(List<Relay.Result> results, String method) {
      BatchErrors errors = new BatchErrors();
      List<SettleResult> encoded = new ArrayList<>(results.size());
      for (Relay.Result result : results) {
        var builder =
            SettleResult.newBuilder()
                .setToken(result.lease().getToken())
                .setId(result.lease().getId());
        if (result.status() != SettleStatus.SETTLED) {
          ErrorStatus error = errors.add(WorkerFormat.error(result.lease(), result.status()));
          observer.onError(method, error.code(), error.reason());
          builder.setError(error.proto());
        }
        encoded.add(builder.build());
      }
      if (errors.count() > BatchErrors.MAX_DETAILED) {
        loops.scheduler().markWasted();
      }
      return encoded;
    }

    /** Records a delivery in the traces and metrics. */
    void onDelivered(DispatchedBatch batch, Worker to) {
      for (DispatchedMessage message : batch.getMessagesList()) {
        tracer.onDelivered(
            new MessageTracer.Attempt(
                to.getGroup(),
                to.getName(),
                message.getLease().getSubject(),
                message.getLease().getAttempt(),
                message.getMessage()));
      }
      observer.onDelivered(batch.getMessagesCount(), batch.getSerializedSize());
    }
  }

  final Context context;
  final ServerCall<Request<Q>, Encoded> call;
  final Caller caller = Authentication.caller();
  final MeteredCall meter = MeteredCall.current();
  final EventExecutor loop;

  private final List<Runnable> cleanups = new ArrayList<>();
  private boolean isClosed;

  WorkerCall(Context context, ServerCall<Request<Q>, Encoded> call) {
    this.context = context;
    this.call = call;
    this.loop = context.loops.current();
  }

  /** Requests the first frame. */
  void start() {
    call.setOnReadyThreshold(StreamOutbound.MAX_UNSENT_BYTES);
    call.request(1);
  }

  /** Registers an action that runs when the call closes, before the client is notified. */
  final void onClose(Runnable cleanup) {
    cleanups.add(cleanup);
  }

  /** Looks up the worker's group, and authorizes the worker for the rest of the call. */
  final void join(Worker worker, Consumer<Group> then) {
    await(
        context.groups.get(worker.getGroup()),
        group -> {
          authorize(group);
          then.accept(group);
        });
  }

  private void authorize(Group group) {
    Runnable requirePermission = () -> GroupAccess.permitted(caller, Action.CONSUME, group);
    caller.requireCredential();
    requirePermission.run();
    onClose(context.quotas.subscribe(group.patterns().get(0))); // see Group.tenant
    onClose(caller.watch(requirePermission, this::endSoon));
  }

  /** Runs a step with a future's result on the event loop, or ends the call with its failure. */
  final <T> void await(CompletableFuture<T> future, Consumer<T> step) {
    var _ =
        future.whenCompleteAsync(
            (result, failure) ->
                unlessClosed(() -> {
                  if (failure != null) {
                    throw BrokerException.of(failure, Reason.REPLICA_UNAVAILABLE);
                  }
                  step.accept(result);
                }),
            context.loops.executorFor(meter.client()));
  }

  /** Runs a step if the call is open, and ends the call with any exception that the step throws. */
  final void unlessClosed(Runnable step) {
    try {
      if (!isClosed) {
        step.run();
      }
    } catch (RuntimeException e) {
      close(() -> ErrorStatus.of(e).end(call, context.observer));
    }
  }

  final boolean isClosed() {
    return isClosed;
  }

  /** Ends the call with an error, or with {@code OK} if the reason is null. */
  public final void end(@Nullable BrokerException reason) {
    close(
        reason == null
            ? () -> call.close(Status.OK, new Metadata())
            : () -> ErrorStatus.of(reason).end(call, context.observer));
  }

  /** Like {@link #end}, but thread-safe. */
  final void endSoon(BrokerException reason) {
    loop.execute(() -> end(reason));
  }

  @Override
  public void onCancel() {
    close(() -> {});
  }

  @Override
  public void onComplete() {
    close(() -> {});
  }

  private void close(Runnable notifyClient) {
    if (!isClosed) {
      isClosed = true;
      cleanups.forEach(Runnable::run);
      notifyClient.run();
    }
  }
}
