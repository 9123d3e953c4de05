package org.raftbroker.client;

import java.time.Duration;
import org.jspecify.annotations.Nullable;

/**
 * Describes a call attempt, a frame received on a stream, or a stream failure. A rejected
 * settlement is reported as a failed {@code Settle}, and a frame with rejected messages also as a
 * failed {@code PublishStream}.
 *
 * @param method the RPC name, such as {@code Fetch}
 * @param node the address that was called
 * @param count the number of responses or messages received
 * @param duration the duration of the attempt; zero for streams
 * @param failure the error, or null on success
 */
public record ClientEvent(
    String method,
    String node,
    int count,
    Duration duration,
    @Nullable BrokerClientException failure) {
  static ClientEvent frame(String method, String node, int count) {
    return new ClientEvent(method, node, count, Duration.ZERO, null);
  }

  static ClientEvent broken(String method, BrokerClientException failure) {
    return new ClientEvent(method, failure.node(), 0, Duration.ZERO, failure);
  }
}
