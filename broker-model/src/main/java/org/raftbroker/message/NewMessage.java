package org.raftbroker.message;

import com.google.protobuf.ByteString;
import java.util.Map;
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

  public NewMessage {
    headers = Map.copyOf(headers);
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
      chars += header.getKey().length() + header.getValue().length() + 8;
    }
    if (idempotency != null) {
      chars += idempotency.key().length() + 8;
    }
    return body.size() + UTF8_BYTES_PER_CHAR * chars + 64;
  }

  /** A publisher's own name for a publish; a repeat within the window is recognised. */
  public record Idempotency(String key, int windowSeconds) {}
}
