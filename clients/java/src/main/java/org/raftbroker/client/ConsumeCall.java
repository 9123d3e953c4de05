package org.raftbroker.client;

import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.Status;
import java.time.Duration;
import java.util.function.BiConsumer;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.ConsumeRequest;
import org.raftbroker.proto.ConsumeResponse;

/**
 * A single Consume call to one node. A {@link Worker} uses one call at a time, under its lock.
 * Reads need no flow control, because the worker's concurrency limits how much the node sends.
 */
final class ConsumeCall {
  /**
   * The stream idle timeout. It is well above the 2 s status interval, to allow for large messages
   * on slow links. Keepalive pings detect a dead connection sooner.
   */
  private static final Duration MAX_SILENCE = Duration.ofSeconds(25);

  private final String node;
  private final ClientCall<ConsumeRequest, ConsumeResponse> call;
  private long deadlineNanos;
  private boolean left;

  /** Prepares a call whose first frame must arrive within {@code timeout}. */
  ConsumeCall(String node, Channel channel, Duration timeout) {
    this.node = node;
    this.call = channel.newCall(BrokerGrpc.getConsumeMethod(), CallOptions.DEFAULT);
    this.deadlineNanos = System.nanoTime() + timeout.toNanos();
  }

  /**
   * Starts the call. The callbacks run on the transport's thread; status OK means normal
   * completion.
   */
  void start(
      ConsumeRequest first,
      BiConsumer<ConsumeCall, ConsumeResponse> onFrame,
      BiConsumer<ConsumeCall, BrokerClientException> onEnd) {
    call.start(
        new ClientCall.Listener<>() {
          @Override
          public void onMessage(ConsumeResponse frame) {
            onFrame.accept(ConsumeCall.this, frame);
          }

          @Override
          public void onClose(Status status, Metadata trailers) {
            var why = BrokerClientException.of(status.asRuntimeException(trailers), node);
            onEnd.accept(ConsumeCall.this, why);
          }
        },
        new Metadata());
    call.request(Integer.MAX_VALUE);
    call.sendMessage(first);
  }

  String node() {
    return node;
  }

  /**
   * Restarts the idle timer after a frame has arrived. The idle timeout is at least {@code
   * timeout}.
   */
  void heard(Duration timeout) {
    deadlineNanos = System.nanoTime() + Math.max(MAX_SILENCE.toNanos(), timeout.toNanos());
  }

  boolean isSilent() {
    return System.nanoTime() - deadlineNanos >= 0;
  }

  void send(ConsumeRequest frame) {
    call.sendMessage(frame);
  }

  /**
   * Half-closes the call. The node releases the worker's leases, responds and completes the call.
   */
  void leave() {
    left = true;
    call.halfClose();
  }

  boolean hasLeft() {
    return left;
  }

  void cancel() {
    call.cancel("the worker has abandoned the stream", null);
  }
}
