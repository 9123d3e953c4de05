package org.raftbroker.server.grpc;

import io.grpc.Context;
import io.grpc.ForwardingServerCallListener.SimpleForwardingServerCallListener;
import io.grpc.ServerCall;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.function.Consumer;
import org.raftbroker.server.transport.FairScheduler;
import org.raftbroker.server.transport.MeteredCall;

/**
 * Passes a call's requests to its handler in the client's turns of the {@link FairScheduler}. A few
 * compressed bytes can cost many milliseconds, and behind a proxy the connection does not identify
 * their sender. Confined to the call's event loop.
 */
final class ScheduledListener<Q> extends SimpleForwardingServerCallListener<Request<Q>>
    implements Runnable {
  private final FairScheduler scheduler;
  private final Consumer<RuntimeException> onFailure;
  private final Context context = Context.current();
  private final MeteredCall meter = MeteredCall.current();
  private final Queue<Request<Q>> requests = new ArrayDeque<>(1);
  private long queuedBytes;
  private boolean isHalfClosePending;
  private boolean isSubmitting;
  private boolean isWaiting;
  private boolean ended;

  /** Creates the listener. {@code onFailure} must close the call when the handler has thrown. */
  ScheduledListener(
      ServerCall.Listener<Request<Q>> handler,
      FairScheduler scheduler,
      Consumer<RuntimeException> onFailure) {
    super(handler);
    this.scheduler = scheduler;
    this.onFailure = onFailure;
  }

  @Override
  public void onMessage(Request<Q> request) {
    requests.add(request);
    queuedBytes += request.wireBytes();
    submit();
  }

  @Override
  public void onHalfClose() {
    isHalfClosePending = true;
    submit();
  }

  private void submit() {
    if (isSubmitting) {
      return; // the loop below continues, so that many small requests cause no deep recursion
    }
    isSubmitting = true;
    while (!ended && !isWaiting && (isHalfClosePending || !requests.isEmpty())) {
      isWaiting = true;
      scheduler.submit(meter.client(), this);
    }
    isSubmitting = false;
    meter.setQueued(queuedBytes);
  }

  /** Delivers the next request, and the half-close if it follows. */
  @Override
  public void run() {
    Context previous = context.attach();
    try {
      Request<Q> request = requests.poll();
      if (request != null) {
        queuedBytes -= request.wireBytes();
        super.onMessage(request);
        if (request.isCompressionBomb()) {
          scheduler.markWasted();
        }
      }
      if (isHalfClosePending && requests.isEmpty() && !ended) {
        isHalfClosePending = false;
        super.onHalfClose();
      }
    } catch (RuntimeException e) {
      end();
      onFailure.accept(e);
    } finally {
      context.detach(previous);
    }
    isWaiting = false;
    submit();
  }

  @Override
  public void onCancel() {
    end();
    super.onCancel();
  }

  @Override
  public void onComplete() {
    end();
    super.onComplete();
  }

  private void end() {
    ended = true;
    requests.clear();
    if (isWaiting) {
      scheduler.cancel(meter.client(), this);
    }
  }
}
