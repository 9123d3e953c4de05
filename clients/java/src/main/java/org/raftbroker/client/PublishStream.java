package org.raftbroker.client;

import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.Status;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.ToIntFunction;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.PublishResult;
import org.raftbroker.proto.PublishStreamRequest;
import org.raftbroker.proto.PublishStreamResponse;

/**
 * Sends messages and receives their results over a series of PublishStream calls. When a call
 * fails, the next call resends all in-flight messages in order; their idempotency keys prevent
 * duplicates. An idle stream has no call and no timer.
 *
 * <p>All methods that are not marked as thread-safe run on the client thread, to which all state is
 * confined. gRPC callbacks hand off to that thread.
 */
final class PublishStream {
  private static final String METHOD = "PublishStream";
  private static final Metadata.Key<String> RESULTS =
      Metadata.Key.of("publish-results", Metadata.ASCII_STRING_MARSHALLER);

  /** Exceeds the largest valid message. A node may reset the call for more, without a reason. */
  private static final int MAX_MESSAGE_BYTES = 9 * 1024 * 1024;

  /** The precision of deadlines and retry delays. */
  private static final Duration TICK = Duration.ofMillis(25);

  private static final Duration DEFAULT_RETRY_DELAY = Duration.ofMillis(100);

  /** How long a call stays open without results, if it is idle or the leader is another node. */
  private static final Duration LINGER = Duration.ofSeconds(2);

  /** A node's minimum share of the timeout. An overloaded node responds once per second. */
  private static final Duration SHORTEST_SHARE = Duration.ofMillis(1500);

  private final Nodes nodes;
  private final ScheduledExecutorService thread;

  // Messages queued by send() that the client's thread has not picked up yet.
  private final Queue<PendingPublish> taken = new ConcurrentLinkedQueue<>();
  private final AtomicBoolean drainDue = new AtomicBoolean();

  private final PublishQueue queue = new PublishQueue();
  private final RetryRounds rounds;
  private final NodeSwitch nodeSwitch;
  private Timeouts latestTimes;
  private volatile boolean stopsOnTimeout;
  private volatile boolean waitsWhileThrottled;
  private volatile long throttledNanos = System.nanoTime();
  private @Nullable BrokerClientException stopReason;
  private @Nullable Attempt attempt;
  private boolean tickDue;
  private long nextOpenNanos = System.nanoTime();

  PublishStream(Nodes nodes, ScheduledExecutorService thread, Timeouts times) {
    this.nodes = nodes;
    this.thread = thread;
    this.rounds = new RetryRounds(nodes);
    this.nodeSwitch = new NodeSwitch(nodes, this::run);
    this.latestTimes = times;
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

  /** Makes timeouts start when a rate limit has stopped delaying the stream. Thread-safe. */
  void waitWhileThrottled() {
    waitsWhileThrottled = true;
  }

  /** Returns when the timeout starts for a wait that began at the given time. Thread-safe. */
  long timeoutStart(long beganNanos) {
    return beganNanos + Math.max(0, throttledNanos - beganNanos);
  }

  /**
   * Fails stalled messages that keep a caller waiting. A bulk load prefers to wait while it is
   * stalled as a whole. Thread-safe.
   */
  void makeRoomFor(String subject) {
    if (!stopsOnTimeout) {
      run(() -> queue.shed(System.nanoTime(), waitsWhileThrottled || queue.isPaused(subject)));
    }
  }

  /** Closes the call and fails all pending messages. Thread-safe. */
  void close() {
    run(() -> failAll(closed()));
  }

  private void drain() {
    drainDue.set(false); // clear first, so that a new message schedules another drain
    long now = System.nanoTime();
    for (PendingPublish next = taken.poll(); next != null; next = taken.poll()) {
      latestTimes = next.times;
      if (next.bytes() > MAX_MESSAGE_BYTES) {
        next.id.completeExceptionally(BrokerClientException.tooLarge(next.subject(), next.bytes()));
      }
      failIfLate(next, now);
      queue.add(next);
    }
  }

  /** Sends what the transport accepts. Runs after every event. */
  private void advance() {
    BrokerClientException stopped = stopReason;
    if (stopped != null) {
      queue.unsent().forEach(message -> message.fail(stopped));
    }
    if (attempt == null && queue.hasFrame() && System.nanoTime() - nextOpenNanos >= 0) {
      attempt = new Attempt(nodes.toPublishAt());
    }
    if (attempt != null) {
      attempt.write();
    }
    if (!tickDue && (attempt != null || !queue.isEmpty())) {
      tickDue = true;
      var unused = thread.schedule(() -> guarded(this::tick), TICK.toNanos(), TimeUnit.NANOSECONDS);
    }
  }

  private void onResults(Attempt from, PublishStreamResponse response) {
    long now = System.nanoTime();
    from.silentSinceNanos = now;
    from.isAccepted = true;
    if (response.getThrottled() && waitsWhileThrottled) {
      throttledNanos = now;
      queue.postpone(now);
    }
    nodes.report(ClientEvent.frame(METHOD, from.node, response.getResultsCount()));
    BrokerClientException rejection = null;
    boolean switches = false;
    boolean hasOutage = false;
    for (PublishResult result : response.getResultsList()) {
      from.lastResultNanos = now;
      PendingPublish message = queue.takeInFlight(result.getSequence());
      if (!result.hasError()) {
        rounds.reset();
        nodeSwitch.onStored(now);
        queue.complete(message, result.getId());
      } else {
        rejection = BrokerClientException.of(result.getError(), from.node);
        switches |= reject(message, rejection, now);
        hasOutage |= rejection.isOutage();
      }
    }
    if (rejection != null) {
      nodes.report(ClientEvent.broken(METHOD, rejection));
    }
    if (switches) {
      nodes.failed(from.node);
      endAttempt();
      queue.resume(now);
      return;
    }
    if (hasOutage) {
      nodeSwitch.onShardUnavailable(from.node, now, next -> move(from, next));
    }
    from.isLeaving |= !response.getLeader().equals(from.node) && nodes.follow(response.getLeader());
    if (from.isLeaving && !queue.hasInFlight()) {
      endAttempt();
    }
  }

  private void move(Attempt from, String next) {
    if (attempt == from) {
      nodes.prefer(next);
      endAttempt();
    }
  }

  /** Fails a message or schedules its retry. Returns whether to try the next node at once. */
  private boolean reject(PendingPublish message, BrokerClientException why, long now) {
    message.lastRejection = why;
    message.rejections++;
    message.doubts -= why.isRejection() ? 1 : 0;
    long retryNanos = now + why.retryAfter().orElse(DEFAULT_RETRY_DELAY).toNanos();
    boolean canWait = message.canRetryAt(retryNanos);
    // A message that has no time for a delay still tries each node once.
    boolean hasUntriedNode = why.isOutage() && message.rejections < nodes.count();
    if (!why.isOutage() && !why.wantsPause()) {
      message.fail(why);
    } else if (!canWait && !hasUntriedNode) {
      timeOut(message, why);
    }
    boolean isRetried = !message.id.isDone();
    boolean switches = why.isOutage() && isRetried && !canWait;
    if (why.isOutage() || why.code() == Status.Code.RESOURCE_EXHAUSTED) {
      queue.pause(message, isRetried && !switches ? retryNanos : now);
    }
    return switches;
  }

  private void onBroken(BrokerClientException why) {
    if (!isWaiting() || queue.rejectFrame(why)) {
      endAttempt();
      return;
    }
    boolean hasStored = queue.hasStored();
    if (queue.onBroken(why, attempt != null && attempt.isAccepted)) {
      rounds.reset(); // the node is not at fault
    }
    endAttempt();
    nodes.report(ClientEvent.broken(METHOD, why));
    if (!why.isOutage() && !rounds.isSafeToRetry(why)) {
      rounds.reset();
      failAll(why);
      return;
    }
    Duration wait = rounds.next(why);
    nodeSwitch.onBroken(why, hasStored);
    long retryNanos = System.nanoTime() + wait.toNanos();
    if (!wait.isZero()) {
      queue
          .all()
          .filter(message -> !message.canRetryAt(retryNanos) || rounds.shouldFailFast())
          .forEach(message -> timeOut(message, why));
    }
    if (queue.hasFrame()) {
      nextOpenNanos = retryNanos;
    }
  }

  private void tick() {
    tickDue = false;
    long now = System.nanoTime();
    queue.all().forEach(message -> failIfLate(message, now));
    queue.prune();
    queue.resume(now);
    Attempt current = attempt;
    if (current == null) {
      return;
    }
    if (!isWaiting()) {
      current.silentSinceNanos = now;
    }
    if (now - current.silentSinceNanos > current.allowedSilence().toNanos()) {
      onBroken(
          BrokerClientException.timeout("request to " + current.node + " timed out", current.node));
    } else if ((current.isLeaving || !isWaiting())
        && now - current.lastResultNanos > LINGER.toNanos()) {
      endAttempt();
    }
  }

  /** Returns whether the node owes a response, even if the messages have timed out meanwhile. */
  private boolean isWaiting() {
    return queue.hasInFlight() || queue.hasFrame() || (attempt != null && !attempt.isConnected);
  }

  private void failIfLate(PendingPublish message, long now) {
    if (message.isLateAt(now) && !message.id.isDone()) {
      String node = attempt == null ? nodes.toPublishAt() : attempt.node;
      String text = "%s: publish to %s timed out; the message may have been published";
      timeOut(
          message, BrokerClientException.timeout(text.formatted(node, message.subject()), node));
    }
  }

  private void timeOut(PendingPublish message, BrokerClientException last) {
    // A node's earlier explanation is more informative than a missing response.
    BrokerClientException why =
        last.reason().isEmpty() && message.lastRejection != null
            ? BrokerClientException.withPrefix(
                last.getMessage() + "; last rejection: ", message.lastRejection)
            : last;
    if (message.fail(why) && stopsOnTimeout && stopReason == null) {
      stopReason = why;
    }
  }

  private void endAttempt() {
    Attempt ended = attempt;
    attempt = null;
    if (ended != null && !queue.hasInFlight() && ended.call.isReady()) {
      ended.call.halfClose();
    } else if (ended != null) {
      ended.call.cancel("the client is no longer waiting for this node", null);
    }
    queue.rewind();
  }

  private void failAll(BrokerClientException why) {
    queue.all().forEach(message -> message.fail(why));
    endAttempt();
  }

  /** Runs a task on the client's thread. Thread-safe. */
  private void run(Runnable task) {
    try {
      thread.execute(() -> guarded(task));
    } catch (RejectedExecutionException e) {
      // Fail the messages that were queued after the client closed. The client thread has already
      // failed the earlier messages.
      drainDue.set(false);
      for (PendingPublish next = taken.poll(); next != null; next = taken.poll()) {
        next.id.completeExceptionally(closed());
      }
    }
  }

  /** Runs a task. If it throws because of a bug, all waiting callers get the exception. */
  private void guarded(Runnable task) {
    try {
      task.run();
      advance();
    } catch (RuntimeException e) {
      failAll(thread.isShutdown() ? closed() : BrokerClientException.withPrefix(e + ": ", e));
    }
  }

  private BrokerClientException closed() {
    return BrokerClientException.cancelled(
        "closed before a response arrived; the message may have been published",
        nodes.toPublishAt());
  }

  /** A single PublishStream call to one node. */
  private final class Attempt extends ClientCall.Listener<PublishStreamResponse> {
    private final String node;
    private final ClientCall<PublishStreamRequest, PublishStreamResponse> call;
    private long silentSinceNanos;
    private long lastResultNanos;
    private int largestFrameBytes;
    private boolean isConnected;
    private boolean isAccepted;
    // Whether the call only awaits its results, after which the stream moves to the leader.
    private boolean isLeaving;

    Attempt(String node) {
      this.node = node;
      this.call =
          nodes.channel(node).newCall(BrokerGrpc.getPublishStreamMethod(), CallOptions.DEFAULT);
      Metadata headers = new Metadata();
      headers.put(RESULTS, "unordered");
      call.start(this, headers);
      call.request(1);
      silentSinceNanos = System.nanoTime();
      lastResultNanos = silentSinceNanos;
    }

    void write() {
      if (!queue.hasInFlight()) {
        largestFrameBytes = 0;
      }
      long now = System.nanoTime();
      ToIntFunction<PendingPublish> maxWaitMillis =
          message -> waitsWhileThrottled ? Integer.MAX_VALUE : message.maxWaitMillis(now);
      PublishStreamRequest frame;
      while (!isLeaving && call.isReady() && (frame = queue.takeFrame(maxWaitMillis)) != null) {
        largestFrameBytes = Math.max(largestFrameBytes, frame.getSerializedSize());
        call.sendMessage(frame);
      }
    }

    Duration allowedSilence() {
      Duration share =
          Collections.max(List.of(latestTimes.timeout().dividedBy(nodes.count()), SHORTEST_SHARE));
      return rounds.allowance(
          Collections.min(List.of(share, latestTimes.attemptTimeout())), largestFrameBytes);
    }

    @Override
    public void onHeaders(Metadata headers) {
      runIfCurrent(() -> isAccepted |= headers.containsKey(RESULTS));
    }

    @Override
    public void onReady() {
      runIfCurrent(() -> isConnected = true);
    }

    @Override
    public void onMessage(PublishStreamResponse response) {
      call.request(1);
      runIfCurrent(() -> onResults(this, response));
    }

    @Override
    public void onClose(Status status, Metadata trailers) {
      Status why =
          status.isOk() ? Status.UNAVAILABLE.withDescription("the node ended the stream") : status;
      runIfCurrent(
          () -> onBroken(BrokerClientException.of(why.asRuntimeException(trailers), node)));
    }

    private void runIfCurrent(Runnable task) {
      run(
          () -> {
            if (attempt == this) {
              task.run();
            }
          });
    }
  }
}
