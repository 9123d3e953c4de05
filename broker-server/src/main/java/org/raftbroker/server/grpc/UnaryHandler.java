package org.raftbroker.server.grpc;

import io.grpc.Context;
import io.grpc.Deadline;
import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.Status;
import io.netty.util.concurrent.EventExecutor;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.proto.admin.Action;
import org.raftbroker.server.access.Caller;
import org.raftbroker.server.transport.EventLoops;

/**
 * Passes the request of a unary call to its method and returns the response or the error.
 *
 * @param unread for a method with large responses that only reads, so that it can be called again;
 *     null for other methods
 */
record UnaryHandler<Q, A>(
    Method<Q, A> method,
    Answered<Q, A> answered,
    EventLoops loops,
    RequestObserver observer,
    @Nullable UnreadAnswers unread)
    implements ServerCallHandler<Request<Q>, A> {
  /** Checks the caller's permission, and answers a request. */
  @FunctionalInterface
  interface Method<Q, A> {
    CompletableFuture<A> call(Caller caller, Q request);

    /**
     * Returns a method that concerns the whole cluster, and so needs a permission on all subjects.
     */
    static <Q, A> Method<Q, A> requiring(Action action, Function<Q, CompletableFuture<A>> does) {
      return (caller, request) -> {
        caller.require(action, SubjectPattern.ALL);
        return does.apply(request);
      };
    }
  }

  /** Receives each response that was sent. Called on event loops. */
  @FunctionalInterface
  interface Answered<Q, A> {
    void onAnswered(Q request, A answer, long nanos);
  }

  /** The last tenth of a call's time, but at most this, is reserved for sending the answer. */
  private static final long MAX_ANSWER_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

  private static final int ANSWER_PART = 10;

  @Override
  public ServerCall.Listener<Request<Q>> startCall(
      ServerCall<Request<Q>, A> call, Metadata headers) {
    // Also asks for a second request, so that gRPC ends a call that sends two.
    call.request(2);
    return new Call(call);
  }

  /**
   * One call. The same object is the call's listener, the callback of its future and the task that
   * answers on the event loop: three objects for each publish would be a large part of a node's
   * work.
   */
  private final class Call extends ServerCall.Listener<Request<Q>>
      implements BiConsumer<A, Throwable>, Runnable {
    private final ServerCall<Request<Q>, A> call;
    private final Caller caller = Authentication.caller();
    private final EventExecutor loop = loops.current();
    private final UnreadAnswers.@Nullable Room room;

    // Only touched on the event loop.
    private @Nullable Request<Q> request;
    private long arrivedNanos;
    private boolean closed;
    private @Nullable Future<?> tooLate;

    // Written before the hand-over to the event loop, read after it.
    private @Nullable A answer;
    private @Nullable Throwable failure;

    Call(ServerCall<Request<Q>, A> call) {
      this.call = call;
      this.room = unread == null ? null : unread.room(call);
    }

    @Override
    public void onMessage(Request<Q> message) {
      request = message;
      arrivedNanos = System.nanoTime();
    }

    @Override
    public void onHalfClose() {
      Deadline deadline = Context.current().getDeadline();
      if (deadline != null && deadline.isExpired()) {
        close(ErrorStatus.deadlineExceeded());
        return;
      }
      ask();
      if (deadline != null && !closed) {
        long leftNanos = deadline.timeRemaining(TimeUnit.NANOSECONDS);
        tooLate =
            loop.schedule(
                this::answerTooLate,
                leftNanos - Math.min(leftNanos / ANSWER_PART, MAX_ANSWER_NANOS),
                TimeUnit.NANOSECONDS);
      }
    }

    private void ask() {
      if (closed) {
        return; // it was closed while it waited for room
      }
      CompletableFuture<A> future;
      try {
        caller.requireCredential(); // a client may send its request long after the headers
        future = method.call(caller, theRequest());
      } catch (RuntimeException e) {
        close(ErrorStatus.of(e));
        return;
      }
      // The callback does not throw, so the future that whenComplete returns is of no interest.
      var unused = future.whenComplete(this);
    }

    /** Answers shortly before the deadline: "safe to retry" tells more than a timeout. */
    private void answerTooLate() {
      BrokerException noRoom = room == null ? null : room.refusal();
      close(
          ErrorStatus.of(
              noRoom != null
                  ? noRoom
                  : new BrokerException(
                      Reason.TIMED_OUT,
                      "no answer within the call's deadline; it may still succeed: retry with the"
                          + " same idempotency key")));
    }

    @Override
    public void onCancel() {
      markClosed();
      leaveRoom();
    }

    @Override
    public void onComplete() {
      leaveRoom();
    }

    private void leaveRoom() {
      if (room != null) {
        room.close();
      }
    }

    /** Called when the method's future completes; on any thread. */
    @Override
    public void accept(@Nullable A answer, @Nullable Throwable failure) {
      if (room != null && answer instanceof Encoded encoded && !room.take(encoded.size())) {
        // No room: the thread that read the response drops it, and the method is called again when
        // there is room. So memory holds at most one such response for each reading thread.
        room.await(
            encoded.size(),
            () -> loop.execute(this::ask),
            refusal -> loop.execute(() -> close(ErrorStatus.of(refusal))));
        return;
      }
      this.answer = answer;
      this.failure = failure;
      if (loop.inEventLoop()) {
        run();
      } else {
        // One task for each call: the loop wakes up and flushes once for all that queue up
        // meanwhile. Alternatives were measured: a queue of our own, and answering on the shard's
        // thread. A call costs the same with each, and this one keeps the work off the shard's
        // thread.
        loop.execute(this);
      }
    }

    @Override
    public void run() {
      if (tooLate != null) {
        tooLate.cancel(false);
      }
      if (closed) {
        return; // the client is gone, or has already received the timeout
      }
      if (answer == null) {
        close(ErrorStatus.of(failure));
        return;
      }
      Q asked = theRequest();
      markClosed();
      call.sendHeaders(new Metadata());
      call.sendMessage(answer);
      call.close(Status.OK, new Metadata());
      answered.onAnswered(asked, answer, System.nanoTime() - arrivedNanos);
    }

    private Q theRequest() {
      if (request == null) {
        throw new BrokerException(Reason.MALFORMED_REQUEST, "the call has no request; send one");
      }
      return request.message();
    }

    private void close(ErrorStatus error) {
      if (closed) {
        return;
      }
      markClosed();
      error.end(call, observer);
    }

    /**
     * Frees the request: gRPC keeps this listener until its loop has read the other requests that
     * are waiting.
     */
    private void markClosed() {
      closed = true;
      request = null;
    }
  }
}
