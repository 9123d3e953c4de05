package org.raftbroker.engine.subscription;

/** The maximum and total lag of subscriptions behind their subjects' heads, in IDs. */
public record Lag(long max, long total) {}
