package org.raftbroker.client;

import java.security.SecureRandom;
import java.time.InstantSource;
import java.util.Base64;
import org.raftbroker.proto.PublishRequest;

/**
 * Generates unique idempotency keys. The keys start with {@code #} and are sequential, so nodes can
 * store dozens of keys in one row, which is several times cheaper than storing random keys.
 * Thread-safe.
 *
 * <p>Processes that are restored from one snapshot (CRaC, SnapStart) must not continue the same
 * sequence, or nodes would drop their messages as duplicates. The random prefix is therefore drawn
 * on first use, and again after a pause. Only the wall clock includes the time spent in a snapshot.
 */
final class IdempotencyKeyGenerator {
  private static final SecureRandom RANDOM = new SecureRandom();

  // The first value of a key's last character. That character cycles through all printable
  // characters, because nodes use a single row for keys that differ only in their last character.
  private static final char FIRST_END = '!';
  private static final int ENDS = '~' - FIRST_END + 1;

  private static final long PAUSE_MILLIS = 1_000;

  private final InstantSource clock;

  // Guarded by this.
  private String prefix = "";
  private long count;
  private long usedAtMillis;

  IdempotencyKeyGenerator(InstantSource clock) {
    this.clock = clock;
  }

  /** Returns the message itself if it has a key, or else a copy with a new key. */
  PublishRequest keyed(PublishRequest message) {
    return message.getIdempotencyKey().isEmpty()
        ? message.toBuilder().setIdempotencyKey(next()).build()
        : message;
  }

  synchronized String next() {
    long nowMillis = clock.millis();
    if (prefix.isEmpty() || Math.abs(nowMillis - usedAtMillis) >= PAUSE_MILLIS) {
      prefix = randomPrefix();
    }
    usedAtMillis = nowMillis;
    count++;
    return prefix + count / ENDS + (char) (FIRST_END + count % ENDS);
  }

  private static String randomPrefix() {
    byte[] bytes = new byte[12];
    RANDOM.nextBytes(bytes);
    return "#" + Base64.getUrlEncoder().withoutPadding().encodeToString(bytes) + "-";
  }
}
