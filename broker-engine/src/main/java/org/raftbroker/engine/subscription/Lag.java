package org.raftbroker.engine.subscription;

/** How far the slowest subscription, and all together, are behind their subjects' heads, in ids. */
public record Lag(long max, long total) {}
