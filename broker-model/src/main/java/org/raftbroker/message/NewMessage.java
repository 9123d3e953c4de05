package org.raftbroker.message;

import com.google.protobuf.ByteString;
import java.util.Collections;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * A message that has not been assigned an ID yet.
 *
 * @param expirationSeconds the lifetime, measured from when the leader accepts the message; 0 for
 *     no expiration
 * @param idempotency the deduplication key and window, or null for no deduplication
 * @param expectedLastId the expected value of the subject's highest ID, or {@link #ANY_HEAD} for no
 *     precondition
 * @param deliverAfterMillis the delivery delay for groups, measured from when the leader accepts
 *     the message
 */
public record NewMessage(
    Subject subject,
    ByteString body,
    int expirationSeconds,
    Map<String, String> headers,
    @Nullable Idempotency idempotency,
    long expectedLastId,
    long deliverAfterMillis) {
  public static final long ANY_HEAD = -1;

  /** The upper bound on a node's configurable body size limit. */
  public static final int MAX_BODY_BYTES = 8 << 20;

  private static final int FEW_HEADERS = 32;

  /** The estimated overhead of a map entry and its two strings, excluding their characters. */
  private static final int HEADER_BYTES = 128;

  public NewMessage {
    // Use Map.copyOf only for a few headers, because it takes quadratic time when hash codes
    // collide.
    headers =
        headers.size() <= FEW_HEADERS
            ? Map.copyOf(headers)
            : Collections.unmodifiableMap(new TreeMap<>(headers));
  }

  /** Creates a message with no precondition and no delivery delay. */
  public NewMessage(
      Subject subject,
      ByteString body,
      int expirationSeconds,
      Map<String, String> headers,
      @Nullable Idempotency idempotency) {
    this(subject, body, expirationSeconds, headers, idempotency, ANY_HEAD, 0);
  }

  /** Maximum number of UTF-8 bytes per Java char. */
  public static final int UTF8_BYTES_PER_CHAR = 3;

  /**
   * Returns an upper bound on the message's size in the log. The estimate is also accurate enough
   * for memory accounting.
   */
  public int estimatedBytes() {
    int chars = subject.name().length();
    for (Map.Entry<String, String> header : headers.entrySet()) {
      chars += header.getKey().length() + header.getValue().length();
    }
    if (idempotency != null) {
      chars += idempotency.key().length() + 8;
    }
    return body.size() + UTF8_BYTES_PER_CHAR * chars + HEADER_BYTES * headers.size() + 64;
  }

  /** Returns a copy of this message whose body does not retain a larger buffer. */
  public NewMessage withCopiedBody() {
    return new NewMessage(
        subject,
        ByteString.copyFrom(body.asReadOnlyByteBuffer()),
        expirationSeconds,
        headers,
        idempotency,
        expectedLastId,
        deliverAfterMillis);
  }

  /** Returns this message without its body, headers and idempotency key. */
  public NewMessage withoutContent() {
    return new NewMessage(
        subject,
        ByteString.EMPTY,
        expirationSeconds,
        Map.of(),
        null,
        expectedLastId,
        deliverAfterMillis);
  }

  /** A publisher-chosen key. Publishes that repeat the key within the window are deduplicated. */
  public record Idempotency(String key, int windowSeconds) {}
}
