package org.raftbroker.client;

import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.Deque;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.PublishResult;
import org.raftbroker.proto.PublishStreamRequest;
import org.raftbroker.proto.PublishStreamResponse;

/**
 * Sends messages and receives their responses over a series of PublishStream calls. When a call
 * fails, the next call resends all in-flight messages in order; their idempotency keys prevent
 * duplicates. {@link Publisher} limits the number of in-flight messages.
 *
 * <p>After a temporary rejection, the node rejects the subject's later messages too, and ends the
 * call when the retry delay has passed. The next call sends them in their original order.
 *
 * <p>All methods that are not marked as thread-safe run on the client thread, to which all state is
 * confined. gRPC callbacks hand off to that thread.
 */
final class PublishStream {
  private static final String METHOD = "PublishStream";
  private static final int MAX_FRAME_MESSAGES = 256;
  private static final int MAX_FRAME_BYTES = 512 * 1024;
  private static final Duration TICK = Duration.ofMillis(500);

  private final Nodes nodes;
  private final ScheduledExecutorService thread;
  private final Duration attemptTimeout;
  private final ScheduledFuture<?> ticks;

  // Messages queued by send() that the client's thread has not picked up yet.
  private final Queue<PendingPublish> taken = new ConcurrentLinkedQueue<>();
  private final AtomicBoolean drainDue = new AtomicBoolean();

  // In-flight messages, in the order sent on the current call. Responses arrive in the same order.
  private final Deque<PendingPublish> inFlight = new ArrayDeque<>();
  // Temporarily rejected messages that are waiting for their retry.
  private final List<PendingPublish> rejected = new ArrayList<>();
  private final RetryRounds rounds;
  private volatile boolean stopsOnTimeout;
  private @Nullable BrokerClientException stopReason;
  private @Nullable Attempt attempt;
  private boolean pausing;
  private long lastProgressNanos;

  PublishStream(Nodes nodes, ScheduledExecutorService thread, Duration attemptTimeout) {
    this.nodes = nodes;
    this.thread = thread;
    this.rounds = new RetryRounds(nodes);
    this.attemptTimeout = attemptTimeout;
    this.ticks =
        thread.scheduleWithFixedDelay(
            () -> guarded(this::tick), TICK.toMillis(), TICK.toMillis(), TimeUnit.MILLISECONDS);
  }

  /** Queues a message for sending. Thread-safe. */
  void send(PendingPublish message) {
    taken.add(message);
    if (drainDue.compareAndSet(false, true)) {
      run(this::drain);
    }
  }

  /** Implements {@link Publisher#stopOnTimeout}. Thread-safe. */
  void stopOnTimeout() {
    stopsOnTimeout = true;
  }

  /** Closes the call and fails all in-flight messages. Thread-safe. */
  void close() {
    ticks.cancel(false);
    run(
        () -> {
          drainTaken();
          if (attempt != null) {
            attempt.end();
            attempt = null;
          }
          failAll(closed(null));
        });
  }

  private void drain() {
    drainDue.set(false); // clear first, so that a new message schedules another drain
    if (inFlight.isEmpty()) {
      lastProgressNanos = System.nanoTime(); // idle time does not count toward the timeout
    }
    List<PendingPublish> fresh = drainTaken();
    if (attempt == null) {
      open();
    } else {
      attempt.send(fresh);
    }
  }

  private List<PendingPublish> drainTaken() {
    List<PendingPublish> fresh = new ArrayList<>();
    for (PendingPublish next = taken.poll(); next != null; next = taken.poll()) {
      fresh.add(next);
    }
    inFlight.addAll(fresh);
    return fresh;
  }

  private void open() {
    // The node keeps one call's messages in order, so only a new call could overtake a timeout.
    if (stopReason != null) {
      failAll(stopReason);
    }
    if (pausing) {
      return;
    }
    List<PendingPublish> unfinished =
        Stream.concat(rejected.stream(), inFlight.stream())
            .filter(message -> !message.id().isDone()) // it may have timed out in the meantime
            .sorted(Comparator.comparingLong(PendingPublish::sequence))
            .toList();
    rejected.clear();
    inFlight.clear();
    inFlight.addAll(unfinished);
    if (inFlight.isEmpty()) {
      return;
    }
    lastProgressNanos = System.nanoTime();
    String node = nodes.toPublishAt();
    try {
      attempt = new Attempt(node);
    } catch (BrokerClientException e) {
      failAll(closed(e));
      return;
    }
    attempt.send(inFlight);
  }

  private void onResults(Attempt from, PublishStreamResponse response) {
    if (from != attempt) {
      return; // the response belongs to an abandoned call
    }
    lastProgressNanos = System.nanoTime();
    nodes.report(ClientEvent.frame(METHOD, from.node, response.getResultsCount()));
    Deque<PendingPublish> elsewhere = new ArrayDeque<>();
    BrokerClientException outage = null;
    for (PublishResult result : response.getResultsList()) {
      PendingPublish message = inFlight.remove();
      if (!result.hasError()) {
        rounds.reset();
        message.id().complete(result.getId());
        continue;
      }
      BrokerClientException rejection = BrokerClientException.of(result.getError(), from.node);
      if (rejection.isOutage()) {
        outage = rejection;
        elsewhere.push(message);
      } else if (rejection.isSafeToRetry()) {
        retryIfTimeRemains(message, rejection);
      } else {
        message.id().completeExceptionally(rejection);
      }
    }
    if (outage != null) {
      // Requeue the rejected messages in their original order, because another node may accept
      // them.
      elsewhere.forEach(inFlight::addFirst);
      from.cancel("this node cannot publish at the moment");
      onBroken(from, outage);
    } else if (!response.getLeader().equals(from.node) && nodes.follow(response.getLeader())) {
      // To preserve ordering, switch to the leader only after this call has received all its
      // responses.
      from.end();
    }
  }

  private void retryIfTimeRemains(PendingPublish message, BrokerClientException rejection) {
    Duration wait = rejection.retryAfter().orElse(Duration.ZERO);
    if (message.isPastDeadline(System.nanoTime() + wait.toNanos())) {
      timeOut(message, rejection);
      return;
    }
    rejected.add(message);
    if (rejected.size() == 1) {
      later(this::resendRejected, wait);
    }
  }

  /** Retries without waiting for the next call, because nodes before 1.2 do not end the call. */
  private void resendRejected() {
    taken.addAll(rejected);
    rejected.clear();
    drain();
  }

  private void timeOut(PendingPublish message, BrokerClientException why) {
    if (message.id().completeExceptionally(why) && stopsOnTimeout && stopReason == null) {
      stopReason = why;
    }
  }

  private void onCompleted(Attempt completed) {
    if (completed == attempt && completed.ended) {
      attempt = null;
      open();
    } else {
      onBroken(
          completed,
          BrokerClientException.of(
              Status.UNAVAILABLE.withDescription("the node ended the stream").asRuntimeException(),
              completed.node));
    }
  }

  private void onBroken(Attempt broken, BrokerClientException why) {
    if (broken != attempt) {
      return;
    }
    attempt = null;
    nodes.report(ClientEvent.broken(METHOD, why));
    if (!why.isOutage() && !why.isSafeToRetry()) {
      failAll(why);
      return;
    }
    Duration wait = rounds.next(why);
    if (!wait.isZero()) {
      failTimedOut(why, System.nanoTime() + wait.toNanos());
    }
    pausing = true;
    later(this::resume, wait);
  }

  private void resume() {
    pausing = false;
    open();
  }

  /**
   * Fails the messages whose retry deadline is before the next attempt. Called after all nodes have
   * failed.
   */
  private void failTimedOut(BrokerClientException why, long nextNanos) {
    for (PendingPublish message : inFlight) {
      if (message.isPastDeadline(nextNanos) || rounds.shouldFailFast()) {
        timeOut(message, why);
      }
    }
  }

  private void failAll(RuntimeException why) {
    Stream.concat(rejected.stream(), inFlight.stream())
        .forEach(message -> message.id().completeExceptionally(why));
    rejected.clear();
    inFlight.clear();
  }

  private void tick() {
    long now = System.nanoTime();
    String node = attempt == null ? nodes.toPublishAt() : attempt.node;
    for (PendingPublish message : inFlight) {
      if (message.late(now)) {
        // Fail the future but leave the message in the queue, because its response may still
        // arrive.
        timeOut(
            message,
            BrokerClientException.timeout(
                node
                    + ": publish to "
                    + message.request().getSubject()
                    + " timed out; the message may have been published",
                node));
      }
    }
    Attempt silent = attempt;
    if (silent != null
        && !inFlight.isEmpty()
        && now - lastProgressNanos
            > rounds.allowance(attemptTimeout, silent.largestFrameBytes).toNanos()) {
      silent.cancel("request timed out");
      onBroken(
          silent,
          BrokerClientException.timeout("request to " + silent.node + " timed out", silent.node));
    }
  }

  /** Runs a task on the client's thread. */
  private void run(Runnable task) {
    try {
      thread.execute(() -> guarded(task));
    } catch (RejectedExecutionException e) {
      // Fail the messages that were queued after the client closed. The client thread has already
      // failed the earlier messages.
      BrokerClientException closed = closed(e);
      for (PendingPublish next = taken.poll(); next != null; next = taken.poll()) {
        next.id().completeExceptionally(closed);
      }
    }
  }

  /** Runs a task after a delay. Only called on the client's thread, which may be shutting down. */
  private void later(Runnable task, Duration pause) {
    try {
      var unused = thread.schedule(() -> guarded(task), pause.toNanos(), TimeUnit.NANOSECONDS);
    } catch (RejectedExecutionException e) {
      failAll(closed(e));
    }
  }

  /** Runs a task. If it throws because of a bug, all waiting callers get the exception. */
  private void guarded(Runnable task) {
    try {
      task.run();
    } catch (RuntimeException e) {
      attempt = null;
      failAll(e);
    }
  }

  private BrokerClientException closed(@Nullable Throwable cause) {
    return BrokerClientException.of(
        Status.CANCELLED
            .withDescription(
                "closed before a response arrived; the message may have been published")
            .withCause(cause)
            .asRuntimeException(),
        nodes.toPublishAt());
  }

  /** A single PublishStream call to one node. */
  private final class Attempt implements StreamObserver<PublishStreamResponse> {
    private final String node;
    private final StreamObserver<PublishStreamRequest> requests;
    private int largestFrameBytes;
    private boolean ended;

    Attempt(String node) {
      this.node = node;
      this.requests = BrokerGrpc.newStub(nodes.channel(node)).publishStream(this);
    }

    /** Sends the messages. If this call has ended, the next call sends them instead. */
    void send(Collection<PendingPublish> messages) {
      if (ended) {
        return;
      }
      PublishStreamRequest.Builder frame = PublishStreamRequest.newBuilder();
      int bytes = 0;
      for (PendingPublish message : messages) {
        if (frame.getMessagesCount() == MAX_FRAME_MESSAGES
            || (frame.getMessagesCount() > 0 && bytes + message.bodyBytes() > MAX_FRAME_BYTES)) {
          write(frame.build());
          frame.clear();
          bytes = 0;
        }
        frame.addMessages(message.request());
        bytes += message.bodyBytes();
      }
      if (frame.getMessagesCount() > 0) {
        write(frame.build());
      }
    }

    private void write(PublishStreamRequest frame) {
      largestFrameBytes = Math.max(largestFrameBytes, frame.getSerializedSize());
      requests.onNext(frame);
    }

    /** Half-closes the call. The node still responds to the messages that it has received. */
    void end() {
      if (!ended) {
        ended = true;
        requests.onCompleted();
      }
    }

    void cancel(String why) {
      requests.onError(Status.CANCELLED.withDescription(why).asRuntimeException());
    }

    @Override
    public void onNext(PublishStreamResponse response) {
      run(() -> onResults(this, response));
    }

    @Override
    public void onError(Throwable cause) {
      run(() -> onBroken(this, BrokerClientException.of(cause, node)));
    }

    @Override
    public void onCompleted() {
      run(() -> PublishStream.this.onCompleted(this));
    }
  }
}
