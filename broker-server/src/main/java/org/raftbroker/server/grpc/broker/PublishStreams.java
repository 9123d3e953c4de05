package org.raftbroker.server.grpc.broker;

import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.Status;
import io.netty.util.concurrent.EventExecutor;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.PublishStreamRequest;
import org.raftbroker.raft.PublishFence;
import org.raftbroker.server.access.Caller;
import org.raftbroker.server.grpc.call.Authentication;
import org.raftbroker.server.grpc.call.Encoded;
import org.raftbroker.server.grpc.call.ErrorStatus;
import org.raftbroker.server.grpc.call.LimitsConfig;
import org.raftbroker.server.grpc.call.Request;
import org.raftbroker.server.grpc.call.RequestObserver;
import org.raftbroker.server.transport.EventLoops;
import org.raftbroker.server.transport.MeteredCall;

/**
 * Handles this node's publish streams. A stream's frames are published as they arrive and
 * acknowledged in the same order; one response covers all completed frames. When the limit on
 * in-flight messages is reached, the node stops reading the stream, so flow control applies
 * backpressure. Messages whose responses the client has not read still count as in flight. An
 * outage ends the stream; see {@link PublishFence}. So does a temporary rejection, once its retry
 * delay has passed; see {@link RejectedSubjects}.
 */
final class PublishStreams implements ServerCallHandler<Request<PublishStreamRequest>, Encoded> {
  /**
   * Maximum number of results per response (tens of kilobytes); a single larger frame may exceed
   * it.
   */
  private static final int MAX_RESULTS = 4096;

  /** Estimated size of one message's result, which may be an error with a description. */
  private static final long RESULT_BYTES = 512;

  /** The memory that a frame retains per message until its response is sent. */
  private static final long SLOT_BYTES = 24;

  /**
   * The memory for rejected subjects at which a stream ends without waiting for the retry delay.
   */
  private static final long MAX_REJECTED_BYTES = 1 << 20;

  /** Validates the messages of a frame; see {@link PublishFrame#of}. */
  interface FrameFactory {
    PublishFrame create(Caller caller, List<PublishRequest> requests, RejectedSubjects rejected);
  }

  private final FrameFactory frames;
  private final LeaderHint leader;
  private final LimitsConfig limits;
  private final EventLoops loops;
  private final RequestObserver observer;
  private final Set<Call> open = ConcurrentHashMap.newKeySet();
  private volatile @Nullable BrokerException ended;

  PublishStreams(
      FrameFactory frames,
      LeaderHint leader,
      LimitsConfig limits,
      EventLoops loops,
      RequestObserver observer) {
    this.frames = frames;
    this.leader = leader;
    this.limits = limits;
    this.loops = loops;
    this.observer = observer;
  }

  @Override
  public ServerCall.Listener<Request<PublishStreamRequest>> startCall(
      ServerCall<Request<PublishStreamRequest>, Encoded> call, Metadata headers) {
    Call stream = new Call(call);
    open.add(stream);
    stream.start();
    // Read the shutdown reason after registering the stream. endAll sets the reason first, so no
    // stream is missed.
    BrokerException reason = ended;
    if (reason != null) {
      stream.end(reason);
    }
    return stream;
  }

  /**
   * Closes every open stream once its in-flight messages have responses, and rejects new streams.
   */
  void endAll(BrokerException reason) {
    ended = reason;
    open.forEach(stream -> stream.end(reason));
  }

  /** One stream. Confined to its event loop, unless stated otherwise. */
  private final class Call extends ServerCall.Listener<Request<PublishStreamRequest>> {
    private final ServerCall<Request<PublishStreamRequest>, Encoded> call;
    private final Caller caller = Authentication.caller();
    private final EventExecutor loop = loops.current();
    private final MeteredCall meter = MeteredCall.current();
    private final Executor turns = loops.executorFor(meter.client());

    /**
     * Whether a drain task is already scheduled. Set by the thread that completes a frame, so that
     * one event loop task can handle many frames.
     */
    private final AtomicBoolean drainScheduled = new AtomicBoolean();

    private final Queue<PublishFrame> inFlight = new ArrayDeque<>();
    private final PublishFence fence = new PublishFence();
    private final RejectedSubjects rejected = new RejectedSubjects(this::endAfterRetryDelay);
    private @Nullable BrokerException firstRejection;
    private @Nullable Future<?> scheduledEnd;
    private long inFlightBytes;
    private int inFlightMessages;
    private long errorBytes;
    private Runnable unwatch = () -> {};
    private boolean reading;
    private boolean halfClosed;
    private boolean closed;
    private @Nullable BrokerException ending;

    Call(ServerCall<Request<PublishStreamRequest>, Encoded> call) {
      this.call = call;
    }

    void start() {
      unwatch = caller.watch(() -> {}, this::end); // permissions are checked per message

      call.sendHeaders(new Metadata());
      continueReading();
    }

    /**
     * Stops reading, responds to the frames already read, then closes with {@code reason}.
     * Thread-safe.
     */
    void end(BrokerException reason) {
      loop.execute(() -> endOnLoop(reason));
    }

    @Override
    public void onMessage(Request<PublishStreamRequest> request) {
      reading = false;
      if (closed || ending != null) {
        return;
      }
      PublishFrame frame;
      try {
        frame = frames.create(caller, request.message().getMessagesList(), rejected);
      } catch (BrokerException rejection) {
        // Close the stream, because an error for a whole frame cannot be reported as a per-message
        // result.
        endOnLoop(rejection);
        return;
      }
      inFlight.add(frame);
      inFlightBytes += frame.estimatedBytes();
      errorBytes += frame.errorBytes();
      inFlightMessages += frame.messages();
      frame.publish(fence, this::onResponse);
      if (firstRejection != null && rejected.heapBytes() >= MAX_REJECTED_BYTES) {
        endOnLoop(firstRejection);
      }
      continueReading();
    }

    /** Lets the other subjects continue until the client retries, which needs a new stream. */
    private void endAfterRetryDelay(BrokerException cause) {
      firstRejection = cause;
      BrokerException retryNow =
          new BrokerException(
              cause.reason(),
              cause.getMessage() + "; resend the rejected messages in order on a new stream",
              Map.of(BrokerException.RETRY_MILLIS, "1"));
      scheduledEnd =
          loop.schedule(
              () -> endOnLoop(retryNow), ErrorStatus.retryMillis(cause), TimeUnit.MILLISECONDS);
    }

    @Override
    public void onHalfClose() {
      halfClosed = true;
      closeIfComplete();
    }

    @Override
    public void onReady() {
      drain();
    }

    @Override
    public void onCancel() {
      // Discard the pending results, because the client can no longer receive them. Messages
      // already submitted to the shards are still published.
      inFlight.clear();
      closed = true;
      onComplete();
    }

    @Override
    public void onComplete() {
      open.remove(this);
      unwatch.run();
      if (scheduledEnd != null) {
        scheduledEnd.cancel(false);
      }
    }

    /** Handles the completion of a frame. May be called on any thread. */
    private void onResponse() {
      if (drainScheduled.compareAndSet(false, true)) {
        turns.execute(this::scheduledDrain);
      }
    }

    private void scheduledDrain() {
      // Clear the flag before checking for completed frames, so that a frame that completes later
      // schedules another task.
      drainScheduled.set(false);
      drain();
    }

    private void drain() {
      while (!closed && call.isReady()) {
        List<PublishFrame> responded = takeCompleted();
        if (responded.isEmpty()) {
          break;
        }
        Encoded response =
            PublishResults.encode(
                responded, leader.address(), observer, BrokerGrpc.getPublishStreamMethod());

        call.sendMessage(response);
      }
      if (ending == null) {
        ending = fence.failure();
      }
      continueReading();
      closeIfComplete();
    }

    private List<PublishFrame> takeCompleted() {
      List<PublishFrame> responded = new ArrayList<>();
      int results = 0;
      for (PublishFrame next = inFlight.peek();
          next != null
              && next.hasResponse()
              && (results == 0 || results + next.messages() <= MAX_RESULTS);
          next = inFlight.peek()) {
        inFlight.remove();
        results += next.messages();
        inFlightBytes -= next.estimatedBytes();
        errorBytes -= next.errorBytes();
        inFlightMessages -= next.messages();
        responded.add(next);
      }
      return responded;
    }

    private void continueReading() {
      // Charge pending results to this call, because the shards' queue limits do not cover results
      // that the client has not read yet.
      meter.setRetained(
          errorBytes
              + rejected.heapBytes()
              + inFlightMessages * (call.isReady() ? SLOT_BYTES : RESULT_BYTES));
      if (!reading
          && !closed
          && !halfClosed
          && ending == null
          && inFlightBytes < limits.maxUnansweredBytes()
          && inFlightMessages < limits.maxUnansweredMessages()) {
        reading = true;
        call.request(1);
      }
    }

    private void endOnLoop(BrokerException reason) {
      if (ending == null) {
        ending = reason;
      }
      closeIfComplete();
    }

    private void closeIfComplete() {
      if (closed || !inFlight.isEmpty()) {
        return;
      }
      if (ending != null) {
        closed = true;
        ErrorStatus.of(ending).end(call, observer);
      } else if (halfClosed) {
        closed = true;
        call.close(Status.OK, new Metadata());
      }
    }
  }
}
