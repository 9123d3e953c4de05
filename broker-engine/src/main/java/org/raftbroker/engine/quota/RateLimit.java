package org.raftbroker.engine.quota;

/** A publish rate. A value of 0 means that its unit is not limited. */
public record RateLimit(long messagesPerSecond, long bytesPerSecond) {
  public static final RateLimit NONE = new RateLimit(0, 0);
}
