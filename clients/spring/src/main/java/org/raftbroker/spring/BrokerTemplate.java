package org.raftbroker.spring;

import java.util.concurrent.CompletableFuture;
import org.raftbroker.client.BrokerClient;

/** Publishes objects. For everything else, use the bean {@link BrokerClient}. Thread-safe. */
public final class BrokerTemplate {
  private final BrokerClient client;
  private final Bodies bodies;

  BrokerTemplate(BrokerClient client, Bodies bodies) {
    this.client = client;
    this.bodies = bodies;
  }

  /**
   * Publishes one message exactly once. A {@code byte[]} or a {@code String} is the body itself;
   * other values are written as JSON.
   *
   * @return the message's id, once it is on disk; fails with {@link
   *     org.raftbroker.client.BrokerClientException}
   */
  public CompletableFuture<Long> publish(String subject, Object body) {
    return client.publish(subject, bodies.write(body));
  }
}
