package org.raftbroker.client;

import java.security.SecureRandom;
import java.util.Base64;
import java.util.concurrent.atomic.AtomicLong;
import org.raftbroker.proto.PublishRequest;

/**
 * Generates unique idempotency keys. The keys start with {@code #} and are sequential, so nodes can
 * store dozens of keys in one row, which is several times cheaper than storing random keys.
 * Thread-safe.
 */
final class IdempotencyKeyGenerator {
  private static final SecureRandom RANDOM = new SecureRandom();

  // The first value of a key's last character. That character cycles through all printable
  // characters, because nodes use a single row for keys that differ only in their last character.
  private static final char FIRST_END = '!';
  private static final int ENDS = '~' - FIRST_END + 1;

  private final String origin;
  private final AtomicLong count = new AtomicLong();

  IdempotencyKeyGenerator() {
    byte[] bytes = new byte[12];
    RANDOM.nextBytes(bytes);
    origin = "#" + Base64.getUrlEncoder().withoutPadding().encodeToString(bytes) + "-";
  }

  /** Returns the message itself if it has a key, or else a copy with a new key. */
  PublishRequest keyed(PublishRequest message) {
    return message.getIdempotencyKey().isEmpty()
        ? message.toBuilder().setIdempotencyKey(next()).build()
        : message;
  }

  String next() {
    long number = count.incrementAndGet();
    return origin + number / ENDS + (char) (FIRST_END + number % ENDS);
  }
}
