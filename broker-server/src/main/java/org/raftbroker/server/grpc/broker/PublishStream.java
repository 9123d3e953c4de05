package org.raftbroker.server.grpc.broker;

import io.grpc.Status;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.quota.Payer;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.PublishResult;
import org.raftbroker.proto.PublishStreamRequest;
import org.raftbroker.proto.PublishStreamResponse;
import org.raftbroker.proto.PublisherEpoch;
import org.raftbroker.raft.write.PublishFence;
import org.raftbroker.server.grpc.broker.ThrottledMessages.Released;
import org.raftbroker.server.grpc.call.ErrorStatus;
import org.raftbroker.server.grpc.call.Request;
import org.raftbroker.server.transport.ThrottleMemory;
import org.raftbroker.time.FairLimiter;
import org.raftbroker.time.Scheduler;

/**
 * Handles one publish stream. Each frame passes four steps:
 *
 * <ol>
 *   <li>It waits for a permit from the node's pending publishes. The next frame is not read
 *       meanwhile, so flow control applies backpressure, and streams take turns.
 *   <li>If a rate limit delays it, it returns the permit and waits in {@link ThrottledMessages}.
 *       Its memory is bounded there, so it takes the permit back without waiting.
 *   <li>A {@link PublishFrame} validates its messages and hands them to their shards.
 *   <li>Its results wait in {@link UnsentResults} until the client can receive them.
 * </ol>
 *
 * <p>The stream also stops reading while step 2 or step 4 is full.
 *
 * <p>By default, frames are acknowledged in order, and the stream ends after its {@link
 * PublishFence} has fenced a subject. With unordered results, each {@link PublishPart} is
 * acknowledged separately, the client resumes fenced subjects, and it receives {@link Heartbeats}.
 *
 * <p>Confined to the transport's thread, unless stated otherwise. All I/O and timers come from the
 * {@link Transport}, so the simulator runs this class too.
 */
public final class PublishStream {

  /** The memory for fenced subjects at which a stream ends immediately. */
  private static final long MAX_FENCE_BYTES = 1 << 20;

  /** How often throttled messages are checked against their maximum wait. */
  private static final long POLL_MILLIS = 50;

  /** The call to the client, and its thread. */
  public interface Transport {
    /** Returns the name under which the client shares the node's resources. */
    String client();

    /** Runs a task on the call's thread, in the client's turn. Thread-safe. */
    void execute(Runnable task);

    Scheduler.Timer schedule(Duration delay, Runnable task);

    long nanoTime();

    /** Requests one frame, which is passed to {@link #onMessage}. */
    void read();

    /** Returns whether the next frame is waiting for the memory to be uploaded. */
    boolean isUploadWaiting();

    /** Returns whether a response can be sent without buffering. */
    boolean isReady();

    void send(PublishStreamResponse response);

    /** Ends the call with an error, or with OK if that is null. */
    void close(@Nullable ErrorStatus error);

    ThrottleMemory throttleMemory();

    /** Charges the call for the memory that it retains. */
    void setRetained(long bytes);

    /** Reports that the current task has mostly rejected messages. */
    void markWasted();
  }

  private enum State {
    /** Accepts frames. */
    OPEN,
    /** Accepts no more frames, and closes once the accepted frames have their results. */
    ENDING,
    CLOSED
  }

  /** A frame that has been read, but whose permit has not been granted yet. */
  private record WaitingFrame(FairLimiter.Permit permit, long wireBytes) {}

  private final PublishContext node;
  private final Payer caller;
  private final Transport call;
  private final FairLimiter limiter;

  /**
   * Whether a drain task is already scheduled. Set by the thread that completes a frame, so that
   * one task can handle many frames.
   */
  private final AtomicBoolean drainScheduled = new AtomicBoolean();

  private final UnsentResults unsent = new UnsentResults();
  private final PublishFence fence = new PublishFence();
  private final ThrottledMessages throttled;
  private final Heartbeats heartbeats;
  private final boolean isUnordered;

  private State state = State.OPEN;

  /** The error with which the stream ends, or null for OK. */
  private @Nullable RuntimeException error;

  // The epoch from the first frame, and the sequence number of the next message.
  private PublisherEpoch publisher = PublisherEpoch.getDefaultInstance();
  private long nextSequence = 1;

  private boolean isReading;
  private @Nullable WaitingFrame waiting;
  private boolean isPollScheduled;

  /** Ends a stream with ordered results when its client may retry a fenced subject. */
  private Scheduler.@Nullable Timer retryTimer;

  public PublishStream(PublishContext node, Payer caller, Transport call, boolean isUnordered) {
    this.node = node;
    this.caller = caller;
    this.call = call;
    this.limiter = node.pending();
    this.isUnordered = isUnordered;
    this.throttled =
        new ThrottledMessages(
            node.quotas(),
            caller,
            call.throttleMemory(),
            call::nanoTime,
            fence,
            node.limits().maxBodyBytes(),
            isUnordered,
            this::scheduleDrain);
    this.heartbeats =
        new Heartbeats(
            call,
            limiter,
            () -> unsent.messages() > 0 || waiting != null || call.isUploadWaiting(),
            () -> node.quotas().pacer().isDelaying(caller.publisher()));
  }

  /** Starts reading, and with unordered results also the heartbeats. */
  public void start() {
    if (isUnordered) {
      heartbeats.start();
    }
    continueReading();
  }

  // -- step 1: admission

  public void onMessage(Request<PublishStreamRequest> request) {
    isReading = false;
    if (state != State.OPEN) {
      return;
    }
    FairLimiter.Permit permit;
    try {
      permit = limiter.permit(call.client(), request.heapBytes());
    } catch (BrokerException malformed) {
      endAfterResults(malformed);
      return;
    }
    waiting = new WaitingFrame(permit, request.wireBytes());
    if (permit.acquire(() -> call.execute(() -> onAdmitted(request, permit)))) {
      onAdmitted(request, permit);
    } else {
      countRetained();
    }
  }

  private void onAdmitted(Request<PublishStreamRequest> request, FairLimiter.Permit permit) {
    if (waiting == null) {
      return; // the stream has ended meanwhile
    }
    try {
      accept(request, permit);
    } catch (RuntimeException e) {
      endAfterResults(e);
      return;
    }
    waiting = null;
    endIfFenced();
    continueReading();
  }

  // -- step 2: rate limits

  private void accept(Request<PublishStreamRequest> request, FairLimiter.Permit permit) {
    List<PublishRequest> messages = request.message().getMessagesList();
    PublishFrame.checkCount(messages, node.limits());
    publisher = nextSequence == 1 ? request.message().getPublisher() : publisher;
    request
        .message()
        .getResumedSubjectsList()
        .forEach(name -> fence.resume(Subject.accepted(name)));
    if (throttled.tryPass(messages)) {
      publish(Released.unthrottled(messages, nextSequence), permit);
    } else {
      node.observer()
          .onThrottled(
              caller.name(), throttled.add(request.message(), nextSequence, request.heapBytes()));
      permit.release();
      scheduleDrain();
    }
    nextSequence += messages.size();
  }

  /** Publishes the throttled messages that have been paid for, or that have waited too long. */
  private void publishReleased() {
    for (var next = throttled.poll(); next != null; next = throttled.poll()) {
      heartbeats.onThrottled();
      FairLimiter.Permit permit = limiter.force(call.client(), next.heapBytes());
      try {
        publish(next, permit);
      } catch (RuntimeException e) {
        permit.release();
        end(e);
      }
    }
    if (!throttled.isEmpty() && !isPollScheduled) {
      isPollScheduled = true;
      call.schedule(
          Duration.ofMillis(POLL_MILLIS),
          () -> {
            isPollScheduled = false;
            scheduleDrain();
          });
    }
  }

  // -- step 3: publishing

  private void publish(Released next, FairLimiter.Permit permit) {
    BrokerException rejection = next.rejection();
    Runnable onResults = next.onResults();
    PublishFrame frame =
        new PublishFrame(
            node,
            caller,
            next.messages(),
            request -> {
              NewMessage message = node.checked(caller, request, publisher);
              if (rejection != null) {
                throw rejection;
              }
              return message;
            },
            fence,
            isUnordered ? next.firstSequence() : PublishPart.NO_SEQUENCE);
    if (frame.hasManyErrors()) {
      call.markWasted();
    }
    unsent.expect(frame);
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

  // -- step 4: results

  public void onReady() {
    drain();
  }

  /** Handles a completed frame or paid messages. May be called on any thread. */
  private void scheduleDrain() {
    if (drainScheduled.compareAndSet(false, true)) {
      call.execute(this::scheduledDrain);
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
    while (state != State.CLOSED && call.isReady()) {
      List<PublishResult> results = unsent.takeCompleted(node.observer());
      if (results.isEmpty()) {
        break;
      }
      var response =
          PublishStreamResponse.newBuilder()
              .addAllResults(results)
              .setLeader(node.leaderHint().get());
      call.send(response.build());
    }
    endIfFenced();
    continueReading();
    closeIfComplete();
  }

  /** Charges the call for the memory that does not count as pending publishes. */
  private void countRetained() {
    call.setRetained(
        (waiting == null ? 0 : waiting.wireBytes)
            + throttled.heapBytes()
            + unsent.heapBytes(call.isReady())
            + fence.heapBytes());
  }

  private void continueReading() {
    countRetained();
    if (state == State.OPEN
        && !isReading
        && waiting == null
        && !throttled.isFull()
        && unsent.messages() < node.limits().maxUnansweredMessages()) {
      isReading = true;
      call.read();
    }
  }

  // -- ending the stream

  /**
   * Ends the stream if its fence requires it. A client with ordered results cannot resume a
   * subject, so it needs a new stream.
   */
  private void endIfFenced() {
    BrokerException cause = fence.failure();
    boolean isFull = fence.heapBytes() >= MAX_FENCE_BYTES;
    if (cause == null || state == State.CLOSED || (isUnordered && !isFull)) {
      return;
    }
    if (isFull || ErrorStatus.of(cause).code() == Status.Code.UNAVAILABLE) {
      end(cause);
    } else if (retryTimer == null) {
      // Let the other subjects continue until the client retries, which needs a new stream.
      BrokerException retryNow =
          new BrokerException(
              cause.reason(),
              cause.getMessage() + "; resend the rejected messages in order on a new stream",
              Map.of(BrokerException.RETRY_MILLIS, "1"));
      retryTimer =
          call.schedule(Duration.ofMillis(ErrorStatus.retryMillis(cause)), () -> end(retryNow));
    }
  }

  /**
   * Stops reading, drops the throttled messages, responds to those that have reached their shards,
   * and then closes with an error.
   */
  public void end(RuntimeException reason) {
    throttled.clear();
    endAfterResults(reason);
  }

  /**
   * Like {@link #end}, but still publishes the throttled messages. Rejects a whole frame, which has
   * no result of its own, after the results of all earlier frames.
   */
  private void endAfterResults(RuntimeException reason) {
    dropWaitingFrame();
    if (error == null) {
      error = reason;
    }
    stopAccepting();
  }

  public void onHalfClose() {
    stopAccepting();
  }

  private void stopAccepting() {
    if (state == State.OPEN) {
      state = State.ENDING;
    }
    closeIfComplete();
  }

  private void closeIfComplete() {
    if (state == State.ENDING && waiting == null && throttled.isEmpty() && unsent.messages() == 0) {
      state = State.CLOSED;
      heartbeats.stop();
      call.close(error == null ? null : ErrorStatus.of(error));
    }
  }

  /** Discards the results. Messages already submitted to the shards are still published. */
  public void onCancel() {
    unsent.discard();
    state = State.CLOSED;
    onComplete();
  }

  public void onComplete() {
    throttled.clear();
    dropWaitingFrame();
    heartbeats.stop();
    if (retryTimer != null) {
      retryTimer.cancel();
    }
  }

  private void dropWaitingFrame() {
    if (waiting != null) {
      waiting.permit.release();
      waiting = null;
    }
  }
}
