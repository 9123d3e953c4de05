package org.raftbroker.server.grpc.broker;

import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.Status;
import io.netty.util.concurrent.EventExecutor;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.queue.GroupService;
import org.raftbroker.engine.queue.Pull;
import org.raftbroker.engine.queue.Relay;
import org.raftbroker.engine.quota.Quotas;
import org.raftbroker.group.Group;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.proto.ConsumeRequest;
import org.raftbroker.proto.ConsumeResponse;
import org.raftbroker.proto.PullRequest;
import org.raftbroker.proto.PullResponse;
import org.raftbroker.proto.SettleRequest;
import org.raftbroker.proto.SettleResponse;
import org.raftbroker.proto.SettleResult;
import org.raftbroker.proto.Settlement;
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
import org.raftbroker.time.SystemScheduler;

/** Handles the worker RPCs. Runs on event loops and never blocks. */
final class ConsumeCalls {
  /**
   * Maximum size of a frame that combines several batches. A message above this size is sent in its
   * own frame.
   */
  private static final int MAX_FRAME_BYTES = 256 * 1024;

  private final GroupService groups;
  private final Quotas quotas;

  private final EventLoops loops;
  private final RequestObserver observer;
  private final MessageTracer tracer;
  private final Set<Call<?>> open = ConcurrentHashMap.newKeySet();

  // The shutdown reason. Set once, before {@code endAll} closes the open calls.
  private volatile @Nullable BrokerException ended;

  ConsumeCalls(
      GroupService groups,
      Quotas quotas,
      EventLoops loops,
      RequestObserver observer,
      MessageTracer tracer) {

    this.groups = groups;
    this.quotas = quotas;

    this.loops = loops;
    this.observer = observer;
    this.tracer = tracer;
  }

  ServerCall.Listener<Request<ConsumeRequest>> consume(
      ServerCall<Request<ConsumeRequest>, Encoded> call, Metadata headers) {
    return new StreamingCall<>(call, request -> request, true).start();
  }

  ServerCall.Listener<Request<Worker>> receive(
      ServerCall<Request<Worker>, Encoded> call, Metadata headers) {
    return new StreamingCall<>(
            call, worker -> ConsumeRequest.newBuilder().setWorker(worker).build(), false)
        .start();
  }

  ServerCall.Listener<Request<PullRequest>> pull(
      ServerCall<Request<PullRequest>, Encoded> call, Metadata headers) {
    return new PullCall(call).start();
  }

  CompletableFuture<SettleResponse> settle(Caller caller, SettleRequest request) {
    List<Settlement> settlements = WorkerFormat.checked(request.getSettlementsList(), 1);
    return groups
        .get(request.getGroup())
        .thenCompose(
            group ->
                groups.settle(GroupAccess.permitted(caller, Action.CONSUME, group), settlements))
        .thenApplyAsync(
            verdicts ->
                SettleResponse.newBuilder()
                    .addAllResults(
                        encode(
                            IntStream.range(0, verdicts.size())
                                .mapToObj(
                                    i ->
                                        new Relay.Result(
                                            settlements.get(i).getLease(), verdicts.get(i)))
                                .toList(),
                            "Settle"))
                    .build(),
            loops.executorFor(caller.client()));
  }

  private void trace(DispatchedBatch batch, Worker to) {
    for (DispatchedMessage message : batch.getMessagesList()) {
      tracer.onDelivered(
          new MessageTracer.Attempt(
              to.getGroup(),
              to.getName(),
              message.getLease().getSubject(),
              message.getLease().getAttempt(),
              message.getMessage()));
    }
  }

  /** Encodes settlement results and reports their errors. Must be called on an event loop. */
  private List<SettleResult> encode(List<Relay.Result> results, String method) {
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

  /**
   * Closes every open stream with {@code reason}, and rejects new streams. Workers keep their
   * leases if they reconnect in time. Thread-safe.
   */
  void endAll(BrokerException reason) {
    ended = reason;
    open.forEach(call -> call.loop.execute(() -> call.end(reason)));
  }

  /** The call of one worker. Confined to its event loop. */
  private abstract class Call<Q> extends ServerCall.Listener<Request<Q>> {
    final ServerCall<Request<Q>, Encoded> call;
    final Caller caller = Authentication.caller();
    final EventExecutor loop = loops.current();
    final MeteredCall meter = MeteredCall.current();
    final List<Runnable> onEnd = new ArrayList<>();
    boolean closed;

    Call(ServerCall<Request<Q>, Encoded> call) {
      this.call = call;
    }

    Call<Q> start() {
      open.add(this);
      // Read the shutdown reason after registering the call: either endAll sees the call, or this
      // read sees the shutdown.
      BrokerException rejection = ended;
      if (rejection == null) {
        call.setOnReadyThreshold(StreamOutbound.MAX_UNSENT_BYTES);
        call.request(1);
      } else {
        end(rejection);
      }
      return this;
    }

    /** Looks up the worker's group, and authorizes the worker for the rest of the call. */
    void join(Worker worker, Consumer<Group> then) {
      var unused =
          groups
              .get(worker.getGroup())
              .whenCompleteAsync(
                  (group, failure) ->
                      unlessClosed(
                          () -> {
                            if (failure != null) {
                              throw BrokerException.of(failure, Reason.REPLICA_UNAVAILABLE);
                            }
                            authorize(group);
                            then.accept(group);
                          }),
                  loops.executorFor(meter.client()));
    }

    private void authorize(Group group) {
      Runnable permitted = () -> GroupAccess.permitted(caller, Action.CONSUME, group);
      caller.requireCredential();
      permitted.run();
      onEnd.add(quotas.subscribe(group.patterns().get(0)));
      onEnd.add(caller.watch(permitted, rejection -> loop.execute(() -> end(rejection))));
    }

    void unlessClosed(Runnable step) {
      try {
        if (!closed) {
          step.run();
        }
      } catch (RuntimeException e) {
        close(() -> ErrorStatus.of(e).end(call, observer));
      }
    }

    void end(@Nullable BrokerException reason) {
      close(
          reason == null
              ? () -> call.close(Status.OK, new Metadata())
              : () -> ErrorStatus.of(reason).end(call, observer));
    }

    @Override
    public void onCancel() {
      close(() -> {});
    }

    @Override
    public void onComplete() {
      onCancel();
    }

    void close(Runnable notifyClient) {
      if (!closed) {
        closed = true;
        open.remove(this);
        onEnd.forEach(Runnable::run);
        notifyClient.run();
      }
    }
  }

  /** A {@code Pull} call. */
  private final class PullCall extends Call<PullRequest> {
    private @Nullable Pull pull;
    private boolean hasRequest;
    private boolean hasResponded;

    PullCall(ServerCall<Request<PullRequest>, Encoded> call) {
      super(call);
    }

    @Override
    public void onMessage(Request<PullRequest> frame) {
      hasRequest = true;
      unlessClosed(
          () -> {
            PullRequest request = frame.message();
            Worker worker = WorkerFormat.checked(request, caller.identity());
            meter.spanShards(groups.shardCount());
            join(worker, group -> begin(request, worker, group));
          });
    }

    private void begin(PullRequest request, Worker worker, Group group) {
      pull =
          new Pull(
              groups.leaders(),
              new SystemScheduler(loop),
              worker,
              group,
              request.getLeaseMillis(),
              meter::setRetained);
      onEnd.add(
          () -> {
            if (!hasResponded) {
              closePull(false);
            }
          });
      var unused =
          pull.start(Duration.ofMillis(request.getWaitMillis()))
              .whenCompleteAsync(
                  (result, failure) ->
                      unlessClosed(
                          () -> {
                            if (failure != null) {
                              throw BrokerException.of(failure, Reason.REPLICA_UNAVAILABLE);
                            }
                            result.batches().forEach(batch -> trace(batch, worker));
                            respond(result);
                          }),
                  loops.executorFor(meter.client()));
    }

    private void respond(Pull.Result result) {
      Encoded response =
          result.batches().isEmpty()
              ? Encoded.of(
                  PullResponse.newBuilder().setStatus(result.status()).build().toByteArray())
              : new Encoded();
      for (DispatchedBatch batch : result.batches()) {
        response.add(PullResponse.BATCHES_FIELD_NUMBER, batch.toByteArray());
        observer.onDelivered(batch.getMessagesCount(), batch.getSerializedSize());
      }
      meter.setRetained(0); // the messages now count as an unread response
      call.sendHeaders(new Metadata());
      call.sendMessage(response);
      hasResponded = true;
      end(null);
    }

    @Override
    public void onHalfClose() {
      if (!hasRequest) {
        end(
            WorkerFormat.invalid(
                "group", "the call ended without a request; send one PullRequest"));
      }
    }

    @Override
    public void onCancel() {
      super.onCancel();
      closePull(false);
    }

    @Override
    public void onComplete() {
      closePull(hasResponded);
      super.onComplete();
    }

    private void closePull(boolean isDelivered) {
      if (pull != null) {
        pull.close(isDelivered);
      }
    }
  }

  /** The stream of one worker. Confined to its event loop. */
  private final class StreamingCall<Q> extends Call<Q> implements Relay.Client {
    private final Function<Q, ConsumeRequest> asConsumeRequest;
    private final boolean streamsRequests;

    private @Nullable Relay relay;
    private Worker identity = Worker.getDefaultInstance();
    private long firstFrameBytes;
    private boolean hasWorker;
    private boolean isReading = true;
    private boolean leaves;

    StreamingCall(
        ServerCall<Request<Q>, Encoded> call,
        Function<Q, ConsumeRequest> asConsumeRequest,
        boolean streamsRequests) {
      super(call);
      this.asConsumeRequest = asConsumeRequest;
      this.streamsRequests = streamsRequests;
    }

    @Override
    public void onMessage(Request<Q> frame) {
      isReading = false;
      unlessClosed(
          () -> {
            ConsumeRequest request = asConsumeRequest.apply(frame.message());
            if (request.hasWorker() == hasWorker) {
              throw WorkerFormat.invalid(
                  "worker", "worker must be set in the first frame, and only in the first frame");
            }
            List<Settlement> settlements = WorkerFormat.checked(request.getSettlementsList(), 0);
            if (hasWorker) {
              pass(request, settlements);
              return;
            }
            hasWorker = true;
            firstFrameBytes = frame.heapBytes();
            countRetained();
            Worker worker = WorkerFormat.checked(request.getWorker(), caller.identity());
            join(
                worker,
                group -> {
                  begin(worker, group);
                  pass(request, settlements);
                });
          });
    }

    private void begin(Worker worker, Group group) {
      identity = worker;
      call.sendHeaders(new Metadata());
      Relay started =
          new Relay(
              groups.leaders(),
              new SystemScheduler(loop),
              worker,
              group.id(),
              !streamsRequests,
              this);
      relay = started;
      onEnd.add(started::close);
      started.start();
    }

    private void pass(ConsumeRequest request, List<Settlement> settlements) {
      Relay started = Objects.requireNonNull(relay);
      // Drain first, so that the slots freed by these settlements are not refilled.
      if (request.getDrain()) {
        started.drain();
      }
      if (request.hasStuckHandlers()) {
        started.setStuckHandlers(WorkerFormat.stuckHandlers(request.getStuckHandlers()));
      }
      started.settle(settlements);
      countRetained();
      if (leaves) {
        started.leave();
      }
      continueReading();
    }

    /**
     * Updates the call's memory accounting with the worker's reported leases and in-flight
     * settlements.
     */
    private void countRetained() {
      meter.spanShards(groups.shardCount());
      meter.setRetained(firstFrameBytes + (relay == null ? 0 : relay.inFlightBytes()));
    }

    private void continueReading() {
      if (streamsRequests && !isReading && !closed && relay != null && relay.acceptsMore()) {
        isReading = true;
        call.request(1);
      }
    }

    @Override
    public void onHalfClose() {
      leaves = streamsRequests;
      if (!hasWorker) {
        end(
            WorkerFormat.invalid(
                "worker", "the call ended without a request; send a frame with the worker field"));
      } else if (leaves && relay != null && !closed) {
        relay.leave();
      }
    }

    @Override
    public void onReady() {

      if (relay != null && !closed) {
        relay.onReady();
        continueReading();
      }
    }

    @Override
    public void end(@Nullable BrokerException reason) {
      super.end(reason);
    }

    @Override
    public boolean isReady() {
      return call.isReady();
    }

    @Override
    public void send(
        List<DispatchedBatch> batches, List<Relay.Result> results, ConsumeResponse rest) {
      loops.scheduler().runNow(meter.client(), () -> encodeAndSend(batches, results, rest));
    }

    private void encodeAndSend(
        List<DispatchedBatch> batches, List<Relay.Result> results, ConsumeResponse rest) {
      ConsumeResponse.Builder first = rest.toBuilder().addAllResults(encode(results, "Consume"));
      Encoded frame = Encoded.of(first.build().toByteArray());
      for (DispatchedBatch batch : batches) {
        if (frame.size() > 0 && frame.size() + batch.getSerializedSize() > MAX_FRAME_BYTES) {
          send(frame);
          frame = new Encoded();
        }
        frame.add(ConsumeResponse.BATCHES_FIELD_NUMBER, batch.toByteArray());
        trace(batch, identity);
        observer.onDelivered(batch.getMessagesCount(), batch.getSerializedSize());
      }
      send(frame);
      countRetained();
      // Defer reading the next request. Otherwise gRPC would deliver it while the relay is still
      // processing this frame.
      if (!isReading && streamsRequests) {
        loop.execute(this::continueReading);
      }
    }

    private void send(Encoded frame) {
      if (!closed) {
        call.sendMessage(frame);
      }
    }
  }
}
