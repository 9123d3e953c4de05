package org.raftbroker.client;

import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.ConsumeRequest;
import org.raftbroker.proto.ConsumeResponse;
import org.raftbroker.proto.LeasedMessage;

/**
 * Executes one {@link BrokerClient#receive} call on the caller's thread. Each call has its own
 * session, so that it can release messages without affecting other calls.
 */
final class Receive {
  private static final String METHOD = "Receive";

  /**
   * The minimum wait time. Granting a lease requires a commit, so a shorter wait could miss
   * messages that are ready.
   */
  private static final Duration SHORTEST_WAIT = Duration.ofMillis(250);

  /** How long to wait for more messages after the first has arrived. */
  private static final Duration LINGER = Duration.ofMillis(50);

  /**
   * The stream idle timeout. It is well above the 2 s status interval, to allow for large messages.
   */
  private static final Duration MAX_SILENCE = Duration.ofSeconds(25);

  private static final Duration RELEASE_TIMEOUT = Duration.ofSeconds(3);

  private final Nodes nodes;
  private final Timeouts times;
  private final org.raftbroker.proto.Worker.Builder self;
  private final int max;
  private final List<LeasedMessage> messages = new ArrayList<>();

  // Whether the first frame has arrived. The wait time is measured from that frame.
  private boolean accepted;
  private long beganNanos;
  private Duration wait;
  private @Nullable Failover search;

  Receive(Nodes nodes, Timeouts times, String group, int max, Duration wait) {
    if (max < 1) {
      throw new IllegalArgumentException("max is " + max + "; the minimum is 1");
    }
    this.nodes = nodes;
    this.times = times;
    this.self = Worker.identity(group, max).toBuilder();
    this.max = max;
    this.wait = wait.compareTo(SHORTEST_WAIT) < 0 ? SHORTEST_WAIT : wait;
  }

  List<LeasedMessage> run() throws InterruptedException {
    try {
      while (!isDone()) {
        String node = nodes.current();
        try {
          receiveAt(node, search().share(0));
        } catch (BrokerClientException failure) {
          nodes.report(ClientEvent.broken(METHOD, failure));
          if (!messages.isEmpty()) {
            break;
          }
          if (!failure.isOutage() && !failure.wantsPause()) {
            throw failure;
          }
          TimeUnit.NANOSECONDS.sleep(search().next(failure).toNanos());
        }
      }
      return messages;
    } catch (InterruptedException e) {
      messages.clear();
      throw e;
    } finally {
      if (accepted && messages.size() < max) {
        releaseUnread();
      }
    }
  }

  private Failover search() {
    if (search == null) {
      search = new Failover(nodes, times);
    }
    return search;
  }

  private boolean isDone() {
    return messages.size() >= max || (accepted && left().compareTo(Duration.ZERO) <= 0);
  }

  private Duration left() {
    return wait.minusNanos(System.nanoTime() - beganNanos);
  }

  private void receiveAt(String node, Duration firstFrame) throws InterruptedException {
    try (Frames frames = new Frames(node, BrokerGrpc.getReceiveMethod(), nextSelf())) {
      for (Duration limit = firstFrame; !isDone(); limit = MAX_SILENCE) {
        ConsumeResponse frame =
            frames.next(accepted && left().compareTo(limit) < 0 ? left() : limit);
        if (frame != null) {
          nodes.report(ClientEvent.frame(METHOD, node, frame.getBatchesCount()));
          take(frame);
        } else if (!isDone()) {
          throw BrokerClientException.timeout("request to " + node + " timed out", node);
        }
      }
    }
  }

  private void take(ConsumeResponse frame) {
    search = null;
    boolean first = messages.isEmpty() && frame.getBatchesCount() > 0;
    if (first || !accepted) {
      beganNanos = System.nanoTime();
      wait = first ? LINGER : wait;
    }
    accepted = true;
    frame.getBatchesList().forEach(batch -> messages.addAll(batch.getMessagesList()));
  }

  /**
   * Releases the messages that were in flight when the call ended, by opening a new stream for the
   * session. To avoid receiving more messages, the new stream either declares no free capacity or
   * drains and closes.
   */
  private void releaseUnread() throws InterruptedException {
    String node = nodes.current();
    messages.forEach(message -> self.addHeld(message.getLease()));
    self.setConcurrency(messages.size());
    var leave = ConsumeRequest.newBuilder().setWorker(self).setDrain(true).build();
    try (Frames frames =
        messages.isEmpty()
            ? new Frames(node, BrokerGrpc.getConsumeMethod(), leave)
            : new Frames(node, BrokerGrpc.getReceiveMethod(), self.build())) {
      long end = System.nanoTime() + RELEASE_TIMEOUT.toNanos();
      ConsumeResponse frame;
      do {
        frame = frames.next(Duration.ofNanos(end - System.nanoTime()));
      } while (frame != null && messages.isEmpty());
    } catch (BrokerClientException ended) {
      // If the release failed, the leases simply expire.
    }
  }

  private org.raftbroker.proto.Worker nextSelf() {
    org.raftbroker.proto.Worker next = self.build();
    self.setReconnects(next.getReconnects() + 1);
    return next;
  }

  /**
   * The response stream of one request. It needs no flow control, because the requested concurrency
   * limits how much the node sends.
   */
  private final class Frames extends ClientCall.Listener<ConsumeResponse> implements AutoCloseable {
    private final String node;
    private final ClientCall<?, ConsumeResponse> call;

    // Holds frames, followed by a terminal exception.
    private final BlockingQueue<Object> events = new LinkedBlockingQueue<>();

    <Q> Frames(String node, MethodDescriptor<Q, ConsumeResponse> method, Q request) {
      ClientCall<Q, ConsumeResponse> started =
          nodes.channel(node).newCall(method, CallOptions.DEFAULT);
      this.node = node;
      this.call = started;
      started.start(this, new Metadata());
      started.request(Integer.MAX_VALUE);
      started.sendMessage(request);
      started.halfClose();
    }

    /** Returns the next frame, or null on timeout. Throws if the call has terminated. */
    @Nullable ConsumeResponse next(Duration limit) throws InterruptedException {
      Object event = events.poll(limit.toNanos(), TimeUnit.NANOSECONDS);
      if (event instanceof BrokerClientException end) {
        throw end;
      }
      return (ConsumeResponse) event;
    }

    @Override
    public void onMessage(ConsumeResponse frame) {
      events.add(frame);
    }

    @Override
    public void onClose(Status status, Metadata trailers) {
      Status why =
          status.isOk() ? Status.UNAVAILABLE.withDescription("the node ended the stream") : status;
      events.add(BrokerClientException.of(why.asRuntimeException(trailers), node));
    }

    @Override
    public void close() {
      call.cancel("the caller is no longer waiting", null);
    }
  }
}
