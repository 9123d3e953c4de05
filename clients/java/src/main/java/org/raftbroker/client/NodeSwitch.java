package org.raftbroker.client;

import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.Status;
import java.time.Duration;
import java.util.concurrent.Executor;
import java.util.function.Consumer;
import org.raftbroker.proto.BrokerGrpc;

/**
 * Decides when a publish stream leaves a node that responds, but cannot reach a shard. The stream
 * first probes the next node, because a frozen node would delay the other shards' messages.
 * Confined to the client thread.
 */
final class NodeSwitch {
  private static final Duration INTERVAL = Duration.ofSeconds(2);

  /** Applies instead while the node stores other messages, which a switch would resend. */
  private static final Duration SERVED_INTERVAL = Duration.ofSeconds(15);

  private static final Duration PROBE_TIMEOUT = Duration.ofSeconds(2);

  /** How long after a node's silence a broken stream returns to its own node first. */
  private static final Duration SILENCE_MEMORY = Duration.ofMinutes(1);

  private final Nodes nodes;
  private final Executor thread;
  private long silentNanos = System.nanoTime() - SILENCE_MEMORY.toNanos();
  private long probedNanos = silentNanos;
  private long storedNanos = silentNanos;

  NodeSwitch(Nodes nodes, Executor thread) {
    this.nodes = nodes;
    this.thread = thread;
  }

  void onStored(long nowNanos) {
    storedNanos = nowNanos;
  }

  /** Selects the node again if it was storing messages, and the next node may be frozen. */
  void onBroken(BrokerClientException why, boolean hasStored) {
    if (why.code() == Status.Code.DEADLINE_EXCEEDED) {
      silentNanos = System.nanoTime();
    } else if (hasStored && System.nanoTime() - silentNanos < SILENCE_MEMORY.toNanos()) {
      nodes.prefer(why.node());
    }
  }

  /**
   * Opens an empty stream to the next node, if that is due, and passes on that node if it responds.
   */
  void onShardUnavailable(String node, long nowNanos, Consumer<String> onResponsive) {
    boolean isServed = nowNanos - storedNanos < INTERVAL.toNanos();
    if (nowNanos - probedNanos < (isServed ? SERVED_INTERVAL : INTERVAL).toNanos()) {
      return;
    }
    probedNanos = nowNanos;
    nodes.failed(node);
    nodes.prefer(node);
    String next = nodes.current();
    var probe =
        nodes
            .channel(next)
            .newCall(
                BrokerGrpc.getPublishStreamMethod(),
                CallOptions.DEFAULT.withDeadlineAfter(PROBE_TIMEOUT));
    probe.start(
        new ClientCall.Listener<>() {
          @Override
          public void onClose(Status status, Metadata trailers) {
            thread.execute(() -> onProbed(next, status, onResponsive));
          }
        },
        new Metadata());
    probe.halfClose();
  }

  private void onProbed(String node, Status status, Consumer<String> onResponsive) {
    if (status.isOk()) {
      onResponsive.accept(node);
    } else {
      silentNanos = System.nanoTime();
      nodes.failed(node);
    }
  }
}
