package org.raftbroker.engine.subscription;

/** Observes deliveries for metrics. Called on outbound executors; must not block. */
public interface DeliveryObserver {
  /** Called when a batch of messages has been handed to a subscription's transport. */
  void onDelivered(int messages, long frameBytes);

  /** Called on any thread with the number of subscriptions that missed a broadcast. */
  default void onBroadcastDropped(int subscriptions) {}
}
