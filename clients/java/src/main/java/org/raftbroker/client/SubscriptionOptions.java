package org.raftbroker.client;

import java.time.Duration;

/**
 * The options for a subscription.
 *
 * @param subject a subject, or a pattern such as {@code orders.>}
 * @param progress whether {@link Subscription#next} also returns progress frames. A progress frame
 *     indicates that all messages up to the subject's highest ID have been delivered, and arrives
 *     at least every 10 s
 * @param resumeFor how long to try to reconnect after a disconnect; if zero, a disconnect ends the
 *     subscription
 */
public record SubscriptionOptions(
    String subject,
    StartAt start,
    boolean progress,
    Duration resumeFor,
    SubscriptionListener listener) {
  private static final Duration RESUME_FOR = Duration.ofMinutes(5);

  /**
   * Returns the default options: new messages only, no progress frames, and a resume timeout of 5
   * minutes.
   */
  public static SubscriptionOptions of(String subject) {
    return new SubscriptionOptions(
        subject, StartAt.newMessages(), false, RESUME_FOR, new SubscriptionListener() {});
  }

  /** Returns a copy with the given start position. */
  public SubscriptionOptions startingAt(StartAt other) {
    return new SubscriptionOptions(subject, other, progress, resumeFor, listener);
  }

  /** Returns a copy with progress frames enabled. */
  public SubscriptionOptions withProgress() {
    return new SubscriptionOptions(subject, start, true, resumeFor, listener);
  }

  /** Returns a copy with the given resume timeout. */
  public SubscriptionOptions resumingFor(Duration other) {
    return new SubscriptionOptions(subject, start, progress, other, listener);
  }

  /** Returns a copy with the given listener. */
  public SubscriptionOptions listenedToBy(SubscriptionListener other) {
    return new SubscriptionOptions(subject, start, progress, resumeFor, other);
  }
}
