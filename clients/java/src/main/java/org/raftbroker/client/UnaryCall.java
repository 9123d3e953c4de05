package org.raftbroker.client;

import com.google.protobuf.MessageLite;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.MethodDescriptor;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.StreamObserver;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * A unary RPC with failover. The request is sent to each node in turn until a node returns a
 * response or rejects it, or the timeout expires. Attempts never overlap, so no locking is needed.
 */
record UnaryCall<Q, A>(
    Nodes nodes,
    ScheduledExecutorService timer,
    MethodDescriptor<Q, A> method,
    Q request,
    RetryPolicy retryPolicy,
    Failover search,
    CompletableFuture<A> response) {
  /** Converts a response. Unlike with {@code thenApply}, cancelling the result cancels the call. */
  static <A, R> CompletableFuture<R> map(CompletableFuture<A> response, Function<A, R> convert) {
    CompletableFuture<R> result = response.thenApply(convert);
    var _ = result.whenComplete((value, failure) -> response.cancel(false));
    return result;
  }

  /** Like {@link #map}, but also converts a failure, to a result or by throwing. */
  static <A, R> CompletableFuture<R> map(
      CompletableFuture<A> response,
      Function<A, R> convert,
      Function<BrokerClientException, R> recover) {
    CompletableFuture<R> result =
        response
            .thenApply(convert)
            .exceptionallyCompose(wrapped ->
                wrapped.getCause() instanceof BrokerClientException failure
                    ? CompletableFuture.completedFuture(recover.apply(failure))
                    : CompletableFuture.failedFuture(wrapped));
    var _ = result.whenComplete((value, failure) -> response.cancel(false));
    return result;
  }

  /**
   * Sends the request to the current node; {@code response} completes now or after later attempts.
   */
  void attempt() {
    if (response.isDone()) {
      return; // the caller cancelled the call
    }
    String to = nodes.current();
    // Give a non-idempotent request the entire remaining timeout. It cannot fail over, because an
    // unresponsive node may already have received it.
    int bytes = request instanceof MessageLite message ? message.getSerializedSize() : 0;
    Duration share = retryPolicy == RetryPolicy.ALWAYS ? search.share(bytes) : search.left();
    CallOptions options =
        CallOptions.DEFAULT.withDeadlineAfter(
            Math.max(1, share.plus(Pull.waitOf(request)).toNanos()), TimeUnit.NANOSECONDS);
    try {
      ClientCall<Q, A> call = nodes.channel(to).newCall(method, options);
      ClientCalls.asyncUnaryCall(call, request, new Response(to));
      var _ =
          response.whenComplete((value, failure) -> {
            if (failure != null) {
              call.cancel("the caller is no longer waiting", null);
            }
          });
    } catch (RuntimeException e) {
      response.completeExceptionally(e); // for example, because the client is closed
    }
  }

  private void failed(BrokerClientException failure) {
    boolean again =
        search.isSafeToRetry(failure) || (retryPolicy == RetryPolicy.ALWAYS && failure.isOutage());
    if (!again) {
      if (failure.isOutage()) {
        nodes.failed(failure.node()); // so that the next call uses another node
      }
      response.completeExceptionally(failure);
      return;
    }
    try {
      Duration wait = search.next(failure);
      // The scheduled future can be ignored, because attempt() reports errors through the response
      // future.
      var _ = timer.schedule(this::attempt, wait.toNanos(), TimeUnit.NANOSECONDS);
    } catch (BrokerClientException e) {
      response.completeExceptionally(e);
    } catch (RejectedExecutionException e) {
      response.completeExceptionally(failure); // the client was closed meanwhile
    }
  }

  private final class Response implements StreamObserver<A> {
    private final String node;
    private final long startNanos = System.nanoTime();
    private @Nullable A value;

    Response(String node) {
      this.node = node;
    }

    @Override
    public void onNext(A next) {
      value = next;
    }

    @Override
    public void onError(Throwable cause) {
      if (!response.isDone()) {
        BrokerClientException failure = BrokerClientException.of(cause, node);
        report(0, failure);
        failed(failure);
      }
    }

    @Override
    public void onCompleted() {
      report(1, null);
      response.complete(value); // gRPC has checked that there is a value
    }

    private void report(int count, @Nullable BrokerClientException failure) {
      Duration duration = Duration.ofNanos(System.nanoTime() - startNanos);
      String name = String.valueOf(method.getBareMethodName());
      nodes.report(new ClientEvent(name, node, count, duration, failure));
    }
  }
}
