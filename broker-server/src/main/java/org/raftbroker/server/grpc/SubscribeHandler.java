package org.raftbroker.server.grpc;

import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.SubscribeRequest;
import org.raftbroker.proto.admin.Action;
import org.raftbroker.server.access.Caller;
import org.raftbroker.server.delivery.Delivery;
import org.raftbroker.server.delivery.Subscription;
import org.raftbroker.server.quota.Quotas;
import org.raftbroker.server.transport.EventLoops;

/** Opens subscriptions and passes the events of their transport to them. */
record SubscribeHandler(
    Delivery delivery,
    Quotas quotas,
    boolean batches,
    UnreadAnswers unread,
    EventLoops loops,
    RequestObserver observer,
    MessageTracer tracer)
    implements ServerCallHandler<Request<SubscribeRequest>, Encoded> {
  @Override
  public ServerCall.Listener<Request<SubscribeRequest>> startCall(
      ServerCall<Request<SubscribeRequest>, Encoded> call, Metadata headers) {
    call.setOnReadyThreshold(StreamOutbound.MAX_UNSENT_BYTES);
    call.request(1);
    return new Call(new StreamOutbound(call, this));
  }

  /** The call of one subscription. Only touched on its event loop. */
  private final class Call extends ServerCall.Listener<Request<SubscribeRequest>> {
    private final StreamOutbound outbound;
    private final Caller caller = Authentication.caller();
    private final List<Runnable> onEnd = new ArrayList<>(2);
    private @Nullable Request<SubscribeRequest> request;
    private @Nullable Subscription subscription;
    private boolean cancelled;

    Call(StreamOutbound outbound) {
      this.outbound = outbound;
    }

    @Override
    public void onMessage(Request<SubscribeRequest> message) {
      request = message;
    }

    @Override
    public void onHalfClose() {
      CompletableFuture<Subscription> future;
      try {
        if (request == null) {
          throw new BrokerException(
              Reason.MALFORMED_REQUEST, "the call has no request; send a SubscribeRequest");
        }
        SubscribeRequest message = request.message();
        Subject subject = new Subject(message.getSubject());
        admit(subject);
        future =
            delivery.subscribe(subject, WireFormat.start(message), message.getProgress(), outbound);
      } catch (RuntimeException e) {
        outbound.refuse(e);
        return;
      }
      var unused = future.whenComplete(this::onInPlace);
    }

    private void admit(Subject subject) {
      Runnable permitted = () -> caller.require(Action.SUBSCRIBE, subject);
      caller.requireCredential();
      permitted.run();
      onEnd.add(quotas.subscribe(subject));
      onEnd.add(
          caller.watch(permitted, refusal -> outbound.executor().execute(() -> forbid(refusal))));
    }

    private void forbid(BrokerException refusal) {
      if (!cancelled) {
        outbound.refuse(refusal);
        onCancel();
      }
    }

    @Override
    public void onReady() {
      outbound.onRead();
      if (subscription != null) {
        subscription.onReady();
      }
    }

    @Override
    public void onCancel() {
      cancelled = true;
      onEnd.forEach(Runnable::run);
      onEnd.clear();
      outbound.close();
      if (subscription != null) {
        subscription.cancel();
      }
    }

    /** The call may have ended without the subscription, if it could not be written to. */
    @Override
    public void onComplete() {
      onCancel();
    }

    private void onInPlace(@Nullable Subscription placed, @Nullable Throwable failure) {
      if (cancelled) {
        if (placed != null) {
          placed.cancel();
        }
      } else if (placed == null) {
        outbound.refuse(failure);
      } else {
        outbound.open(placed::onReady);
        subscription = placed;
        // Messages may have arrived before the transport could be used.
        placed.onReady();
      }
    }
  }
}
