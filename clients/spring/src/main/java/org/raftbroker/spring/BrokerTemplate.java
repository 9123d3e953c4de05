package org.raftbroker.spring;

import java.util.concurrent.CompletableFuture;
import org.raftbroker.client.BrokerClient;

/**
 * Publishes objects as messages. For other operations, use the {@link BrokerClient} bean.
 * Thread-safe.
 */
public final class BrokerTemplate {
  private final BrokerClient client;
  private final Bodies bodies;

  BrokerTemplate(BrokerClient client, Bodies bodies) {
    this.client = client;
    this.bodies = bodies;
  }

  /**
   * Publishes one message exactly once. A {@code byte[]} or a {@code String} is sent as the raw
   * body; other values are serialized as JSON.
   *
   * @return a future that completes with the message ID once the message is on disk, or fails with
   *     {@link org.raftbroker.client.BrokerClientException}
   */
  public CompletableFuture<Long> publish(String subject, Object body) {
    return client.publish(subject, bodies.write(body));
  }
}
