package org.raftbroker.server.grpc;

import io.grpc.stub.ClientCallStreamObserver;
import io.grpc.stub.ClientResponseObserver;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/** The client's end of a stream. It stores the messages, and can limit how many it reads. */
public final class Received<Q, A> implements ClientResponseObserver<Q, A> {
  private static final int SECONDS = 20;

  private final boolean manualFlowControl;
  private final LinkedBlockingQueue<A> queue = new LinkedBlockingQueue<>();
  private final CompletableFuture<Void> end = new CompletableFuture<>();
  private @Nullable ClientCallStreamObserver<Q> call;

  private Received(boolean manualFlowControl) {
    this.manualFlowControl = manualFlowControl;
  }

  public static <Q, A> Received<Q, A> all() {
    return new Received<>(false);
  }

  /** Returns a client that reads only as many messages as {@link #request} allows. */
  public static <Q, A> Received<Q, A> manual() {
    return new Received<>(true);
  }

  @Override
  public void beforeStart(ClientCallStreamObserver<Q> call) {
    this.call = call;
    if (manualFlowControl) {
      call.disableAutoRequestWithInitial(0);
    }
  }

  @Override
  public void onNext(A response) {
    queue.add(response);
  }

  @Override
  public void onError(Throwable failure) {
    end.completeExceptionally(failure);
  }

  @Override
  public void onCompleted() {
    end.complete(null);
  }

  public void request(int messages) {
    call().request(messages);
  }

  public void cancel() {
    call().cancel("the test has seen enough", null);
  }

  boolean isReady() {
    return call().isReady();
  }

  /** Waits for the next message, and returns it. */
  public A next() throws InterruptedException {
    A next = queue.poll(SECONDS, TimeUnit.SECONDS);
    if (next == null) {
      throw new AssertionError("nothing came within " + SECONDS + " s");
    }
    return next;
  }

  public int waiting() {
    return queue.size();
  }

  public boolean hasEnded() {
    return end.isDone();
  }

  /** Waits for the stream to end, and returns its error, or null on success. */
  public @Nullable Throwable end() throws Exception {
    return end.handle((ended, failure) -> failure).get(SECONDS, TimeUnit.SECONDS);
  }

  private ClientCallStreamObserver<Q> call() {
    if (call == null) {
      throw new IllegalStateException("not started");
    }
    return call;
  }
}
