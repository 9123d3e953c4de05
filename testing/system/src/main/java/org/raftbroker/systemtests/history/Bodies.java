package org.raftbroker.systemtests.history;

import com.google.protobuf.ByteString;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Interns message bodies, so that a history stores each body once, however many nodes and
 * subscribers return it. Thread-safe.
 */
final class Bodies {
  private static final int SHOWN_BYTES = 24;

  private final ConcurrentHashMap<ByteString, ByteString> known = new ConcurrentHashMap<>();

  /**
   * Adds a published body.
   *
   * @throws IllegalArgumentException if the body was published before: a history identifies
   *     messages by their bodies
   */
  void add(ByteString body) {
    if (known.putIfAbsent(body, body) != null) {
      throw new IllegalArgumentException(
          "body " + shown(body) + " was already published; each message needs a unique body");
    }
  }

  /** Returns the interned copy of an equal body, or the body itself if there is none. */
  ByteString kept(ByteString body) {
    return known.getOrDefault(body, body);
  }

  /** Returns the beginning of a body, for reports. */
  static String shown(ByteString body) {
    boolean whole = body.size() <= SHOWN_BYTES;
    String text =
        body.substring(0, whole ? body.size() : SHOWN_BYTES).toString(StandardCharsets.ISO_8859_1);
    return '"'
        + text.replaceAll("[^ -~]", "?")
        + (whole ? "\"" : "…\" of " + body.size() + " bytes");
  }
}
