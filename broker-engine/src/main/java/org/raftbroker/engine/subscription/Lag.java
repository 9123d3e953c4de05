package org.raftbroker.engine.subscription;

/**
 * The maximum and total subscription lag, measured as the number of IDs behind the subject's head.
 */
public record Lag(long max, long total) {}
