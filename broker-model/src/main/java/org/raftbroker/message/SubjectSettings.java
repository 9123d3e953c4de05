package org.raftbroker.message;

import org.raftbroker.proto.log.LogSettings;

/**
 * Per-subject settings, which apply in addition to the node-wide limits. A value of 0 means unset.
 *
 * @param defaultExpirationSeconds the lifetime of messages that specify no expiration
 * @param maxBodyBytes maximum body size; larger messages are rejected
 * @param maxMessages maximum number of retained messages; the oldest are removed first
 * @param maxAgeSeconds maximum message age; older messages are removed
 * @param maxBytes approximate maximum total size of the retained messages
 */
public record SubjectSettings(
    int defaultExpirationSeconds,
    int maxBodyBytes,
    long maxMessages,
    int maxAgeSeconds,
    long maxBytes) {
  public static final SubjectSettings DEFAULT = new SubjectSettings(0, 0, 0, 0, 0);

  /** Returns these settings, with unset values taken from {@code other}. */
  public SubjectSettings orElse(SubjectSettings other) {
    return new SubjectSettings(
        defaultExpirationSeconds == 0 ? other.defaultExpirationSeconds : defaultExpirationSeconds,
        maxBodyBytes == 0 ? other.maxBodyBytes : maxBodyBytes,
        maxMessages == 0 ? other.maxMessages : maxMessages,
        maxAgeSeconds == 0 ? other.maxAgeSeconds : maxAgeSeconds,
        maxBytes == 0 ? other.maxBytes : maxBytes);
  }

  /**
   * Returns a message's effective lifetime in seconds, given the lifetime that the publisher
   * requested. A result of 0 means unlimited.
   */
  public int expirationSeconds(int requested) {
    return requested == 0 ? defaultExpirationSeconds : requested;
  }

  public LogSettings toProto() {
    return LogSettings.newBuilder()
        .setDefaultExpirationSeconds(defaultExpirationSeconds)
        .setMaxBodyBytes(maxBodyBytes)
        .setMaxMessages(maxMessages)
        .setMaxAgeSeconds(maxAgeSeconds)
        .setMaxBytes(maxBytes)
        .build();
  }
}
