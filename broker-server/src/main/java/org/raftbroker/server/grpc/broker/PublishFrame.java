package org.raftbroker.server.grpc.broker;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.Function;
import org.raftbroker.engine.quota.Payer;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Layout;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.PublishResult;
import org.raftbroker.raft.Shard;
import org.raftbroker.raft.write.PublishFence;
import org.raftbroker.server.grpc.call.LimitsConfig;
import org.raftbroker.server.grpc.call.RequestObserver;
import org.raftbroker.server.grpc.call.WireFormat;

/**
 * Validates the messages of one request, publishes them in one {@link PublishPart} per shard, and
 * puts their results back into request order. Confined to the call's event loop.
 */
final class PublishFrame implements PublishResults {

  private final PublishContext node;
  private final Payer caller;
  private final PublishFence fence;
  private final long firstSequence;
  private final long arrivedNanos = System.nanoTime();
  private final Map<Shard, PublishPart> byShard = new LinkedHashMap<>();
  private final PublishPart rejected;
  private final int messages;

  // Fenced only after the frame is submitted, because a shard rejects a whole part if any of its
  // subjects is fenced.
  private final Map<Subject, BrokerException> retryable = new LinkedHashMap<>();

  /**
   * Validates the messages without publishing them. An invalid message gets its error as its
   * result; the other messages are published.
   *
   * @param firstSequence the first message's sequence, or {@link PublishPart#NO_SEQUENCE}
   * @throws BrokerException {@link Reason#BATCH_INVALID} if the whole frame is rejected
   */
  PublishFrame(
      PublishContext node,
      Payer caller,
      List<PublishRequest> requests,
      Function<PublishRequest, NewMessage> check,
      PublishFence fence,
      long firstSequence) {
    this.node = node;
    this.caller = caller;
    this.fence = fence;
    this.firstSequence = firstSequence;
    this.rejected = new PublishPart(firstSequence, arrivedNanos);
    this.messages = requests.size();
    // Use the same shard layout for the whole frame, so that a subject's messages are all submitted
    // together.
    Layout layout = node.shards().layout();
    List<? extends Shard> all = node.shards().all();
    List<Valid> valid = new ArrayList<>(messages);
    for (int i = 0; i < messages; i++) {
      try {
        NewMessage message = check.apply(requests.get(i));
        Shard shard = all.get(layout.shardOf(message.subject()));
        WireFormat.checkBody(message, shard.reads().maxBodyBytes(message.subject()));
        valid.add(new Valid(i, message, shard));
      } catch (BrokerException invalid) {
        rejected.reject(i, invalid);
      }
    }
    checkSize(valid);
    valid.forEach(each -> admit(each, requests.get(each.position)));
    if (rejected.messages() > 0 || byShard.size() > 1) {
      // Otherwise, the slowest shard's messages would retain the whole receive buffer.
      byShard.values().forEach(PublishPart::copyBodies);
    }
  }

  private record Valid(int position, NewMessage message, Shard shard) {}

  /** Rejects a frame with too few or too many messages, before it is charged to a rate limit. */
  static void checkCount(List<PublishRequest> requests, LimitsConfig limits) {
    // A single append has its own limit.
    int messages =
        requests.size() == 1 ? 1 : requests.stream().mapToInt(WireFormat::messageCount).sum();
    if (messages == 0 || messages > limits.maxBatchMessages()) {
      throw new BrokerException(
          Reason.BATCH_INVALID,
          String.format(
              "the frame contains %d messages; send 1 to %d (limits.maxBatchMessages)",
              messages, limits.maxBatchMessages()));
    }
  }

  private void checkSize(List<Valid> valid) {
    long bytes = 0;
    for (Valid each : valid) {
      bytes += each.message.bodyBytes();
    }
    if (messages > 1 && bytes > node.limits().maxBodyBytes()) {
      throw new BrokerException(
          Reason.BATCH_INVALID,
          String.format(
              "the message bodies in the frame total %d bytes; the limit is %d"
                  + " (limits.maxBodyBytes); send smaller frames",
              bytes, node.limits().maxBodyBytes()));
    }
  }

  /** Charges a message to its quotas and adds it to its shard's part, or rejects it. */
  private void admit(Valid valid, PublishRequest request) {
    Subject subject = valid.message.subject();
    BrokerException earlier = retryable.getOrDefault(subject, fence.causeOf(subject));
    if (earlier != null) {
      rejected.reject(valid.position, earlier);
      return;
    }
    try {
      valid.shard.requireSupport(valid.message);
      node.quotas().store(subject, request);
      byShard
          .computeIfAbsent(valid.shard, shard -> new PublishPart(firstSequence, arrivedNanos))
          .add(valid.position, valid.shard.withSupportedEpoch(valid.message));
    } catch (BrokerException refused) {
      if (refused.reason() != Reason.LEVEL_TOO_LOW) {
        retryable.put(subject, refused);
      }
      rejected.reject(valid.position, refused);
    }
  }

  /** Returns whether so many messages were rejected that the frame counts as wasted work. */
  boolean hasManyErrors() {
    return byShard.isEmpty() || rejected.messages() > BatchErrors.MAX_DETAILED;
  }

  /**
   * Submits the messages to their shards. To preserve message order, a stream publishes its frames
   * sequentially. The callbacks run on any thread, possibly before this method returns.
   *
   * @param onPart receives each part when it is complete
   * @param onComplete runs after the last part
   */
  void publish(Consumer<PublishPart> onPart, Runnable onComplete) {
    // The callback does not capture the frame, whose errors are freed if the call is cancelled.
    AtomicInteger remaining = new AtomicInteger(messages);
    Consumer<PublishPart> completed =
        part -> {
          onPart.accept(part);
          if (remaining.addAndGet(-part.messages()) == 0) {
            onComplete.run();
          }
        };
    byShard.forEach((shard, part) -> part.publish(node, caller, shard, fence, completed));
    retryable.forEach(fence::fence);
    retryable.clear();
    if (rejected.messages() > 0) {
      completed.accept(rejected);
    }
  }

  @Override
  public boolean isComplete() {
    return byShard.values().stream().allMatch(PublishPart::isComplete);
  }

  @Override
  public int messages() {
    return messages;
  }

  @Override
  public long errorBytes() {
    return rejected.errorBytes();
  }

  @Override
  public List<PublishResult> encode(RequestObserver observer, String method) {
    PublishResult[] ordered = new PublishResult[messages];
    List<PublishPart> parts = new ArrayList<>(byShard.values());
    parts.add(rejected);
    for (PublishPart part : parts) {
      List<PublishResult> results = part.encode(observer, method);
      for (int i = 0; i < results.size(); i++) {
        ordered[part.position(i)] = results.get(i);
      }
    }
    return Arrays.asList(ordered);
  }
}
