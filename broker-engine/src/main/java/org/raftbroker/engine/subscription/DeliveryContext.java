package org.raftbroker.engine.subscription;

import java.time.InstantSource;

/** Dependencies shared by all subscriptions on a node. */
record DeliveryContext(
    ReadThreads reads, int maxReadBytes, InstantSource clock, DeliveryObserver observer) {}
