package org.raftbroker.client;

import java.lang.System.Logger.Level;
import java.time.Instant;

/** Receives subscription lifecycle events, on the thread that reads the subscription's messages. */
public interface SubscriptionListener {
  /**
   * Called when the subscription is established. All messages published from now on are delivered.
   */
  default void opened(String node) {}

  /**
   * Called once, when the subscription has delivered every message that was acknowledged before it
   * began. Requires release 1.4 on the node.
   */
  default void caughtUp() {}

  /**
   * Called when the connection to the node is lost. The subscription then tries to fail over to
   * another node.
   */
  default void lost(String node, BrokerClientException why) {}

  /**
   * Called when the subscription has resumed on a node.
   *
   * @param fromId the next ID to be delivered, or 0 for a pattern subscription, which resumes from
   *     its position. Also 0 if nothing was received before the disconnect. In that case, the
   *     subscription uses its original start position; if it requested only new messages, it misses
   *     those published while it was disconnected
   */
  default void resumed(String node, long fromId) {}

  /**
   * Called when a disaster recovery has lost messages that this subscriber had received. The
   * subscription continues. Logs a warning by default.
   *
   * @param subject the subscription's subject or pattern
   * @param recoveryPoint the time to which the cluster was recovered; messages published between
   *     this time and the recovery were lost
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

  /**
   * Called when the subscription has resumed on a node whose head is below an ID that the
   * subscriber has already passed. Either the node lags, or the cluster was replaced and its
   * messages up to {@code position} are skipped. Logs a warning by default.
   */
  default void headBehind(String subject, long headId, long position) {
    System.getLogger(Subscription.class.getName())
        .log(
            Level.WARNING,
            "the head of %s is %s, so messages up to this subscriber's position %s are skipped;"
                    .formatted(subject, headId, position)
                + " subscribe again if the cluster was replaced");
  }
}
