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
 * One Consume call at one node; a {@link Worker} uses one after the other, under its lock. It reads
 * without flow control, because the worker's concurrency bounds what the node sends.
 */
final class ConsumeCall {
  /**
   * Nodes send a status every 2 s, but a large message on a slow link takes longer. Keepalive,
   * which sees single bytes, ends a dead connection sooner.
   */
  private static final Duration LONGEST_SILENCE = Duration.ofSeconds(25);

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

  /** Starts the call. The callbacks run on the transport's thread; code OK is a regular end. */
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

  /** Records that a frame has arrived. The next one may take at least the client's timeout. */
  void heard(Duration timeout) {
    deadlineNanos = System.nanoTime() + Math.max(LONGEST_SILENCE.toNanos(), timeout.toNanos());
  }

  boolean isSilent() {
    return System.nanoTime() - deadlineNanos >= 0;
  }

  void send(ConsumeRequest frame) {
    call.sendMessage(frame);
  }

  /** Sends nothing more. The node releases what the worker holds, answers and ends the call. */
  void leave() {
    left = true;
    call.halfClose();
  }

  boolean hasLeft() {
    return left;
  }

  void cancel() {
    call.cancel("the worker has given up the stream", null);
  }
}
