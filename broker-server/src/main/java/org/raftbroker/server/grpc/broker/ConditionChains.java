package org.raftbroker.server.grpc.broker;

import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.function.Function;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.NewMessage.Idempotency;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.raft.Shards;
import org.raftbroker.server.grpc.call.WireFormat;

/**
 * Converts the messages of one batch in order, and links each message that expects its
 * predecessor's ID to the predecessor's idempotency key. If a rival comes between them, the rest of
 * the chain fails, even if the batch spans several log entries. Not thread-safe.
 */
final class ConditionChains implements Function<PublishRequest, NewMessage> {
  private final Shards shards;
  private final Function<PublishRequest, NewMessage> convert;
  private final Map<String, Link> lastBySubject = new HashMap<>();

  /** A conditional message, and the ID that it receives if its condition holds. */
  private record Link(String key, long id) {}

  ConditionChains(Shards shards, Function<PublishRequest, NewMessage> convert) {
    this.shards = shards;
    this.convert = convert;
  }

  @Override
  public NewMessage apply(PublishRequest request) {
    if (!request.hasExpectedLastId()) {
      return convert.apply(request);
    }
    String key =
        request.getIdempotencyKey().isEmpty()
            ? UUID.randomUUID().toString()
            : request.getIdempotencyKey();
    // Record the link first, so that an invalid message breaks its chain too.
    Link previous =
        lastBySubject.put(
            WireFormat.subjectOf(request),
            new Link(key, request.getExpectedLastId() + WireFormat.messageCount(request)));
    NewMessage message = convert.apply(request.toBuilder().setIdempotencyKey(key).build());
    if (previous == null || previous.id != request.getExpectedLastId() || isLevelTooLow(message)) {
      return message;
    }
    int windowSeconds = Objects.requireNonNull(message.idempotency()).windowSeconds();
    return message.withIdempotency(new Idempotency(key, windowSeconds, previous.key));
  }

  /** Until an upgrade is finalized, each message is judged separately, as in release 1.3. */
  private boolean isLevelTooLow(NewMessage message) {
    return shards.of(message.subject()).awaitsUpgradeTo(FeatureLevel.STREAMS);
  }
}
