package org.raftbroker.client;

import com.google.protobuf.ByteString;
import java.util.concurrent.CompletableFuture;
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
  private final UnaryOperator<PublishRequest> inject;
  private final Consumer<Publisher> onClose;
  private final OwnKeys keys = new OwnKeys();

  // Guarded by this.
  private int unanswered;
  private long unansweredBytes;
  private boolean closed;

  Publisher(
      Nodes nodes,
      ScheduledExecutorService thread,
      Times times,
      UnaryOperator<PublishRequest> inject,
      Consumer<Publisher> onClose) {
    this.stream = new PublishStream(nodes, thread, times.attemptTimeout());
    this.times = times;
    this.inject = inject;
    this.onClose = onClose;
  }

  /** Publishes a message with this body; see {@link #publish(PublishRequest)}. */
  public CompletableFuture<Long> publish(String subject, ByteString body)
      throws InterruptedException {
    return publish(PublishRequest.newBuilder().setSubject(subject).setBody(body).build());
  }

  /**
   * Publishes one message. Blocks while 10,000 messages or 16 MiB are unanswered. Therefore, do not
   * call it from a callback of an earlier message's future, unless the callback has its own
   * executor.
   *
   * @return the message's id; fails with {@link BrokerClientException} if a node refuses the
   *     message or none answers in time. Without an answer, the message may or may not have been
   *     published
   */
  public CompletableFuture<Long> publish(PublishRequest message) throws InterruptedException {
    PublishRequest request = inject.apply(message);
    PendingPublish pending;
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
      pending = new PendingPublish(keys.keyed(request), System.nanoTime(), times);
      unanswered++;
      unansweredBytes += bytes;
      // Under the lock, so that messages are sent in the order of the calls.
      stream.send(pending);
    }
    var unused = pending.id().whenComplete((id, failure) -> answered(pending));
    return pending.id();
  }

  /** Waits until all messages published so far are answered or have failed. */
  public synchronized void flush() throws InterruptedException {
    while (unanswered > 0) {
      wait();
    }
  }

  /** Refuses new messages, and waits for unanswered ones for at most the timeout. */
  @Override
  public void close() {
    boolean interrupted = false;
    synchronized (this) {
      closed = true;
      notifyAll();
      long deadline = System.nanoTime() + times.timeout().toNanos();
      while (unanswered > 0 && !interrupted) {
        long left = TimeUnit.NANOSECONDS.toMillis(deadline - System.nanoTime());
        if (left <= 0) {
          break;
        }
        try {
          wait(left);
        } catch (InterruptedException e) {
          interrupted = true;
        }
      }
    }
    stream.close();
    onClose.accept(this);
    if (interrupted) {
      Thread.currentThread().interrupt();
    }
  }

  /** Ends the stream at once. Unanswered messages fail. */
  void abort() {
    synchronized (this) {
      closed = true;
      notifyAll();
    }
    stream.close();
  }

  private synchronized void answered(PendingPublish pending) {
    unanswered--;
    unansweredBytes -= pending.bodyBytes();
    notifyAll();
  }
}
