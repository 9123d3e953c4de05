package org.raftbroker.server.grpc.broker;

import io.grpc.Status;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.quota.Payer;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.Reason;
import org.raftbroker.proto.PublishResult;
import org.raftbroker.raft.Shard;
import org.raftbroker.raft.write.PublishFence;
import org.raftbroker.server.grpc.call.ErrorStatus;
import org.raftbroker.server.grpc.call.RequestObserver;
import org.raftbroker.server.grpc.call.WireFormat;
import org.raftbroker.storage.Outcome;

/**
 * The messages of a {@link PublishFrame} that complete together: either those for one shard, or
 * those that this node has rejected. Confined to the call's event loop, except for its completion.
 */
final class PublishPart implements PublishResults {
  /** The first sequence of a frame whose results are in order, and so need no sequences. */
  static final long NO_SEQUENCE = 0;

  private final long firstSequence;
  private final long arrivedNanos;
  private final BatchErrors errors = new BatchErrors();
  private final List<ErrorStatus> rejections = new ArrayList<>(0);
  private int[] positions = new int[1];
  private int count;
  private int bodyBytes;

  // Written before isComplete is set.
  private List<NewMessage> messages = new ArrayList<>();
  private int published;
  private @Nullable Outcome outcome;
  private @Nullable ErrorStatus failure;
  private volatile boolean isComplete = true;

  /**
   * @param firstSequence the sequence of the frame's first message, or {@link #NO_SEQUENCE}
   */
  PublishPart(long firstSequence, long arrivedNanos) {
    this.firstSequence = firstSequence;
    this.arrivedNanos = arrivedNanos;
  }

  void add(int position, NewMessage message) {
    addPosition(position);
    messages.add(message);
    bodyBytes += message.bodyBytes();
  }

  void reject(int position, BrokerException cause) {
    addPosition(position);
    rejections.add(errors.add(cause));
  }

  private void addPosition(int position) {
    if (count == positions.length) {
      positions = Arrays.copyOf(positions, 2 * count);
    }
    positions[count++] = position;
  }

  /** Returns the position in the frame of this part's message with the given index. */
  int position(int index) {
    return positions[index];
  }

  int bodyBytes() {
    return bodyBytes;
  }

  void copyBodies() {
    messages.replaceAll(NewMessage::withCopiedBody);
  }

  /** Submits the messages. The callback runs on any thread, possibly before this method returns. */
  void publish(
      PublishContext node,
      Payer caller,
      Shard shard,
      PublishFence fence,
      Consumer<PublishPart> onComplete) {
    isComplete = false;
    var _ =
        node.observe(caller, shard, messages, arrivedNanos, shard.publish(messages, fence))
            .whenComplete((result, cause) -> {
              complete(result, cause, fence);
              onComplete.accept(this);
            });
  }

  private void complete(@Nullable Outcome result, @Nullable Throwable cause, PublishFence fence) {
    outcome = result;
    if (cause != null) {
      failure = ErrorStatus.of(cause);
      if (failure.code() == Status.Code.UNAVAILABLE
          || failure.code() == Status.Code.RESOURCE_EXHAUSTED) {
        // The shard fences only messages that it had queued.
        fence.fence(messages, BrokerException.of(cause, Reason.REPLICA_UNAVAILABLE));
      }
    }
    for (int i = 0; result != null && i < count; i++) {
      published += result.isDenied(i) ? 0 : messages.get(i).count();
    }
    // Free the contents, which no longer count as pending.
    boolean hasErrors = result != null && IntStream.range(0, count).anyMatch(result::isDenied);
    messages = hasErrors ? messages.stream().map(NewMessage::withoutContent).toList() : List.of();
    isComplete = true;
  }

  @Override
  public boolean isComplete() {
    return isComplete;
  }

  @Override
  public int messages() {
    return count;
  }

  @Override
  public long errorBytes() {
    return errors.heapBytes();
  }

  @Override
  public List<PublishResult> encode(RequestObserver observer, String method) {
    List<PublishResult> results = new ArrayList<>(count);
    PublishResult.Builder result = PublishResult.newBuilder();
    for (int i = 0; i < count; i++) {
      result.clear().setSequence(firstSequence == NO_SEQUENCE ? 0 : firstSequence + positions[i]);
      if (outcome != null && !outcome.isDenied(i)) {
        result.setId(outcome.id(i));
      } else {
        ErrorStatus error = error(i);
        result.setError(error.proto());
        observer.onError(method, error.code(), error.reason());
      }
      results.add(result.build());
    }
    if (published > 0) {
      observer.onPublished(published, bodyBytes, System.nanoTime() - arrivedNanos);
    }
    return results;
  }

  private ErrorStatus error(int index) {
    if (outcome != null) {
      return ErrorStatus.of(WireFormat.rejection(messages.get(index), outcome, index));
    }
    return failure != null ? failure : rejections.get(index);
  }
}
