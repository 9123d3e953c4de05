package org.raftbroker.server.transport;

import java.util.concurrent.atomic.AtomicLong;
import org.raftbroker.time.FairLimiter;

/**
 * Bounds the memory of requests that wait for a rate limit. They hold no shared permit, which would
 * make other clients wait for that limit too. Instead, they keep their own publisher's further
 * requests at the sender. Thread-safe.
 */
final class ThrottleBudget {
  private final long callBytes;
  private final AtomicLong throttledBytes = new AtomicLong();

  // Counts uploads too, because they may be throttled next.
  private final FairLimiter held;

  /** Creates a part of a {@link CallBudget} of the given size. */
  ThrottleBudget(long callBytes) {
    this.callBytes = callBytes;
    this.held = FairLimiter.sharedAboveOnePermit(callBytes / 2);
  }

  /** Returns a permit that a large request must acquire before it is uploaded. */
  FairLimiter.Permit upload(String publisher, long bytes) {
    return held.permit(publisher, bytes);
  }

  /** Counts a waiting request. The returned task must run exactly once, when the wait ends. */
  Runnable hold(String publisher, long bytes) {
    FairLimiter.Permit permit = held.force(publisher, bytes);
    throttledBytes.addAndGet(bytes);
    return () -> {
      throttledBytes.addAndGet(-bytes);
      permit.release();
    };
  }

  boolean allowsReadAhead(String publisher) {
    return held.weight(publisher) < callBytes / 8 && throttledBytes.get() < callBytes / 4;
  }

  /**
   * Returns whether a request may wait. Flow control holds back neither small calls nor a
   * publisher's first upload.
   */
  boolean allowsWait(String publisher, long bytes) {
    return bytes > InboundFlow.WINDOW_BYTES
        ? throttledBytes.get() < callBytes / 8 * 5
        : held.weight(publisher) < callBytes / 2;
  }
}
