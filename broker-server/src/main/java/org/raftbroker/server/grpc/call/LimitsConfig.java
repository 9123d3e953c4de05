package org.raftbroker.server.grpc.call;

import static org.raftbroker.config.ConfigSection.KIB;
import static org.raftbroker.config.ConfigSection.MIB;

import java.time.Duration;
import org.raftbroker.config.ConfigSection;
import org.raftbroker.message.NewMessage;

/**
 * A node's per-client limits. The YAML section {@code limits} configures the limits that are
 * documented with a range below; the other limits are fixed.
 *
 * @param maxBodyBytes maximum size of a message body, and of all bodies in one request frame; 1 KiB
 *     to 8 MiB, default 4 MiB. A larger body is rejected with BODY_TOO_LARGE, a larger frame with
 *     BATCH_INVALID
 * @param maxBatchMessages maximum number of messages in one request frame; 1 to 100000, default
 *     10000
 * @param idempotencyWindow how long an idempotency key is remembered; 1 s to 7 days, default 1 h.
 *     The store keeps the keys, so a longer window needs more disk space
 * @param maxUnaryCalls number of concurrent calls allowed per connection in addition to {@code
 *     maxStreamsPerConnection}; 4,000. Without this allowance, a client with too many streams would
 *     silently wait instead of being rejected, which would also block its other calls
 * @param maxStreamsPerConnection maximum number of subscriptions and workers on one connection; 1
 *     to 1000000, default 1000. Further streams are rejected with TOO_MANY_STREAMS
 * @param maxUnansweredMessages maximum number of in-flight messages on a publish stream; 20,000. At
 *     this limit the node stops reading the stream
 * @param handshakeTimeout how long a new connection may take for the HTTP/2 handshake; 10 s
 * @param maxConnectionAge the connection age at which the node asks the client to reconnect, so
 *     that clients spread to new nodes; 0 s (never, the default) or up to 30 days
 * @param maxResetsPerWindow maximum number of streams that one connection may reset within 10 s;
 *     10,000. A client that resets more is disconnected (HTTP/2 rapid reset attack)
 */
public record LimitsConfig(
    int maxBodyBytes,
    int maxBatchMessages,
    Duration idempotencyWindow,
    int maxUnaryCalls,
    int maxStreamsPerConnection,
    int maxUnansweredMessages,
    Duration handshakeTimeout,
    Duration maxConnectionAge,
    int maxResetsPerWindow) {
  /**
   * Maximum size of a call's headers. It is twice Envoy's limit, so that Envoy rejects oversized
   * headers first. Headers far above this limit would close the connection that all of Envoy's
   * clients share.
   */
  public static final int MAX_METADATA_BYTES = 16 * 1024;

  public static final LimitsConfig DEFAULT =
      new LimitsConfig(
          4 * MIB,
          10_000,
          Duration.ofHours(1),
          4_000,
          1_000,
          20_000,
          Duration.ofSeconds(10),
          Duration.ZERO,
          10_000);

  /**
   * Maximum size of a forwarded message. It is independent of this node's configuration, because
   * the sender may allow larger messages. Forwarded batches are smaller than this limit.
   */
  private static final int MAX_FORWARDED_BYTES = NewMessage.MAX_BODY_BYTES;

  /** Allowance for the subjects, keys and framing in a frame, in addition to the bodies. */
  private static final int FRAME_OVERHEAD_BYTES = MIB;

  public static LimitsConfig read(ConfigSection yaml) {
    return new LimitsConfig(
        (int) yaml.bytes("maxBodyBytes", DEFAULT.maxBodyBytes, KIB, NewMessage.MAX_BODY_BYTES),
        yaml.count("maxBatchMessages", DEFAULT.maxBatchMessages, 1, 100_000),
        yaml.duration(
            "idempotencyWindow",
            DEFAULT.idempotencyWindow,
            Duration.ofSeconds(1),
            Duration.ofDays(7)),
        DEFAULT.maxUnaryCalls,
        yaml.count("maxStreamsPerConnection", DEFAULT.maxStreamsPerConnection, 1, 1_000_000),
        DEFAULT.maxUnansweredMessages,
        DEFAULT.handshakeTimeout,
        yaml.duration(
            "maxConnectionAge", DEFAULT.maxConnectionAge, Duration.ZERO, Duration.ofDays(30)),
        DEFAULT.maxResetsPerWindow);
  }

  /**
   * Returns how many concurrent calls one connection may have. The node announces this number, and
   * clients queue further calls. If a client ignores the limit, the transport rejects the excess
   * calls.
   */
  public int maxCallsPerConnection() {
    return maxStreamsPerConnection + maxUnaryCalls;
  }

  /**
   * Returns the size of the largest request frame that handlers accept: twice the body size limit.
   * A client that exceeds the limit moderately thus gets an error that states the limit.
   */
  public int maxRequestBytes() {
    return 2 * maxBodyBytes + FRAME_OVERHEAD_BYTES;
  }

  /** Returns the maximum frame size that the transport accepts, including from other nodes. */
  public int maxTransportBytes() {
    return Math.max(
        maxRequestBytes(), MAX_FORWARDED_BYTES + maxBodyBytes + 2 * FRAME_OVERHEAD_BYTES);
  }
}
