package org.raftbroker.client;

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
}
