package org.raftbroker.client;

import com.google.protobuf.ByteString;
import io.grpc.StatusRuntimeException;
import java.time.Duration;
import java.time.Instant;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.MessageBatch;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.SubscribeRequest;

/**
 * Delivers a subject's messages one at a time, in ID order. If its node fails, the subscription
 * resumes on the next node after the last ID received, so no message is lost or duplicated.
 * Messages are requested only as they are consumed, so a slow reader does not increase memory usage
 * on the client or the server.
 *
 * <p>A pattern subscription delivers the messages of all matching subjects, in ID order per
 * subject, and resumes after the last position received.
 *
 * <p>Only one thread may call {@link #next}. Any thread may close the subscription.
 */
public final class Subscription implements AutoCloseable {
  private static final String METHOD = "SubscribeBatches";

  private final Nodes nodes;
  private final SubscriptionOptions options;
  private final Timeouts times;
  private final @Nullable ReadOptions read; // null unless the subscription ends at the head
  private long nextId;
  private ByteString position = ByteString.EMPTY;
  // See SubscribeRequest.last_received_millis.
  private long lastReceivedMillis;
  private String node = "";
  private boolean hasJustResumed;
  private boolean hasCaughtUp;
  private volatile @Nullable MessageStream stream;
  private volatile boolean closed;

  Subscription(
      Nodes nodes, SubscriptionOptions options, Timeouts times, @Nullable ReadOptions read) {
    this.nodes = nodes;
    this.options = options;
    this.times = times;
    this.read = read;
  }

  /**
   * Subscribes on the first node that accepts the request. All messages published after this method
   * returns are delivered.
   */
  void open() throws InterruptedException {
    connect(times);
    options.listener().opened(node);
  }

  /** Returns whether {@link #next} would return without blocking. */
  public boolean ready() {
    MessageStream current = stream;
    return current != null && current.ready();
  }

  /**
   * Blocks until it can return the next message, broadcast (with ID 0) or, if requested, progress
   * frame.
   *
   * @throws BrokerClientException if the subscription is rejected, if no node accepts it in time
   *     after a disconnect, or if it was closed ({@code CANCELLED})
   */
  public MessageResponse next() throws InterruptedException {
    while (true) {
      MessageStream current = stream;
      if (current == null || closed) {
        throw closed();
      }
      try {
        MessageResponse frame = current.take();
        if (hasJustResumed && frame.hasProgress() && frame.getProgress().getHeadId() < nextId - 1) {
          options
              .listener()
              .headBehind(options.subject(), frame.getProgress().getHeadId(), nextId - 1);
        }
        hasJustResumed = false;
        advance(frame);
        if (frame.getProgress().getCaughtUp() && !hasCaughtUp) {
          hasCaughtUp = true;
          options.listener().caughtUp();
        }
        if (frame.getProgress().hasRollback()) {
          lastReceivedMillis = frame.getProgress().getRollback().getRecoveryPointMillis();
          options
              .listener()
              .rolledBack(options.subject(), Instant.ofEpochMilli(lastReceivedMillis));
        } else if (!frame.hasProgress() || options.progress()) {
          return frame;
        }
      } catch (StatusRuntimeException e) {
        resume(e);
      }
    }
  }

  /** Returns the messages of a subscription that ends at the head and has progress frames. */
  Stream<MessageResponse> messages() {
    // The first frame is a placeholder, so that nothing is read before the caller asks for it.
    return Stream.iterate(
            MessageResponse.getDefaultInstance(),
            frame -> !frame.hasProgress(),
            previous -> nextUntilCaughtUp())
        .skip(1)
        .onClose(this::close);
  }

  private MessageResponse nextUntilCaughtUp() {
    try {
      MessageResponse frame = next();
      while (frame.getProgress().getCatchingUp()) {
        frame = next();
      }
      if (frame.hasProgress()) {
        close();
        if (!hasCaughtUp) {
          throw BrokerClientException.outdated("read", "1.4", node);
        }
        Objects.requireNonNull(read).onEnd().accept(frame.getProgress().getHeadId());
      }
      return frame;
    } catch (InterruptedException e) {
      close();
      Thread.currentThread().interrupt();
      throw BrokerClientException.cancelled("the thread was interrupted", node);
    }
  }

  @Override
  public void close() {
    closed = true;
    MessageStream current = stream;
    if (current != null) {
      current.close();
    }
  }

  private void advance(MessageResponse frame) {
    if (!frame.getPosition().isEmpty()) {
      position = frame.getPosition();
    } else if (frame.getId() != 0) {
      nextId = frame.getId() + 1;
      lastReceivedMillis = frame.getPublishedAtMillis();
    } else if (frame.hasProgress()
        && lastReceivedMillis == 0
        && options.start().equals(StartAt.newMessages())) {
      // Resolve the "new messages" start position to an ID, so that a reconnect does not skip
      // messages. Other start positions are stable. Once a message has been received, its ID must
      // remain the resume point, because rollback detection uses it.
      nextId = Math.max(nextId, frame.getProgress().getHeadId() + 1);
    }
  }

  private void report(MessageBatch batch) {
    long messages = batch.getMessagesList().stream().filter(frame -> !frame.hasProgress()).count();
    nodes.report(ClientEvent.frame(METHOD, node, (int) messages));
  }

  private void resume(StatusRuntimeException broken) throws InterruptedException {
    if (closed) {
      throw closed();
    }
    BrokerClientException failure = BrokerClientException.of(broken, node);
    nodes.report(ClientEvent.broken(METHOD, failure));
    boolean ended = broken.getStatus().isOk(); // a node may close a stream without an error
    if (options.resumeFor().isZero()
        || !(ended || failure.isOutage() || new RetryRounds(nodes).isSafeToRetry(failure))) {
      throw failure;
    }
    options.listener().lost(node, failure);
    nodes.failed(node);
    connect(times.resumingFor(options.resumeFor()));
    hasJustResumed = true;
    options.listener().resumed(node, nextId);
  }

  private void connect(Timeouts within) throws InterruptedException {
    Failover search = new Failover(nodes, within);
    while (true) {
      String candidate = nodes.current();
      try {
        openAt(candidate, search.share(0));
        return;
      } catch (StatusRuntimeException e) {
        BrokerClientException failure = BrokerClientException.of(e, candidate);
        nodes.report(ClientEvent.broken(METHOD, failure));
        if (closed || !(failure.isOutage() || search.isSafeToRetry(failure))) {
          throw failure;
        }
        TimeUnit.NANOSECONDS.sleep(search.next(failure).toNanos());
      }
    }
  }

  private void openAt(String candidate, Duration share) throws InterruptedException {
    // Always request progress frames, which provide a resume position before the first message
    // arrives.
    SubscribeRequest from = start().request();
    SubscribeRequest.Builder request =
        from.toBuilder()
            .setSubject(options.subject())
            .setProgress(true)
            .setEndAtHead(read != null)
            .setSkipRemoved(read != null && read.skipsRemoved());
    if (from.hasFromId() && (nextId > 0 || lastReceivedMillis > 0)) {
      request.setLastReceivedMillis(lastReceivedMillis);
    }
    MessageStream opened =
        MessageStream.open(nodes.channel(candidate), request.build(), this::report);
    try {
      opened.awaitInPlace(share);
    } catch (StatusRuntimeException | InterruptedException e) {
      opened.close();
      throw e;
    }
    node = candidate;
    nodes.report(ClientEvent.frame(METHOD, node, 0));
    stream = opened;
    if (closed) {
      opened.close();
    }
  }

  private StartAt start() {
    if (!position.isEmpty()) {
      return StartAt.position(position);
    }
    return nextId > 0 ? StartAt.id(nextId) : options.start();
  }

  private BrokerClientException closed() {
    return BrokerClientException.cancelled("the subscription is closed", node);
  }
}
