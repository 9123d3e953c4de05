package org.raftbroker.server.grpc.broker;

import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.function.Function;
import org.raftbroker.message.ContentHash;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.NewMessage.Idempotency;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.raft.Shard;
import org.raftbroker.raft.Shards;
import org.raftbroker.server.grpc.call.WireFormat;

/**
 * Converts the messages of one batch in order, and links each message that expects its
 * predecessor's ID to the predecessor's idempotency key and content. If a rival comes between them,
 * the rest of the chain fails, even if the batch spans several log entries. Not thread-safe.
 */
final class ConditionChains implements Function<PublishRequest, NewMessage> {
  private final Shards shards;
  private final Function<PublishRequest, NewMessage> convert;
  private final Map<String, Link> lastBySubject = new HashMap<>();

  /** A conditional message, and the ID that it receives if its condition holds. */
  private record Link(String key, long contentHash, long id) {}

  ConditionChains(Shards shards, Function<PublishRequest, NewMessage> convert) {
    this.shards = shards;
    this.convert = convert;
  }

  @Override
  public NewMessage apply(PublishRequest request) {
    if (!request.hasExpectedLastId()) {
      return convert.apply(request);
    }
    String unusedKey = UUID.randomUUID().toString();
    String key = request.getIdempotencyKey().isEmpty() ? unusedKey : request.getIdempotencyKey();
    String subject = WireFormat.subjectOf(request);
    long id = request.getExpectedLastId() + WireFormat.messageCount(request);
    // Record a link first, so that an invalid message breaks its chain too.
    Link previous = lastBySubject.put(subject, new Link(unusedKey, 0, id));
    NewMessage message = convert.apply(request.toBuilder().setIdempotencyKey(key).build());
    lastBySubject.put(subject, new Link(key, ContentHash.of(message), id));

    // Until an upgrade is finalized, the previous release's rule applies.
    Shard shard = shards.of(message.subject());
    if (previous == null
        || previous.id != request.getExpectedLastId()
        || shard.awaitsUpgradeTo(FeatureLevel.STREAMS)) {
      return message;
    }
    int windowSeconds = Objects.requireNonNull(message.idempotency()).windowSeconds();
    Long hash = shard.awaitsUpgradeTo(FeatureLevel.INCREMENTAL) ? null : previous.contentHash;
    return message.withIdempotency(new Idempotency(key, windowSeconds, previous.key, hash));
  }
}
