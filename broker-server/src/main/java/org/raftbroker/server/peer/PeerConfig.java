package org.raftbroker.server.peer;

import java.time.Duration;

/**
 * Timeouts for calls to other nodes. Always {@link #DEFAULT}, except in tests.
 *
 * @param reconnectInterval the interval between attempts to reconnect to an unreachable peer, as
 *     long as calls are being made to it; 250 ms
 * @param forwardTimeout how long a peer may take to respond to a forwarded submission; 3 s, plus
 *     the transfer time of large submissions. After that, all pending submissions to this peer and
 *     shard are resubmitted to the current leader. This detects a stopped or disconnected peer
 *     before its connection breaks
 * @param readTimeout how long a peer may take to respond to a shard read before the next replica is
 *     tried; 3 s
 */
public record PeerConfig(
    Duration reconnectInterval, Duration forwardTimeout, Duration readTimeout) {
  public static final PeerConfig DEFAULT =
      new PeerConfig(Duration.ofMillis(250), Duration.ofSeconds(3), Duration.ofSeconds(3));
}
