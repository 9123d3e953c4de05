package org.raftbroker.server.grpc.call;

import io.grpc.Context;
import io.grpc.ForwardingServerCall.SimpleForwardingServerCall;
import io.grpc.ForwardingServerCallListener;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.Status;
import java.util.ArrayDeque;
import java.util.Queue;
import org.raftbroker.server.transport.FairScheduler;
import org.raftbroker.server.transport.MeteredCall;

/**
 * Passes a call's requests to its handler when the {@link FairScheduler} schedules the client.
 * Per-connection throttling is not enough: a small compressed request can take many milliseconds to
 * decode, and clients behind a proxy share a connection. Confined to the call's event loop.
 */
final class ScheduledListener<Q> extends ForwardingServerCallListener<Request<Q>>
    implements Runnable {
  private final FairScheduler scheduler;
  private final RequestObserver observer;
  private final ServerCall<?, ?> call;
  private final ServerCall.Listener<Request<Q>> handler;
  private final Context context = Context.current();
  private final MeteredCall meter = MeteredCall.current();
  private final Queue<Request<Q>> requests = new ArrayDeque<>(1);
  private long queuedBytes;
  private boolean isExpensive;
  private boolean isHalfClosePending;
  private boolean isSubmitting;
  private boolean isWaiting;
  private boolean ended;

  /** Starts a call with the given method handler. */
  <A> ScheduledListener(
      ServerCallHandler<Request<Q>, A> method,
      ServerCall<Request<Q>, A> call,
      Metadata headers,
      FairScheduler scheduler,
      RequestObserver observer) {
    var watched =
        new SimpleForwardingServerCall<Request<Q>, A>(call) {
          private boolean closed;

          @Override
          public void request(int count) {
            meter.inbound().request(count);
          }

          @Override
          public void close(Status status, Metadata trailers) {
            if (closed) {
              return; // ignore a second close by gRPC's reflection service
            }
            closed = true;
            meter.inbound().releaseMemory();
            if (isExpensive && !status.isOk()) {
              scheduler.markWasted();
            }
            super.close(status, trailers);
          }
        };
    this.scheduler = scheduler;
    this.observer = observer;
    this.call = watched;
    meter.inbound().connect(() -> call.request(1), () -> onOversized(call.getMethodDescriptor()));
    this.handler = method.startCall(watched, headers);
  }

  @Override
  protected ServerCall.Listener<Request<Q>> delegate() {
    return handler;
  }

  @Override
  public void onMessage(Request<Q> request) {
    request.onDecode(meter.inbound()::releaseMemory);
    requests.add(request);
    isExpensive = request.mayBeExpensive();
    queuedBytes += request.wireBytes();
    submit();
  }

  @Override
  public void onHalfClose() {
    isHalfClosePending = true;
    submit();
  }

  /**
   * Lets the handler reject the request like any other, after its responses to earlier requests.
   */
  private void onOversized(MethodDescriptor<Request<Q>, ?> method) {
    onMessage(Request.oversized(((RequestMarshaller<Q>) method.getRequestMarshaller()).decoder()));
    onHalfClose();
  }

  private void submit() {
    if (isSubmitting) {
      return; // the loop below is already running; avoid deep recursion
    }
    isSubmitting = true;
    while (!ended && !isWaiting && (isHalfClosePending || !requests.isEmpty())) {
      isWaiting = true;
      scheduler.submit(meter.client(), this);
    }
    isSubmitting = false;
    meter.setQueued(queuedBytes);
  }

  /**
   * Delivers the next request to the handler, followed by the half-close if this was the last
   * request.
   */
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
      ErrorStatus.of(e).end(call, observer);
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
