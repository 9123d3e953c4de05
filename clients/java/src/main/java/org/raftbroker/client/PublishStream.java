package org.raftbroker.client;

import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.Context;
import io.grpc.Metadata;
import io.grpc.Status;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import org.raftbroker.client.internal.Failure;
import org.raftbroker.client.internal.Message;
import org.raftbroker.client.internal.Sender;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.PublishStreamRequest;
import org.raftbroker.proto.PublishStreamResponse;

/**
 * Connects a {@link Sender} to gRPC and to the clock. All state is confined to the client thread,
 * on which all methods run unless they are marked as thread-safe.
 */
final class PublishStream implements Sender.Link {
  private static final String METHOD = "PublishStream";
  private static final Metadata.Key<String> RESULTS =
      Metadata.Key.of("publish-results", Metadata.ASCII_STRING_MARSHALLER);
  private static final long TOKEN_RETRY_MILLIS = 250;

  private final Nodes nodes;
  private final ScheduledExecutorService thread;
  private final Sender sender;

  // A stream outlives the call that opens it, so it must not inherit that call's trace or deadline.
  private final Context context = Context.current().fork();

  // The messages that the client thread has not picked up yet.
  private final Queue<Pending> added = new ConcurrentLinkedQueue<>();
  private final AtomicBoolean isPickUpDue = new AtomicBoolean();
  private volatile boolean stopsOnTimeout;
  private @Nullable Failure stopReason;
  private Duration attemptTimeout;
  private @Nullable Call call;
  private String node;
  private boolean isTickDue;

  /** A message and the future of its ID. */
  final class Pending extends Message {
    final CompletableFuture<Long> id = new CompletableFuture<>();
    private final Timeouts times;

    Pending(PublishRequest request, boolean isStreamed, long start, Timeouts times) {
      super(request, isStreamed, start, times.timeout().toMillis(), times.retryFor().toMillis());
      this.times = times;
    }

    @Override
    protected void onStored(long stored) {
      id.complete(stored);
    }

    @Override
    protected void onFailed(Failure failure, boolean mayBeStored) {
      BrokerClientException error = errorOf(failure);
      if (id.completeExceptionally(mayBeStored ? error.inDoubt() : error)
          && stopsOnTimeout
          && stopReason == null
          && failure.isTemporary()) {
        stopReason = failure;
      }
    }
  }

  PublishStream(Nodes nodes, ScheduledExecutorService thread, Timeouts times) {
    this.nodes = nodes;
    this.thread = thread;
    this.sender = new Sender(this, times.timeout().toMillis());
    this.attemptTimeout = times.attemptTimeout();
    this.node = nodes.current();
  }

  static long now() {
    return Math.floorDiv(System.nanoTime(), 1_000_000);
  }

  /** Queues a message. Thread-safe. */
  void send(Pending message) {
    added.add(message);
    if (isPickUpDue.compareAndSet(false, true)) {
      run(this::pickUp);
    }
  }

  /** Keeps a message that the caller has cancelled from being sent. Thread-safe. */
  void withdraw(Pending message) {
    run(() -> {
      pickUp();
      sender.fail(message, closed());
    });
  }

  /** Implements {@link Publisher#stopOnTimeout}. Thread-safe. */
  void stopOnTimeout() {
    stopsOnTimeout = true;
  }

  /** Closes the call and fails all pending messages. Thread-safe. */
  void abort() {
    run(() -> sender.failAll(closed()));
  }

  private void pickUp() {
    isPickUpDue.set(false); // clear first, so that a new message schedules another task
    for (Pending next = added.poll(); next != null; next = added.poll()) {
      attemptTimeout = next.times.attemptTimeout();
      sender.add(next);
    }
  }

  /** Runs an event on the client thread. Thread-safe. */
  private void run(Runnable event) {
    try {
      thread.execute(() -> handle(event));
    } catch (RejectedExecutionException e) {
      // The client is closed, and its thread has failed the earlier messages.
      isPickUpDue.set(false);
      for (Pending next = added.poll(); next != null; next = added.poll()) {
        next.id.completeExceptionally(BrokerClientException.of(closed().cause(), nodes.current()));
      }
    }
  }

  /** If an event throws because of a bug, all waiting callers get the exception. */
  private void handle(Runnable event) {
    try {
      event.run();
      long now = now();
      sender.advance(now);
      if (stopReason != null) {
        sender.failUnsent(stopReason);
      }
      PublishStreamRequest frame;
      while (call != null && call.grpc.isReady() && (frame = sender.nextFrame(now)) != null) {
        call.grpc.sendMessage(frame);
      }
      if (!isTickDue && !sender.isIdle()) {
        isTickDue = true;
        var _ =
            thread.schedule(
                () -> handle(() -> isTickDue = false), Sender.TICK, TimeUnit.MILLISECONDS);
      }
    } catch (RuntimeException e) {
      sender.failAll(
          thread.isShutdown()
              ? closed()
              : failureOf(BrokerClientException.withPrefix(e + ": ", e)));
    }
  }

  private static Failure closed() {
    return Failure.local(
        Status.Code.CANCELLED,
        "closed before a response arrived; the message may have been published");
  }

  /** A failed token provider is no outage: nothing was sent, and the node is not at fault. */
  private static Failure failureOf(BrokerClientException error) {
    return error.isTokenFailure()
        ? new Failure(Status.Code.RESOURCE_EXHAUSTED, "", TOKEN_RETRY_MILLIS, error)
        : new Failure(
            error.code(),
            error.reason(),
            error.retryAfter().orElse(Duration.ZERO).toMillis(),
            error);
  }

  private BrokerClientException errorOf(Failure failure) {
    return failure.cause() instanceof BrokerClientException known
        ? known
        : BrokerClientException.of(failure.cause(), node);
  }

  @Override
  public void open() {
    node = nodes.toPublishAt();
    context.run(() -> call = new Call());
  }

  @Override
  public void close() {
    if (call != null) {
      call.grpc.cancel("the client is no longer waiting for this node", null);
    }
    call = null;
  }

  @Override
  public void report(Failure failure) {
    nodes.report(ClientEvent.broken(METHOD, errorOf(failure)));
    if (failure.isOutage() || failure.code() == Status.Code.UNAUTHENTICATED) {
      nodes.failed(node);
    }
  }

  @Override
  public boolean follow(String leader) {
    return !leader.equals(node) && nodes.follow(leader);
  }

  @Override
  public void failOver() {
    nodes.preferOtherThan(node);
  }

  @Override
  public Failure decode(com.google.rpc.Status rejection) {
    return failureOf(BrokerClientException.of(rejection, node));
  }

  @Override
  public int nodeCount() {
    return nodes.count();
  }

  @Override
  public boolean hasResponded() {
    return nodes.haveResponded();
  }

  @Override
  public long attemptTimeout() {
    return attemptTimeout.toMillis();
  }

  @Override
  public long newPublisherId() {
    return new SecureRandom().nextLong() | Long.MIN_VALUE;
  }

  /** A single PublishStream call. Its events are ignored once it has been replaced. */
  private final class Call extends ClientCall.Listener<PublishStreamResponse> {
    final ClientCall<PublishStreamRequest, PublishStreamResponse> grpc =
        nodes.channel(node).newCall(BrokerGrpc.getPublishStreamMethod(), CallOptions.DEFAULT);

    Call() {
      Metadata headers = new Metadata();
      headers.put(RESULTS, "unordered");
      grpc.start(this, headers);
      grpc.request(1);
    }

    @Override
    public void onHeaders(Metadata headers) {
      if (headers.containsKey(RESULTS)) {
        runIfCurrent(sender::onAccepted);
      }
    }

    @Override
    public void onReady() {
      runIfCurrent(sender::onConnected);
    }

    @Override
    public void onMessage(PublishStreamResponse response) {
      grpc.request(1);
      runIfCurrent(() -> {
        nodes.report(ClientEvent.frame(METHOD, node, response.getResultsCount()));
        sender.onResponse(now(), response);
      });
    }

    @Override
    public void onClose(Status status, Metadata trailers) {
      Status why =
          status.isOk() ? Status.UNAVAILABLE.withDescription("the node ended the stream") : status;
      runIfCurrent(() ->
          sender.onBroken(
              now(), failureOf(BrokerClientException.of(why.asRuntimeException(trailers), node))));
    }

    private void runIfCurrent(Runnable event) {
      run(() -> {
        if (call == this) {
          event.run();
        }
      });
    }
  }
}
