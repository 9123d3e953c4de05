package org.raftbroker.engine.subscription;

import java.time.InstantSource;

/** What all subscriptions of a node share. */
record DeliveryContext(
    ReadThreads reads, int maxReadBytes, InstantSource clock, DeliveryObserver observer) {}
