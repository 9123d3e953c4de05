package org.raftbroker.server.grpc.call;

import io.grpc.Context;
import io.grpc.Deadline;
import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.Status;
import io.netty.util.concurrent.EventExecutor;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import java.util.function.BiFunction;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.quota.Pacer;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.proto.admin.Action;
import org.raftbroker.server.access.Caller;
import org.raftbroker.server.transport.EventLoops;
import org.raftbroker.server.transport.MeteredCall;
import org.raftbroker.server.transport.ResponseBudget;
import org.raftbroker.time.FairLimiter;

/** Handles a unary call: invokes the method and sends its response or error. */
public record UnaryHandler<Q, A>(
    Kind kind,
    Method<Q, A> method,
    Completed<Q, A> responded,
    FairLimiter limit,
    EventLoops loops,
    RequestObserver observer)
    implements ServerCallHandler<Request<Q>, A> {
  /**
   * A method's cost class, which determines how many calls a client may have in flight on a node.
   */
  public enum Kind {
    /** Counts toward the node's pending publishes. */
    PUBLISH(8192),
    /**
     * The cost is proportional to the request size, and most of the time is spent waiting for
     * replication.
     */
    WRITE(2048),
    /**
     * Reads one message. If no memory is available for the response, it is dropped and the message
     * is read again later.
     */
    FETCH(32),
    /** May scan a store or build a response of megabytes. */
    ADMIN(4);

    /** Maximum in-flight bytes per client and method. Further calls wait, still encoded. */
    static final long MAX_BYTES = 8 << 20;

    private final long callBytes;

    Kind(int maxCalls) {
      this.callBytes = MAX_BYTES / maxCalls;
    }
  }

  /** Checks the caller's permission and handles a request. */
  @FunctionalInterface
  public interface Method<Q, A> {
    CompletableFuture<A> call(Caller caller, Q request);

    /** Returns what a request costs under the rate limits, or null if they do not apply. */
    default @Nullable RateCost cost(Caller caller, Q request) {
      return null;
    }

    /** Wraps a method so that its calls wait for the rate limits. */
    static <Q, A> Method<Q, A> paced(BiFunction<Caller, Q, RateCost> cost, Method<Q, A> does) {
      return new Method<>() {
        @Override
        public CompletableFuture<A> call(Caller caller, Q request) {
          return does.call(caller, request);
        }

        @Override
        public RateCost cost(Caller caller, Q request) {
          return cost.apply(caller, request);
        }
      };
    }

    /** Reports a call that was rejected before {@link #call}. */
    default void onRejected(Caller caller, RuntimeException cause) {}

    /** Wraps a cluster-wide method so that it requires the given permission on all subjects. */
    static <Q, A> Method<Q, A> requiring(Action action, Function<Q, CompletableFuture<A>> does) {
      return (caller, request) -> {
        caller.require(action, SubjectPattern.ALL);
        return does.apply(request);
      };
    }
  }

  /** Receives each response that was sent. Called on event loops. */
  @FunctionalInterface
  public interface Completed<Q, A> {
    void onResponse(Q request, A reply, long nanos);
  }

  /**
   * Maximum time reserved for sending a response before the deadline. One tenth of the call's
   * timeout is reserved, up to this limit.
   */
  private static final long MAX_RESPONSE_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

  private static final int RESPONSE_DIVISOR = 10;

  @Override
  public ServerCall.Listener<Request<Q>> startCall(
      ServerCall<Request<Q>, A> call, Metadata headers) {
    // Request a second message too, so that gRPC fails a call that sends two.
    call.request(2);
    return new Call(call);
  }

  /**
   * The state of one call. To save allocations on the publish hot path, a single object acts as the
   * call listener, the future's callback and the event loop task that sends the response.
   */
  private final class Call extends ServerCall.Listener<Request<Q>>
      implements BiConsumer<A, Throwable>, Runnable {
    private final ServerCall<Request<Q>, A> call;
    private final Caller caller = Authentication.caller();
    private final EventExecutor loop = loops.current();
    private final MeteredCall meter = MeteredCall.current();
    private final @Nullable Deadline deadline = Context.current().getDeadline();
    private final ResponseBudget.@Nullable Reservation reservation =
        kind == Kind.FETCH ? meter.reservation() : null;

    // Confined to the event loop.
    private @Nullable Request<Q> request;
    private long arrivedNanos;
    private boolean closed;
    private boolean isRunning;
    private FairLimiter.@Nullable Permit permit;
    private @Nullable Future<?> tooLate;
    private @Nullable RateWait throttled;

    // Written before the handoff to the event loop, read after it.
    private @Nullable A reply;
    private @Nullable Throwable failure;

    Call(ServerCall<Request<Q>, A> call) {
      this.call = call;
    }

    @Override
    public void onMessage(Request<Q> message) {
      request = message;
      arrivedNanos = System.nanoTime();
    }

    @Override
    public void onHalfClose() {
      if (deadline != null && deadline.isExpired()) {
        close(ErrorStatus.deadlineExceeded());
        return;
      }
      admit();
      if (deadline != null && !closed) {
        tooLate =
            loop.schedule(
                this::respondWithTimeout, timeLeft(deadline).toNanos(), TimeUnit.NANOSECONDS);
      }
    }

    private static Duration timeLeft(Deadline end) {
      long nanos = end.timeRemaining(TimeUnit.NANOSECONDS);
      return Duration.ofNanos(nanos - Math.min(nanos / RESPONSE_DIVISOR, MAX_RESPONSE_NANOS));
    }

    private void admit() {
      if (closed) {
        return;
      }

      try {
        permit = limit.permit(meter.client(), kind.callBytes + request().heapBytes());
      } catch (RuntimeException e) {
        reject(e);
        return;
      }
      if (permit.acquire(() -> resume(this::invoke))) {
        invoke();
      } else if (request().isCompressionBomb()) {
        loops.scheduler().markWasted();
      }
    }

    /** Continues the call on the event loop when the client is next scheduled. Thread-safe. */
    private void resume(Runnable step) {
      loop.execute(() -> loops.scheduler().submit(meter.client(), step));
    }

    private void reject(RuntimeException cause) {
      method.onRejected(caller, cause);
      close(ErrorStatus.of(cause));
    }

    private void invoke() {
      if (closed) {
        return;
      }
      long blockedBytes = reservation == null ? 0 : reservation.bytesBlockedOnConnection();
      if (reservation != null && blockedBytes > 0) {
        awaitRoom(
            reservation,
            blockedBytes); // wait first, to avoid reading a message and then dropping it
        return;
      }
      Q message;
      try {
        caller.requireCredential(); // recheck: the request may arrive long after the headers
        message = request().message();
        if (request().isCompressionBomb()) {
          loops.scheduler().markWasted();
        }
        RateCost unpaid = throttled == null ? method.cost(caller, message) : null;
        if (unpaid != null && !unpaid.tryPay()) {
          throttle(unpaid);
          return;
        }
      } catch (RuntimeException e) {
        reject(e);
        return;
      }
      endThrottling();
      meter.setRetained(request().heapBytes());
      CompletableFuture<A> future;
      try {
        future = method.call(caller, message);
      } catch (RuntimeException e) {
        close(ErrorStatus.of(e));
        return;
      }
      isRunning = true;
      // The callback does not throw, so the future that whenComplete returns can be ignored.
      var _ = future.whenComplete(this);
    }

    /** Gives up the call's permit, and admits the call again once its cost is paid. */
    private void throttle(RateCost cost) {
      observer.onThrottled(caller.name(), cost.messages());
      boolean hasRoom = meter.inbound().hasRoomToWait(cost.bytes());
      Duration left = deadline == null ? Pacer.MAX_WAIT : timeLeft(deadline);
      throttled = new RateWait(cost, caller.identity(), meter.inbound(), cost.bytes());
      throttled.begin(
          left.compareTo(Pacer.MAX_WAIT) < 0 ? left : Pacer.MAX_WAIT,
          hasRoom,
          () -> resume(this::admit));
      releasePermit();
      meter.setRetained(request().encode());
    }

    private void endThrottling() {
      if (throttled != null) {
        throttled.end();
        throttled = null;
        arrivedNanos = System.nanoTime(); // waiting for a rate limit is not the node's latency
      }
    }

    /**
     * Sends an error shortly before the deadline. Unlike a client-side timeout, this error can tell
     * the client that a retry is safe.
     */
    private void respondWithTimeout() {
      if (throttled != null) {
        reject(throttled.rejection());
        return;
      }
      BrokerException noRoom = reservation == null ? null : reservation.waitReason();
      close(
          ErrorStatus.of(
              noRoom != null
                  ? noRoom
                  : new BrokerException(
                      Reason.TIMED_OUT,
                      "no response within the call's deadline; the request may still"
                          + " succeed: retry with the same idempotency key")));
    }

    @Override
    public void onCancel() {
      markClosed();
    }

    private void awaitRoom(ResponseBudget.Reservation room, long bytes) {
      releasePermit();
      room.await(
          bytes,
          () -> resume(this::admit),
          stalled -> loop.execute(() -> close(ErrorStatus.of(stalled))));
    }

    private void releasePermit() {
      isRunning = false;
      if (permit != null) {
        permit.release();
      }
    }

    /** Called when the method's future completes; on any thread. */
    @Override
    public void accept(@Nullable A reply, @Nullable Throwable failure) {
      if (reservation != null
          && reply instanceof Encoded encoded
          && !reservation.tryGrowTo(encoded.size())) {
        // No memory is available for the response. Drop it on the thread that read it, so that each
        // thread holds at most one response without a memory reservation.
        int size = encoded.size();
        loop.execute(() -> awaitRoom(reservation, size));
        return;
      }
      this.reply = reply;
      this.failure = failure;
      if (loop.inEventLoop()) {
        run();
      } else {
        // Submit one task per call. The loop wakes up and flushes once for all queued tasks. In
        // benchmarks, neither a custom queue nor responding on the shard's thread was cheaper, and
        // this approach keeps the work off the shard's thread.
        loop.execute(this);
      }
    }

    @Override
    public void run() {
      releasePermit();
      A response = reply;
      reply = null; // free the reply: gRPC retains this listener until the client reads
      if (closed) {
        return; // the client disconnected, or has already received a timeout error
      }
      if (response == null) {
        close(ErrorStatus.of(failure));
        return;
      }
      Q asked = request().message();
      markClosed();
      call.sendHeaders(new Metadata());
      call.sendMessage(response);
      call.close(Status.OK, new Metadata());
      responded.onResponse(asked, response, System.nanoTime() - arrivedNanos);
    }

    private Request<Q> request() {
      if (request == null) {
        throw new BrokerException(
            Reason.MALFORMED_REQUEST, "the call ended without a request; send a request message");
      }
      return request;
    }

    private void close(ErrorStatus error) {
      if (closed) {
        return;
      }
      markClosed();
      error.end(call, observer);
    }

    /**
     * Marks the call as closed and frees the request, because gRPC retains this listener until the
     * event loop has read the other pending requests.
     */
    private void markClosed() {
      closed = true;
      request = null;
      meter.setRetained(0);
      endThrottling();
      if (tooLate != null) {
        tooLate.cancel(false);
      }
      // Hold the permit while the method is still running, so that a client cannot bypass the limit
      // by cancelling calls.
      if (!isRunning) {
        releasePermit();
      }
    }
  }
}
