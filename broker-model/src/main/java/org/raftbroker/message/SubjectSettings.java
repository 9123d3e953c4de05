package org.raftbroker.message;

/**
 * Per-subject settings, which apply in addition to the node-wide limits. A value of 0 means unset.
 *
 * @param defaultExpirationSeconds for messages without an expiration of their own
 * @param maxBodyBytes longer bodies are rejected
 * @param maxMessages only this many of the newest messages are kept
 * @param maxAgeSeconds older messages are removed
 * @param maxBytes only the newest messages are kept, up to about this many bytes in total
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

  /** Returns a message's lifetime in seconds, given its publisher's request; 0 means unlimited. */
  public int expirationSeconds(int requested) {
    return requested == 0 ? defaultExpirationSeconds : requested;
  }

  /** Returns the lifetime capped by the maximum age, which is the rule below feature level 3. */
  public int cappedExpirationSeconds(int requested) {
    int seconds = expirationSeconds(requested);
    if (maxAgeSeconds == 0) {
      return seconds;
    }
    return seconds == 0 ? maxAgeSeconds : Math.min(seconds, maxAgeSeconds);
  }
}
