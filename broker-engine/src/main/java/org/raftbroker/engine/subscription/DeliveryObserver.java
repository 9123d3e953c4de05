package org.raftbroker.engine.subscription;

/** Observes deliveries for metrics. Called on outbound executors; must not block. */
public interface DeliveryObserver {
  /** A run of messages was handed to the transport of one subscription. */
  void onDelivered(int messages, long frameBytes);
}
