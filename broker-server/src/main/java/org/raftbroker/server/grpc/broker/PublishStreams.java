package org.raftbroker.server.grpc.broker;

import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.Status;
import io.netty.util.concurrent.EventExecutor;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.quota.Quotas;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.PublishResult;
import org.raftbroker.proto.PublishStreamRequest;
import org.raftbroker.proto.PublishStreamResponse;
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
import org.raftbroker.time.FairLimiter;

/**
 * Handles this node's publish streams. A stream reads its next frame once the previous frame has
 * been admitted to the node's pending publishes, so flow control applies backpressure, and streams
 * take turns. It also stops reading while too many results are pending or unread, or its {@link
 * ThrottledMessages} are full.
 *
 * <p>By default, frames are acknowledged in order, and the stream ends after its {@link
 * PublishFence} has fenced a subject. With unordered results, each {@link PublishPart} is
 * acknowledged separately, and the client resumes fenced subjects.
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

  /** The memory for fenced subjects at which a stream ends immediately. */
  private static final long MAX_FENCE_BYTES = 1 << 20;

  /** How often throttled messages are checked against their maximum wait. */
  private static final long POLL_MILLIS = 50;

  private static final Metadata.Key<String> RESULTS =
      Metadata.Key.of("publish-results", Metadata.ASCII_STRING_MARSHALLER);

  /** Validates the messages of a frame. */
  interface FrameFactory {
    PublishFrame create(
        Caller caller, List<PublishRequest> requests, PublishFence fence, long firstSequence);
  }

  private final FrameFactory frames;
  private final FairLimiter pending;
  private final Quotas quotas;
  private final LeaderHint leader;
  private final LimitsConfig limits;
  private final EventLoops loops;
  private final RequestObserver observer;
  private final Set<Call> open = ConcurrentHashMap.newKeySet();
  private volatile @Nullable BrokerException ended;

  PublishStreams(
      FrameFactory frames,
      FairLimiter pending,
      Quotas quotas,
      LeaderHint leader,
      LimitsConfig limits,
      EventLoops loops,
      RequestObserver observer) {
    this.frames = frames;
    this.pending = pending;
    this.quotas = quotas;
    this.leader = leader;
    this.limits = limits;
    this.loops = loops;
    this.observer = observer;
  }

  @Override
  public ServerCall.Listener<Request<PublishStreamRequest>> startCall(
      ServerCall<Request<PublishStreamRequest>, Encoded> call, Metadata headers) {
    Call stream = new Call(call, "unordered".equals(headers.get(RESULTS)));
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

    /** The results in sending order. Any thread may add the unordered results that it completes. */
    private final Queue<PublishResults> unsent = new ConcurrentLinkedQueue<>();

    private final PublishFence fence = new PublishFence();
    private final ThrottledMessages throttled;
    private final boolean isUnordered;

    // Sends heartbeats if results are unordered. Otherwise, ends the stream after a retry delay.
    private @Nullable Future<?> timer;
    private @Nullable Future<?> poll;
    private FairLimiter.@Nullable Permit awaited;
    private long awaitedBytes;
    private long seenReleases;
    private boolean wasThrottled; // since the last heartbeat
    private long nextSequence = 1;
    private int inFlightMessages;
    private long errorBytes;
    private Runnable unwatch = () -> {};
    private boolean reading;
    private boolean halfClosed;
    private boolean closed;
    private @Nullable RuntimeException ending;

    Call(ServerCall<Request<PublishStreamRequest>, Encoded> call, boolean isUnordered) {
      this.call = call;
      this.isUnordered = isUnordered;
      this.throttled =
          new ThrottledMessages(
              quotas,
              caller,
              meter.inbound(),
              fence,
              limits.maxBodyBytes(),
              isUnordered,
              this::scheduleDrain);
    }

    void start() {
      unwatch = caller.watch(() -> {}, this::end); // permissions are checked per message

      Metadata headers = new Metadata();
      headers.put(RESULTS, isUnordered ? "unordered" : "ordered");
      call.sendHeaders(headers);
      if (isUnordered) {
        sendHeartbeat();
      }
      continueReading();
    }

    /**
     * Stops reading, responds to the frames already admitted, then closes with {@code reason}.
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
      FairLimiter.Permit permit;
      try {
        permit = pending.permit(meter.client(), request.heapBytes());
      } catch (BrokerException malformed) {
        rejectFrame(malformed);
        return;
      }
      awaited = permit;
      awaitedBytes = request.wireBytes();
      if (permit.acquire(() -> turns.execute(() -> onAdmitted(request, permit)))) {
        onAdmitted(request, permit);
      } else {
        countRetained();
      }
    }

    private void onAdmitted(Request<PublishStreamRequest> request, FairLimiter.Permit permit) {
      if (awaited == null) {
        return; // the stream has ended meanwhile
      }
      try {
        accept(request, permit);
      } catch (RuntimeException e) {
        rejectFrame(e);
        return;
      }
      awaited = null;
      endIfFenced();
      continueReading();
    }

    private void accept(Request<PublishStreamRequest> request, FairLimiter.Permit permit) {
      List<PublishRequest> messages = request.message().getMessagesList();
      PublishFrame.checkCount(messages, limits);
      request
          .message()
          .getResumedSubjectsList()
          .forEach(name -> fence.resume(Subject.accepted(name)));
      if (throttled.tryPass(messages)) {
        publish(messages, nextSequence, permit, () -> {});
      } else {
        observer.onThrottled(throttled.add(request.message(), nextSequence, request.heapBytes()));
        permit.release();
        scheduleDrain();
      }
      nextSequence += messages.size();
    }

    private void publishReleased() {
      for (var next = throttled.poll(); next != null; next = throttled.poll()) {
        wasThrottled = true;
        FairLimiter.Permit permit = pending.force(meter.client(), next.heapBytes());
        try {
          publish(next.messages(), next.firstSequence(), permit, next.onResults());
        } catch (RuntimeException e) {
          permit.release();
          endOnLoop(e);
        }
      }
      if (!throttled.isEmpty() && (poll == null || poll.isDone())) {
        poll = loop.schedule(this::scheduleDrain, POLL_MILLIS, TimeUnit.MILLISECONDS);
      }
    }

    private void publish(
        List<PublishRequest> messages,
        long firstSequence,
        FairLimiter.Permit permit,
        Runnable onResults) {
      PublishFrame frame = frames.create(caller, messages, fence, isUnordered ? firstSequence : 0);
      inFlightMessages += frame.messages();
      errorBytes += frame.errorBytes();
      if (!isUnordered) {
        unsent.add(frame);
      }
      frame.publish(
          part -> {
            permit.release(part.bodyBytes());
            if (isUnordered) {
              unsent.add(part);
            }
            scheduleDrain();
          },
          () -> {
            permit.release();
            onResults.run();
          });
    }

    /** Tells a waiting client that the queue ahead of it moves, so that it does not fail over. */
    private void sendHeartbeat() {
      long releases = pending.releases();
      boolean isWaiting = inFlightMessages > 0 || awaited != null || meter.inbound().isWaiting();
      boolean isThrottled = wasThrottled || quotas.pacer().isDelaying(caller.publisher());
      if ((isThrottled || (isWaiting && releases != seenReleases)) && !closed && call.isReady()) {
        call.sendMessage(
            Encoded.of(
                PublishStreamResponse.newBuilder()
                    .setThrottled(isThrottled)
                    .build()
                    .toByteArray()));
      }
      wasThrottled = false;
      seenReleases = releases;
      if (!closed) {
        timer = loop.schedule(this::sendHeartbeat, 1, TimeUnit.SECONDS);
      }
    }

    private void endIfFenced() {
      BrokerException cause = fence.failure();
      boolean isFull = fence.heapBytes() >= MAX_FENCE_BYTES;
      if (cause == null || closed || (isUnordered && !isFull)) {
        return;
      }
      if (isFull || ErrorStatus.of(cause).code() == Status.Code.UNAVAILABLE) {
        endOnLoop(cause);
      } else if (timer == null) {
        // Let the other subjects continue until the client retries, which needs a new stream.
        BrokerException retryNow =
            new BrokerException(
                cause.reason(),
                cause.getMessage() + "; resend the rejected messages in order on a new stream",
                Map.of(BrokerException.RETRY_MILLIS, "1"));
        timer =
            loop.schedule(
                () -> endOnLoop(retryNow), ErrorStatus.retryMillis(cause), TimeUnit.MILLISECONDS);
      }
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
      unsent.clear();
      closed = true;
      onComplete();
    }

    @Override
    public void onComplete() {
      open.remove(this);
      unwatch.run();
      throttled.clear();
      dropAwaited();
      if (timer != null) {
        timer.cancel(false);
      }
    }

    /** Handles a completed frame or paid messages. May be called on any thread. */
    private void scheduleDrain() {
      if (drainScheduled.compareAndSet(false, true)) {
        turns.execute(this::scheduledDrain);
      }
    }

    private void scheduledDrain() {
      // Clear the flag before checking for completed frames, so that a frame that completes later
      // schedules another task.
      drainScheduled.set(false);
      publishReleased();
      drain();
    }

    private void drain() {
      while (!closed && call.isReady()) {
        List<PublishResult> results = takeCompleted();
        if (results.isEmpty()) {
          break;
        }
        var response =
            PublishStreamResponse.newBuilder().addAllResults(results).setLeader(leader.address());
        call.sendMessage(Encoded.of(response.build().toByteArray()));
      }
      endIfFenced();
      continueReading();
      closeIfComplete();
    }

    private List<PublishResult> takeCompleted() {
      List<PublishResult> results = new ArrayList<>();
      for (PublishResults next = unsent.peek();
          next != null
              && next.isComplete()
              && (results.isEmpty() || results.size() + next.messages() <= MAX_RESULTS);
          next = unsent.peek()) {
        unsent.remove();
        errorBytes -= next.errorBytes();
        inFlightMessages -= next.messages();
        results.addAll(next.encode(observer, "PublishStream"));
      }
      return results;
    }

    /** Charges the call for the memory that does not count as pending publishes. */
    private void countRetained() {
      meter.setRetained(
          errorBytes
              + fence.heapBytes()
              + throttled.heapBytes()
              + (awaited == null ? 0 : awaitedBytes)
              + inFlightMessages * (call.isReady() ? SLOT_BYTES : RESULT_BYTES));
    }

    private void continueReading() {
      countRetained();
      if (!reading
          && !closed
          && !halfClosed
          && ending == null
          && awaited == null
          && !throttled.isFull()
          && inFlightMessages < limits.maxUnansweredMessages()) {
        reading = true;
        call.request(1);
      }
    }

    private void dropAwaited() {
      if (awaited != null) {
        awaited.release();
        awaited = null;
      }
    }

    private void endOnLoop(RuntimeException reason) {
      throttled.clear();
      rejectFrame(reason);
    }

    /**
     * Ends the stream after the results of all earlier frames, because a frame has no result of its
     * own.
     */
    private void rejectFrame(RuntimeException reason) {
      dropAwaited();
      if (ending == null) {
        ending = reason;
      }
      closeIfComplete();
    }

    private void closeIfComplete() {
      if (closed || inFlightMessages > 0 || awaited != null || !throttled.isEmpty()) {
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
