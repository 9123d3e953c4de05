package org.raftbroker.server.grpc.broker;

import io.grpc.Metadata;
import io.grpc.ServerCall;
import java.util.List;
import java.util.Objects;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.queue.Relay;
import org.raftbroker.group.Group;
import org.raftbroker.proto.ConsumeRequest;
import org.raftbroker.proto.ConsumeResponse;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.Worker;
import org.raftbroker.proto.peer.DispatchedBatch;
import org.raftbroker.server.grpc.call.Encoded;
import org.raftbroker.server.grpc.call.Request;
import org.raftbroker.time.SystemScheduler;

/**
 * A {@code Consume} or {@code Receive} call, which connects a worker's stream to a {@link Relay}.
 * The first request identifies the worker. Requests are read one at a time, and only while the
 * worker reads its responses and the relay has room for its settlements.
 *
 * @param <Q> the request type
 */
final class WorkerStream<Q> extends WorkerCall<Q> implements Relay.Client {
  /**
   * Maximum size of a frame that combines several batches. A message above this size is sent in its
   * own frame.
   */
  private static final int MAX_FRAME_BYTES = 256 * 1024;

  /** Envoy sets this header on a call that it has transcoded from JSON. */
  static final Metadata.Key<String> TRANSCODED =
      Metadata.Key.of("x-envoy-original-method", Metadata.ASCII_STRING_MARSHALLER);

  private enum Rpc {
    /** The worker streams its settlements, and leaves the group by half-closing the call. */
    CONSUME,
    /** The worker sends one request and settles by separate calls, so its leases are durable. */
    RECEIVE
  }

  /** The state of the request stream. */
  private enum Requests {
    AWAITING_WORKER,
    /** No request has been asked for since the last one arrived. */
    PAUSED,
    READING,
    HALF_CLOSED
  }

  private final Rpc rpc;

  /**
   * Some gRPC implementations, such as tonic, let a worker send only after the headers arrive. A
   * JSON client instead needs them last, because they fix the HTTP status.
   */
  private final boolean sendsHeadersFirst;

  private final Function<Q, ConsumeRequest> asConsumeRequest;
  private Requests requests = Requests.AWAITING_WORKER;
  private Worker worker = Worker.getDefaultInstance();
  private long firstFrameBytes;

  // Null until the worker has joined its group. Requests stay paused until then.
  private @Nullable Relay relay;

  private WorkerStream(
      Context context,
      ServerCall<Request<Q>, Encoded> call,
      Rpc rpc,
      boolean sendsHeadersFirst,
      Function<Q, ConsumeRequest> asConsumeRequest) {
    super(context, call);
    this.rpc = rpc;
    this.sendsHeadersFirst = sendsHeadersFirst;
    this.asConsumeRequest = asConsumeRequest;
  }

  static WorkerStream<ConsumeRequest> consume(
      Context context, ServerCall<Request<ConsumeRequest>, Encoded> call, Metadata headers) {
    return new WorkerStream<>(
        context, call, Rpc.CONSUME, !headers.containsKey(TRANSCODED), Function.identity());
  }

  static WorkerStream<Worker> receive(Context context, ServerCall<Request<Worker>, Encoded> call) {
    return new WorkerStream<>(
        context,
        call,
        Rpc.RECEIVE,
        false,
        worker -> ConsumeRequest.newBuilder().setWorker(worker).build());
  }

  @Override
  void start() {
    if (sendsHeadersFirst) {
      call.sendHeaders(new Metadata());
    }
    super.start();
  }

  @Override
  public void onMessage(Request<Q> frame) {
    boolean isFirst = requests == Requests.AWAITING_WORKER;
    requests = Requests.PAUSED;
    unlessClosed(() -> {
      ConsumeRequest request = asConsumeRequest.apply(frame.message());
      if (request.hasWorker() != isFirst) {
        throw WorkerFormat.invalid(
            "worker", "worker must be set in the first frame, and only in the first frame");
      }
      List<Settlement> settlements = WorkerFormat.checked(request.getSettlementsList(), 0);
      if (isFirst) {
        firstFrameBytes = frame.heapBytes();
        countRetained();
        worker = WorkerFormat.checked(request.getWorker(), caller.identity());
        join(worker, group -> pass(startRelay(group), request, settlements));
      } else {
        pass(Objects.requireNonNull(relay), request, settlements);
      }
    });
  }

  private Relay startRelay(Group group) {
    if (!sendsHeadersFirst) {
      call.sendHeaders(new Metadata());
    }
    boolean hasDurableLeases = rpc == Rpc.RECEIVE;
    Relay started =
        new Relay(
            context.groups().leaders(),
            new SystemScheduler(loop),
            worker,
            group.id(),
            hasDurableLeases,
            this);
    relay = started;
    onClose(started::close);
    started.start();
    return started;
  }

  private void pass(Relay to, ConsumeRequest request, List<Settlement> settlements) {
    // Drain first, so that the slots freed by these settlements are not refilled.
    if (request.getDrain()) {
      to.drain();
    }
    if (request.hasStuckHandlers()) {
      to.setStuckHandlers(WorkerFormat.stuckHandlers(request.getStuckHandlers()));
    }
    to.settle(settlements);
    countRetained();
    leaveIfHalfClosed(); // the worker may have half-closed while it was joining
    resumeReading();
  }

  /** Charges the worker's reported leases and its in-flight settlements to the call. */
  private void countRetained() {
    meter.spanShards(context.groups().shardCount());
    meter.setRetained(firstFrameBytes + (relay == null ? 0 : relay.inFlightBytes()));
  }

  private boolean awaitsResume() {
    return rpc == Rpc.CONSUME && requests == Requests.PAUSED;
  }

  private void resumeReading() {
    Relay running = runningRelay();
    if (running != null && awaitsResume() && running.acceptsMore()) {
      requests = Requests.READING;
      call.request(1);
    }
  }

  /** Returns the relay, or null before the worker has joined and after the call has closed. */
  private @Nullable Relay runningRelay() {
    return isClosed() ? null : relay;
  }

  @Override
  public void onHalfClose() {
    if (requests == Requests.AWAITING_WORKER) {
      end(
          WorkerFormat.invalid(
              "worker", "the call ended without a request; send a frame with the worker field"));
    } else {
      requests = Requests.HALF_CLOSED;
      leaveIfHalfClosed();
    }
  }

  private void leaveIfHalfClosed() {
    Relay running = runningRelay();
    if (running != null && rpc == Rpc.CONSUME && requests == Requests.HALF_CLOSED) {
      running.leave();
    }
  }

  @Override
  public void onReady() {
    Relay running = runningRelay();
    if (running != null) {
      running.onReady();
      resumeReading();
    }
  }

  @Override
  public boolean isReady() {
    return call.isReady();
  }

  @Override
  public void send(
      List<DispatchedBatch> batches, List<Relay.Result> results, ConsumeResponse rest) {
    context.loops().scheduler().runNow(meter.client(), () -> encodeAndSend(batches, results, rest));
  }

  private void encodeAndSend(
      List<DispatchedBatch> batches, List<Relay.Result> results, ConsumeResponse rest) {
    ConsumeResponse first =
        rest.toBuilder().addAllResults(context.encode(results, "Consume")).build();
    Encoded frame = Encoded.of(first.toByteArray());
    for (DispatchedBatch batch : batches) {
      if (frame.size() > 0 && frame.size() + batch.getSerializedSize() > MAX_FRAME_BYTES) {
        sendFrame(frame);
        frame = new Encoded();
      }
      frame.add(ConsumeResponse.BATCHES_FIELD_NUMBER, batch.toByteArray());
      context.onDelivered(batch, worker);
    }
    sendFrame(frame);
    countRetained();
    // Defer reading the next request. Otherwise gRPC would deliver it while the relay is still
    // processing this frame.
    if (awaitsResume()) {
      loop.execute(this::resumeReading);
    }
  }

  private void sendFrame(Encoded frame) {
    if (!isClosed()) {
      call.sendMessage(frame);
    }
  }
}
