package org.raftbroker.client;

import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.Context;
import io.grpc.Deadline;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * A call that buffers its operations until its {@link Connection} has chosen a channel.
 * Thread-safe.
 */
final class DeferredCall<Q, A> extends ClientCall<Q, A> {
  private final MethodDescriptor<Q, A> method;
  private final CallOptions options;
  private final Supplier<Channel> channel;
  private final Context context = Context.current();
  private final Queue<Consumer<ClientCall<Q, A>>> buffered = new ArrayDeque<>(); // guarded by this
  private volatile @Nullable ClientCall<Q, A> started;
  private volatile boolean isCancelled;

  // Set once the buffer is empty. Guarded by this.
  private @Nullable ClientCall<Q, A> released;

  DeferredCall(MethodDescriptor<Q, A> method, CallOptions options, Supplier<Channel> channel) {
    this.method = method;
    this.options = options;
    this.channel = channel;
  }

  /** Returns whether the call would fail at once, so that it needs no connection. */
  boolean isOver() {
    Deadline deadline = options.getDeadline();
    return isCancelled || context.isCancelled() || (deadline != null && deadline.isExpired());
  }

  /** Starts the real call. Must be called once. Holds no lock while listeners may run. */
  void release() {
    context.run(() -> {
      ClientCall<Q, A> real = channel.get().newCall(method, options);

      for (var next = take(real); next != null; next = take(real)) {
        next.accept(real);
      }
    });
  }

  private synchronized @Nullable Consumer<ClientCall<Q, A>> take(ClientCall<Q, A> real) {
    released = buffered.isEmpty() ? real : null;
    return buffered.poll();
  }

  private void run(Consumer<ClientCall<Q, A>> operation) {
    ClientCall<Q, A> real;
    synchronized (this) {
      real = released;
      if (real == null) {
        buffered.add(operation);
        return;
      }
    }
    operation.accept(real);
  }

  @Override
  public void start(Listener<A> listener, Metadata headers) {
    run(real -> {
      real.start(listener, headers);
      started = real;
    });
  }

  @Override
  public void request(int messages) {
    run(real -> real.request(messages));
  }

  @Override
  public void sendMessage(Q message) {
    run(real -> real.sendMessage(message));
  }

  @Override
  public void halfClose() {
    run(ClientCall::halfClose);
  }

  @Override
  public void cancel(@Nullable String message, @Nullable Throwable cause) {
    isCancelled = true;
    run(real -> real.cancel(message, cause));
  }

  @Override
  public boolean isReady() {
    ClientCall<Q, A> real = started;
    return real != null && real.isReady();
  }
}
