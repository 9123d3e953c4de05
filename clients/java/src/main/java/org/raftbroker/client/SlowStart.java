package org.raftbroker.client;

import java.time.Duration;

/**
 * Limits the bytes in flight after a broken stream, so that results arrive before a proxy can end
 * the next stream too. As in TCP (RFC 5681), the limit doubles with each round trip. Rejected
 * messages are counted separately, because they may be rejected again. Not thread-safe.
 */
final class SlowStart {
  private static final long INITIAL_BYTES = 16 * 1024;
  private static final long UNLIMITED = 1L << 40;

  /** The limit also doubles after this long without a result, which an unavailable shard delays. */
  private static final Duration STALL = Duration.ofMillis(250);

  private static final Duration LONGEST_STALL = Duration.ofSeconds(4);

  private long limit = UNLIMITED;
  private long stallNanos = STALL.toNanos();
  private boolean hasStalled;
  private long firstAttemptBytes;
  private long retryBytes;
  private long sentBytes;
  private boolean hasNewResults;
  private long widenedNanos;

  /**
   * A stream that broke after a stall may have sent too much too early, so the next stream waits
   * longer.
   */
  void restart() {
    stallNanos = hasStalled ? Math.min(4 * stallNanos, LONGEST_STALL.toNanos()) : STALL.toNanos();
    hasStalled = false;
    limit = INITIAL_BYTES;
    hasNewResults = true;
  }

  /** Returns whether a message may follow those in flight, and {@code plannedBytes} of its kind. */
  boolean allows(PendingPublish message, long plannedBytes) {
    long used = plannedBytes + (message.rejections > 0 ? retryBytes : firstAttemptBytes);
    return used == 0 || used + message.bytes() <= limit;
  }

  /** Returns whether a large message is in flight that the limit admits only alone. */
  boolean isExceeded() {
    return firstAttemptBytes > limit;
  }

  /** Returns whether the stream has carried little besides this message. */
  boolean hasSentOnly(PendingPublish message) {
    return sentBytes <= message.bytes() + INITIAL_BYTES;
  }

  void onSent(PendingPublish message) {
    sentBytes += message.bytes();
    count(message, message.bytes());
  }

  void onResult(PendingPublish message) {
    count(message, -message.bytes());
    limit += message.bytes();
    hasNewResults = true;
  }

  void onStreamEnded() {
    sentBytes = 0;
    firstAttemptBytes = 0;
    retryBytes = 0;
  }

  void onTick(long nowNanos) {
    if (hasNewResults || firstAttemptBytes + retryBytes == 0) {
      hasNewResults = false;
      widenedNanos = nowNanos;
    } else if (nowNanos - widenedNanos >= stallNanos) {
      hasStalled |= 2 * (firstAttemptBytes + retryBytes) > limit;
      limit = Math.min(2 * limit, UNLIMITED);
      widenedNanos = nowNanos;
    }
  }

  private void count(PendingPublish message, int bytes) {
    if (message.rejections > 0) {
      retryBytes += bytes;
    } else {
      firstAttemptBytes += bytes;
    }
  }
}
