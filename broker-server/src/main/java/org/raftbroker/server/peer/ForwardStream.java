package org.raftbroker.server.peer;

import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.Status;
import io.netty.util.concurrent.EventExecutor;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.proto.log.LogSubmissions;
import org.raftbroker.proto.peer.ForwardRequest;
import org.raftbroker.proto.peer.ForwardResponse;
import org.raftbroker.raft.command.CommandCodec;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.raft.write.NotLeaderException;
import org.raftbroker.storage.Outcome;

/**
 * Forwards submissions to one peer for one shard. When the stream ends, for whatever reason, all
 * in-flight submissions fail and the stream cannot be reused. Thread-safe. Futures are completed
 * outside of the lock.
 */
final class ForwardStream extends ClientCall.Listener<ForwardResponse> {
  /** The transfer time allowed in addition to the timeout, which corresponds to 1 MB/s. */
  private static final long NANOS_PER_BYTE = 1_000;

  private final String peer;
  private final int shard;
  private final ClientCall<ForwardRequest, ForwardResponse> call;
  private final EventExecutor timer;
  private final Duration timeout;

  // Guarded by this.
  private final Map<Long, InFlight> inFlight = new LinkedHashMap<>();
  private long lastCall;
  private boolean watching;
  private @Nullable PeerException ended;

  private record InFlight(
      int bytes, long deadlineNanos, CompletableFuture<List<Outcome>> outcomes) {}

  ForwardStream(
      String peer,
      int shard,
      ClientCall<ForwardRequest, ForwardResponse> call,
      EventExecutor timer,
      Duration timeout) {
    this.peer = peer;
    this.shard = shard;
    this.call = call;
    this.timer = timer;
    this.timeout = timeout;
  }

  void start() {
    call.start(this, new Metadata());
    // Responses are small and never outnumber the pending calls, so flow control is not needed.
    call.request(Integer.MAX_VALUE);
  }

  synchronized boolean hasEnded() {
    return ended != null;
  }

  /** Forwards submissions. They reach the peer in the order of the calls to this method. */
  CompletableFuture<List<Outcome>> forward(List<Submission> submissions) {
    LogSubmissions encoded = CommandCodec.toProto(submissions);
    int bytes = encoded.getSerializedSize();
    CompletableFuture<List<Outcome>> outcomes = new CompletableFuture<>();
    synchronized (this) {
      if (ended != null) {
        return CompletableFuture.failedFuture(ended);
      }
      long number = ++lastCall;
      long queuedBytes = bytes + inFlight.values().stream().mapToLong(InFlight::bytes).sum();
      long deadlineNanos = System.nanoTime() + timeout.toNanos() + queuedBytes * NANOS_PER_BYTE;
      inFlight.put(number, new InFlight(bytes, deadlineNanos, outcomes));
      call.sendMessage(
          ForwardRequest.newBuilder()
              .setCall(number)
              .setShard(shard)
              .setSubmissions(encoded)
              .build());
      watch(timeout.toNanos());
    }
    return outcomes;
  }

  /**
   * Cancels the stream. New calls fail immediately, and in-flight calls fail when the transport has
   * closed the stream.
   */
  void cancel(String why) {
    synchronized (this) {
      if (ended == null) {
        // Mark the stream as closed without waiting for the transport's callback, because a
        // cancelled call accepts no more messages.
        ended = new PeerException("forwarding to peer " + peer + " ended: " + why);
      }
    }
    call.cancel(why, null);
  }

  @Override
  public void onMessage(ForwardResponse response) {
    InFlight responded;
    synchronized (this) {
      responded = inFlight.remove(response.getCall());
    }
    if (responded == null) {
      return; // already abandoned
    }
    if (response.hasNoPublishes()) {
      responded.outcomes.completeExceptionally(BrokerException.of(response.getNoPublishes()));
    } else if (response.getRefusal().isEmpty()) {
      responded.outcomes.complete(CommandCodec.outcomesFromProto(response.getOutcomes()));
    } else {
      responded.outcomes.completeExceptionally(
          response.getLeaderId().isEmpty()
              ? new PeerException(
                  "peer " + peer + " rejected the request: " + response.getRefusal())
              : new NotLeaderException(shard, response.getLeaderId()));
    }
  }

  @Override
  public void onClose(Status status, Metadata trailers) {
    PeerException failure =
        new PeerException(
            "forwarding to peer %s ended: %s %s"
                .formatted(peer, status.getCode(), status.getDescription()));
    List<InFlight> failed;
    synchronized (this) {
      if (ended == null) {
        ended = failure;
      }
      failed = List.copyOf(inFlight.values());
      inFlight.clear();
    }
    failed.forEach(call -> call.outcomes.completeExceptionally(failure));
  }

  /**
   * Starts the timeout timer, unless it is already running. All in-flight calls share this timer,
   * which does not run while the stream is idle.
   */
  private void watch(long nanos) {
    if (!watching) {
      watching = true;
      var _ = timer.schedule(this::cancelIfTimedOut, nanos, TimeUnit.NANOSECONDS);
    }
  }

  private void cancelIfTimedOut() {
    synchronized (this) {
      watching = false;
      if (inFlight.isEmpty()) {
        return;
      }
      InFlight oldest = inFlight.values().iterator().next();
      long left = oldest.deadlineNanos - System.nanoTime();
      if (left > 0) {
        watch(Math.min(left, timeout.toNanos())); // a smaller call may have an earlier deadline
        return;
      }
    }
    cancel("no response within " + timeout.toMillis() + " ms");
  }
}
