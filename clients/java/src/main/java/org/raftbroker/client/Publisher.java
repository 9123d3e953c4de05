package org.raftbroker.client;

import com.google.protobuf.ByteString;
import java.time.Duration;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;
import org.raftbroker.client.internal.Message;
import org.raftbroker.proto.PublishRequest;

/**
 * A streaming publisher, like the one behind {@link BrokerClient#publish}, that can be flushed and
 * closed separately. Messages published while a frame is being sent are batched into the next
 * frame, so batching adds no delay.
 *
 * <p>An idempotency key is generated for each message that has none. If a node fails, all in-flight
 * messages are resent to the next node in order, and are still published exactly once. Within a
 * subject, IDs are assigned in call order, also if messages are temporarily rejected with {@code
 * RESOURCE_EXHAUSTED}. A message that times out is never stored after a later message, and does not
 * affect later messages, unless {@link #stopOnTimeout} is set. Timeouts do not run while a rate
 * limit or a slow link slows the publisher down.
 *
 * <p>Thread-safe.
 */
public final class Publisher implements AutoCloseable {
  private static final long WINDOW_BYTES = 10 << 20;

  /** Fits the highest configurable body size limit, and headers. More would break the stream. */
  private static final int MAX_MESSAGE_BYTES = (8 << 20) + (64 << 10);

  /** The number of publishes after which completed futures are released. */
  private static final int PRUNE_INTERVAL = 1024;

  private final PublishStream stream;
  private final Timeouts times;
  private final Callbacks callbacks;
  private final UnaryOperator<PublishRequest> inject;
  private final Consumer<Publisher> onClose;
  private final IdempotencyKeyGenerator keys = new IdempotencyKeyGenerator(InstantSource.system());
  private final UnreadFailures failures = new UnreadFailures();

  // The futures returned to callers that may still be incomplete. Guarded by this.
  private final List<CompletableFuture<Long>> ids = new ArrayList<>();

  private final Map<String, Long> callBytesBySubject = new HashMap<>();
  private long pendingBytes;
  private long calls;
  private boolean closed;

  Publisher(
      Nodes nodes,
      ScheduledExecutorService thread,
      Timeouts times,
      Callbacks callbacks,
      UnaryOperator<PublishRequest> inject,
      Consumer<Publisher> onClose) {
    this.stream = new PublishStream(nodes, thread, times);
    this.times = times;
    this.callbacks = callbacks;
    this.inject = inject;
    this.onClose = onClose;
  }

  /**
   * Makes the publisher stop permanently once a message has run out of time for retries. Later
   * messages then fail with the same error instead of overtaking that message, so the application
   * can publish all failed messages again in their original order.
   *
   * @return this publisher
   */
  public Publisher stopOnTimeout() {
    stream.stopOnTimeout();
    return this;
  }

  /** Publishes a message with the given body; see {@link #publish(PublishRequest)}. */
  public CompletableFuture<Long> publish(String subject, ByteString body)
      throws InterruptedException {
    return publish(PublishRequest.newBuilder().setSubject(subject).setBody(body).build());
  }

  /**
   * Publishes a message. Blocks while 10 MiB or 20,480 messages are unfinished.
   *
   * @return a future for the message ID. It fails with {@link BrokerClientException} if a node
   *     rejects the message or no node responds in time. If there was no response, the message may
   *     or may not have been published
   * @throws IllegalArgumentException if a string in the message contains an unpaired surrogate
   */
  public CompletableFuture<Long> publish(PublishRequest message) throws InterruptedException {
    return enqueue(Texts.checked(inject.apply(message)), true, times);
  }

  /** Implements {@link BrokerClient#publish}, whose future also reports interrupts and closing. */
  CompletableFuture<Long> publish(PublishRequest message, Timeouts within) {
    PublishRequest request = Texts.checked(inject.apply(message));
    try {
      return enqueue(request, false, within);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return notSent(request, "the thread was interrupted");
    } catch (IllegalStateException e) {
      return notSent(request, "the client is closed");
    }
  }

  private CompletableFuture<Long> notSent(PublishRequest request, String why) {
    CompletableFuture<Long> id = failures.new Receipt();
    id.completeExceptionally(
        BrokerClientException.withPrefix(
            "not published to " + Message.subjectOf(request),
            BrokerClientException.cancelled(why, "")));
    return id;
  }

  /** A call's timeout includes the wait for room, and a streamed message's timeout does not. */
  private CompletableFuture<Long> enqueue(
      PublishRequest request, boolean isStreamed, Timeouts within) throws InterruptedException {
    long start = PublishStream.now();
    String subject = Message.subjectOf(request);
    synchronized (this) {
      // Independent callers share a client. A subject's own calls therefore count twice, so that a
      // paused subject leaves room for the others.
      while (!closed
          && pendingBytes + callBytesBySubject.getOrDefault(subject, 0L) >= WINDOW_BYTES) {
        long left =
            isStreamed ? Long.MAX_VALUE : start + within.timeout().toMillis() - PublishStream.now();
        if (left <= 0) {
          break; // the sender fails a late message without sending it
        }
        wait(left);
      }
      if (closed) {
        throw new IllegalStateException("the publisher is closed");
      }
      return add(
          stream
          .new Pending(
              keys.keyed(request), isStreamed, isStreamed ? PublishStream.now() : start, within));
    }
  }

  private synchronized CompletableFuture<Long> add(PublishStream.Pending pending) {
    charge(pending, pending.bytes);
    var _ = pending.id.whenComplete((id, failure) -> onFinished(pending));
    CompletableFuture<Long> id = callbacks.handOver(pending.id, failures.new Receipt());
    if (++calls % PRUNE_INTERVAL == 0) {
      ids.removeIf(CompletableFuture::isDone);
    }
    ids.add(id);
    if (pending.bytes > MAX_MESSAGE_BYTES) {
      pending.id.completeExceptionally(
          BrokerClientException.tooLarge(pending.subject, pending.bytes));
    } else {
      stream.send(pending); // under the lock, so that messages are sent in call order
    }
    return id;
  }

  /**
   * Blocks until all messages published so far have been acknowledged or have failed.
   *
   * @throws BrokerClientException with the count and the first error, if messages have failed whose
   *     futures were not read with {@code get}, {@code join} or a dependent stage. Each failure is
   *     reported once
   */
  public void flush() throws InterruptedException {
    awaitResponses(Long.MAX_VALUE);
    failures.report();
  }

  private void awaitResponses(long nanos) throws InterruptedException {
    CompletableFuture<?>[] open;
    synchronized (this) {
      ids.removeIf(CompletableFuture::isDone);
      open = ids.toArray(CompletableFuture<?>[]::new);
    }
    CountDownLatch responded = new CountDownLatch(1);
    var _ = CompletableFuture.allOf(open).whenComplete((all, failure) -> responded.countDown());
    var _ = responded.await(nanos, TimeUnit.NANOSECONDS);
  }

  /**
   * Stops accepting messages and waits until each message is stored, has failed or has timed out.
   *
   * @throws BrokerClientException if there are unread failures, as in {@link #flush}
   */
  @Override
  public void close() {
    rejectNewMessages();
    awaitUnlessInterrupted(Duration.ofNanos(Long.MAX_VALUE));
    abort();
    onClose.accept(this);
    reportFailures();
  }

  /** Closes the stream immediately and fails all in-flight messages. */
  void abort() {
    rejectNewMessages();
    stream.abort();
  }

  /** Throws if there are unread failures, including those caused by {@link #abort}. */
  void reportFailures() {
    // Wait even after an interrupt, because the aborted messages fail on another thread.
    boolean wasInterrupted = Thread.interrupted();
    awaitUnlessInterrupted(times.attemptTimeout());
    if (wasInterrupted) {
      Thread.currentThread().interrupt();
    }
    failures.report();
  }

  private void awaitUnlessInterrupted(Duration limit) {
    try {
      awaitResponses(limit.toNanos());
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  private synchronized void rejectNewMessages() {
    closed = true;
    notifyAll();
  }

  private synchronized void charge(PublishStream.Pending pending, long bytes) {
    pendingBytes += bytes;
    if (!pending.isStreamed) {
      callBytesBySubject.merge(pending.subject, bytes, (a, b) -> a + b == 0 ? null : a + b);
    }
  }

  private synchronized void onFinished(PublishStream.Pending pending) {
    charge(pending, -pending.bytes);
    notifyAll();
    if (pending.id.isCancelled()) {
      stream.withdraw(pending);
    }
  }
}
