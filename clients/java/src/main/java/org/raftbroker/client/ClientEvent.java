package org.raftbroker.client;

import java.time.Duration;
import org.jspecify.annotations.Nullable;

/**
 * An attempt of a call, a frame received on a stream, or the break of a stream. A settlement that a
 * node refuses is a failed {@code Settle}.
 *
 * @param method the name in the contract, such as {@code Publish}
 * @param node the address that was called
 * @param count how many answers or messages arrived
 * @param duration how long the attempt took; zero for streams
 * @param failure null after a success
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
