package org.raftbroker.message;

/**
 * The settings of one subject, in addition to the limits that nodes have for all subjects. 0 always
 * means that nothing is set.
 *
 * @param defaultExpirationSeconds for messages without an expiration of their own
 * @param maxBodyBytes longer bodies are refused
 * @param maxMessages only this many of the newest messages are kept
 * @param maxAgeSeconds no message lives longer
 * @param maxBytes only the newest messages are kept, up to about this many bytes together
 */
public record SubjectSettings(
    int defaultExpirationSeconds,
    int maxBodyBytes,
    long maxMessages,
    int maxAgeSeconds,
    long maxBytes) {
  public static final SubjectSettings DEFAULT = new SubjectSettings(0, 0, 0, 0, 0);

  /** Returns these settings, with those of {@code other} wherever nothing is set. */
  public SubjectSettings orElse(SubjectSettings other) {
    return new SubjectSettings(
        defaultExpirationSeconds == 0 ? other.defaultExpirationSeconds : defaultExpirationSeconds,
        maxBodyBytes == 0 ? other.maxBodyBytes : maxBodyBytes,
        maxMessages == 0 ? other.maxMessages : maxMessages,
        maxAgeSeconds == 0 ? other.maxAgeSeconds : maxAgeSeconds,
        maxBytes == 0 ? other.maxBytes : maxBytes);
  }

  /** Returns how many seconds a message lives if its publisher wanted so many; 0: for ever. */
  public int expirationSeconds(int wanted) {
    int seconds = wanted == 0 ? defaultExpirationSeconds : wanted;
    if (maxAgeSeconds == 0) {
      return seconds;
    }
    return seconds == 0 ? maxAgeSeconds : Math.min(seconds, maxAgeSeconds);
  }
}
