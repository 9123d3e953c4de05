package org.raftbroker.server.grpc.broker;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.raftbroker.engine.quota.Payer;
import org.raftbroker.engine.quota.Quotas;
import org.raftbroker.message.NewMessage;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.PublisherEpoch;
import org.raftbroker.proto.admin.Action;
import org.raftbroker.raft.Shard;
import org.raftbroker.raft.Shards;
import org.raftbroker.server.grpc.call.LimitsConfig;
import org.raftbroker.server.grpc.call.RequestObserver;
import org.raftbroker.server.grpc.call.WireFormat;
import org.raftbroker.storage.Outcome;
import org.raftbroker.time.FairLimiter;

/**
 * The parts of a node that all publishes use.
 *
 * @param pending limits the bytes of unacknowledged publishes
 * @param leaderHint supplies {@code PublishResponse.leader}
 */
public record PublishContext(
    Shards shards,
    Quotas quotas,
    LimitsConfig limits,
    FairLimiter pending,
    Supplier<String> leaderHint,
    RequestObserver observer,
    MessageTracer tracer) {
  /** Converts a request. Throws a {@code BrokerException} if it is invalid or not permitted. */
  NewMessage checked(Payer caller, PublishRequest request, PublisherEpoch sender) {
    WireFormat wire = new WireFormat(limits);
    NewMessage message = wire.toNewMessage(request).sentBy(wire.toPublisher(sender));
    caller.require(Action.PUBLISH, message.subject());
    return message;
  }

  /**
   * Counts and traces messages that were submitted to a shard, and completes with their outcome.
   */
  CompletableFuture<Outcome> observe(
      Payer caller,
      Shard shard,
      List<NewMessage> messages,
      long arrivedNanos,
      CompletableFuture<Outcome> outcome) {
    observer.onSubmitted(caller.name(), messages);
    return tracer.trace(shard.number(), caller.address(), messages, arrivedNanos, outcome);
  }
}
