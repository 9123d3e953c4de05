package org.raftbroker.server.grpc.broker;

import io.grpc.Status;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.quota.Quotas;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Layout;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.Reason;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.raft.PublishFence;
import org.raftbroker.raft.Shard;
import org.raftbroker.raft.Shards;
import org.raftbroker.server.grpc.call.ErrorStatus;
import org.raftbroker.server.grpc.call.LimitsConfig;
import org.raftbroker.server.grpc.call.RequestObserver;
import org.raftbroker.server.grpc.call.WireFormat;
import org.raftbroker.storage.Outcome;

/**
 * Splits the messages of one request frame by shard, publishes them and puts their results back
 * into request order. Created and read on one event loop; only {@link #hasResponse} may be called
 * by any thread.
 */
final class PublishFrame {

  private final long[] ids;
  private final @Nullable ErrorStatus[] errors;
  private final List<Part> parts = new ArrayList<>(1);
  private final AtomicInteger inFlightParts = new AtomicInteger();
  private final MessageTracer tracer;
  private final RejectedSubjects rejectedSubjects;
  private final long arrivedNanos = System.nanoTime();
  private final BatchErrors rejected = new BatchErrors();
  private int estimatedBytes;
  private int bodyBytes;

  private PublishFrame(int messages, RejectedSubjects rejectedSubjects, MessageTracer tracer) {
    this.rejectedSubjects = rejectedSubjects;
    this.tracer = tracer;
    this.ids = new long[messages];
    this.errors = new @Nullable ErrorStatus[messages];
  }

  /**
   * Validates the messages without publishing them. An invalid message gets its error as its
   * result; the other messages are published.
   *
   * @throws BrokerException {@link Reason#BATCH_INVALID} or {@link Reason#QUOTA_EXCEEDED} if the
   *     whole frame is rejected
   */
  static PublishFrame of(
      List<PublishRequest> requests,
      RejectedSubjects rejectedSubjects,
      Function<PublishRequest, NewMessage> check,
      Quotas quotas,
      Shards shards,
      LimitsConfig limits,
      MessageTracer tracer) {
    if (requests.isEmpty() || requests.size() > limits.maxBatchMessages()) {
      throw new BrokerException(
          Reason.BATCH_INVALID,
          String.format(
              "the frame contains %d messages; send 1 to %d (limits.maxBatchMessages)",
              requests.size(), limits.maxBatchMessages()));
    }
    PublishFrame frame = new PublishFrame(requests.size(), rejectedSubjects, tracer);
    @Nullable NewMessage[] valid = new @Nullable NewMessage[requests.size()];
    Shard[] shardOfValid = new Shard[requests.size()];
    // Use the same shard layout for the whole frame, so that a subject's messages are all submitted
    // together.
    Layout layout = shards.layout();
    List<? extends Shard> all = shards.all();
    for (int i = 0; i < valid.length; i++) {
      NewMessage message;
      try {
        message = check.apply(requests.get(i));
        shardOfValid[i] = all.get(layout.shardOf(message.subject()));
        WireFormat.checkBody(message, shardOfValid[i].maxBodyBytes(message.subject()));
      } catch (BrokerException rejection) {
        frame.errors[i] = frame.rejected.add(rejection);
        continue;
      }
      // If the rate quota is exceeded, reject the whole frame. Rejecting a single message would let
      // later messages overtake its retry.
      quotas.requireRate(message.subject());
      valid[i] = message;
      frame.bodyBytes += message.body().size();
    }
    if (requests.size() > 1 && frame.bodyBytes > limits.maxBodyBytes()) {
      throw new BrokerException(
          Reason.BATCH_INVALID,
          String.format(
              "the message bodies in the frame total %d bytes; the limit is %d"
                  + " (limits.maxBodyBytes); send smaller frames",
              frame.bodyBytes, limits.maxBodyBytes()));
    }
    frame.split(requests, valid, shardOfValid, quotas, layout.count());
    if (frame.rejected.count() > 0 || frame.parts.size() > 1) {
      // Copy the bodies. Otherwise they would retain the whole receive buffer, although each shard
      // accounts only for its own messages.
      frame.parts.forEach(part -> part.messages.replaceAll(NewMessage::withCopiedBody));
    }
    return frame;
  }

  /**
   * Returns whether every message was rejected, or the number of rejections exceeds {@code
   * BatchErrors.MAX_DETAILED}. The scheduler then counts the frame as wasted work.
   */
  boolean hasManyErrors() {
    return parts.isEmpty() || rejected.count() > BatchErrors.MAX_DETAILED;
  }

  /** Returns the memory, in bytes, used to store the errors for rejected messages. */
  long errorBytes() {
    return rejected.heapBytes();
  }

  private void split(
      List<PublishRequest> requests,
      @Nullable NewMessage[] valid,
      Shard[] shardOfValid,
      Quotas quotas,
      int shards) {
    @Nullable Part[] partByShard = new @Nullable Part[shards];
    for (int i = 0; i < valid.length; i++) {
      NewMessage message = valid[i];
      if (message == null) {
        continue;
      }
      BrokerException rejection = admit(message, requests.get(i), quotas);
      if (rejection != null) {
        errors[i] = rejected.add(rejection);
        bodyBytes -= message.body().size();
        continue;
      }
      Shard shard = shardOfValid[i];
      Part part = partByShard[shard.number()];
      if (part == null) {
        part = new Part(shard, 1 + valid.length / shards);
        partByShard[shard.number()] = part;
        parts.add(part);
      }
      part.add(i, message);
      part.isFollowed |= tracer.follows(message);
      estimatedBytes += message.estimatedBytes();
    }
  }

  /** Charges a message to its storage quota. Returns its error, or null if it is admitted. */
  private @Nullable BrokerException admit(
      NewMessage message, PublishRequest request, Quotas quotas) {
    BrokerException earlier = rejectedSubjects.causeOf(message.subject());
    if (earlier != null) {
      return earlier;
    }
    try {
      quotas.store(message.subject(), request);
      return null;
    } catch (BrokerException rejection) {
      rejectedSubjects.add(message.subject(), rejection);
      return rejection;
    }
  }

  /**
   * Submits the messages to their shards. To preserve message order, a stream publishes its frames
   * sequentially on its event loop. {@code onResponse} is called once when all messages have
   * results, on any thread, possibly before this method returns.
   */
  void publish(PublishFence fence, Runnable onResponse) {
    if (parts.isEmpty()) {
      onResponse.run();
      return;
    }
    // Capture only local variables in the callbacks, so that the rest of the frame can be
    // garbage-collected if the call is cancelled.
    AtomicInteger remaining = inFlightParts;
    MessageTracer spans = tracer;
    remaining.set(parts.size());
    for (Part part : parts) {
      CompletableFuture<Outcome> future = part.shard.publish(part.messages, fence);
      if (future.isCompletedExceptionally()) {
        noteBackpressure(part, future.handle((outcome, failure) -> failure).join());
      }
      MessageTracer.@Nullable Publish publish =
          part.isFollowed
              ? new MessageTracer.Publish(
                  part.shard.number(), part.messages, arrivedNanos, System.nanoTime())
              : null;
      // The callback does not throw, so the future that whenComplete returns can be ignored.
      var unused =
          future.whenComplete(
              (outcome, failure) -> {
                if (failure != null && ErrorStatus.of(failure).code() == Status.Code.UNAVAILABLE) {
                  // The shard fences only messages that it had queued.
                  fence.fence(
                      part.messages, BrokerException.of(failure, Reason.REPLICA_UNAVAILABLE));
                }
                part.complete(outcome, failure);
                if (publish != null) {
                  spans.onResponse(publish, outcome, failure);
                }
                if (remaining.decrementAndGet() == 0) {
                  onResponse.run();
                }
              });
    }
  }

  private void noteBackpressure(Part part, Throwable failure) {
    BrokerException cause = BrokerException.of(failure, Reason.REPLICA_UNAVAILABLE);
    if (ErrorStatus.of(cause).code() == Status.Code.RESOURCE_EXHAUSTED) {
      part.messages.forEach(message -> rejectedSubjects.add(message.subject(), cause));
    }
  }

  /** Returns whether every message has its result. If true, the results are safe to read. */
  boolean hasResponse() {
    return inFlightParts.get() == 0;
  }

  /** Puts the shards' results into request order. Call it once, before reading the results. */
  void join() {
    for (Part part : parts) {
      part.join(ids, errors);
    }
  }

  int messages() {
    return ids.length;
  }

  /** Returns the ID of a message; 0 if it was rejected. */
  long id(int position) {
    return ids[position];
  }

  /** Returns why a message was rejected; null if it was published. */
  @Nullable ErrorStatus error(int position) {
    return errors[position];
  }

  /** Returns the frame's estimated memory usage in bytes while it is in flight. */
  int estimatedBytes() {
    return estimatedBytes;
  }

  /** Reports the results of all messages to the observer. Call it after {@link #join}. */
  void observe(RequestObserver observer, String method) {
    int published = 0;
    for (int i = 0; i < ids.length; i++) {
      ErrorStatus error = errors[i];
      if (error == null) {
        published++;
      } else {
        observer.onError(method, error.code(), error.reason());
      }
    }
    if (published > 0) {
      observer.onPublished(published, bodyBytes, System.nanoTime() - arrivedNanos);
    }
  }

  /** The messages for one shard, and their positions in the frame. */
  private static final class Part {
    private final Shard shard;
    private List<NewMessage> messages;
    private int[] positions;
    private int count;
    private boolean isFollowed;

    // Written before inFlightParts is decremented, and read after it has reached 0.
    private @Nullable Outcome outcome;
    private @Nullable Throwable failure;

    Part(Shard shard, int expected) {
      this.shard = shard;
      this.messages = new ArrayList<>(expected);
      this.positions = new int[expected];
    }

    void add(int position, NewMessage message) {
      if (count == positions.length) {
        positions = Arrays.copyOf(positions, 2 * count);
      }
      positions[count++] = position;
      messages.add(message);
    }

    /**
     * Records the result and frees the message contents, which no longer count toward the shard's
     * memory limit.
     */
    void complete(@Nullable Outcome result, @Nullable Throwable cause) {
      outcome = result;
      failure = cause;
      boolean hasErrors = result != null && IntStream.range(0, count).anyMatch(result::isDenied);
      messages = hasErrors ? messages.stream().map(NewMessage::withoutContent).toList() : List.of();
    }

    void join(long[] ids, @Nullable ErrorStatus[] errors) {
      ErrorStatus all = outcome != null ? null : ErrorStatus.of(failure);
      for (int i = 0; i < count; i++) {
        if (outcome == null) {
          errors[positions[i]] = all;
        } else if (outcome.isDenied(i)) {
          errors[positions[i]] = ErrorStatus.of(WireFormat.rejection(messages.get(i), outcome, i));
        } else {
          ids[positions[i]] = outcome.id(i);
        }
      }
    }
  }
}
