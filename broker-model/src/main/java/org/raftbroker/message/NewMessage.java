package org.raftbroker.message;

import com.google.protobuf.ByteString;
import java.util.Collections;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * A message that has no id yet.
 *
 * @param expirationSeconds counted from the leader's acceptance; 0: never expires
 * @param idempotency how a repeated publish is recognised; null if it is not
 * @param expectedLastId the head that its subject must have; {@link #ANY_HEAD} for any
 * @param deliverAfterMillis for how long groups hold it back, counted from the leader's acceptance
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

  /** The largest body that any configuration of a node allows. */
  public static final int MAX_BODY_BYTES = 8 << 20;

  private static final int FEW_HEADERS = 32;

  /** An estimate for a map entry and its two strings, without their characters. */
  private static final int HEADER_BYTES = 128;

  public NewMessage {
    // Map.copyOf takes quadratic time for keys whose hash codes collide.
    headers =
        headers.size() <= FEW_HEADERS
            ? Map.copyOf(headers)
            : Collections.unmodifiableMap(new TreeMap<>(headers));
  }

  /** Creates a message without a condition and a delay. */
  public NewMessage(
      Subject subject,
      ByteString body,
      int expirationSeconds,
      Map<String, String> headers,
      @Nullable Idempotency idempotency) {
    this(subject, body, expirationSeconds, headers, idempotency, ANY_HEAD, 0);
  }

  /** A char of a Java string takes at most this many bytes in UTF-8. */
  public static final int UTF8_BYTES_PER_CHAR = 3;

  /** Returns an upper bound of its bytes in the log, close enough to limit memory as well. */
  public int weight() {
    int chars = subject.name().length();
    for (Map.Entry<String, String> header : headers.entrySet()) {
      chars += header.getKey().length() + header.getValue().length();
    }
    if (idempotency != null) {
      chars += idempotency.key().length() + 8;
    }
    return body.size() + UTF8_BYTES_PER_CHAR * chars + HEADER_BYTES * headers.size() + 64;
  }

  /** Returns this message with a body that does not refer to a larger buffer. */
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

  /** A publisher's own name for a publish; a repeat within the window is recognised. */
  public record Idempotency(String key, int windowSeconds) {}
}
