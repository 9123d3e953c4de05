package org.raftbroker.client;

import java.lang.System.Logger.Level;
import java.time.Instant;

/** Receives the events of a subscription, on the thread that takes its messages. */
public interface SubscriptionListener {
  /** The subscription is in place: messages published from now on are delivered. */
  default void opened(String node) {}

  /** The connection to its node broke. The subscription now searches for another node. */
  default void lost(String node, BrokerClientException why) {}

  /**
   * The subscription has resumed at a node.
   *
   * @param fromId the next id that it delivers; 0 for a pattern, which resumes from its position.
   *     Also 0 if nothing was received before the break. It then starts as it was first asked to;
   *     if that was with new messages, those published during the break are missed
   */
  default void resumed(String node, long fromId) {}

  /**
   * Reports that a disaster recovery has lost messages that this subscriber had received. The
   * subscription continues. Logs a warning by default.
   *
   * @param subject the subscription's subject or pattern
   * @param recoveryPoint messages published between this time and the recovery were lost
   */
  default void rolledBack(String subject, Instant recoveryPoint) {
    System.getLogger(Subscription.class.getName())
        .log(
            Level.WARNING,
            "history was rolled back, so messages that this subscriber received are lost:"
                + " subject={0} recovery_point={1}",
            subject,
            recoveryPoint);
  }
}
