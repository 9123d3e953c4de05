package org.raftbroker.client;

import java.time.Duration;

/**
 * What to subscribe to, and how.
 *
 * @param subject a subject, or a pattern such as {@code orders.>}
 * @param progress whether {@link Subscription#next} also returns progress frames. A progress frame
 *     says that everything up to the head has been delivered; one arrives at least every 10 s
 * @param resumeFor how long to search for a node after a break; zero: the subscription ends with
 *     the break
 */
public record SubscriptionOptions(
    String subject,
    StartAt start,
    boolean progress,
    Duration resumeFor,
    SubscriptionListener listener) {
  private static final Duration RESUME_FOR = Duration.ofMinutes(5);

  /** Returns options for new messages, without progress, and with 5 minutes to resume. */
  public static SubscriptionOptions of(String subject) {
    return new SubscriptionOptions(
        subject, StartAt.newMessages(), false, RESUME_FOR, new SubscriptionListener() {});
  }

  /** Returns a copy with another start. */
  public SubscriptionOptions startingAt(StartAt other) {
    return new SubscriptionOptions(subject, other, progress, resumeFor, listener);
  }

  /** Returns a copy with progress frames. */
  public SubscriptionOptions withProgress() {
    return new SubscriptionOptions(subject, start, true, resumeFor, listener);
  }

  /** Returns a copy with another limit for resuming. */
  public SubscriptionOptions resumingFor(Duration other) {
    return new SubscriptionOptions(subject, start, progress, other, listener);
  }

  /** Returns a copy with this listener. */
  public SubscriptionOptions listenedToBy(SubscriptionListener other) {
    return new SubscriptionOptions(subject, start, progress, resumeFor, other);
  }
}
