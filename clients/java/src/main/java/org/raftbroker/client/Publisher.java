package org.raftbroker.client;

import com.google.protobuf.ByteString;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;
import org.raftbroker.proto.PublishRequest;

/**
 * A stream of publishes; the fastest way to publish. Messages published while a frame is being sent
 * travel together in the next frame, so batches form without a delay.
 *
 * <p>Every message has an idempotency key: its own or a generated one. If a node fails, all
 * unanswered messages are sent to the next node, in order, and are still published exactly once.
 * Messages of one subject get their ids in the order of the calls. The exception is a message that
 * a node refuses for the moment ({@code TOO_MANY_PENDING}): it is sent again after the accepted
 * ones.
 *
 * <p>Thread-safe.
 */
public final class Publisher implements AutoCloseable {
  private static final int MAX_UNANSWERED = 10_000;
  private static final long MAX_UNANSWERED_BYTES = 16L * 1024 * 1024;

  private final PublishStream stream;
  private final Times times;
  private final Callbacks callbacks;
  private final UnaryOperator<PublishRequest> inject;
  private final Consumer<Publisher> onClose;
  private final OwnKeys keys = new OwnKeys();

  // Guarded by this.
  // The callers' futures, from the oldest one that may be incomplete.
  private final Deque<CompletableFuture<Long>> ids = new ArrayDeque<>();
  private int unanswered;
  private long unansweredBytes;
  private boolean closed;

  Publisher(
      Nodes nodes,
      ScheduledExecutorService thread,
      Times times,
      Callbacks callbacks,
      UnaryOperator<PublishRequest> inject,
      Consumer<Publisher> onClose) {
    this.stream = new PublishStream(nodes, thread, times.attemptTimeout());
    this.times = times;
    this.callbacks = callbacks;
    this.inject = inject;
    this.onClose = onClose;
  }

  /** Publishes a message with this body; see {@link #publish(PublishRequest)}. */
  public CompletableFuture<Long> publish(String subject, ByteString body)
      throws InterruptedException {
    return publish(PublishRequest.newBuilder().setSubject(subject).setBody(body).build());
  }

  /**
   * Publishes one message. Blocks while 10,000 messages or 16 MiB are unanswered.
   *
   * @return the message's id; fails with {@link BrokerClientException} if a node refuses the
   *     message or none answers in time. Without an answer, the message may or may not have been
   *     published
   * @throws IllegalArgumentException if a text of the message has a lone surrogate
   */
  public CompletableFuture<Long> publish(PublishRequest message) throws InterruptedException {
    PublishRequest request = Texts.checked(inject.apply(message));
    synchronized (this) {
      long bytes = message.getBody().size();
      while (!closed
          && unanswered > 0
          && (unanswered >= MAX_UNANSWERED || unansweredBytes + bytes > MAX_UNANSWERED_BYTES)) {
        wait();
      }
      if (closed) {
        throw new IllegalStateException("the publisher is closed");
      }
      PendingPublish pending = new PendingPublish(keys.keyed(request), System.nanoTime(), times);
      unanswered++;
      unansweredBytes += bytes;
      var unused = pending.id().whenComplete((id, failure) -> answered(pending));
      CompletableFuture<Long> id = callbacks.handOver(pending.id());
      while (!ids.isEmpty() && ids.peek().isDone()) {
        ids.remove();
      }
      ids.add(id);
      // Under the lock, so that messages are sent in the order of the calls.
      stream.send(pending);
      return id;
    }
  }

  /** Waits until all messages published so far are answered or have failed. */
  public void flush() throws InterruptedException {
    awaitAnswers(Long.MAX_VALUE);
  }

  private void awaitAnswers(long nanos) throws InterruptedException {
    CompletableFuture<?>[] open;
    synchronized (this) {
      open = ids.toArray(CompletableFuture<?>[]::new);
    }
    CountDownLatch answered = new CountDownLatch(1);
    var unused = CompletableFuture.allOf(open).whenComplete((all, failure) -> answered.countDown());
    var unusedInTime = answered.await(nanos, TimeUnit.NANOSECONDS);
  }

  /** Refuses new messages, and waits for unanswered ones for at most the timeout. */
  @Override
  public void close() {
    refuseNewMessages();
    try {
      awaitAnswers(times.timeout().toNanos());
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    stream.close();
    onClose.accept(this);
  }

  /** Ends the stream at once. Unanswered messages fail. */
  void abort() {
    refuseNewMessages();
    stream.close();
  }

  private synchronized void refuseNewMessages() {
    closed = true;
    notifyAll();
  }

  private synchronized void answered(PendingPublish pending) {
    unanswered--;
    unansweredBytes -= pending.bodyBytes();
    notifyAll();
  }
}
