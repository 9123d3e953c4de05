package org.raftbroker.message;

import com.google.protobuf.ByteString;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.zip.CRC32;
import java.util.zip.CRC32C;

/**
 * Detects whether two messages with the same idempotency key have the same content. Every replica
 * computes this hash for every message, so it must be cheap. Two checksums with different
 * polynomials are enough, because a client that constructs a collision harms only itself.
 */
public final class ContentHash {
  /**
   * Headers excluded from the hash, because the W3C trace context changes when a publish is
   * retried.
   */
  private static final Set<String> TRACE_HEADERS = Set.of("traceparent", "tracestate", "baggage");

  /** Separates the messages of an append. No part has this length. */
  private static final int NEXT_MESSAGE = -1;

  private final CRC32 high = new CRC32();
  private final CRC32C low = new CRC32C();

  private ContentHash() {}

  public static long of(NewMessage message) {
    ContentHash hash = new ContentHash();
    hash.add(message.expirationSeconds());
    hash.addContent(message);
    for (NewMessage next : message.rest()) {
      hash.add(NEXT_MESSAGE);
      hash.addContent(next);
    }
    return hash.high.getValue() << 32 | hash.low.getValue();
  }

  private void addContent(NewMessage message) {
    add(message.body());
    if (!message.headers().isEmpty()) {
      Map<String, String> headers = new TreeMap<>(message.headers());
      headers.keySet().removeAll(TRACE_HEADERS);
      headers.forEach((name, value) -> {
        add(ByteString.copyFromUtf8(name));
        add(ByteString.copyFromUtf8(value));
      });
    }
  }

  /**
   * Hashes a part and its length, so that shifting bytes between adjacent parts changes the hash.
   */
  private void add(ByteString part) {
    add(part.size());
    ChecksumOutput.update(high, part);
    ChecksumOutput.update(low, part);
  }

  private void add(int number) {
    for (int shift = 0; shift < Integer.SIZE; shift += Byte.SIZE) {
      high.update(number >>> shift);
      low.update(number >>> shift);
    }
  }
}
