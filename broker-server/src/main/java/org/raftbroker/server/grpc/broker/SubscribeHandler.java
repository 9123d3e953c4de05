package org.raftbroker.server.grpc.broker;

import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.quota.Quotas;
import org.raftbroker.engine.subscription.Delivery;
import org.raftbroker.engine.subscription.Start;
import org.raftbroker.engine.subscription.pattern.PatternDelivery;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.proto.SubscribeRequest;
import org.raftbroker.proto.admin.Action;
import org.raftbroker.server.access.Caller;
import org.raftbroker.server.grpc.call.Authentication;
import org.raftbroker.server.grpc.call.Encoded;
import org.raftbroker.server.grpc.call.Request;
import org.raftbroker.server.grpc.call.RequestObserver;
import org.raftbroker.server.grpc.call.WireFormat;
import org.raftbroker.server.transport.EventLoops;
import org.raftbroker.server.transport.MeteredCall;

/** Opens subscriptions and forwards transport events to them. */
record SubscribeHandler(
    Delivery delivery,
    PatternDelivery patterns,
    Quotas quotas,
    PendingBroadcasts broadcasts,
    boolean batches,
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

  /** A subject or pattern subscription. */
  private record Placed(Runnable onReady, Runnable cancel) {}

  /** Handles a single subscribe call. Confined to its event loop. */
  private final class Call extends ServerCall.Listener<Request<SubscribeRequest>> {
    private final StreamOutbound outbound;
    private final MeteredCall meter = MeteredCall.current();
    private final Caller caller = Authentication.caller();
    private final List<Runnable> onEnd = new ArrayList<>(2);
    private @Nullable Request<SubscribeRequest> request;
    private @Nullable Placed subscription;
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
      CompletableFuture<Placed> future;
      try {
        if (request == null) {
          throw new BrokerException(
              Reason.MALFORMED_REQUEST,
              "the call ended without a request; send a SubscribeRequest");
        }
        future = subscribe(request.message());
      } catch (RuntimeException e) {
        outbound.reject(e);
        return;
      } finally {
        request = null;
      }
      // On success, the stream must be opened synchronously, before the subscription can send or
      // end.
      var _ =
          future
              .thenAccept(this::onEstablished)
              .exceptionallyAsync(this::onRejected, outbound.executor());
    }

    private CompletableFuture<Placed> subscribe(SubscribeRequest message) {
      // A client of the original contract can send only a subject, so it could not resume.
      if (!batches
          && !message.getProgress()
          && !message.getEndAtHead()
          && message.getStartCase() == SubscribeRequest.StartCase.START_NOT_SET) {
        meter.reservation().markNotResumable();
      }
      if (SubjectPattern.hasWildcard(message.getSubject())) {
        SubjectPattern pattern = SubjectPattern.of(message.getSubject());
        admit(pattern);
        meter.spanShards(patterns.shardCount());
        Start start = WireFormat.start(message);
        return (message.getEndAtHead()
                ? patterns.read(pattern, start, outbound)
                : patterns.subscribe(pattern, start, message.getProgress(), outbound))
            .thenApply(placed -> new Placed(placed::onReady, placed::cancel));
      }
      Subject subject = new Subject(message.getSubject());
      admit(SubjectPattern.only(subject));
      Start start = WireFormat.start(message);
      return (message.getEndAtHead()
              ? delivery.read(subject, start, message.getSkipRemoved(), outbound)
              : delivery.subscribe(subject, start, message.getProgress(), outbound))
          .thenApply(placed -> new Placed(placed::onReady, placed::cancel));
    }

    private void admit(SubjectPattern subjects) {
      Runnable permitted = () -> caller.require(Action.SUBSCRIBE, subjects);
      caller.requireCredential();
      permitted.run();
      onEnd.add(quotas.subscribe(subjects));
      onEnd.add(
          caller.watch(
              permitted, rejection -> outbound.executor().execute(() -> forbid(rejection))));
    }

    private void forbid(BrokerException rejection) {
      if (!cancelled) {
        outbound.reject(rejection);
        onCancel();
      }
    }

    @Override
    public void onReady() {

      if (subscription != null) {
        subscription.onReady.run();
      }
    }

    @Override
    public void onCancel() {
      cancelled = true;
      onEnd.forEach(Runnable::run);
      onEnd.clear();
      outbound.close();
      if (subscription != null) {
        subscription.cancel.run();
      }
    }

    /**
     * Also cleans up on completion, because a failed write can close the call without cancelling
     * the subscription.
     */
    @Override
    public void onComplete() {
      onCancel();
    }

    private void onEstablished(Placed placed) {
      if (cancelled) {
        placed.cancel.run();
        return;
      }
      outbound.open(placed.onReady);
      subscription = placed;
      // Flush any messages that arrived before the transport was ready.
      placed.onReady.run();
    }

    private @Nullable Void onRejected(Throwable failure) {
      if (!cancelled) {
        outbound.reject(failure);
      }
      return null;
    }
  }
}
