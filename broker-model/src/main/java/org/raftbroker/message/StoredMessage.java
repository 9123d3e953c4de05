package org.raftbroker.message;

/**
 * A message with its ID, in the single encoding used for storage, caching and delivery. Encoded
 * once, when its log entry is applied; shared by the store and all subscriptions. Two messages are
 * equal only if they share the same frame instance.
 *
 * @param expiresAtMillis the expiration time, in milliseconds since the Unix epoch; 0 for no
 *     expiration
 * @param frame the encoded {@code MessageResponse}; shared, not a copy, so it must not be changed
 */
@SuppressWarnings("ArrayRecordComponent")
public record StoredMessage(Subject subject, long id, long expiresAtMillis, byte[] frame) {
  /** Wraps an encoded frame without copying it. */
  public static StoredMessage ofFrame(Subject subject, byte[] frame) {
    return new StoredMessage(
        subject, MessageFrame.id(frame), MessageFrame.expiresAtMillis(frame), frame);
  }

  /** Returns whether this message has expired at {@code nowMillis} and must not be delivered. */
  public boolean isExpiredAt(long nowMillis) {
    return expiresAtMillis != 0 && expiresAtMillis <= nowMillis;
  }

  @Override
  public String toString() {
    return subject + "#" + id + " (" + frame.length + " bytes)";
  }
}
