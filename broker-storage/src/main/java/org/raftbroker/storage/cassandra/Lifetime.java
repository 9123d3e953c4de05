package org.raftbroker.storage.cassandra;

import java.time.Instant;

/** Computes how long Cassandra must keep a row. */
final class Lifetime {
  /** Cassandra interprets this TTL as no expiration. */
  static final int NO_TTL = 0;

  /** Cassandra's maximum TTL: 20 years. */
  private static final long MAX_TTL_SECONDS = 630_720_000;

  /**
   * The latest row expiration time to use. Cassandra stores expiration times as 32-bit seconds and
   * rejects later times (in 5.0, unless {@code storage_compatibility_mode} was changed). This value
   * is one day before that limit, to allow for clock skew.
   */
  private static final long LAST_END_MILLIS = Instant.parse("2038-01-18T03:14:06Z").toEpochMilli();

  /**
   * The expiry of an index row that never expires, and its write timestamp below feature level 4.
   * It is later than any message's expiration time.
   */
  static final long NEVER_MICROS = Instant.parse("9999-12-31T00:00:00Z").toEpochMilli() * 1000;

  private Lifetime() {}

  /**
   * Returns the TTL in seconds that keeps a row until {@code expiresAtMillis}. The TTL is rounded
   * up and increased by one, because Cassandra rounds the time of the write down.
   *
   * <p>Returns {@link #NO_TTL} for a row that never expires, or that lives longer than Cassandra
   * supports. A shorter TTL would lose a message too early; without a TTL, the row only takes
   * space, because readers check the time in the frame.
   *
   * @param expiresAtMillis 0 for no expiration
   */
  static int ttlSeconds(long expiresAtMillis, long nowMillis) {
    if (expiresAtMillis == 0 || expiresAtMillis > LAST_END_MILLIS) {
      return NO_TTL;
    }
    long left = Math.max(0, expiresAtMillis - nowMillis);
    long seconds = (left + 999) / 1000 + 1;
    return seconds > MAX_TTL_SECONDS ? NO_TTL : (int) seconds;
  }

  /**
   * Rounds a TTL up to about a power of two, so that an index row has at most 30 different TTLs.
   */
  static int roundUp(int ttlSeconds, long nowMillis) {
    return ttlSeconds == NO_TTL
        ? NO_TTL
        : ttlSeconds(nowMillis + 2_000L * Integer.highestOneBit(ttlSeconds), nowMillis);
  }

  /** Returns the expiration time in microseconds, or {@link #NEVER_MICROS} for no expiration. */
  static long expiryMicros(long expiresAtMillis) {
    return expiresAtMillis == 0 || expiresAtMillis > NEVER_MICROS / 1000
        ? NEVER_MICROS
        : expiresAtMillis * 1000;
  }

  /** Reverses {@link #expiryMicros}. */
  static long expiresAtMillis(long expiryMicros) {
    return expiryMicros == NEVER_MICROS ? 0 : expiryMicros / 1000;
  }
}
