package org.raftbroker.server.grpc.broker;

import com.google.protobuf.InvalidProtocolBufferException;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.ArrayDeque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Queue;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.policy.Policy;
import org.raftbroker.engine.quota.Payer;
import org.raftbroker.engine.quota.Quotas;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.PublishBatchRequest;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.PublishStreamRequest;
import org.raftbroker.raft.write.PublishFence;
import org.raftbroker.server.grpc.call.RateCost;
import org.raftbroker.server.grpc.call.RateWait;
import org.raftbroker.server.grpc.call.WireFormat;
import org.raftbroker.server.transport.ThrottleMemory;

/**
 * The messages of a publish stream that wait for rate limits. Frames are divided into slices, so
 * that results keep arriving at any rate. With unordered results, each tenant with a rate quota has
 * its own queue, which the stream's other messages can pass. Confined to the call's event loop.
 */
final class ThrottledMessages {
  private static final double SLICE_SECONDS = 0.1;

  /** The estimated size of a slice and its ticket, without the messages. */
  private static final long SLICE_BYTES = 768;

  private static final long SUBJECT_BYTES = 96;

  /** Below the default timeout of the 1.3 libraries, which do not say how long they wait. */
  private static final Duration DEFAULT_UNORDERED_WAIT = Duration.ofSeconds(25);

  /**
   * How long such a library's messages may wait behind each other. Its timeout may be short, and a
   * longer queue would spend the whole rate on calls that have already timed out.
   */
  private static final Duration DEFAULT_UNORDERED_QUEUEING = Duration.ofSeconds(1);

  /** How long a tenant may keep a stream of calls from reading other subjects' messages. */
  private static final Duration MAX_BLOCKING = Duration.ofMillis(250);

  /** A maximum wait from which the sender is a bulk load, which prefers backpressure to errors. */
  private static final Duration BULK_WAIT = Duration.ofDays(1);

  private final Quotas quotas;
  private final Payer caller;
  private final ThrottleMemory inbound;
  private final LongSupplier nanoClock;
  private final PublishFence fence;
  private final int maxSliceBytes;
  private final boolean isUnordered;
  private final Runnable onReady;
  private final Map<String, Queue<Slice>> queueByTenant = new LinkedHashMap<>();

  // Assigns the queues. It is fixed while messages wait, because a subject that changed queues
  // would be reordered.
  private Policy policy;
  private long bytes;

  /**
   * Consecutive messages of a stream, and their estimated decoded size.
   *
   * @param rejection the permanent error of a message that can never pass, or null
   * @param onResults must run, on any thread, once all messages have results
   */
  record Released(
      List<PublishRequest> messages,
      long firstSequence,
      long heapBytes,
      @Nullable BrokerException rejection,
      Runnable onResults) {

    /** Returns messages that have not waited, and therefore hold no memory here. */
    static Released unthrottled(List<PublishRequest> messages, long firstSequence) {
      return new Released(messages, firstSequence, 0, null, () -> {});
    }
  }

  /** How long messages may wait in total, and how long behind the stream's earlier messages. */
  private record MaxWait(Duration total, Duration queueing) {
    MaxWait(Duration total) {
      this(total, total);
    }
  }

  /**
   * Creates empty queues. {@code onReady} runs on any thread when {@link #poll} may have a result.
   */
  ThrottledMessages(
      Quotas quotas,
      Payer caller,
      ThrottleMemory inbound,
      LongSupplier nanoClock,
      PublishFence fence,
      int maxSliceBytes,
      boolean isUnordered,
      Runnable onReady) {
    this.quotas = quotas;
    this.caller = caller;
    this.inbound = inbound;
    this.nanoClock = nanoClock;
    this.fence = fence;
    this.maxSliceBytes = maxSliceBytes;
    this.isUnordered = isUnordered;
    this.onReady = onReady;
    this.policy = quotas.policy();
  }

  /** Pays for a frame and returns true if all of it can be published now. */
  boolean tryPass(List<PublishRequest> frame) {
    return isEmpty() && RateCost.of(quotas, caller, frame).tryPay();
  }

  /**
   * Queues a frame of the given decoded size, and returns how many of its messages exceed a limit.
   */
  int add(PublishStreamRequest request, long firstSequence, long heapBytes) {
    List<PublishRequest> frame = request.getMessagesList();
    MaxWait maxWait = maxWait(request);
    boolean hasRoom = inbound.hasRoomToWait(request.getSerializedSize());
    if (isEmpty()) {
      policy = quotas.policy();
    }
    int delayed = 0;
    int from = 0;
    while (from < frame.size()) {
      RateCost cost = costOfFirstSlice(frame.subList(from, frame.size()));
      Slice slice =
          new Slice(
              frame.subList(from, from + cost.requests()),
              firstSequence + from,
              heapBytes * cost.requests() / frame.size(),
              cost,
              maxWait);
      queueByTenant
          .computeIfAbsent(tenantOf(frame.get(from)), tenant -> new ArrayDeque<>())
          .add(slice);
      if (cost.tryPay()) {
        slice.markPaid();
      } else {
        slice.beginWait(hasRoom);
        delayed += cost.messages();
      }
      from += cost.requests();
    }
    return delayed;
  }

  private MaxWait maxWait(PublishStreamRequest request) {

    if (request.getMaxWaitMillis() == 0) {
      return isUnordered
          ? new MaxWait(DEFAULT_UNORDERED_WAIT, DEFAULT_UNORDERED_QUEUEING)
          : new MaxWait(ChronoUnit.FOREVER.getDuration());
    }
    return new MaxWait(Duration.ofMillis(Integer.toUnsignedLong(request.getMaxWaitMillis())));
  }

  private RateCost costOfFirstSlice(List<PublishRequest> messages) {
    String tenant = tenantOf(messages.get(0));
    RateCost cost = RateCost.of(quotas, caller, messages.subList(0, 1));
    for (PublishRequest next : messages.subList(1, messages.size())) {
      boolean isFull =
          cost.seconds() >= SLICE_SECONDS
              || RateCost.of(quotas, caller, List.of(next)).seconds() >= SLICE_SECONDS
              || cost.bytes() + next.getSerializedSize() > maxSliceBytes;
      if (isFull || !tenantOf(next).equals(tenant)) {
        break;
      }
      cost.add(next);
    }
    return cost;
  }

  private String tenantOf(PublishRequest message) {
    return isUnordered ? policy.rateLimitedTenantOf(WireFormat.subjectOf(message)) : "";
  }

  /**
   * Removes the next messages to publish, or returns null if all messages must still wait. Messages
   * whose subjects are fenced do not wait, because they will be rejected. Call it regularly,
   * because it also fences the subjects of overdue messages.
   */
  @Nullable Released poll() {
    for (var entry : queueByTenant.entrySet()) {
      Queue<Slice> queue = entry.getValue();
      Slice slice = queue.element();
      if (slice.isOverdue(!entry.getKey().isEmpty() && isFull())) {
        slice.fence();
      }
      if (slice.state.get() == State.PAID || slice.rejection != null || slice.isFenced()) {
        queue.remove();
        queueByTenant.values().removeIf(Queue::isEmpty);
        slice.release();
        return slice.decode(queue.isEmpty() ? () -> {} : queue.element().moveToFront());
      }
    }
    return null;
  }

  /** Drops all messages, which then get no results. */
  void clear() {
    queueByTenant.values().forEach(queue -> queue.forEach(Slice::release));
    queueByTenant.clear();
  }

  boolean isEmpty() {
    return queueByTenant.isEmpty();
  }

  /** Returns whether the stream must stop reading until {@link #poll} has returned messages. */
  boolean isFull() {
    return !isEmpty() && !inbound.hasRoomToReadAhead();
  }

  long heapBytes() {
    return bytes;
  }

  private enum State {
    WAITING,
    PAID,
    /** Has queued for too long, but a fence would still reject the paid slice before it. */
    EXPIRING,
    EXPIRED
  }

  private final class Slice {
    // Encoded again, because decoded messages are larger and retain their whole frame.
    private final byte[] batch;
    private final long firstSequence;
    private final long decodedBytes;
    private final List<Subject> subjects;
    private final MaxWait maxWait;
    private final long arrivedNanos = nanoClock.getAsLong();
    private final RateWait wait;
    private final AtomicReference<State> state = new AtomicReference<>(State.WAITING);
    private @Nullable BrokerException rejection;

    Slice(
        List<PublishRequest> messages,
        long firstSequence,
        long decodedBytes,
        RateCost cost,
        MaxWait maxWait) {
      this.batch = PublishBatchRequest.newBuilder().addAllMessages(messages).build().toByteArray();
      this.firstSequence = firstSequence;
      this.decodedBytes = Math.max(decodedBytes, batch.length);
      this.subjects =
          messages.stream().map(WireFormat::subjectOf).distinct().map(Subject::accepted).toList();
      this.maxWait = maxWait;
      this.wait = new RateWait(cost, ThrottledMessages.this, inbound, size());
      bytes += size();
    }

    void beginWait(boolean hasRoom) {
      try {
        wait.begin(maxWait.total, hasRoom, this::markPaid);
      } catch (BrokerException hopeless) {
        if (hopeless.reason() != Reason.RATE_LIMITED) {
          rejection = hopeless;
        } else {
          state.set(State.EXPIRED);
        }
      }
    }

    long size() {
      return SLICE_BYTES
          + batch.length
          + subjects.stream().mapToLong(subject -> SUBJECT_BYTES + subject.name().length()).sum();
    }

    /** Returns what to run once the previous slice has its results. */
    Runnable moveToFront() {
      return rejection == null
              && hasWaited(maxWait.queueing)
              && state.compareAndSet(State.WAITING, State.EXPIRING)
          ? () -> advance(State.EXPIRING, State.EXPIRED)
          : () -> {};
    }

    boolean isOverdue(boolean blocksOtherSubjects) {
      boolean mustYield = blocksOtherSubjects && maxWait.total.compareTo(BULK_WAIT) < 0;
      return switch (Objects.requireNonNull(state.get())) {
        case WAITING, EXPIRING ->
            rejection == null
                && (hasWaited(maxWait.total) || (mustYield && hasWaited(MAX_BLOCKING)));
        case PAID -> false;
        case EXPIRED -> true;
      };
    }

    private boolean hasWaited(Duration duration) {
      return duration.minusNanos(nanoClock.getAsLong() - arrivedNanos).isNegative();
    }

    void fence() {
      BrokerException cause = wait.rejection();
      subjects.forEach(subject -> fence.fence(subject, cause));
    }

    boolean isFenced() {
      return subjects.stream().allMatch(subject -> fence.causeOf(subject) != null);
    }

    void markPaid() {
      advance(State.WAITING, State.PAID);
    }

    private void advance(State from, State to) {
      if (state.compareAndSet(from, to)) {
        onReady.run();
      }
    }

    void release() {
      bytes -= size();
      wait.end();
    }

    Released decode(Runnable onResults) {
      try {
        return new Released(
            PublishBatchRequest.parseFrom(batch).getMessagesList(),
            firstSequence,
            decodedBytes,
            rejection,
            onResults);
      } catch (InvalidProtocolBufferException e) {
        throw new IllegalStateException("cannot decode messages that this node has encoded", e);
      }
    }
  }
}
