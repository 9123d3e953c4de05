package org.raftbroker.server.grpc.broker;

import static org.raftbroker.server.grpc.call.UnaryHandler.Method.paced;

import com.google.protobuf.MessageLite;
import io.grpc.ServerServiceDefinition;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiFunction;
import java.util.function.Function;
import org.raftbroker.engine.queue.GroupService;
import org.raftbroker.engine.quota.Quotas;
import org.raftbroker.engine.subscription.Delivery;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.BroadcastResponse;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.FetchRequest;
import org.raftbroker.proto.IncIdxRequest;
import org.raftbroker.proto.IncIdxResponse;
import org.raftbroker.proto.PublishBatchRequest;
import org.raftbroker.proto.PublishBatchResponse;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.PublishResponse;
import org.raftbroker.proto.admin.Action;
import org.raftbroker.raft.Shard;
import org.raftbroker.raft.Shards;
import org.raftbroker.raft.read.ShardReads;
import org.raftbroker.raft.write.PublishFence;
import org.raftbroker.server.access.Caller;
import org.raftbroker.server.grpc.call.Encoded;
import org.raftbroker.server.grpc.call.LimitsConfig;
import org.raftbroker.server.grpc.call.RateCost;
import org.raftbroker.server.grpc.call.RequestObserver;
import org.raftbroker.server.grpc.call.ServiceBinding;
import org.raftbroker.server.grpc.call.StreamLimit;
import org.raftbroker.server.grpc.call.UnaryHandler.Kind;
import org.raftbroker.server.grpc.call.WireFormat;
import org.raftbroker.server.membership.Membership;
import org.raftbroker.server.peer.PeerBroadcast;
import org.raftbroker.server.transport.EventLoops;
import org.raftbroker.storage.Outcome;
import org.raftbroker.time.FairLimiter;

/**
 * The public gRPC service. Each handler converts the request, delegates it and converts the result.
 * Handlers run on the connection's event loop and never block.
 */
public final class BrokerService {
  private final Shards shards;
  private final Delivery delivery;
  private final PeerBroadcast broadcast;
  private final LimitsConfig limits;
  private final FairLimiter pending;
  private final PublishContext publishes;
  private final Quotas quotas;
  private final PendingBroadcasts pendingBroadcasts = new PendingBroadcasts();
  private final EventLoops loops;
  private final RequestObserver observer;
  private final MessageTracer tracer;
  private final WireFormat wire;
  private final PublishStreams publishStreams;

  private final ConsumeCalls workers;

  /** Creates the service. {@code pending} limits the bytes of unacknowledged publishes. */
  public BrokerService(
      Membership membership,
      Shards shards,
      Delivery delivery,
      PeerBroadcast broadcast,
      GroupService groups,
      LimitsConfig limits,
      FairLimiter pending,
      Quotas quotas,
      EventLoops loops,
      RequestObserver observer,
      MessageTracer tracer) {
    this.shards = shards;
    this.delivery = delivery;
    this.broadcast = broadcast;
    this.limits = limits;
    this.pending = pending;
    this.publishes =
        new PublishContext(
            shards,
            quotas,
            limits,
            pending,
            new LeaderHint(shards, membership)::address,
            observer,
            tracer);
    this.quotas = quotas;
    this.loops = loops;
    this.observer = observer;
    this.tracer = tracer;
    this.wire = new WireFormat(limits);

    this.publishStreams = new PublishStreams(publishes, loops);

    this.workers = new ConsumeCalls(groups, quotas, loops, observer, tracer);
  }

  public void endStreams(BrokerException reason) {
    publishStreams.endAll(reason);
    workers.endAll(reason);
  }

  public ServerServiceDefinition definition() {
    StreamLimit streams = new StreamLimit(limits.maxStreamsPerConnection(), observer);
    return new ServiceBinding(BrokerGrpc.getServiceDescriptor(), limits, loops, observer)
        .limitPublishes(pending)
        .unary(
            Kind.PUBLISH,
            BrokerGrpc.getPublishMethod(),
            paced(
                (caller, request) -> RateCost.of(quotas, caller, List.of(request)), this::publish),
            (request, response, nanos) ->
                observer.onPublished(
                    WireFormat.messageCount(request), WireFormat.bodyBytes(request), nanos))
        .encodedUnary(
            Kind.PUBLISH,
            BrokerGrpc.getPublishBatchMethod(),
            paced(this::batchCost, this::publishBatch),
            (request, response, nanos) -> {})
        .encoded(BrokerGrpc.getPublishStreamMethod(), publishStreams)
        .encoded(
            BrokerGrpc.getSubscribeMethod(),
            streams.bound(
                new SubscribeHandler(
                    delivery,
                    broadcast.patterns(),
                    quotas,
                    pendingBroadcasts,
                    false,
                    loops,
                    observer,
                    tracer)))
        .encoded(
            BrokerGrpc.getSubscribeBatchesMethod(),
            streams.bound(
                new SubscribeHandler(
                    delivery,
                    broadcast.patterns(),
                    quotas,
                    pendingBroadcasts,
                    true,
                    loops,
                    observer,
                    tracer)))
        .encodedUnary(
            Kind.FETCH,
            BrokerGrpc.getFetchMethod(),
            this::fetch,
            (request, response, nanos) -> observer.onFetched(response.size(), nanos))
        .unary(
            Kind.WRITE,
            BrokerGrpc.getBroadcastMethod(),
            paced(oneMessage(Action.BROADCAST, PublishRequest::getSubject), this::broadcast))
        .unary(
            Kind.PUBLISH,
            BrokerGrpc.getIncIdxMethod(),
            paced(oneMessage(Action.RESERVE, IncIdxRequest::getSubject), this::reserve))
        .encoded(BrokerGrpc.getConsumeMethod(), streams.bound(workers::consume))
        .encoded(BrokerGrpc.getReceiveMethod(), streams.bound(workers::receive))
        .encoded(BrokerGrpc.getPullMethod(), streams.bound(workers::pull))
        .unary(Kind.WRITE, BrokerGrpc.getSettleMethod(), workers::settle)
        .build();
  }

  private <Q extends MessageLite> BiFunction<Caller, Q, RateCost> oneMessage(
      Action action, Function<Q, String> subject) {
    return (caller, request) ->
        new RateCost(quotas, caller, action).add(subject.apply(request), request);
  }

  private RateCost batchCost(Caller caller, PublishBatchRequest request) {
    PublishFrame.checkCount(request.getMessagesList(), limits);
    return RateCost.of(quotas, caller, request.getMessagesList());
  }

  private CompletableFuture<PublishResponse> publish(Caller caller, PublishRequest request) {
    long arrivedNanos = System.nanoTime();
    NewMessage message = checked(caller, request);
    Shard shard = shards.of(message.subject());
    WireFormat.checkBody(message, shard.reads().maxBodyBytes(message.subject()));
    shard.requireSupport(message);
    quotas.store(message.subject(), request);
    List<NewMessage> messages = List.of(shard.withSupportedEpoch(message));
    return publishes
        .observe(caller, shard, messages, arrivedNanos, shard.publish(messages))
        .thenApply(response -> published(message, response));
  }

  private PublishResponse published(NewMessage message, Outcome outcome) {
    if (outcome.isDenied(0)) {
      throw WireFormat.rejection(message, outcome, 0);
    }
    return PublishResponse.newBuilder()
        .setId(outcome.id(0))
        .setLeader(publishes.leaderHint().get())
        .build();
  }

  private NewMessage checked(Caller caller, PublishRequest request) {
    return publishes.checked(caller, request, request.getPublisher());
  }

  private CompletableFuture<Encoded> publishBatch(Caller caller, PublishBatchRequest request) {
    // Only a batch has chains. The messages of a stream may come from independent writers.
    var chains = new ConditionChains(shards, each -> checked(caller, each));
    PublishFrame frame =
        new PublishFrame(
            publishes,
            caller,
            request.getMessagesList(),
            chains,
            new PublishFence(),
            PublishPart.NO_SEQUENCE);
    if (frame.hasManyErrors()) {
      loops.scheduler().markWasted();
    }
    CompletableFuture<PublishFrame> responded = new CompletableFuture<>();
    frame.publish(part -> {}, () -> responded.complete(frame));
    // Encode the results asynchronously, to avoid delaying the apply thread that all clients share.
    return responded.thenApplyAsync(
        done ->
            Encoded.of(
                PublishBatchResponse.newBuilder()
                    .addAllResults(done.encode(observer, "PublishBatch"))
                    .build()
                    .toByteArray()),
        loops.executorFor(caller.client()));
  }

  private CompletableFuture<Encoded> fetch(Caller caller, FetchRequest request) {
    Subject subject = new Subject(request.getSubject());
    caller.require(Action.FETCH, subject);
    ShardReads reads = shards.of(subject).reads();
    return (WireFormat.isForLast(request)
            ? reads.last(subject)
            : reads.fetch(subject, WireFormat.id(request.getId())))
        .thenApply(message -> Encoded.of(message.frame()));
  }

  private CompletableFuture<BroadcastResponse> broadcast(Caller caller, PublishRequest request) {
    NewMessage message = wire.toBroadcast(request);
    caller.require(Action.BROADCAST, message.subject());
    return broadcast
        .broadcast(message)
        .thenApply(reach ->
            BroadcastResponse.newBuilder()
                .setAck(true)
                .setReached(reach.subscriptions())
                .setUnreachableNodes(reach.unreachableNodes())
                .build());
  }

  private CompletableFuture<IncIdxResponse> reserve(Caller caller, IncIdxRequest request) {
    Subject subject = new Subject(request.getSubject());
    caller.require(Action.RESERVE, subject);
    int count = WireFormat.count(request);
    quotas.store(subject, request);
    return shards
        .of(subject)
        .reserve(subject, count)
        .thenApply(lastId -> IncIdxResponse.newBuilder().setNewIdx(lastId).build());
  }
}
