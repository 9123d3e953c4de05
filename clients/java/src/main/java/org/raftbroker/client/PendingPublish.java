package org.raftbroker.client;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.PublishRequest;

/** A message or an append that is awaiting its result. */
final class PendingPublish {
  private static final int STALLED_FRACTION = 6;

  /** Added per message of an append, so that a frame stays within a node's 10,000 messages. */
  private static final int APPENDED_BYTES = 64;

  final PublishRequest request;
  final long callOrder;
  final Timeouts times;
  final CompletableFuture<Long> id = new CompletableFuture<>();

  // Confined to the client thread.
  @Nullable BrokerClientException lastRejection;
  int rejections;
  long turn; // the position in the send order, which follows the call order within a subject
  int doubts; // the attempts that may have stored the message
  int brokenStreams; // the streams that broke although they began with this message

  private long startNanos;

  PendingPublish(PublishRequest request, long callOrder, long startNanos, Timeouts times) {
    this.request = request;
    this.callOrder = callOrder;
    this.startNanos = startNanos;
    this.times = times;
  }

  static String subjectOf(PublishRequest request) {
    return request.hasAppend() ? request.getAppend().getSubject() : request.getSubject();
  }

  String subject() {
    return subjectOf(request);
  }

  int bytes() {
    return request.getSerializedSize() + APPENDED_BYTES * request.getAppend().getMessagesCount();
  }

  /**
   * Fails the message with an error that describes all attempts. Returns false if it was finished.
   */
  boolean fail(BrokerClientException last) {
    // Nodes before 1.4 see an append as a message without a subject.
    boolean isUnsupported =
        !request.getAppend().getSubject().isEmpty()
            && last.description().startsWith("subject is empty");
    BrokerClientException why =
        isUnsupported ? BrokerClientException.outdated("append", last.node()) : last;
    return id.completeExceptionally(doubts > 0 ? why.inDoubt() : why);
  }

  /**
   * Returns whether the message has waited longer than a brief outage, such as an election, lasts.
   */
  boolean isStalledAt(long nanos) {
    return nanos - startNanos >= times.timeout().toNanos() / STALLED_FRACTION;
  }

  void restartTimeout(long nowNanos) {
    startNanos = nowNanos;
  }

  /** Returns how long a node may delay a call, which keeps a tenth of its time for the response. */
  int maxWaitMillis(long nowNanos) {
    long leftMillis =
        TimeUnit.NANOSECONDS.toMillis(times.timeout().toNanos() - (nowNanos - startNanos));
    return (int) Math.min(Math.max(1, leftMillis / 10 * 9), Integer.MAX_VALUE);
  }

  boolean isLateAt(long nanos) {
    return nanos - startNanos >= times.timeout().toNanos();
  }

  boolean canRetryAt(long nanos) {
    return !isLateAt(nanos) && nanos - startNanos < times.retryFor().toNanos();
  }
}
