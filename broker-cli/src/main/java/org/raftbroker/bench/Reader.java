package org.raftbroker.bench;

import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.SubscribeRequest;

/**
 * One subscription. It resumes after a disconnect and checks that no message is missing, duplicated
 * or out of order. Thread-safe.
 */
final class Reader {
  private static final long RESUME_AFTER_MILLIS = 100;

  private final Channel channel;
  private final String subject;
  private final MethodDescriptor<SubscribeRequest, List<Delivered>> method;
  private final Meter meter;
  private final Listener listener;
  private final CompletableFuture<Void> inPlace = new CompletableFuture<>();

  // Guarded by this.
  private long lastId;
  private boolean closed;
  private @Nullable ClientCall<SubscribeRequest, List<Delivered>> call;

  /** Receives the messages. Called on the transport's thread. */
  interface Listener {
    void delivered(Reader reader, Delivered message);
  }

  Reader(Channel channel, String subject, boolean batches, Meter meter, Listener listener) {
    this.channel = channel;
    this.subject = subject;
    this.method = batches ? SubscribeMethods.BATCHES : SubscribeMethods.SINGLE;
    this.meter = meter;
    this.listener = listener;
  }

  /** Returns a future that completes when the subscription is established. */
  CompletableFuture<Void> inPlace() {
    return inPlace;
  }

  synchronized long lastId() {
    return lastId;
  }

  /**
   * Subscribes from the subject's first ID. For an empty subject, this is equivalent to subscribing
   * to new messages only.
   */
  synchronized void open() {
    if (closed) {
      return;
    }
    ClientCall<SubscribeRequest, List<Delivered>> opened =
        channel.newCall(method, CallOptions.DEFAULT);
    call = opened;
    opened.start(new Deliveries(opened), new Metadata());
    // Request unlimited messages: they are processed immediately on the transport thread, so the
    // flow-control window provides enough backpressure.
    opened.request(Integer.MAX_VALUE);
    opened.sendMessage(
        SubscribeRequest.newBuilder().setSubject(subject).setFromId(lastId + 1).build());
    opened.halfClose();
  }

  /** Restarts the subscription from the first ID. */
  synchronized void restart() {
    cancel();
    lastId = 0;
    open();
  }

  synchronized void close() {
    closed = true;
    cancel();
  }

  private void cancel() {
    ClientCall<SubscribeRequest, List<Delivered>> running = call;
    call = null;
    if (running != null) {
      running.cancel("the reader closed the stream", null);
    }
  }

  private void check(Delivered message) {
    if (message.id() <= lastId) {
      meter.violated("deliveries repeated or out of order", 1);
    } else if (message.previousId() != lastId) {
      meter.violated("deliveries missed", message.id() - lastId - 1);
    }
    lastId = message.id();
  }

  private void resume(Status status) {
    if (!closed) {
      meter.failed(status.getCode());
      CompletableFuture.delayedExecutor(RESUME_AFTER_MILLIS, TimeUnit.MILLISECONDS)
          .execute(this::open);
    }
  }

  @SuppressWarnings("ReferenceEquality") // identifies the current call
  private final class Deliveries extends ClientCall.Listener<List<Delivered>> {
    private final ClientCall<SubscribeRequest, List<Delivered>> own;

    Deliveries(ClientCall<SubscribeRequest, List<Delivered>> own) {
      this.own = own;
    }

    @Override
    public void onHeaders(Metadata headers) {
      inPlace.complete(null);
    }

    @Override
    public void onMessage(List<Delivered> messages) {
      synchronized (Reader.this) {
        for (Delivered message : messages) {
          if (call != own) {
            return; // the reader was restarted, so discard the old stream's messages
          }
          check(message);
          listener.delivered(Reader.this, message);
        }
      }
    }

    @Override
    public void onClose(Status status, Metadata trailers) {
      synchronized (Reader.this) {
        if (call == own) {
          call = null;
          resume(status);
        }
      }
    }
  }
}
